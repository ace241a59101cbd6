"""The tables of a comparison of tuned methods: the trials, the chosen values, and the paired final results."""

from collections.abc import Iterator, Mapping
from textwrap import shorten
from types import SimpleNamespace
from typing import Any

import numpy as np

import aldsgd.baselines.discovery as discovery
from aldsgd.method.ranges import Range
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval, mean_interval, over_seeds, paired_by_seed
from aldsgd.tables.cells import Cell, Estimate, Table, Unit, points, scaled
from aldsgd.tables.headings import MODELS
from aldsgd.tables.words import describe_runs, describe_split, graph_name, listed, shareable, symbol
from aldsgd.tuning.search import (
    Contender,
    FinalRuns,
    Scores,
    Search,
    describe_point,
    final_value,
    format_value,
    has_diverged,
)

WORKERS = ("mean", "worst")
#: The most characters in the note below a table of results.
MAX_NOTE = 300
#: So few values say little about their range, and are listed in its place.
MOST_LISTED = 6
#: What stands in the place of the results of a method whose trials all diverged.
_DIVERGED = "diverged"
_Line = dict[str, Cell | str]


def final_values(runs: FinalRuns, contender: Contender, model: str) -> dict[int, float]:
    """Return seed -> a contender's final metric. It is empty if no trial was chosen."""
    return {seed: final_value(run, model) for seed, run in runs.get(contender.key, {}).items()}


def gain(runs: FinalRuns, contender: Contender, other: Contender, model: str) -> Interval | None:
    return paired_by_seed(final_values(runs, contender, model), final_values(runs, other, model))


def _describe_options(contender: Contender) -> Iterator[str]:
    for name, axis in contender.space.items():
        values = [point[name] for point in contender.points if name in point]
        tried = [*dict.fromkeys(map(format_value, sorted(values) if isinstance(axis, Range) else values))]
        if isinstance(axis, Range) and len(tried) > MOST_LISTED:
            yield f"{symbol(name)} drawn from {axis}"
        else:
            yield f"{symbol(name)} in {{{', '.join(tried)}}}" if tried[1:] else f"{symbol(name)}={tried[0]}"
    fixed = shareable(contender.fixed)
    if "matcha" in (contender.method, contender.core) and "budget" not in contender.space:
        fixed.setdefault("budget", discovery.method("matcha").defaults["budget"])
    yield from (f"{symbol(name)}={format_value(value)}" for name, value in fixed.items() if name != "core")


def describe_spaces(search: Search) -> Iterator[str]:
    """Yield a sentence for each group of methods whose trials have the same values of some options."""
    owners: dict[str, list[str]] = {}
    for contender in search.methods:
        for text in _describe_options(contender):
            owners.setdefault(text, []).append(contender.label)
    groups: dict[str, list[str]] = {}
    for text, labels in owners.items():
        groups.setdefault("All methods" if len(labels) == len(search.methods) else listed(labels), []).append(text)
    yield from (f"{labels}: {', '.join(texts)}." for labels, texts in groups.items())


def describe_budget(search: Search) -> str:
    """Return the sentence on the number of trials."""
    exhausted = [
        f"the grid of {contender.label} has only {len(contender.points)}"
        for contender in search.methods
        if len(contender.points) < search.budget
    ]
    trials = f"{search.budget} trials" + " on each problem" * (len(search.problems) > 1)
    return f"Each method has the best of {trials}" + (f" ({listed(exhausted)})." if exhausted else ".")


def describe_setting(search: Search, runs: FinalRuns) -> str:
    """Return the sentences on the setting, which the tables and the figure share. A problem's name has the rest."""
    records = [next(iter(own.values())).config for own in runs.values()]
    configs = [SimpleNamespace(**{"train_images": None, "precision": None} | record) for record in records]
    on_graphs = [record for record in records if record["graph"]]
    parts = [
        {amount(record["workers"], "worker") for record in records},
        {graph_name(record["graph"]) for record in on_graphs},
        {f"{record['graphs']} rotating graphs" if record["graphs"] > 1 else "no rotation" for record in on_graphs},
        {describe_split([record]) for record in records},
    ]
    shared = [describe_runs(configs), *(part.pop() for part in parts if len(part) == 1), *search.changed]
    skew = "Dir(α) is a Dirichlet split of the labels with concentration α. " * ("Dir(" in str([*search.problems]))
    return f"{skew}Setting: {', '.join(shared)}."


def _make_table(caption: str, lines: list[_Line], **fields: Any) -> Table:
    """Return a table whose columns are those of the first line. Absent cells are blank."""
    return Table.of(caption, [dict.fromkeys(lines[0], "") | line for line in lines], concise=True, **fields)


def _results_table(scores: Scores, runs: FinalRuns, subject: str, lines: list[_Line], **fields: Any) -> Table:
    """Return a table of final results, with what a reader needs to know of the search and the setting."""
    search, seeds = scores.search, len(scores.search.seeds)
    diverged = [
        f"{key} ({count} of {seeds})" for key, own in runs.items() if (count := sum(map(has_diverged, own.values())))
    ]
    caption = [
        f"{subject}, over {seeds} paired seeds with 95 % intervals." if seeds > 1 else f"{subject}, of one seed.",
        describe_budget(search),
        f"The means include runs that diverged: {listed(diverged)}." if diverged else "",
        f"All trials of {listed(lost)} diverged."
        if (lost := [key for key in scores.by_key if key not in runs])
        else "",
    ]
    note = (
        f"Trials are ranked by the {MODELS[search.rank_by]} on {search.validation:,} held-out training samples, with "
        f"{amount(len(search.tuning_seeds), 'seed')} that no final run uses. {describe_setting(search, runs)}"
    )
    return _make_table(
        " ".join(filter(None, caption)),
        lines,
        title="Tuned methods",
        notes=shorten(note, MAX_NOTE, placeholder=" ..."),
        rule_above=len(search.methods),
        **fields,
    )


