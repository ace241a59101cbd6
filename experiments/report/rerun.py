"""A user's reruns beside the project's recorded runs, with the scatter that the project's seeds show."""

import math
from collections.abc import Iterable, Mapping
from pathlib import Path

from aldsgd.records.runs import Run
from aldsgd.records.same_data import data_conflict
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.cells import Cell, Table, Unit
from experiments.report.paper import wording
from experiments.running.configuration import Planned, RunConfig
from experiments.study.lookup import find_runs
from experiments.study.measures import VALUES

#: The project's runs of a configuration are looked for among these seeds, and those of the user.
_RECORDED_SEEDS = range(10)
_CAPTION = (
    "The worst worker's final {metric}, averaged over the seeds that you and we both have. Another machine or engine "
    "rounds differently, which changes the course of a run. The scatter is the 95 % range of the difference if each of "
    "your runs had another seed. It is estimated from all our seeds of the configuration, and needs at least two."
)
_OTHER_DATA = (
    ' A row with "other data" is not compared: your copy of the dataset differs from ours in its content or its order.'
)


def scatter(over_seeds: Interval, num_pairs: int) -> float:
    """Return t s sqrt(2 / k), which bounds the difference of two means of k runs, from the interval t s / sqrt(n)."""
    return over_seeds.half_width * math.sqrt(over_seeds.n) * math.sqrt(2 / num_pairs)


def _line(
    label: str, config: RunConfig, yours: Mapping[int, Run], recorded: Path, unit: Unit, *, has_other_data: bool
) -> wording.Line:
    seeds, worst = sorted({*_RECORDED_SEEDS, *yours}), VALUES["worst"]
    found = find_runs([config.but(seed=seed) for seed in seeds], [recorded])
    ours = {seed: unit.scale * worst(run) for seed, run in zip(seeds, found, strict=True) if run is not None}
    your_mean = mean_interval([unit.scale * worst(run) for run in yours.values()]).mean
    our_mean = mean_interval([ours[seed] for seed in yours]).mean
    difference, bound = your_mean - our_mean, scatter(mean_interval([*ours.values()]), len(yours))
    is_measured = not math.isnan(bound)
    line: wording.Line = {
        "method": label,
        "seeds": Cell(len(yours)),
        "yours": Cell(your_mean, "{:.2f}".format),
        "recorded": Cell(our_mean, "{:.2f}".format),
    }
    if has_other_data:
        return {**line, "difference": "other data"}
    return {
        **line,
        "difference": Cell(difference, "{:+z.2f}".format),
        "scatter": Cell(bound if is_measured else None, "±{:.2f}".format, "not measured"),
        "within it": ("yes" if abs(difference) <= bound else "NO") if is_measured else "",
    }


def rerun_table(planned: Iterable[Planned], folder: Path | str, recorded: Path) -> Table | None:
    """Return a line for each configuration of which both folders have a run, or None if there is none."""
    entries: dict[str, Planned] = {}
    for label, seed, config in planned:
        entries.setdefault(config.key, (label, seed, config))  # a run that several rows share is shown once
    configs = [config for *_, config in entries.values()]
    our_runs = find_runs(configs, [recorded])
    pairs = zip(find_runs(configs, [folder]), our_runs, strict=True)
    rows: dict[str, tuple[RunConfig, dict[int, Run]]] = {}
    for (label, seed, config), (yours, ours) in zip(entries.values(), pairs, strict=True):
        if yours is not None and ours is not None:
            rows.setdefault(label, (config, {}))[1][seed] = yours
    if not rows:
        return None
    first = next(run for _, runs in rows.values() for run in runs.values())
    unit = Unit(first.metrics[0], on="validation" if first.config.get("validation") else "test")
    # Our early records have no hash of their data, so our other runs of the experiment stand in for them.
    differs = {
        label: bool(data_conflict([*filter(None, our_runs), *runs.values()])) for label, (_, runs) in rows.items()
    }
    lines = [_line(label, *rows[label], recorded, unit, has_other_data=differs[label]) for label in rows]
    caption = _CAPTION.format(metric=unit.label) + _OTHER_DATA * any(differs.values())
    return wording.make_table(caption, lines, title="Your rerun beside our record")
