"""The table of a sweep: each affected row at each value, and its difference from the default."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from aldsgd.records.keys import file_name_only
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Estimate, Label, Table, Unit
from aldsgd.tables.words import describe_runs, describe_split, listed, span, symbol
from experiments.report.conditions import rounding_note
from experiments.report.paper import wording
from experiments.running.configuration import RunConfig
from experiments.study.measures import VALUES
from experiments.study.results import Row, describe_missing
from experiments.study.sweep import CODE, Outcome, Series, Sweep

WORKERS = ("mean", "worst")


def value_text(value: Any) -> str:
    if isinstance(value, float):
        return repr(value).removesuffix(".0")
    return "none" if value is None else file_name_only(str(value))


def values_text(values: Mapping[str, Any]) -> str:
    """Return the values of a point, such as "lambda_N = 0.4, w_N = 0.1"."""
    return ", ".join(f"{symbol(name)} = {value_text(value)}" for name, value in values.items())


def title_of(sweep: Sweep) -> str:
    if sweep.names == [CODE]:
        return "Effect of the edit"
    if len(sweep.points) == 1:
        return f"Effect of {values_text(sweep.points[0].values)}"
    return f"Effect of {listed(map(symbol, sweep.names))}"


def effect_name(stem: str, sweep: Sweep) -> str:
    """Return the name of a sweep's files, given that of its command's."""
    return f"{stem}_edit_effect" if sweep.names == [CODE] else f"{stem}_effect"


def reference_name(sweep: Sweep) -> str:
    """Return what is subtracted."""
    return "unedited" if sweep.names == [CODE] else sweep.reference


def unit_of(sweep: Sweep) -> Unit:
    row = sweep.series[0].default.row
    run = next(iter(row.runs.values()))
    metric = run.metrics[0]
    return Unit(metric, run.higher_is_better(metric), on="validation" if row.config.validation else "test")


def block_name(sweep: Sweep, series: Series) -> str:
    """Return the name of the comparison that a series belongs to. It is empty if a study has only one."""
    return wording.group_name(sweep.default.results, series.default.row).removesuffix(", ")


def method_name(row: Row) -> str:
    return wording.method_label(row.label, row.config).shown


def _borrowed_note(outcomes: Iterable[Outcome]) -> str:
    """Return the sentence that names what is made of the project's runs, and not of the user's."""
    names = []
    for outcome in outcomes:
        names += [values_text(outcome.values)] if outcome.row.borrowed else []
        names += [method_name(outcome.baseline)] if outcome.baseline and outcome.baseline.borrowed else []
    return f"The project's recorded runs are used for {listed(dict.fromkeys(names))}." if names else ""


def pairs_by_seed(row: Row, other: Row) -> list[tuple[Run, Run]]:
    return [(run, other.runs[seed]) for seed, run in row.runs.items() if seed in other.runs]


def paired_runs(series: Series) -> list[tuple[Run, Run]]:
    """Return each changed run with the run that is subtracted from it."""
    return [pair for outcome in series.affected for pair in pairs_by_seed(outcome.row, series.default.row)]


def _rounding_note(sweep: Sweep, outcomes: Sequence[Outcome]) -> str:
    """Return the note on the effects, or else that on the gains unless the note on the changes has it already."""
    if note := rounding_note(pair for series in sweep.series for pair in paired_runs(series)):
        return note
    gains = (pair for each in outcomes if each.baseline for pair in pairs_by_seed(each.row, each.baseline))
    note = rounding_note(gains, "gains")
    return "" if note in sweep.points[0].results.change_note else note


def _setting(configs: Sequence[RunConfig]) -> str:
    """Return the sentence on what was trained. The graph and the learning rate are named if all runs share them."""
    graphs = {wording.level_of(config) for config in configs if config.uses_graph}
    on_graphs = f" on the {graphs.pop()} graphs" if len(graphs) == 1 else ""
    split = describe_split({"split": config.split, "dirichlet_alpha": config.dirichlet_alpha} for config in configs)
    rates = {config.lr for config in configs}
    rate = f", learning rate {value_text(rates.pop())}" if len(rates) == 1 else ""
    workers = span(config.workers for config in configs)
    return f"Setting: {describe_runs(configs)}, {workers} workers{on_graphs}, {split}{rate}."


def describe_sweep(sweep: Sweep) -> str:
    """Return the sentences that the captions of the table and the figure share."""
    outcomes = [outcome for series in sweep.series for outcome in series.outcomes]
    configs = [outcome.row.config for outcome in outcomes]
    counts = [len(outcome.row.runs) for outcome in outcomes if outcome.row.runs]
    results = sweep.points[0].results
    sentences = [
        "" if sweep.names == [CODE] else f"The {sweep.reference} is {values_text(sweep.default.values)}.",
        _setting(configs),
        results.change_note,
        wording.scale_note(results),
        f"Means over {span(counts)} seeds, with 95 % intervals." if max(counts) > 1 else "Each value was run once.",
        *wording.comparison_notes(sweep.default.results),
        describe_missing(sweep.compared_rows),
        _borrowed_note(outcomes),
        _rounding_note(sweep, outcomes),
    ]
    return " ".join(filter(None, sentences))


def gain_over_baseline(outcome: Outcome, worker: str) -> Interval | None:
    """Return the gain at one point, paired by seed. There is none if either side has diverged."""
    if outcome.baseline is None or outcome.diverged_seeds or outcome._replace(row=outcome.baseline).diverged_seeds:
        return None
    return outcome.row.minus(outcome.baseline, VALUES[worker])


def _line(sweep: Sweep, series: Series, outcome: Outcome) -> dict[str, Cell | str]:
    unit = unit_of(sweep)
    estimate, difference = (wording.estimate, wording.difference) if unit.scale == 100 else (unit.show, unit.gain)
    line: dict[str, Cell | str] = {symbol(name): value_text(value) for name, value in outcome.values.items()}
    if outcome.row.borrowed:
        last = symbol(sweep.names[-1])
        line[last] = Label(str(line[last]), f"{line[last]} (project's runs)")
    reference = Estimate(None, missing="" if sweep.names == [CODE] else sweep.reference)
    for worker in WORKERS:
        measure = VALUES[worker]
        effect = series.effect(outcome, measure)
        line[worker] = estimate(outcome.row.interval(measure))
        line[f"{worker}, effect"] = reference if series.is_default(outcome) else difference(effect)
        if outcome.diverged_seeds:
            line[worker] = Estimate(Interval(math.nan, math.nan, len(outcome.row.runs)), lambda _: "diverged")
    if outcome.baseline is not None:
        line |= {f"gain, {worker}": difference(gain_over_baseline(outcome, worker)) for worker in WORKERS}
    return line


def _divergence_note(sweep: Sweep) -> str:
    outcomes = (outcome for series in sweep.series for outcome in series.outcomes)
    if not (counts := [len(outcome.diverged_seeds) for outcome in outcomes if outcome.diverged_seeds]):
        return ""
    return f"A value counts as diverged if any of its seeds did; {amount(sum(counts), 'run')} diverged."


def effect_table(sweep: Sweep) -> Table:
    """Return one block for each affected row, with one line for each value. The sweep must have a series."""
    lines: list[wording.Line] = []
    for series in sweep.series:
        name = ": ".join(filter(None, (block_name(sweep, series), method_name(series.default.row))))
        lines.append({symbol(sweep.names[0]): f"**{name}**"})
        lines += [_line(sweep, series, outcome) for outcome in series.outcomes]
    unit, reference = unit_of(sweep), reference_name(sweep)
    subject = f"Final {unit.label} of the mean and the worst worker. Differences are paired by seed."
    gains = "A gain is over the base algorithm with the same settings." if any("gain, mean" in x for x in lines) else ""
    caption = " ".join(filter(None, (subject, gains, describe_sweep(sweep), _divergence_note(sweep))))
    shown = {symbol(name): symbol(name) for name in sweep.names}
    shown |= {f"{worker}, effect": f"{worker} minus {reference}" for worker in WORKERS}
    return wording.make_table(caption, lines, title=title_of(sweep), shown=shown)
