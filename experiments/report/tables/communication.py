"""The table `communication`, and the measure of claim C6."""

from collections.abc import Callable
from pathlib import Path

import numpy as np

from aldsgd.graphs.links import Link
from experiments.report.captions import caption
from experiments.report.cells import Cell, Table, number
from experiments.report.links import BANDWIDTHS, LATENCIES, first_reached, model_bytes, seconds_on
from experiments.report.runs import REFERENCE, Experiment


def target_of(runs: Experiment, label: str) -> float:
    """95 % of what the mean worker's curve of D-PSGD on the same graph ends at, mean over its seeds; NaN where it was
    not run.

    Of the curve, since that is what shall reach it, and the last test may be on other samples. One graph, however many
    a method uses in turn, and under another condition where D-PSGD was not run under this: what is compared must share
    its target.
    """
    on_it = runs.select(variant=REFERENCE, graph=runs.of(label)[0].run.config.get("graph"))
    interval = (runs.counterpart(label, REFERENCE, graphs=1) or on_it).interval("curve_end")
    return float("nan") if interval is None else 0.95 * interval.mean


def table(root: Path, name: str) -> Table:
    """Models per step, bytes and modelled time to the target, on several links."""
    experiment = Experiment(root, name)
    speeds = [(gigabits, 50e-6) for gigabits in BANDWIDTHS]
    speeds += [(10, latency) for latency in LATENCIES if latency != 50e-6]
    links = {f"s at {gigabits} Gb/s, {1e6 * latency:.0f} us": Link(latency, gigabits * 1e9 / 8)
             for gigabits, latency in speeds}  # fmt: skip
    rows = []
    for label in experiment.labels:
        runs = [entry.run for entry in experiment.of(label)]
        target = target_of(experiment, label)
        reached = [(run, first_reached(run, target)) for run in runs]
        done = [(run, at) for run, at in reached if at is not None]
        whole = len(done) == len(runs)

        def mean(function: Callable[..., float], done: list = done, whole: bool = whole) -> Cell:
            value = float(np.mean([function(run, at) for run, at in done])) if whole else None
            return Cell(value, number, missing="-")

        models = np.mean([run.final["logical_bytes"] / run.final["step"] / model_bytes(run) for run in runs])
        rounds = np.mean([run.final["rounds"] / run.final["step"] for run in runs])
        rows.append(
            {
                name: label,
                "seeds": Cell(len(runs)),
                "models per step": Cell(float(models), "{:.2f}".format),
                "exchanges per step": Cell(float(rounds), "{:.2f}".format),
                "target (%)": Cell(100 * target, "{:.1f}".format),
                "reach it": f"{len(done)} of {len(runs)}",
                "epochs": mean(lambda run, at: run.network["epoch"].iloc[at]),
                "MB": mean(lambda run, at: run.network["logical_bytes"].iloc[at] / 1e6),
                **{title: mean(lambda run, at, link=link: seconds_on(run, link)[at]) for title, link in links.items()},
            }
        )
    note = (
        "Models per step: the bytes that all workers send together, in units of one model. With 8 workers, ring "
        "all-reduce sends 2(n - 1) = 14 and gossip on a ring sends 16. The target is 95 % of the accuracy that "
        "D-PSGD's mean worker reaches on the same graph, on the samples that are evaluated during training. Epochs, "
        "MB and modelled seconds are counted up to the first evaluation at which the mean worker reaches the "
        "target, and averaged over seeds. A dash means that some seed does not reach it. The modelled computation "
        "takes 10 ms per step."
    )
    titles = {"models": "models per step", "reached": "reach it", "megabytes": "MB"}
    shown = {title: f"seconds{title.removeprefix('s')} latency" for title in links}
    return Table.of(caption(experiment, note), rows, titles, shown=shown | {"reach it": "seeds that reach it"})
