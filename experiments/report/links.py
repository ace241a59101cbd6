"""The modelled time of a recorded run on another link; nothing is trained again for it."""

from collections.abc import Callable

import numpy as np
from numpy.typing import ArrayLike

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from experiments.report.runs import REFERENCE
from experiments.study.results import Results, Row


def model_bytes(run: Run) -> float:
    """Bytes of one model of a run. Raises ConfigError where the run does not say how many parameters it has."""
    try:
        return run.meta["extra"]["parameters"] * (8 if run.config["precision"] == "float64" else 4)
    except (KeyError, TypeError):
        raise ConfigError(f"{run.file} does not say how large its model is: train it again") from None


def message_bytes(run: Run) -> float:
    """Bytes of one message of a run: a model, with a loss where leaders act; 1/n of a model for ring all-reduce."""
    config = run.config
    model = model_bytes(run)
    if config["method"] == "allreduce":
        return model / config["workers"]
    return model + (4 if config["method"] == "aldsgd" else 0)


def seconds_on(run: Run, link: Link) -> np.ndarray:
    """Return the modelled seconds on another link at each evaluation, from the recorded modelled time.

    This is exact if all messages of the run have the same size, which holds when leaders act at every step.
    """
    recorded, seconds = Link(run.config["latency"], run.config["bandwidth"]), run.series("modelled_communication_s")
    messages = seconds / recorded.seconds(message_bytes(run))
    return run.series("modelled_compute_s") + messages * link.seconds(message_bytes(run))


def target_of(results: Results, row: Row) -> float:
    """Return 95 % of the value at which the curve of D-PSGD's mean worker ends on a row's graph, or NaN without it.

    All rows on a graph share this target, whatever their number of graphs or epochs. The curve counts, and not the
    final evaluation, which may use other samples.
    """
    same_condition = results.condition(row).select(family=REFERENCE, graphs=1)
    dpsgd = same_condition or results.select(variant=REFERENCE, graph=row.record.get("graph"))
    interval = dpsgd.first.interval("curve_end")
    return np.nan if interval is None else 0.95 * interval.mean


def first_reached(run: Run, target: float) -> int | None:
    """Row of ``run.network`` at which the mean worker's curve first reaches ``target`` at a test; None if never."""
    reached = run.series(f"mean_{run.metrics[0]}", on_curve=True) >= target
    return int(reached.argmax()) if reached.any() else None


def where_first_ends(
    ours: Results, theirs: Results, curve: Callable[[Run], tuple[ArrayLike, ArrayLike]]
) -> tuple[dict[int, float], dict[int, float]]:
    """seed -> what either run of that seed has reached when the one that spends less ends, on the line between two
    tests; NaN before the first. curve: what a run has spent by each test, and what it has reached there."""
    found: tuple[dict[int, float], dict[int, float]] = {}, {}
    for seed in ours.row.runs.keys() & theirs.row.runs.keys():
        pair = [np.asarray(curve(runs.row.runs[seed]), dtype=float) for runs in (ours, theirs)]
        end = min(spent[-1] for spent, _ in pair)
        for values, (spent, reached) in zip(found, pair, strict=True):
            values[seed] = float(np.interp(end, spent, reached, left=np.nan))
    return found
