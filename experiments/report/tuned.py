"""The tables of a comparison of tuned methods: the trials on validation samples, and the paired final results."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from aldsgd.method.ranges import Range
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.support.statistics import mean_interval
from aldsgd.tuning.search import Contender, Scores, Search
from experiments.report.captions import describe_runs, graph_name, listed
from experiments.report.cells import Cell, Table, Unit
from experiments.report.conditions import describe_split
from experiments.report.paper import wording
from experiments.report.paper.communication import byte_unit
from experiments.running.configuration import DEFAULTS, from_record
from experiments.study.measures import bytes_sent
from experiments.study.overrides import describe, shareable, symbol
from experiments.study.results import ListedTrial, Results, Row
from experiments.study.sweep import Outcome

#: The label of each method -> seed -> its final run.
FinalRuns = Mapping[str, Mapping[int, Run]]
_WORKERS = ("mean", "worst")
_EDGE_MARK = "*"
_NAMED_ELSEWHERE = {
    *("method", "edits", "full_paths", "seed", "dataset", "model", "train_images", "epochs", "precision"),
    *("workers", "graph", "graphs", "split", "dirichlet_alpha"),
}


def as_results(runs: FinalRuns) -> Results:
    """Return a row for each method."""
    return Results("", [Row(ListedTrial(label, "", own[min(own)].config), [*own], own) for label, own in runs.items()])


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
        fixed.setdefault("budget", from_record({"method": "matcha"}).budget)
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


def describe_setting(search: Search, results: Results) -> str:
    """Return the sentences on the setting, which the table and the figure share."""
    records = [row.record for row in results.rows]
    own = {name for contender in search.contenders for name in (*contender.space, *contender.fixed)}
    changed = {
        name: value
        for record in records
        for name, value in vars(from_record(record)).items()
        if name in DEFAULTS.keys() - _NAMED_ELSEWHERE - own and value != DEFAULTS[name]
    }
    graphs = ""
    if on_graph := next((record for record in records if record["graph"]), None):
        rotation = f"{on_graph['graphs']} rotating graphs" if on_graph["graphs"] > 1 else "no rotation"
        graphs = f" on {graph_name(on_graph['graph'])} ({rotation})"
    sentences = [
        f"{wording.SETTING} {describe_runs([*map(from_record, records)])}, "
        f"{amount(records[0]['workers'], 'worker')}{graphs}, {describe_split(records)}.",
        describe(changed),
    ]
    return " ".join(filter(None, sentences))


def _divergence_note(results: Results) -> str:
    """Name the rows whose means include runs that diverged."""
    rows = [
        f"{row.label} ({len(seeds)} of {amount(len(row.runs), 'run')})"
        for row in results.rows
        if (seeds := Outcome({}, row, None).diverged_seeds)
    ]
    return f"The means include runs that diverged: {listed(rows)}." if rows else ""


def _option_cells(search: Search, point: Mapping[str, Any]) -> dict[str, Cell]:
    return {name: Cell(point.get(name), _format) for name in search.names}


def trials_table(scores: Scores) -> Table:
    """Return a line for each trial of each method."""
    search, unit, lines = scores.search, Unit(scores.metric, on="validation"), list[wording.Line]()
    digits = 1 if unit.scale == 100 else 3
    for contender in search.contenders:
        for point, values in zip(contender.points, scores.by_label[contender.label], strict=True):
            score = wording.estimate(mean_interval(values), scale=unit.scale, digits=digits)
            choice = "yes" if point is scores.chosen[contender.label] else ""
            lines.append({"method": contender.label, **_option_cells(search, point), "score": score, "chosen": choice})
    caption = f"A score is the mean worker's final {unit.label}, averaged over {amount(len(values), 'seed')}."
    return wording.make_table(caption, lines, title="Trials", shown={name: symbol(name) for name in search.names})


def tuned_table(scores: Scores, runs: FinalRuns, *, as_numbers: bool = False, for_print: bool = False) -> Table:
    """Return each method's final result, its gain over the first method, and each variant's gain over AL-DSGD.

    With ``as_numbers``, each searched option has a column, as programs need it. Readers get one column for all, or
    ``for_print`` a note, since that column is too wide for a paper.
    """
    search, results = scores.search, as_results(runs)
    unit, rows, baseline = Unit.of(results), {row.label: row for row in results.rows}, results.rows[0]
    estimate, difference = (wording.estimate, wording.difference) if unit.scale == 100 else (unit.show, unit.gain)
    bytes_title, bytes_size = byte_unit(results)
    chosen = {each.label: describe_point(scores.chosen[each.label], scores.at_edge(each)) for each in search.contenders}

    def gains(row: Row, other: Row) -> dict[str, Cell]:
        return {} if row is other else {f"gain, {worker}": difference(row.minus(other, worker)) for worker in _WORKERS}

    def choice(contender: Contender) -> Mapping[str, Cell | str]:
        if as_numbers:
            return {"trials": Cell(len(contender.points)), **_option_cells(search, scores.chosen[contender.label])}
        return {} if for_print else {"chosen": chosen[contender.label]}

    lines: list[wording.Line] = [
        {
            "method": row.label,
            **{worker: estimate(row.interval(worker)) for worker in _WORKERS},
            bytes_title: wording.estimate(row.interval(bytes_sent), scale=1 / bytes_size),
            **gains(row, baseline),
            **choice(contender),
        }
        for contender, row in zip(search.contenders, results.rows, strict=True)
    ]
    lines += [
        {"method": f"{each.label} minus {each.original}", **gains(rows[each.label], rows[each.original])}
        for each in search.contenders
        if each.original is not None and baseline.label not in (each.original, each.label)
    ]
    caption = (
        f"Final {unit.label} of the mean and the worst worker, and gain over {baseline.label}. "
        f"{describe_budget(search)}"
    )
    notes = [
        wording.statistics(results),
        f"Gains are paired by seed, and {bytes_title} counts all messages of a run.",
        _divergence_note(results),
        describe_setting(search, results),
        f"Trials are ranked by the mean worker on {search.validation:,} held-out training samples, with "
        f"{amount(len(search.tuning_seeds), 'other seed')}.",
        *describe_spaces(search),
        *(f"Chosen for {label}: {point}." for label, point in chosen.items() if for_print),
        f"{_EDGE_MARK} marks a value at the edge of the search." * any(map(scores.at_edge, search.contenders)),
    ]
    return wording.make_table(caption, lines, title="Tuned methods")._replace(notes=" ".join(filter(None, notes)))
