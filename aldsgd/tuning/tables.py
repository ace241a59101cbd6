"""The tables of a comparison of tuned methods: the trials, the chosen values, and the paired final results."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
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
from aldsgd.tables.run_log import Entry, make_log
from aldsgd.tables.words import describe_runs, describe_split, graph_name, listed, shareable, symbol
from aldsgd.tuning.search import Contender, FinalRuns, Scores, Search, describe_point, format_value

WORKERS = ("mean", "worst")
#: The most characters in the note below a table of results.
MAX_NOTE = 300
#: So few values say little about their range, and are listed in its place.
MOST_LISTED = 6


def planned_runs(search: Search, runs: FinalRuns) -> Iterator[Entry]:
    """Yield the entries of the log of the final runs. A contender's baseline is the first method on its problem."""
    for each, seed in product(search.contenders, search.seeds):
        keys = {label: other.key for label, other in search.problems[each.problem].items() if each.key in runs}
        columns = {"method": each.key, "label": each.label, "problem": each.problem, "seed": seed}
        partners = {"baseline": keys.get(search.methods[0].label, ""), "original": keys.get(each.original or "", "")}
        yield columns | partners, runs.get(each.key, {}).get(seed)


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


def _head(contender: Contender) -> Line:
    return {**({"problem": contender.problem} if contender.problem else {}), "method": contender.label}


def _option_cells(search: Search, point: Mapping[str, Any]) -> Line:
    return {name: Cell(point.get(name), format_value) for name in search.names}


def trials_table(scores: Scores, *, as_numbers: bool = False) -> Table:
    """Return a line for each trial of each method. With ``as_numbers``, options have their names in programs."""
    search, quantity = scores.search, Quantity(f"validation {scores.metric}", scores.higher_is_better)
    score = Column(quantity.scale, 1 if quantity.scale == 100 else 3)
    lines = [
        {**_head(each), **_option_cells(search, point), "score": score.of(values)}
        | {"chosen": "yes" * (point is scores.chosen.get(each.key))}
        for each in search.contenders
        for point, values in zip(each.points, scores.by_key[each.key], strict=True)
    ]
    seeds = amount(len(search.tuning_seeds), "seed")
    caption = f"A score is the {MODELS[search.rank_by]}'s final {quantity.label}, averaged over {seeds}."
    table = table_of_lines(caption, lines, title="Trials")
    return table if as_numbers else table._replace(rows=table.rows.rename(columns=symbol))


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


def _result_lines(search: Search, runs: pd.DataFrame, measures: Sequence[Measure]) -> Iterator[tuple[Contender, Line]]:
    """Yield each contender with its line. Those of a problem are followed by each variant's gains over AL-DSGD."""
    over_original = [each._replace(minus="original") for each in measures if each.minus]
    for problem, own in runs.groupby("problem", sort=False):
        contenders = search.problems[str(problem)].values()
        for each, line in zip(contenders, paired_lines(own, measures, []), strict=True):
            yield each, _head(each) | line
        for each, line in zip(contenders, paired_lines(own, over_original, []), strict=True):
            if each.original is not None:
                yield each, _head(each) | {"method": f"{each.label} minus {each.original}"} | line


def main_table(scores: Scores, runs: FinalRuns, *, as_numbers: bool = False, with_bytes: bool = False) -> Table:
    """Return each method's final results, its gain over the first method, and each variant's gain over AL-DSGD.

    Of several problems, each has one column, with the metric that ranked the trials. ``with_bytes`` adds the bytes sent
    beside each of them, or keeps them in a narrow table of one problem. With ``as_numbers``, the problems are rows,
    the headings are single words, and each searched option has a column, as programs need it.
    """
    search, entries = scores.search, [*planned_runs(scores.search, runs)]
    finished = one_row_per_run(make_log(entries, full=True))
    frame = pd.DataFrame([columns for columns, _ in entries]).merge(finished, "left")
    frame["diverged"] = frame["diverged"].ne(False)  # a contender whose trials all diverged has no runs
    quantity, first = Quantity.of(finished["run"]), search.methods[0].label
    gain = form_of(quantity, is_difference=True)
    level, gain = replace(form_of(quantity), better=gain.better), replace(gain, better="")
    unit, size = ("GB", 1e9) if finished["logical_bytes"].max() >= 5e9 else ("MB", 1e6)
    sent = Measure(unit if as_numbers else f"{unit} sent", "logical_bytes", form=Column(1 / size, better="lower"))

    if len(search.problems) > 1 and not as_numbers:
        column, by_method = quantity.columns[search.rank_by], dict[object, Line]()
        measures = [Measure("level", column, form=level), Measure("gain", column, "baseline", gain), sent]
        for each, line in _result_lines(search, frame, measures):
            row = by_method.setdefault(line["method"], {"method": line["method"]})
            row[each.problem] = line.get("level") or line.get("gain", "")
            row |= {f"{each.problem}, {sent.heading}": line.get(sent.heading, "")} if with_bytes else {}
        subject = f"Final {quantity.label} of the {MODELS[search.rank_by]}"
        return _results_table(scores, runs, subject, [*by_method.values()])

    models = {model: model if as_numbers else MODELS[model] for model in (*WORKERS, "averaged")}
    measures = [*(Measure(heading, quantity.columns[model], form=level) for model, heading in models.items()), sent]
    measures += [Measure(f"gain, {model}", quantity.columns[model], "baseline", gain) for model in WORKERS]
    lines = []
    for each, line in _result_lines(search, frame, measures):
        if line["method"] == each.label:
            chosen = {"trials": Cell(len(each.points)), **_option_cells(search, scores.chosen.get(each.key, {}))}
            lines.append(line | chosen if as_numbers else line)
        elif first not in (each.original, each.label):  # otherwise another line has these gains
            lines.append(line)
    secondary = ["gain, mean" if search.rank_by == "worst" else "gain, worst"]
    secondary += [MODELS["averaged"] if with_bytes else sent.heading]
    table = _results_table(scores, runs, f"Final {quantity.label}, and gain over {first}", lines)
    return table._replace(secondary=[name for name in secondary if name in table.rows])


def _results_table(scores: Scores, runs: FinalRuns, subject: str, lines: list[Line]) -> Table:
    """Return a table of final results, with what a reader needs to know of the search and the setting."""
    search, seeds = scores.search, len(scores.search.seeds)
    lost = [key for key in scores.by_key if key not in runs]
    caption = f"{subject}, over {seeds} paired seeds with 95 % intervals." if seeds > 1 else f"{subject}, of one seed."
    caption += f" {describe_budget(search)}" + (f" All trials of {listed(lost)} diverged." if lost else "")
    note = (
        f"Trials are ranked by the {MODELS[search.rank_by]} on {search.validation:,} held-out training samples, with "
        f"{amount(len(search.tuning_seeds), 'seed')} that no final run uses. {describe_setting(search, runs)}"
    )
    notes = shorten(note, MAX_NOTE, placeholder=" ...")
    return table_of_lines(caption, lines, title="Tuned methods", notes=notes, rule_above=len(search.methods))
