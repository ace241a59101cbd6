"""Extends ``communication`` with all-reduce, and the modelled time at 1, 10 and 100 Gb/s.

Preset mid uses tuned learning rates and adds MATCHA trained for twice as many epochs. The other presets add runs on a
ring and a run with the printed order (pull first, then averaging, as summaries of the paper give it). As we read it,
that order needs two exchanges per step.
"""

import pandas as pd

from aldsgd.graphs.links import Link
from aldsgd.logs import RUN
from aldsgd.tables.cells import Estimate, Table
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure
from experiments.report.evaluations import evaluations
from experiments.report.paper.equal_rates import dpsgd_target
from experiments.report.study_table import by_label
from experiments.settings import CIFAR10, MID, MID_SEEDS
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import DPSGD, EVERY, MAIN, ON_RELEASED, ONE, TWICE, Entry, side_by_side, twice

SEEDS = MID_SEEDS
COMPARED = [*(label for label in EVERY if label not in ("no exchange", ON_RELEASED)), "AL-DSGD, printed order"]
#: (Gb/s, latency in microseconds) of the links on which the time is modelled.
LINKS = ((1, 50), (10, 50), (100, 50), (10, 5), (10, 500))


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs. MATCHA sends half the bytes, so preset mid also trains it for twice the epochs."""
    if preset == "mid":
        labels = [label for label in MAIN if label != "no exchange"]
        entries = at_own_rates("resnet_small", MID.but(seed=seed), labels)
        matcha = entries[labels.index("MATCHA")][1]
        return [*entries, (f"MATCHA, {TWICE}", twice(matcha), TWICE)]
    base = CIFAR10[preset].but(seed=seed)
    return side_by_side(base, COMPARED) + side_by_side(base.but(graph="ring"), (DPSGD, ONE), ", ring")


def model_bytes(runs: pd.DataFrame) -> pd.Series:
    parameters = runs["run"].map(lambda run: run.meta.get("extra", {}).get("parameters")).astype(float)
    return parameters * (4 + 4 * runs["precision"].eq("float64"))


def seconds_on(points: pd.DataFrame, link: Link) -> pd.Series:
    """Return the modelled time on another link, from the recorded one.

    This is exact if all messages of a run have the same size, which holds when leaders act at every step. A message
    has a model, and a loss if there are leaders. Ring all-reduce sends 1/n of a model.
    """
    model = model_bytes(points)
    size = (model + 4 * points["algorithm"].eq("aldsgd")).mask(
        points["algorithm"] == "allreduce", model / points["workers"]
    )
    messages = points["modelled_communication_s"] / (points["latency"] + size / points["bandwidth"])
    return points["modelled_compute_s"] + messages * (link.latency + size / link.bandwidth)


def table(log: pd.DataFrame) -> Table:
    """Return what each method spends until it reaches a target, which all methods on a graph share."""
    points = evaluations(log)
    targets = {graph: dpsgd_target(own) for graph, own in points.groupby("graph")} | {"": dpsgd_target(points)}
    first = points[points["on_curve"] & (points["mean"] >= points["graph"].map(targets))].drop_duplicates(RUN)
    costs = {"epochs to the target": first["epoch"], "MB to the target": first["logical_bytes"] / 1e6}
    for gigabits, microseconds in LINKS:
        link = Link(microseconds / 1e6, gigabits * 1e9 / 8)
        costs[f"seconds at {gigabits} Gb/s, {microseconds} us latency"] = seconds_on(first, link)
    spent = pd.DataFrame(costs).set_axis(first["key"]).groupby("key").first().astype(float)

    def reaching(runs: pd.DataFrame) -> pd.Series:
        seeds = runs["key"].isin(spent.index).groupby(runs["method"])
        return seeds.transform("sum").astype(str) + " of " + seeds.transform("size").astype(str)

    cost = Column(digits=None, is_cost=True)
    measures = [
        Measure(
            "models per step", lambda runs: runs["logical_bytes"] / runs["step"] / model_bytes(runs), form="{:.2f}"
        ),
        Measure("exchanges per step", lambda runs: runs["rounds"] / runs["step"], form="{:.2f}"),
        Measure("target (%)", lambda runs: 100 * runs["graph"].map(targets), form="{:.1f}"),
        Measure("seeds that reach it", reaching, form="{}"),
        *(Measure(name.replace("epochs to the target", "epochs"), name, form=cost) for name in costs),
    ]
    note = (
        "Models per step: the bytes that all workers send together, in units of one model. With 8 workers, ring "
        "all-reduce sends 2(n - 1) = 14 and gossip on a ring sends 16. The target is 95 % of the accuracy that "
        "D-PSGD's mean worker reaches on the same graph, on the samples that are evaluated during training. Epochs, "
        "MB and modelled seconds are counted up to the first evaluation at which the mean worker reaches the "
        "target, and averaged over seeds. A dash means that some seed does not reach it. The modelled computation "
        "takes 10 ms per step."
    )
    plotted = "MB to the target", "models per step", [*costs][2]
    shown = by_label(measures, note, plotted=plotted, explain_unit=False)(log.join(spent, on="key"))
    # One column already counts the seeds that miss the target.
    return shown._replace(
        rows=shown.rows.map(lambda cell: Estimate(None, missing="-") if "miss" in str(cell) else cell)
    )
