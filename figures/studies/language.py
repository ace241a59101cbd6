"""Nats a character against steps, bytes, and time on slow and on unequal links. python -m figures.studies.language"""

from experiments.report.runs import Experiment
from experiments.report.tables.language import SPENT, losses, target_of
from figures import style
from figures.common import Figure, along_spent, figure, finish, script

AXES = {
    "steps": "steps", "MB": "sent by all workers (MB)", "slow links": "modelled time on slow links (s)",
    "unequal links": "modelled time on unequal links (s)",
}  # fmt: skip


@figure("language")
def draw(runs: Experiment) -> Figure:
    fig, panels = style.grid(2, 2, 5.2, 2.2, sharey="all")
    for axes, (what, shown) in zip(panels.flat, AXES.items(), strict=True):
        for label in runs.labels:
            along_spent(axes, label, runs.of(label), SPENT[what], losses)
        axes.axhline(target_of(runs), color="0.4", linewidth=0.6)
        axes.set(
            xlabel=shown,
            ylabel="mean worker's test loss (nats per character)",
            xscale="linear" if what == "steps" else "log",
        )
    return finish(fig, runs, runs.variants, note="the horizontal line is 5 % above the final loss of all-reduce")


if __name__ == "__main__":
    raise SystemExit(script("language", draw))
