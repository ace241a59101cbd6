"""Initial models and BatchNorm policies. python -m figures.studies.starts"""

from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, figure, finish, script, under_conditions


@figure("starts")
def draw(runs: Experiment) -> Figure:
    gap = ", " if style.narrow() else ",\n"
    scaled = [f"{gap}scaled" * c.get("start_scaled", False) for c in runs.conditions.values()]
    names = [f"{c['start']}{s}\n{c['batchnorm']}" for c, s in zip(runs.conditions.values(), scaled, strict=True)]
    fig, panels = style.grid(2, 1, 4.2, 3.4, turned=True, sharex="all", sharey="all")
    under_conditions(panels[:, 0], runs, names, flat=style.narrow())
    for axes in panels.flat:
        what = "initial models, and BatchNorm statistics used for evaluation"
        axes.set(**{"ylabel" if style.narrow() else "xlabel": what})
    return finish(fig, runs, runs.variants)


if __name__ == "__main__":
    raise SystemExit(script("starts", draw))
