"""Loss against bytes, and against time on equal links and with a slow one. python -m figures.studies.gossip_diloco"""

from collections.abc import Callable
from functools import partial

from experiments.report.links import seconds_on
from experiments.report.runs import Experiment
from experiments.report.tables.gossip_diloco import LINKS, losses
from figures import style
from figures.common import Figure, along_spent, figure, script

#: What an axis is called -> what a run has spent by each tested epoch.
SPENT: dict[str, Callable] = {
    "sent by all workers (MB)": lambda run: run.network["logical_bytes"] / 1e6,
    **{f"time, {name} (s)": partial(seconds_on, link=link) for name, link in LINKS.items()},
}


@figure("gossip_diloco")
def draw(runs: Experiment) -> Figure:
    models = runs.by_name
    fig, panels = style.grid(len(models), len(SPENT), 0.8 + 2.2 * len(models), 2.0, sharex="col", sharey="row")
    for row, (model, own) in zip(panels, models.items(), strict=True):
        for axes, (shown, spent) in zip(row, SPENT.items(), strict=True):
            for name in own.variants:
                along_spent(axes, name, own.select(variant=name), spent, losses)
            axes.set(xlabel=shown, ylabel=f"{model}: loss (nats)", xscale="log")
    style.heading(
        fig, f"Four workers with a text each: test loss of the averaged model, {len(runs.field('seed'))} seeds"
    )
    style.legend(fig, runs.variants, 4, "mean and 95\xa0% interval; times are modelled")
    return fig


if __name__ == "__main__":
    raise SystemExit(script("gossip_diloco", draw))
