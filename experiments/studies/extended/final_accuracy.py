"""Extends ``final_accuracy`` with all-reduce, training without communication, and tuned learning rates.

The pre-registered rules, quoted from commit e85b3fcf ("A less B" means A minus B):

    Claim (C1, C2): the averaged model gains 2.1 points of test accuracy, the worst worker 5.5 to 5.8, over D-PSGD.

    Expect: where the paper is right, +2.1 and +5.5 to +5.8 points; the published D-PSGD may be the released schedule,
    so both differences are shown.

    long, written before its runs, on the worst worker's accuracy, 95 % interval paired by seed, AL-DSGD on three graphs
    less D-PSGD on one: the whole interval above +1.5 points: *a gain is seen*, and beside it stands whether the
    published 5.5 lies in the interval. The whole interval below +1.5: *no such gain* at this length, with this network.
    Else undecided. Three seeds are enough for this rule alone; better and worse in tables still need five.
"""

from dataclasses import replace
from pathlib import Path

import pandas as pd

from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import position
from aldsgd.tables.cells import Table
from aldsgd.tables.headings import shown_label
from aldsgd.tables.means import Line, mean_lines, table_of_lines
from aldsgd.tables.paired import Measure
from aldsgd.tables.setting import describe_setting, listed
from experiments.report.evaluations import (
    JUDGED_GAIN,
    PERCENT,
    cell_of,
    describe_briefly,
    difference,
    evaluations,
    has_diverged,
    load_points,
    minus,
    select,
)
from experiments.report.study_table import AT_RATES, MINUS_AUTHORS, beside_dpsgd
from experiments.settings import CIFAR10, CIFAR100, LONG, MID, MID_SEEDS
from experiments.shared.rates import OWN_RATES, at_own_rates, at_shared_rate
from experiments.shared.scales import CONTROL, DPSGD, MAIN, ONE, THREE, Entry, side_by_side
from experiments.studies.extended.main_result import LONG_SEEDS, MARGIN

SEEDS = MID_SEEDS | {"long": (0, 1, 2)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, on both datasets or, at preset mid, at two learning rates."""
    if preset == "long":
        return side_by_side(LONG.but(seed=seed), (DPSGD, THREE, CONTROL))
    if preset == "mid":
        base = MID.but(seed=seed)
        tuned = at_own_rates("resnet_small", base, MAIN)
        return [*at_shared_rate(base, MAIN), *((f"{entry[0]}, own rate", entry[1], OWN_RATES) for entry in tuned)]
    bases = {"CIFAR-10": CIFAR10[preset], "CIFAR-100": CIFAR100[preset]}
    if preset == "smoke":
        bases = {f"{base.dataset}, {base.model}": base for base in bases.values()}
    return [entry for name, base in bases.items() for entry in side_by_side(base.but(seed=seed), suffix=f", {name}")]


def headline(log: pd.DataFrame) -> str:
    """Apply the pre-registered rule of preset long to the worst worker's gain. Other presets get no sentence."""
    if not log["preset"].eq("long").any() or (gain := minus(evaluations(log), THREE, DPSGD, "worst")) is None:
        return ""
    if has_diverged(gain):
        return "There is no verdict, because a run diverged."
    where = "in" if gain.low <= 0.055 <= gain.high else "outside"
    verdicts = {
        "few": f"there is no verdict with fewer than {LONG_SEEDS} seeds",
        "above": f"a gain is seen, and the pre-registered reference of 5.5 points lies {where} this interval",
        "below": "no such gain is seen with our small network",
        "open": "whether there is a gain stays undecided",
    }
    verdict = verdicts[position(gain, MARGIN, pairs=LONG_SEEDS)]
    return f"Over the paper's 200 epochs, the worst worker's difference is {cell_of(gain)} points: {verdict}."


def batchnorm(root: Path) -> Table:
    """Return each method's accuracy with several kinds of BatchNorm statistics."""
    runs = select(load_points(root, "final_accuracy_extended"), comparison=OWN_RATES).groupby("key").tail(1)
    if runs.empty or "fresh_worst_accuracy" not in runs:
        raise MissingRuns("no run of final_accuracy was evaluated under several BatchNorm policies; train preset mid")
    own, change = runs["own_worst_accuracy"], replace(JUDGED_GAIN, over="itself")
    columns = {
        "worst worker, its own statistics": (own, PERCENT),
        "re-estimated minus own": (runs["fresh_worst_accuracy"] - own, change),
        "averaged model, re-estimated statistics": (runs["averaged"], PERCENT),
        "averaged minus re-estimated": (runs["own_averaged_accuracy"] - runs["averaged"], change),
    }
    note = (
        "Each run is evaluated with three kinds of BatchNorm statistics: each worker's own, their average over the "
        f"workers, and statistics re-estimated from {listed(f'{count:,}' for count in runs['bn_images'].unique())} "
        "augmented training images. The worst worker is determined separately for each kind."
    )
    shown = runs.assign(method=runs["variant"].map(shown_label), **{name: each for name, (each, _) in columns.items()})
    lines = mean_lines(shown, {name: form for name, (_, form) in columns.items()})
    return table_of_lines(f"{describe_setting(runs)} {note}", lines)


def same_graphs(root: Path) -> Table:
    """Return what leaders add if both methods use the same graphs, at every pair of learning rates that was run."""
    points = pd.concat(load_points(root, study, "mid") for study in ("doubts", "final_accuracy_extended", "half_rates"))
    points = points[points["model"].eq("small ResNet") & points["seed"].isin(MID_SEEDS["mid"])]
    points = points[points["variant"].isin([THREE, CONTROL, ONE, DPSGD])].drop_duplicates(
        ["variant", "lr", "seed", "epoch"]
    )
    lines: list[Line] = [
        {
            "graphs": graphs,
            "AL-DSGD's learning rate": f"{our_rate:g}",
            "D-PSGD's learning rate": f"{their_rate:g}",
            "worst worker": cell_of(difference(al_dsgd, dpsgd, "worst"), JUDGED_GAIN),
            "averaged model": cell_of(difference(al_dsgd, dpsgd, "averaged"), JUDGED_GAIN),
        }
        for graphs, ours, theirs in (("three, rotating", THREE, CONTROL), ("one", ONE, DPSGD))
        for our_rate, al_dsgd in select(points, variant=ours).groupby("lr")
        for their_rate, dpsgd in select(points, variant=theirs).groupby("lr")
    ]
    if not lines:
        raise MissingRuns(f"{root} has no runs of both methods on the same graphs; train final_accuracy at preset mid")
    subject = "AL-DSGD minus D-PSGD on the same graphs, in points of test accuracy."
    return table_of_lines(f"{subject} {describe_briefly(points)}.", lines)


table = beside_dpsgd(Measure("best worker", "best"), *MINUS_AUTHORS, *AT_RATES, graphs=1, note=headline)
