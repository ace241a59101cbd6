"""The tables of a comparison of tuned methods: the trials on validation samples, and the paired final results."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import fields
from types import SimpleNamespace
from typing import Any

import aldsgd.baselines.discovery as discovery
from aldsgd.method.ranges import Range
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval, mean_interval, over_seeds, paired_by_seed
from aldsgd.tables.cells import Cell, Estimate, Table, Unit, points, scaled
from aldsgd.tables.words import describe_runs, describe_split, graph_name, listed, shareable, symbol
from aldsgd.training.options import TrainingOptions
from aldsgd.tuning.search import Contender, Scores, Search

#: The label of each method -> seed -> its final run.
FinalRuns = Mapping[str, Mapping[int, Run]]
_WORKERS = ("mean", "worst")
_EDGE_MARK = "*"
_NAMED_ELSEWHERE = {
    *("method", "edits", "full_paths", "seed", "dataset", "model", "train_images", "epochs", "precision"),
    *("workers", "graph", "graphs", "split", "dirichlet_alpha"),
}


def _format(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(getattr(value, "__name__", value))


def describe_point(point: Mapping[str, Any], marked: Collection[str] = ()) -> str:
    """Return a trial as text, such as "lr=0.2, w_N=0.15"."""
    return ", ".join(f"{symbol(name)}={_format(value)}{_EDGE_MARK * (name in marked)}" for name, value in point.items())


def _describe_options(contender: Contender) -> Iterator[str]:
    for name, axis in contender.space.items():
        values = f"from {axis}" if isinstance(axis, Range) else f"in {{{', '.join(map(_format, axis))}}}"
        yield f"{symbol(name)} {values}"
    fixed = shareable(contender.fixed)
    if "matcha" in (contender.method, contender.core) and "budget" not in contender.space:
        fixed.setdefault("budget", discovery.method("matcha").defaults["budget"])
    yield from (f"{symbol(name)}={_format(value)}" for name, value in fixed.items() if name != "core")


def describe_spaces(search: Search) -> Iterator[str]:
    """Yield a sentence for each group of methods that have the same ranges or fixed values of some options."""
    owners: dict[str, list[str]] = {}
    for contender in search.contenders:
        for text in _describe_options(contender):
            owners.setdefault(text, []).append(contender.label)
    groups: dict[str, list[str]] = {}
    for text, labels in owners.items():
        groups.setdefault("All methods" if len(labels) == len(search.contenders) else listed(labels), []).append(text)
    yield from (f"{labels}: {', '.join(texts)}." for labels, texts in groups.items())


def describe_budget(search: Search) -> str:
    """Return the sentence on the number of trials."""
    exhausted = [
        f"the grid of {contender.label} has only {len(contender.points)}"
        for contender in search.contenders
        if len(contender.points) < search.budget
    ]
    return f"Each method has the best of {search.budget} trials" + (f" ({listed(exhausted)})." if exhausted else ".")


def describe_setting(search: Search, runs: FinalRuns) -> str:
    """Return the sentences on the setting, which the table and the figure share."""
    records = [next(iter(own.values())).config for own in runs.values()]
    own = {name for contender in search.contenders for name in (*contender.space, *contender.fixed)}
    defaults = {field.name: field.default for field in fields(TrainingOptions)}
    changed = [
        f"{name} = {value}"
        for name, value in records[0].items()
        if name in defaults.keys() - _NAMED_ELSEWHERE - own and value not in (defaults[name], [])
    ]
    graphs = ""
    if on_graph := next((record for record in records if record["graph"]), None):
        rotation = f"{on_graph['graphs']} rotating graphs" if on_graph["graphs"] > 1 else "no rotation"
        graphs = f" on {graph_name(on_graph['graph'])} ({rotation})"
    configs = [SimpleNamespace(**{"train_images": None, "precision": None} | record) for record in records]
    return (
        f"Setting: {describe_runs(configs)}, {amount(records[0]['workers'], 'worker')}{graphs}, "
        f"{describe_split(records)}." + f" Changed: {', '.join(changed)}." * bool(changed)
    )


def _divergence_note(runs: FinalRuns) -> str:
    """Name the rows whose means include runs that diverged."""
    rows = [
        f"{label} ({count} of {amount(len(own), 'run')})"
        for label, own in runs.items()
        if (count := sum(run.meta.get("extra", {}).get("diverged") is not None for run in own.values()))
    ]
    return f"The means include runs that diverged: {listed(rows)}." if rows else ""


def final_values(runs: Mapping[int, Run], model: str) -> dict[int, float]:
    """Return seed -> the final metric of the "worst" or "mean" worker, or of the "averaged" model."""
    return {seed: run.final[f"{model}_{run.metrics[0]}"] for seed, run in runs.items()}


def _mean_cell(interval: Interval | None, scale: float = 100, digits: int = 1) -> Cell:
    return Estimate(scaled(interval, scale), lambda value: f"{value.mean:.{digits}f}")


def _make_table(caption: str, lines: list[dict[str, Any]], **fields: Any) -> Table:
    """Return a table whose columns are those of the first line. Absent cells are blank."""
    return Table.of(caption, [dict.fromkeys(lines[0], "") | line for line in lines], concise=True, **fields)


def _option_cells(search: Search, point: Mapping[str, Any]) -> dict[str, Cell]:
    return {name: Cell(point.get(name), _format) for name in search.names}


def trials_table(scores: Scores) -> Table:
    """Return a line for each trial of each method."""
    search, unit, lines = scores.search, Unit(scores.metric, on="validation"), []
    digits = 1 if unit.scale == 100 else 3
    for contender in search.contenders:
        for point, values in zip(contender.points, scores.by_label[contender.label], strict=True):
            score = _mean_cell(mean_interval(values), unit.scale, digits)
            choice = "yes" if point is scores.chosen[contender.label] else ""
            lines.append({"method": contender.label, **_option_cells(search, point), "score": score, "chosen": choice})
    caption = f"A score is the mean worker's final {unit.label}, averaged over {amount(len(values), 'seed')}."
    return _make_table(caption, lines, title="Trials", shown={name: symbol(name) for name in search.names})


def tuned_table(scores: Scores, runs: FinalRuns, *, as_numbers: bool = False, for_print: bool = False) -> Table:
    """Return each method's final result, its gain over the first method, and each variant's gain over AL-DSGD.

    With ``as_numbers``, each searched option has a column, as programs need it. Readers get one column for all, or
    ``for_print`` a note, since that column is too wide for a paper.
    """
    search, unit, baseline = scores.search, Unit.of([*runs.values()]), next(iter(runs))
    estimate, difference = (_mean_cell, points) if unit.scale == 100 else (unit.show, unit.gain)
    sent = {label: {seed: run.final["logical_bytes"] for seed, run in own.items()} for label, own in runs.items()}
    bytes_title, bytes_size = ("GB", 1e9) if max(max(own.values()) for own in sent.values()) >= 5e9 else ("MB", 1e6)
    chosen = {each.label: describe_point(scores.chosen[each.label], scores.at_edge(each)) for each in search.contenders}

    def gains(label: str, other: str) -> dict[str, Cell]:
        return {
            f"gain, {worker}": difference(
                paired_by_seed(*(final_values(runs[each], worker) for each in (label, other)))
            )
            for worker in _WORKERS
            if label != other
        }

    def choice(contender: Contender) -> Mapping[str, Cell | str]:
        if as_numbers:
            return {"trials": Cell(len(contender.points)), **_option_cells(search, scores.chosen[contender.label])}
        return {} if for_print else {"chosen": chosen[contender.label]}

    lines: list[dict[str, Any]] = [
        {
            "method": contender.label,
            **{worker: estimate(over_seeds(final_values(runs[contender.label], worker))) for worker in _WORKERS},
            bytes_title: _mean_cell(over_seeds(sent[contender.label]), 1 / bytes_size),
            **{f"gain, {worker}": "" for worker in _WORKERS},
            **gains(contender.label, baseline),
            **choice(contender),
        }
        for contender in search.contenders
    ]
    lines += [
        {"method": f"{each.label} minus {each.original}", **gains(each.label, each.original)}
        for each in search.contenders
        if each.original is not None and baseline not in (each.original, each.label)
    ]
    caption = (
        f"Final {unit.label} of the mean and the worst worker, and gain over {baseline}. {describe_budget(search)}"
    )
    notes = [
        f"Means over {unit.seeds} seeds; ± gives the 95 % interval."
        if unit.seeds > 1
        else "Each number comes from a single run.",
        f"Gains are paired by seed, and {bytes_title} counts all messages of a run.",
        _divergence_note(runs),
        describe_setting(search, runs),
        f"Trials are ranked by the mean worker on {search.validation:,} held-out training samples, with "
        f"{amount(len(search.tuning_seeds), 'other seed')}.",
        *describe_spaces(search),
        *(f"Chosen for {label}: {point}." for label, point in chosen.items() if for_print),
        f"{_EDGE_MARK} marks a value at the edge of the search." * any(map(scores.at_edge, search.contenders)),
    ]
    return _make_table(caption, lines, title="Tuned methods")._replace(notes=" ".join(filter(None, notes)))
