"""The tables of a comparison of tuned methods: the search on validation samples, and the paired final results."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from aldsgd.support.errors import amount
from experiments.report.captions import describe_runs, graph_name, listed
from experiments.report.cells import Cell, Table, Unit
from experiments.report.conditions import describe_split
from experiments.report.paper import wording
from experiments.report.paper.communication import byte_unit
from experiments.running.configuration import DEFAULTS, RunConfig
from experiments.study.changing import options_of
from experiments.study.measures import bytes_sent
from experiments.study.overrides import describe
from experiments.study.results import Results, Row
from experiments.study.sweep import Outcome
from experiments.study.tuning import Tuning

_WORKERS = ("mean", "worst")
_EDGE_MARK = "*"
_NAMED_ELSEWHERE = {
    *("method", "core", "budget", "edits", "lr", "dataset", "model", "train_images", "epochs", "precision"),
    *("workers", "graph", "graphs", "split", "dirichlet_alpha"),
}


def _graphs(configs: Sequence[RunConfig]) -> str:
    if not (names := dict.fromkeys(graph_name(config.graph) for config in configs if config.uses_graph)):
        return ""
    count = max(config.graphs for config in configs)
    return f" on {listed(names)} ({f'{count} rotating graphs' if count > 1 else 'no rotation'})"


def _changed_settings(configs: Sequence[RunConfig]) -> dict[str, Any]:
    """Return the settings that are not at their defaults, and that the caption names nowhere else."""
    return {
        name: value
        for config in configs
        for name, default in (DEFAULTS | options_of(config)).items()
        if name not in _NAMED_ELSEWHERE and (value := config.record().get(name)) not in (None, default)
    }


def describe_tuning(tuning: Tuning) -> str:
    """Return the sentences on the setting and the search, which the table and the figure share."""
    configs = list(tuning.methods.values())
    records = [config.record() for config in configs]
    budget = next((record["budget"] for record in records if record["budget"] is not None), None)
    sentences = [
        f"{wording.SETTING} {describe_runs(configs)}, {amount(configs[0].workers, 'worker')}{_graphs(configs)}, "
        f"{describe_split(records)}.",
        "" if budget is None else f"MATCHA has a communication budget of {budget:g}.",
        describe(_changed_settings(configs)),
        f"Each method has the best of the learning rates {listed(f'{rate:g}' for rate in tuning.rates)}, chosen by the "
        f"mean worker on {tuning.validation:,} held-out training samples with "
        f"{amount(len(tuning.tuning_seeds), 'other seed')}.",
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


def search_table(tuning: Tuning, search: Results, chosen: Mapping[str, float]) -> Table:
    """Return one line per method, and one column per learning rate."""
    unit, lines = Unit.of(search), list[wording.Line]()
    digits = 1 if unit.scale == 100 else 3
    for label, rows in search.by_name.items():
        cells = {
            f"{row.record['lr']:g}": wording.estimate(row.interval("mean"), scale=unit.scale, digits=digits)
            for row in rows.rows
        }
        lines.append({"method": label, **cells, "chosen": f"{chosen[label]:g}"})
    seeds = amount(len(tuning.tuning_seeds), "seed")
    caption = f"The mean worker's final {unit.label} at each learning rate, averaged over {seeds}."
    return wording.make_table(caption, lines, title="Search")


def _line(results: Results, at_edge: list[str], row: Row) -> wording.Line:
    unit, baseline = Unit.of(results), results.baseline_of(row)
    estimate, difference = (wording.estimate, wording.difference) if unit.scale == 100 else (unit.show, unit.gain)
    mark = _EDGE_MARK * (row.label in at_edge)
    line: dict[str, Cell | str] = {"method": row.label, "lr": Cell(row.record["lr"], lambda rate: f"{rate:g}{mark}")}
    name, size = byte_unit(results)
    line[name] = wording.estimate(row.interval(bytes_sent), scale=1 / size)
    line |= {worker: estimate(row.interval(worker)) for worker in _WORKERS}
    if baseline is not None:
        line |= {f"gain, {worker}": difference(row.minus(baseline, worker)) for worker in _WORKERS}
    return line


def tuned_table(tuning: Tuning, chosen: Mapping[str, float], results: Results) -> Table:
    """Return each method's final result, and its difference to the first method."""
    unit, at_edge = Unit.of(results), tuning.at_edge(chosen)
    lines = wording.with_pairs(results, results.rows, partial(_line, results, at_edge))
    sentences = [
        f"Final {unit.label} of the mean and the worst worker, and the bytes that all workers sent in a run.",
        describe_tuning(tuning),
        wording.statistics(results),
        _divergence_note(results),
        f"A gain is a method minus {results.rows[0].label}{', in points' * (unit.scale == 100)}, paired by seed.",
        f"{_EDGE_MARK} marks a learning rate at the edge of the grid." if at_edge else "",
    ]
    return wording.make_table(" ".join(filter(None, sentences)), lines, title="Tuned methods", shown={"lr": "lr"})
