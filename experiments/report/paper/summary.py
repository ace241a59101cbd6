"""The short tables of README.md and docs/report.md, which set the recorded presets of the main result side by side."""

from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from statistics import fmean

from aldsgd.records.runs import Run
from aldsgd.support.statistics import mean_interval
from experiments.report.captions import SPOKEN
from experiments.report.cells import Cell, Label, Table
from experiments.report.paper import wording
from experiments.report.paper.base_gains import STATISTICS, dataset_gains_table, sparsity_gains_table
from experiments.report.paper.engine_accuracy import engine_accuracy_table
from experiments.report.paper.equal_rates import equal_rates_table
from experiments.report.paper.explanation import corrected_baseline_table, group_size_table
from experiments.report.paper.full_size_curves import curves_table
from experiments.report.paper.leader_effects import leader_effects_table
from experiments.report.paper.main_result import (
    AL_DSGD,
    ANNOUNCED,
    BASELINE,
    CONTROL,
    DISCONNECTED,
    headline_table,
    preregistered_rows,
    third_party_accuracies,
)
from experiments.report.runs import experiment
from experiments.shared.scales import OTHERWISE
from experiments.study.catalogue import load_study
from experiments.study.results import MEASURES, Measure, Row, worst_worker

PRESETS = ("paper", "mid", "long")
NAMES = {BASELINE: "baseline", AL_DSGD: "AL-DSGD", CONTROL: "control (no leaders)"}
GAIN_TITLES = {"worst": "worst worker", "mean": "mean over workers"}


def statistics_note(root: Path) -> str:
    """Return how the values are computed, and what a dash means if a pre-registered run is not recorded."""
    complete = all(row.runs for _, rows in rows_by_setting(root) for row in rows.values())
    return STATISTICS if complete else f"{STATISTICS} A dash means no results yet."


def rows_by_setting(root: Path) -> Iterator[tuple[str, dict[str, Row]]]:
    """Yield the name of each preset's setting with its baseline, AL-DSGD and control.

    The pre-registered runs of preset paper are listed even before they are recorded.
    """
    for preset in PRESETS:
        rows = preregistered_rows(load_study("main_result").load(root, preset))
        config = rows[BASELINE].config
        network = "the paper's ResNet-50" if preset == "paper" else SPOKEN[config.model]
        shown = {label: row for label, row in rows.items() if row.runs or preset == "paper"}
        yield f"{network}, {config.epochs} epochs", shown


def gain_lines(root: Path, measures: Mapping[str, Measure]) -> list[wording.Line]:
    """Return the gains of AL-DSGD and of the control over the baseline. ``measures`` is keyed by column title."""
    lines: list[wording.Line] = []
    for setting, rows in rows_by_setting(root):
        for label in (label for label in (AL_DSGD, CONTROL) if {label, BASELINE} <= rows.keys()):
            gains = {title: rows[label].minus(rows[BASELINE], measure) for title, measure in measures.items()}
            seeds = len(rows[label].runs.keys() & rows[BASELINE].runs.keys())
            cells = {title: wording.difference(gain) for title, gain in gains.items()}
            lines.append(
                {
                    "setting": setting,
                    "method": Label(NAMES[label], wording.name_of(rows[label])),
                    "seeds": Cell(seeds),
                    **cells,
                }
            )
    return lines


def gains_table(root: Path) -> Table:
    """Return the gains of the worst and of the mean worker, below the announced ones."""
    announced = {title: Cell(ANNOUNCED[name], "{:+.1f}".format) for name, title in GAIN_TITLES.items()}
    lines: list[wording.Line] = [{"setting": "reported by the authors", "method": "AL-DSGD", "seeds": "", **announced}]
    lines += gain_lines(root, {title: MEASURES[name] for name, title in GAIN_TITLES.items()})
    return Table.of(f"Gain in test accuracy over the baseline, in percentage points. {statistics_note(root)}", lines)


def averaged_gains_table(root: Path) -> Table:
    """Return the gains of the averaged model, which is the other reading of the authors' "output model"."""
    lines = gain_lines(root, {"averaged model": lambda run: run.final["averaged_accuracy"]})
    return Table.of(f"Gain in test accuracy over the baseline, in percentage points. {statistics_note(root)}", lines)


def group_accuracy(run: Run, *, disconnected: bool) -> float:
    """Return the mean final accuracy of the workers that graph A disconnects, or of the others."""
    accuracies = run.ends("test_accuracy")
    return fmean(value for worker, value in accuracies.items() if (worker in DISCONNECTED) == disconnected)


def accuracy_table(root: Path) -> Table:
    """Return the accuracy of the two disconnected workers and of the others, with the third party's log."""
    groups = {"workers 0 and 4": True, "the other six": False}
    lines: list[wording.Line] = []
    for setting, rows in rows_by_setting(root):
        for label, row in rows.items():
            cells = {
                title: wording.estimate(row.interval(partial(group_accuracy, disconnected=disconnected)), spread=True)
                for title, disconnected in groups.items()
            }
            method = Label(NAMES[label], wording.name_of(row))
            head = {"setting": setting, "method": method, "graphs": wording.graphs_of(row.config)}
            lines.append({**head, "seeds": Cell(len(row.runs)), **cells})
    log = third_party_accuracies()
    logged = {title: Cell(log[worker], "{:.1f}".format) for title, worker in zip(groups, (0, 1), strict=True)}
    head = {"setting": str(lines[0]["setting"]), "method": "third party's AL-DSGD", "graphs": "A"}
    lines.insert(len(NAMES), {**head, "seeds": Cell(1), **logged})
    return Table.of(f"Final CIFAR-10 test accuracy (%). {statistics_note(root)}", lines)


def search_pairs_table(root: Path) -> Table:
    """Return what the learning-rate search says about the two gentler settings of AL-DSGD.

    The search was not made for this comparison, but it holds further pairs of AL-DSGD and D-PSGD that have the same
    graphs, learning rate and length.
    """
    entries = experiment(root, "own_rates.mid")

    def accuracies(search: str, method: str) -> dict[tuple[float, int], float]:
        return {
            (entry.run.config["lr"], entry.run.config["epochs"]): worst_worker(entry.run)
            for entry in entries
            if entry.label.startswith(f"{search}, ") and f", {method}, three graphs, lr " in entry.label
        }

    baseline = accuracies("resnet_small", "D-PSGD")
    lines: list[wording.Line] = []
    for name in OTHERWISE:
        gains = [value - baseline[key] for key, value in accuracies(name, "AL-DSGD").items() if key in baseline]
        gain = wording.difference(mean_interval(gains) if gains else None)
        lines.append({"AL-DSGD": name, "pairs": Cell(len(gains)), "worst worker": gain})
    caption = (
        "AL-DSGD minus D-PSGD in the learning-rate search, in percentage points of validation accuracy. A pair has the "
        "same three graphs, learning rate and length (10 or 20 epochs). All runs have one seed, so the 95 % interval "
        "is over pairs."
    )
    return Table.of(caption, lines)


TABLES = {
    "main_headline": lambda root: headline_table(load_study("main_result").load(root, "paper")),
    "main_gains": gains_table,
    "main_averaged": averaged_gains_table,
    "main_accuracy": accuracy_table,
    "corrected_baseline": corrected_baseline_table,
    "group_size": group_size_table,
    "full_size_curves": curves_table,
    "dataset_gains": dataset_gains_table,
    "sparsity_gains": sparsity_gains_table,
    "search_pairs": search_pairs_table,
    "equal_rates": equal_rates_table,
    "leader_effects": leader_effects_table,
    "engine_accuracy": engine_accuracy_table,
}
