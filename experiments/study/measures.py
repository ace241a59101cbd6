"""The numbers that tables and figures read from a run."""

import math
from collections.abc import Callable, Collection
from functools import partial

import numpy as np

from aldsgd.records.runs import Run

#: Reads one number from a run.
Measure = Callable[[Run], float]
_MODELS = ("worst", "mean", "best", "averaged")


def _final_metric(model: str, run: Run) -> float:
    return run.final[f"{model}_{run.metrics[0]}"]


def _if_evaluated(column: str, run: Run) -> float:
    return run.final.get(column.format(metric=run.metrics[0]), math.nan)


def _mean_curve(run: Run) -> np.ndarray:
    return run.series(f"mean_{run.metrics[0]}", on_curve=True)


#: The measures by name. Accuracies are fractions; a task without accuracy has its first metric in their place.
VALUES: dict[str, Measure] = {
    # The worst, mean and best worker and the averaged model, after the last epoch.
    **{model: partial(_final_metric, model) for model in _MODELS},
    "consensus": lambda run: run.final["consensus_distance"],
    "megabytes": lambda run: run.final["logical_bytes"] / 1e6,
    "seconds": lambda run: run.final["modelled_compute_s"] + run.final["modelled_communication_s"],
    "loss": lambda run: run.final["train_loss"],
    # The mean worker on the samples that are evaluated during training: the last value, and the mean over epochs.
    "curve_end": lambda run: float(_mean_curve(run)[-1]) if run.on_curve.any() else math.nan,
    "area": lambda run: float(_mean_curve(run).mean()),
    # With other BatchNorm statistics, or on each worker's own labels. NaN if the run was not evaluated that way.
    **{
        f"{policy}_{model}": partial(_if_evaluated, f"{policy}_{model}_{{metric}}")
        for policy in ("own", "fresh")
        for model in _MODELS
    },
    **{f"personalised_{model}": partial(_if_evaluated, f"{model}_personalised_accuracy") for model in _MODELS},
}


def without_workers(left_out: Collection[int], combine: Callable[[list[float]], float] = np.mean) -> Measure:
    """Return the measure that combines the final accuracies of all other workers."""

    def measure(run: Run) -> float:
        ends = run.ends(f"test_{run.metrics[0]}")
        return float(combine([value for worker, value in ends.items() if worker not in left_out]))

    return measure


def bytes_sent(run: Run) -> float:
    """Return the bytes that all workers together sent in the whole run."""
    return run.final["logical_bytes"]
