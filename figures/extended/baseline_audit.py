"""The released schedule against all matchings: workers, the worst, the average.

python -m figures.extended.baseline_audit
"""

from experiments.report.runs import Experiment
from experiments.shared.setups.paper import islands
from figures import style
from figures.common import Figure, categories, figure, finish, script, tested_on, within_percent, worker_curves

#: Column of the last epoch -> what it is.
ENDS = {"worst": "worst worker", "averaged": "averaged model"}
#: Field of a case -> its text.
TEXT = {
    "graph": lambda graph: f"{graph.removeprefix('paper:')} %",
    "graphs": lambda count: f"{count} graph{'s' * (count > 1)}",
    "start": lambda start: f"{start} start",
}


@figure("baseline_audit")
def draw(runs: Experiment) -> Figure:
    # Where each method has one number of graphs, that number is the method's and no case.
    crossed = any(len(runs.select(family=family).field("graphs")) > 1 for family in runs.families)
    kind, methods = ("family", runs.families) if crossed else ("variant", runs.variants)
    fields = ("graph", "graphs", "start") if crossed else ("graph", "start")
    fields = [field for field in fields if field == "start" or len(runs.field(field)) > 1]
    found = dict.fromkeys(tuple(config[field] for field in fields) for config in runs.configs)
    cases = [dict(zip(fields, values, strict=True)) for values in found]
    names = [[TEXT[field](value) for field, value in case.items()] for case in cases]
    flat = style.narrow()
    across = 2 if flat else len(methods)
    rows = -(-len(methods) // across)
    fig = style.empty(1.5 * rows + 4.2 if flat else 5.2)
    heights = [1] * rows + [3 if flat else 1.2]
    places, first = fig.add_gridspec(rows + 1, across, height_ratios=heights), None
    for place, method in enumerate(methods):
        axes = fig.add_subplot(places[divmod(place, across)], sharex=first, sharey=first)
        first = first or axes
        audited_workers(axes, [entry.run for entry in runs.select(**{kind: method}, **cases[0])])
        axes.set(title=style.brief(method), ylabel="a worker's accuracy (%)")
        style.epoch_axis(axes)
    ticks = [f"{', '.join(name[:-1])}\n{name[-1]}" for name in names]
    ends = places[rows, :].subgridspec(*(2, 1) if flat else (1, 2))
    for place, (column, title) in zip(ends, ENDS.items(), strict=True):
        axes = fig.add_subplot(place)
        series = {m: [runs.select(**{kind: m}, **case).interval(column) for case in cases] for m in methods}
        categories(axes, ticks, series, f"{title}'s accuracy (%)", flat=flat)
        within_percent(axes, "x" if flat else "y")
        axes.set_title(f"the {title} at the last epoch")
    note = f"above: every worker, mean over seeds, {', '.join(names[0])}"
    told = tested_on(entry.run for entry in runs)
    return finish(fig, runs, methods, note="; ".join(filter(None, (note, told))))


def audited_workers(axes, runs) -> None:
    """One curve per worker; those that never exchange in colour, with their number."""
    alone = {group[0] for group in islands(runs[0].config) if len(group) == 1} if runs else set()
    worker_curves(axes, runs, alone)
    if alone:
        text = f"never exchange:\n{', '.join(map(str, sorted(alone)))}"
        axes.text(0.97, 0.04, text, transform=axes.transAxes, ha="right", color=style.ALERT, fontsize=style.small())


if __name__ == "__main__":
    raise SystemExit(script("baseline_audit", draw))
