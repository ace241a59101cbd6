"""The tables of a comparison of tuned methods: the search on validation samples, and the paired final results."""

from collections.abc import Mapping
from functools import partial

from aldsgd.support.errors import amount
from experiments.report.captions import describe_runs, graph_name, listed
from experiments.report.cells import Cell, Table, Unit
from experiments.report.paper import wording
from experiments.running.configuration import RunConfig
from experiments.study.results import Results, Row
from experiments.study.tuning import Tuning

_WORKERS = ("mean", "worst")
_EDGE_MARK = "*"


def _split_name(config: RunConfig) -> str:
    if config.split == "dirichlet":
        return f"a Dirichlet split with α = {config.dirichlet_alpha:g}"
    return "an IID split" if config.split == "iid" else f"the split {config.split}"


def describe_tuning(tuning: Tuning) -> str:
    """Return the sentences on the setting and the search, which the table and the figure share."""
    configs = list(tuning.methods.values())
    graphs = dict.fromkeys(graph_name(config.graph) for config in configs if config.uses_graph)
    on_graph = f" on {listed(graphs)}" if graphs else ""
    rotating = f" ({count} rotating graphs)" if (count := max(config.graphs for config in configs)) > 1 else ""
    return (
        f"{wording.SETTING} {describe_runs(configs)}, {amount(configs[0].workers, 'worker')}{on_graph}{rotating}, "
        f"{_split_name(configs[0])}. Each method has the best of the learning rates "
        f"{listed(f'{rate:g}' for rate in tuning.rates)}, chosen by the mean worker on {tuning.validation:,} held-out "
        f"training samples with {amount(len(tuning.tuning_seeds), 'other seed')}."
    )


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
    line |= {worker: estimate(row.interval(worker)) for worker in _WORKERS}
    if baseline is not None:
        line |= {f"gain, {worker}": difference(row.minus(baseline, worker)) for worker in _WORKERS}
    return line


def tuned_table(tuning: Tuning, chosen: Mapping[str, float], results: Results) -> Table:
    """Return each method's final result, and its difference to the first method."""
    unit, at_edge = Unit.of(results), tuning.at_edge(chosen)
    lines = wording.with_pairs(results, results.rows, partial(_line, results, at_edge))
    sentences = [
        f"Final {unit.label} of the mean and the worst worker.",
        describe_tuning(tuning),
        wording.statistics(results),
        f"A gain is a method minus {results.rows[0].label}{', in points' * (unit.scale == 100)}, paired by seed.",
        f"{_EDGE_MARK} marks a learning rate at the edge of the grid." if at_edge else "",
    ]
    return wording.make_table(" ".join(filter(None, sentences)), lines, title="Tuned methods", shown={"lr": "lr"})
