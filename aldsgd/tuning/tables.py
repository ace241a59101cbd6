"""The tables of a comparison of tuned methods: the trials, the chosen values, and the paired final results."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from textwrap import shorten
from types import SimpleNamespace
from typing import Any

import pandas as pd

import aldsgd.baselines.discovery as discovery
from aldsgd.method.ranges import Range
from aldsgd.support.errors import amount
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.curves import Quantity, one_row_per_run
from aldsgd.tables.headings import MODELS
from aldsgd.tables.means import Column, Line, table_of_lines
from aldsgd.tables.paired import Measure, form_of, paired_lines
from aldsgd.tables.run_log import make_log
from aldsgd.tables.words import describe_runs, describe_split, graph_name, listed, shareable, symbol
from aldsgd.tuning.search import Contender, FinalRuns, Scores, Search, describe_point, format_value

WORKERS = ("mean", "worst")
#: The most characters in the note below a table of results.
MAX_NOTE = 300
#: So few values say little about their range, and are listed in its place.
MOST_LISTED = 6


def final_log(search: Search, runs: FinalRuns) -> pd.DataFrame:
    """Return the log of the final runs. A contender's baseline is the first method on its problem."""
    entries = []
    for methods in search.problems.values():
        baseline = next(iter(methods.values()))
        for each in methods.values():
            original = methods[each.original].key if each.original else ""
            columns = {"method": each.key, "label": each.label, "problem": each.problem}
            columns |= {"baseline": baseline.key, "original": original}
            entries += [(columns | {"seed": seed}, run) for seed, run in runs.get(each.key, {}).items()]
    return make_log(entries, full=True)


def _by_problem(search: Search, runs: FinalRuns) -> dict[str, pd.DataFrame]:
    """Return each problem's final runs, a row for each. A contender whose trials all diverged has diverged ones."""
    wanted = [(each.key, each.label, each.problem, seed) for each in search.contenders for seed in search.seeds]
    frame = pd.DataFrame(wanted, columns=["method", "label", "problem", "seed"])
    frame = frame.merge(one_row_per_run(final_log(search, runs)), "left").fillna({"baseline": "", "original": ""})
    frame["diverged"] = frame["diverged"].ne(False)
    return {str(problem): own for problem, own in frame.groupby("problem", sort=False)}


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


def _results_table(scores: Scores, runs: FinalRuns, subject: str, lines: list[Line], **fields: Any) -> Table:
    """Return a table of final results, with what a reader needs to know of the search and the setting."""
    search, seeds = scores.search, len(scores.search.seeds)
    lost = [key for key in scores.by_key if key not in runs]
    sentences = [
        f"{subject}, over {seeds} paired seeds with 95 % intervals." if seeds > 1 else f"{subject}, of one seed.",
        describe_budget(search),
        f"All trials of {listed(lost)} diverged." if lost else "",
    ]
    note = (
        f"Trials are ranked by the {MODELS[search.rank_by]} on {search.validation:,} held-out training samples, with "
        f"{amount(len(search.tuning_seeds), 'seed')} that no final run uses. {describe_setting(search, runs)}"
    )
    notes, rule = shorten(note, MAX_NOTE, placeholder=" ..."), len(search.methods)
    caption = " ".join(filter(None, sentences))
    return table_of_lines(caption, lines, title="Tuned methods", notes=notes, rule_above=rule, **fields)


def _head(contender: Contender) -> Line:
    return {**({"problem": contender.problem} if contender.problem else {}), "method": contender.label}


def _option_cells(search: Search, point: Mapping[str, Any], *, as_numbers: bool) -> Line:
    return {name if as_numbers else symbol(name): Cell(point.get(name), format_value) for name in search.names}


def trials_table(scores: Scores, *, as_numbers: bool = False) -> Table:
    """Return a line for each trial of each method. With ``as_numbers``, options have their names in programs."""
    search, quantity = scores.search, Quantity(f"validation {scores.metric}", scores.higher_is_better)
    score, lines = Column(quantity.scale, 1 if quantity.scale == 100 else 3), list[Line]()
    for contender in search.contenders:
        for point, values in zip(contender.points, scores.by_key[contender.key], strict=True):
            choice = "yes" if point is scores.chosen.get(contender.key) else ""
            options = _option_cells(search, point, as_numbers=as_numbers)
            lines.append({**_head(contender), **options, "score": score.of(values), "chosen": choice})
    seeds = amount(len(search.tuning_seeds), "seed")
    caption = f"A score is the {MODELS[search.rank_by]}'s final {quantity.label}, averaged over {seeds}."
    return table_of_lines(caption, lines, title="Trials")


