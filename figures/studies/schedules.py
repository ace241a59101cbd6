"""Schedules at equal bytes: every method, with and without momentum. python -m figures.studies.schedules"""

from experiments.report.captions import spoken
from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, categories, figure, finish, script


@figure("schedules")
def draw(runs: Experiment) -> Figure:
    sizes = sorted(runs.field("workers"))
    fig, panels = style.grid(len(sizes), 2, 0.9 + 2.4 * len(sizes), 2.6, sharex="all")
    for row, workers in zip(panels, sizes, strict=True):
        own = runs.select(workers=workers)
        names = [
            spoken((runs.named(number) or str(number)).replace(f", n = {workers}", "")) for number in own.conditions
        ]
        for axes, column in zip(row, ("mean", "averaged"), strict=True):
            cells = {
                variant: [own.select(variant=variant, condition=number).interval(column) for number in own.conditions]
                for variant in runs.variants
            }
            categories(axes, names, cells, "test accuracy (%)", flat=True)
            axes.set_title(f"{'mean worker' if column == 'mean' else 'averaged model'}, {workers} workers")
    return finish(fig, runs, runs.variants)


if __name__ == "__main__":
    raise SystemExit(script("schedules", draw))
