"""Every choice of sparsity, base algorithm and number of graphs that the top of the page offers."""

import base64
import io
from collections.abc import Iterator, Mapping
from itertools import product
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from matplotlib.figure import Figure

from aldsgd.plots.sheets import restyled
from aldsgd.theory.setting import Setting
from experiments.report.paper import wording
from experiments.report.paper.connectivity import BASE_ALGORITHMS, predicted_accuracies, schedule_of
from experiments.report.paper.main_seeds import FURTHER_SEEDS, pooled
from experiments.report.paper.sparsity import num_edges
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import CIFAR10, LEVELS
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Results, Row
from figures import style
from figures.paper.graph import draw_schedule, outside_largest_group

_GRAPHS = {1: "one (A)", 2: "two (A, B)", 3: "three (A, B, C)"}


class _State(NamedTuple):
    """What the page shows for one choice. ``key`` joins the values of the controls.

    Attributes:
        predicted: Each worker, "mean" and "worst" -> an accuracy in percent.
        measured: The same for the base algorithm, as means over its seeds. It is empty without a run.
        with_leaders: The same for AL-DSGD.
        num_runs: The number of runs behind ``measured``, and behind ``with_leaders``.
    """

    key: str
    base_name: str
    setting: Setting
    image: str
    groups: list[list[int]]
    cut_off: set[int]
    predicted: dict[int | str, float]
    measured: dict[int | str, float]
    with_leaders: dict[int | str, float]
    num_runs: tuple[int, int]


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


def _with_summaries(accuracies: Mapping[int, float]) -> dict[int | str, float]:
    return dict([*accuracies.items(), ("mean", fmean(accuracies.values())), ("worst", min(accuracies.values()))])


def _measured(row: Row) -> dict[int | str, float]:
    """Return the means over the seeds. As in the tables, each seed has its own worst worker."""
    seeds = [_with_summaries(run.ends("test_accuracy")) for run in row.runs.values()]
    return {name: 100 * fmean(seed[name] for seed in seeds) for name in seeds[0]} if seeds else {}


def states(folder: Path) -> Iterator[_State]:
    """Yield the state of every choice, with the full-size runs that a results folder has."""
    images: dict[str, str] = {}  # by their edges, which many choices share
    for level, base, graphs in product(LEVELS, BASE_ALGORITHMS, _GRAPHS):
        config = on_graphs(CIFAR10["paper"].but(graph=f"paper:{level}", method=base), graphs)
        setting = schedule_of(config)
        if (edges := repr((setting.used_edges, setting.unused_edges))) not in images:
            images[edges] = _draw_image(setting)
        trials = Trial(base, config, AUTHORS), Trial("AL-DSGD", config.but(method="aldsgd", core=base), AUTHORS)
        rows = load_rows([(trial, [0]) for trial in trials], [folder], FURTHER_SEEDS)
        base_row, led_row = pooled(Results("paper", rows, folder=folder)).rows
        yield _State(
            key=f"{level}/{base}/{graphs}",
            base_name=wording.BASE_NAMES[base],
            setting=setting,
            image=images[edges],
            groups=sorted(setting.groups.members, key=len),
            cut_off=outside_largest_group(setting.groups.members),
            predicted=_with_summaries(predicted_accuracies(config)),
            measured=_measured(base_row),
            with_leaders=_measured(led_row),
            num_runs=(len(base_row.runs), len(led_row.runs)),
        )