def search_table(scores: Scores, runs: FinalRuns) -> Table:
    """Return what was searched and chosen, which is too long for the table of results."""
    search, lines = scores.search, list[Line]()
    for each in search.contenders:
        point = scores.chosen.get(each.key)
        lines.append(
            _head(each) | {"chosen": "diverged" if point is None else describe_point(point, scores.at_edge(each))}
        )
    caption = " ".join([describe_setting(search, runs), *describe_spaces(search)])
    edges = "* marks the smallest or the largest value that was tried." * any(map(scores.at_edge, search.contenders))
    return table_of_lines(caption, lines, title="Chosen values", notes=edges)


def _quantity(runs: FinalRuns) -> Quantity:
    return Quantity.of([run for own in runs.values() for run in own.values()])


def _measures(runs: FinalRuns, model: str) -> tuple[Measure, Measure]:
    """Return the final metric of a worker or of the averaged model, with the best marked, and its gain."""
    quantity = _quantity(runs)
    gain, value = form_of(quantity, is_difference=True), quantity.columns[model]
    level = Measure(MODELS[model], value, form=replace(form_of(quantity), better=gain.better))
    return level, Measure(f"gain, {model}", value, "baseline", replace(gain, better=""))


def _bytes_sent(runs: FinalRuns) -> Measure:
    most = max(run.final["logical_bytes"] for own in runs.values() for run in own.values())
    unit, size = ("GB", 1e9) if most >= 5e9 else ("MB", 1e6)
    return Measure(f"{unit} sent", "logical_bytes", form=Column(1 / size, better="lower"))


def tuned_table(scores: Scores, runs: FinalRuns, *, as_numbers: bool = False, with_bytes: bool = False) -> Table:
    """Return each method's final results, its gain over the first method, and each variant's gain over AL-DSGD.

    With ``as_numbers``, the headings are single words and each searched option has a column, as programs need it.
    ``with_bytes`` keeps the bytes in a narrow table.
    """
    search, lines = scores.search, list[Line]()
    levels, gains = zip(*(_measures(runs, model) for model in (*WORKERS, "averaged")), strict=True)
    levels, gains = (*levels, sent := _bytes_sent(runs)), gains[: len(WORKERS)]
    levels = tuple(each._replace(heading=each.heading.split()[0]) for each in levels) if as_numbers else levels
    for problem, own in _by_problem(search, runs).items():
        methods = search.problems[problem].values()
        for each, line in zip(methods, paired_lines(own, [*levels, *gains], []), strict=True):
            options = _option_cells(search, scores.chosen.get(each.key, {}), as_numbers=True)
            lines.append(_head(each) | line | ({"trials": Cell(len(each.points)), **options} if as_numbers else {}))
        of_variants = paired_lines(own, [gain._replace(minus="original") for gain in gains], [])
        for each, line in zip(methods, of_variants, strict=True):
            if each.original is not None and search.methods[0].label not in (each.original, each.label):
                lines.append(_head(each) | {"method": f"{each.label} minus {each.original}"} | line)
    subject = f"Final {_quantity(runs).label}, and gain over {search.methods[0].label}"
    secondary = ["gain, mean" if search.rank_by == "worst" else "gain, worst"]
    secondary += [MODELS["averaged"] if with_bytes else sent.heading]
    return _results_table(scores, runs, subject, lines, secondary=[name for name in secondary if name in lines[0]])


def main_table(scores: Scores, runs: FinalRuns, *, with_bytes: bool = False) -> Table:
    """Return the table for readers. Of several problems, each has a column with the metric that ranked the trials.

    ``with_bytes`` adds the bytes sent beside each of them.
    """
    search = scores.search
    if len(search.problems) == 1:
        return tuned_table(scores, runs, with_bytes=with_bytes)
    (level, gain), sent = _measures(runs, search.rank_by), _bytes_sent(runs)
    results, gains = dict[str, Line](), dict[str, Line]()
    for problem, own in _by_problem(search, runs).items():
        methods = search.problems[problem]
        columns = [level._replace(heading=problem), *[sent._replace(heading=f"{problem}, {sent.heading}")] * with_bytes]
        for label, line in zip(methods, paired_lines(own, columns, []), strict=True):
            results.setdefault(label, {}).update(line)
        of_variants = paired_lines(own, [gain._replace(heading=problem, minus="original")], [])
        for each, line in zip(methods.values(), of_variants, strict=True):
            if each.original is not None:
                gains.setdefault(f"{each.label} minus {each.original}", {}).update(line)
    lines: list[Line] = [{"method": label, **cells} for label, cells in (results | gains).items()]
    return _results_table(scores, runs, f"Final {_quantity(runs).label} of the {level.heading}", lines)
