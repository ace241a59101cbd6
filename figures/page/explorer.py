"""Every choice of sparsity, base algorithm and number of graphs that the top of the page offers."""

import base64
import io
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from statistics import fmean

from matplotlib.figure import Figure

from aldsgd.theory.setting import Setting
from experiments.report.paper import wording
from experiments.report.paper.connectivity import BASE_ALGORITHMS, predicted_accuracies, schedule_of
from experiments.report.paper.sparsity import num_edges
from experiments.running.configuration import RunConfig
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import CIFAR10, LEVELS
from experiments.study.lookup import find_runs
from figures import style
from figures.paper.graph import draw_schedule, outside_largest_group
from figures.sheets import restyled

_GRAPHS = {1: "one (A)", 2: "two (A, B)", 3: "three (A, B, C)"}


@dataclass(frozen=True)
class _Line:
    """One worker, or a summary of all. Accuracies are in percent, and a measured one is None without a run."""

    name: str
    predicted: float
    measured: float | None
    with_leaders: float | None
    group_size: int | None = None
    is_cut_off: bool = False


@dataclass(frozen=True)
class _State:
    """What the page shows for one choice. ``key`` joins the values of the controls."""

    key: str
    base_name: str
    setting: Setting
    image: str
    workers: list[_Line]
    summaries: list[_Line]


def controls() -> dict[str, dict[str, str]]:
    """Return the title of each control -> the value of each option -> its label. The first options are the default."""
    configs = {level: CIFAR10["paper"].but(graph=f"paper:{level}") for level in LEVELS}
    return {
        "Edges per graph": {level: str(num_edges(config)) for level, config in configs.items()},
        "Base algorithm": {base: wording.BASE_NAMES[base] for base in BASE_ALGORITHMS},
        "Number of rotating graphs": {str(count): name for count, name in _GRAPHS.items()},
    }


def _draw_image(setting: Setting) -> str:
    """Return the drawing of a schedule as a data URL."""
    with restyled({"svg.hashsalt": "aldsgd"}), style.sheet():  # the salt makes the file reproducible
        figure = Figure(figsize=(1.45, 1.45))
        draw_schedule(figure.add_axes((0, 0, 1, 1)), setting)
        figure.savefig(svg := io.BytesIO(), format="svg", transparent=True, metadata=dict.fromkeys(("Date", "Creator")))
    return f"data:image/svg+xml;base64,{base64.b64encode(svg.getvalue()).decode()}"


def _summarize(name: str, combine: Callable[[Iterable[float]], float], *accuracies: Mapping[int, float]) -> _Line:
    predicted, *measured = accuracies
    base, with_leaders = (combine(each.values()) if each else None for each in measured)
    return _Line(name, combine(predicted.values()), base, with_leaders)


def _make_state(key: str, config: RunConfig, folder: Path, images: dict[str, str]) -> _State:
    """``images`` has the drawings so far by their edges, which many choices share."""
    setting, predicted = schedule_of(config), predicted_accuracies(config)
    runs = find_runs([config, config.but(method="aldsgd", core=config.method)], [folder])
    measured, with_leaders = (
        {worker: 100 * accuracy for worker, accuracy in run.ends("test_accuracy").items()} if run else {}
        for run in runs
    )
    groups = sorted(setting.groups.members, key=len)
    cut_off = outside_largest_group(groups)
    workers = [
        _Line(
            str(worker),
            predicted[worker],
            measured.get(worker),
            with_leaders.get(worker),
            len(group),
            worker in cut_off,
        )
        for group in groups
        for worker in group
    ]
    summaries = [_summarize("mean", fmean, predicted, measured, with_leaders)]
    summaries += [_summarize("worst", min, predicted, measured, with_leaders)]
    if (edges := repr((setting.used_edges, setting.unused_edges))) not in images:
        images[edges] = _draw_image(setting)
    return _State(key, wording.BASE_NAMES[config.method], setting, images[edges], workers, summaries)


def states(folder: Path) -> list[_State]:
    """Return the state of every choice, with seed 0 of the full-size runs that a results folder has."""
    found: list[_State] = []
    images: dict[str, str] = {}
    for level, base, graphs in product(LEVELS, BASE_ALGORITHMS, _GRAPHS):
        config = on_graphs(CIFAR10["paper"].but(graph=f"paper:{level}", method=base), graphs)
        found.append(_make_state(f"{level}/{base}/{graphs}", config, folder, images))
    return found