def _mean_cell(interval: Interval | None, scale: float, digits: int, missing: str = "") -> Cell:
    return Estimate(scaled(interval, scale), lambda value: f"{value.mean:.{digits}f}", missing)


def _gain_cell(unit: Unit, interval: Interval | None) -> Cell:
    return points(interval) if unit.scale == 100 else unit.gain(interval)


def _head(contender: Contender) -> _Line:
    return {**({"problem": contender.problem} if contender.problem else {}), "method": contender.label}


def _option_cells(search: Search, point: Mapping[str, Any]) -> _Line:
    return {name: Cell(point.get(name), format_value) for name in search.names}


def trials_table(scores: Scores) -> Table:
    """Return a line for each trial of each method."""
    search, unit, lines = scores.search, Unit(scores.metric, on="validation"), list[_Line]()
    for contender in search.contenders:
        for point, values in zip(contender.points, scores.by_key[contender.key], strict=True):
            interval = mean_interval(values) if np.isfinite(values).all() else None
            score = _mean_cell(interval, unit.scale, 1 if unit.scale == 100 else 3, _DIVERGED)
            choice = "yes" if point is scores.chosen.get(contender.key) else ""
            lines.append({**_head(contender), **_option_cells(search, point), "score": score, "chosen": choice})
    seeds = amount(len(search.tuning_seeds), "seed")
    caption = f"A score is the {MODELS[search.rank_by]}'s final {unit.label}, averaged over {seeds}."
    return _make_table(caption, lines, title="Trials", shown={name: symbol(name) for name in search.names})


def search_table(scores: Scores, runs: FinalRuns) -> Table:
    """Return what was searched and chosen, which is too long for the table of results."""
    search, lines = scores.search, list[_Line]()
    for each in search.contenders:
        point = scores.chosen.get(each.key)
        lines.append(
            _head(each) | {"chosen": _DIVERGED if point is None else describe_point(point, scores.at_edge(each))}
        )
    caption = " ".join([describe_setting(search, runs), *describe_spaces(search)])
    edges = "* marks the smallest or the largest value that was tried." * any(map(scores.at_edge, search.contenders))
    return _make_table(caption, lines, title="Chosen values", notes=edges)


def tuned_table(scores: Scores, runs: FinalRuns, *, as_numbers: bool = False) -> Table:
    """Return each method's final results, its gain over the first method, and each variant's gain over AL-DSGD.

    With ``as_numbers``, each searched option has a column, as programs need it.
    """
    search, unit, lines = scores.search, Unit.of([*runs.values()]), list[_Line]()
    sent = {key: {seed: run.final["logical_bytes"] for seed, run in own.items()} for key, own in runs.items()}
    bytes_title, bytes_size = ("GB", 1e9) if max(max(own.values()) for own in sent.values()) >= 5e9 else ("MB", 1e6)

    def gains(one: Contender, other: Contender) -> _Line:
        return {
            f"gain, {model}": "" if one is other else _gain_cell(unit, gain(runs, one, other, model))
            for model in WORKERS
        }

    for methods in search.problems.values():
        baseline = next(iter(methods.values()))
        for each in methods.values():
            line = _head(each)
            for model in (*WORKERS, "averaged"):
                line[model] = unit.show(over_seeds(final_values(runs, each, model)), _DIVERGED)
            line[bytes_title] = _mean_cell(over_seeds(sent.get(each.key, {})), 1 / bytes_size, 1)
            line |= gains(each, baseline)
            if as_numbers:
                line |= {"trials": Cell(len(each.points)), **_option_cells(search, scores.chosen.get(each.key, {}))}
            lines.append(line)
        lines += [
            _head(each) | {"method": f"{each.label} minus {each.original}"} | gains(each, methods[each.original])
            for each in methods.values()
            if each.original is not None and baseline.label not in (each.original, each.label)
        ]
    subject = f"Final {unit.label}, and gain over {baseline.label}"
    shown = {**MODELS, bytes_title: f"{bytes_title} sent"}
    secondary = [bytes_title, "gain, mean" if search.rank_by == "worst" else "gain, worst"]
    return _results_table(scores, runs, subject, lines, shown=shown, secondary=secondary)


def main_table(scores: Scores, runs: FinalRuns) -> Table:
    """Return the table for readers. Of several problems, each has a column with the metric that ranked the trials."""
    search, unit, model = scores.search, Unit.of([*runs.values()]), scores.search.rank_by
    if len(search.problems) == 1:
        return tuned_table(scores, runs)
    results, gains = dict[str, _Line](), dict[str, _Line]()
    for problem, methods in search.problems.items():
        for label, each in methods.items():
            results.setdefault(label, {})[problem] = unit.show(over_seeds(final_values(runs, each, model)), _DIVERGED)
            if each.original is not None:
                cell = _gain_cell(unit, gain(runs, each, methods[each.original], model))
                gains.setdefault(f"{label} minus {each.original}", {})[problem] = cell
    lines: list[_Line] = [{"method": label, **cells} for label, cells in (results | gains).items()]
    shown = {problem: problem for problem in search.problems}  # a user's name may be one that other tables reword
    return _results_table(scores, runs, f"Final {unit.label} of the {MODELS[model]}", lines, shown=shown)
