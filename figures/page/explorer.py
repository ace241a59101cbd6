"""Every choice of sparsity, base algorithm and number of graphs that the top of the page offers."""

import base64
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from matplotlib.figure import Figure

from aldsgd.graphs import parse
from aldsgd.logs import last_epoch, pooled
from aldsgd.plots import style
from aldsgd.plots.sheets import restyled
from aldsgd.theory.setting import Setting
from experiments.report.paper.connectivity import BASE_ALGORITHMS, predicted_accuracies, schedule_of
from experiments.settings import LEVELS, PAPER
from experiments.shared.comparisons import on_graphs
from experiments.shared.trials import BASE_NAMES
from experiments.study.catalogue import load_log, paper_studies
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
    return {
        "Edges per graph": {level: str(len(parse(f"paper:{level}", PAPER.workers).edges)) for level in LEVELS},
        "Base algorithm": {base: BASE_NAMES[base] for base in BASE_ALGORITHMS},
        "Number of rotating graphs": {str(count): name for count, name in _GRAPHS.items()},
    }


def _draw_image(setting: Setting) -> str:
    """Return the drawing of a schedule as a data URL."""
    with restyled({"svg.hashsalt": "aldsgd", "savefig.transparent": True}), style.sheet():  # the salt fixes the ids
        figure = Figure(figsize=(1.45, 1.45))
        draw_schedule(figure.add_axes((0, 0, 1, 1)), setting)
        return f"data:image/svg+xml;base64,{base64.b64encode(style.render(figure, '.svg')).decode()}"


def _means(accuracies: pd.DataFrame, scale: int = 100) -> dict[int | str, float]:
    """Return the means over seeds, from a row per seed and a column per worker. Each seed has its own worst worker."""
    summaries = {"mean": accuracies.mean(axis="columns", skipna=False), "worst": accuracies.min(axis="columns")}
    return (scale * accuracies.assign(**summaries).mean(skipna=False)).dropna().to_dict()


def _full_size_runs(folder: Path) -> pd.DataFrame:
    """Return each worker's last row in the six experiments' runs on CIFAR-10, without the parts of AL-DSGD."""
    logs = [log for study in paper_studies() if len(log := load_log(study.name, folder, "paper"))]
    ends = last_epoch(pooled(pd.concat(logs, ignore_index=True))).drop_duplicates(["key", "worker"])
    return ends[(ends["dataset"] == "CIFAR-10") & ends[["c1", "c2", "p1", "p2"]].ne(0).all(axis="columns")]


def states(folder: Path) -> Iterator[_State]:
    """Yield the state of every choice, with the full-size runs that a results folder has."""
    images: dict[str, str] = {}  # by their edges, which many choices share
    ends = _full_size_runs(folder)
    for level, base, graphs in product(LEVELS, BASE_ALGORITHMS, _GRAPHS):
        config = on_graphs(PAPER.but(graph=f"paper:{level}", method=base), graphs)
        setting = schedule_of(config)
        if (edges := repr((setting.used_edges, setting.unused_edges))) not in images:
            images[edges] = _draw_image(setting)
        here = ends[(ends["graph"] == config.graph) & (ends["graphs"] == graphs)]
        without_leaders, with_leaders = (
            here[here[column] == base].pivot(index="key", columns="worker", values="test_accuracy")
            for column in ("algorithm", "core")
        )
        yield _State(
            key=f"{level}/{base}/{graphs}",
            base_name=BASE_NAMES[base],
            setting=setting,
            image=images[edges],
            groups=sorted(setting.groups.members, key=len),
            cut_off=outside_largest_group(setting.groups.members),
            predicted=_means(pd.DataFrame([predicted_accuracies(config)]), scale=1),
            measured=_means(without_leaders),
            with_leaders=_means(with_leaders),
            num_runs=(len(without_leaders), len(with_leaders)),
        )
