"""Label skew: where the mean worker of every method ends, the best first. python -m figures.studies.skew"""

from experiments.report.cells import Unit
from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, ends_of, figure, finish, looks_by_label, script, strips


@figure("skew")
def draw(runs: Experiment) -> Figure:
    places = sorted({(config["workers"], -config["dirichlet_alpha"]) for config in runs.configs})
    most = max(len(runs.select(workers=n, dirichlet_alpha=-a).labels) for n, a in places)
    rows = -(-len(places) // 2)
    fig, panels = style.grid(rows, 2, 0.6 + (0.5 + 0.15 * most) * rows, 0.5 + 0.14 * most, sharex="all")
    for axes, (workers, alpha) in zip(panels.flat, places, strict=False):
        own = runs.select(workers=workers, dirichlet_alpha=-alpha)
        ends = {label: ends_of(own.select(label=label), "mean", Unit.of(runs)) for label in own.labels}
        order = sorted(ends, key=lambda label: -sum(ends[label]) / len(ends[label]))
        names = {label: label.partition(", Dirichlet")[0] for label in order}
        looks = {names[label]: look for label, look in looks_by_label(own).items()}
        strips(axes, {names[label]: ends[label] for label in order}, looks=looks)
        axes.set(title=f"{workers} workers, Dirichlet {-alpha:g}", xlabel="mean worker (%)")
    for axes in panels.flat[len(places) :]:
        axes.remove()
    return finish(fig, runs, note="final test accuracy of the mean worker")


if __name__ == "__main__":
    raise SystemExit(script("skew", draw))
