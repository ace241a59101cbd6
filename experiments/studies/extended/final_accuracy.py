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

from itertools import product
from pathlib import Path

from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import paired_by_seed, position
from aldsgd.tables.cells import PERCENT, Cell, Table, points
from experiments.report.captions import brief, caption
from experiments.report.columns import AT_RATES, LESS_RELEASED, Column, beside_dpsgd
from experiments.report.runs import LED, REFERENCE, Experiment, experiment
from experiments.shared.rates import OWN_RATES, at_own_rates, at_shared_rate
from experiments.shared.scales import CIFAR10, CIFAR100, LONG, MAIN, MID, MID_SEEDS, Entry, every_method, method
from experiments.shared.setups.paper import CONTROL, HEADLINE, LONG_SEEDS, MARGIN
from experiments.study.results import Results, Row, describe_missing

SEEDS = MID_SEEDS | {"long": (0, 1, 2)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, on both datasets or, at preset mid, at two learning rates."""
    if preset == "long":
        return [(label, method(LONG.but(seed=seed), label)) for label in (*HEADLINE, CONTROL)]
    if preset == "mid":
        base = MID.but(seed=seed)
        tuned = at_own_rates("resnet_small", base, MAIN)
        return [*at_shared_rate(base, MAIN), *((f"{entry[0]}, own rate", entry[1], OWN_RATES) for entry in tuned)]
    bases = {"CIFAR-10": CIFAR10[preset], "CIFAR-100": CIFAR100[preset]}
    if preset == "smoke":
        bases = {f"{base.dataset}, {base.model}": base for base in bases.values()}
    return [
        (f"{entry[0]}, {name}", entry[1]) for name, base in bases.items() for entry in every_method(base.but(seed=seed))
    ]


def headline(results: Results) -> str:
    """Apply the pre-registered rule of preset long to the worst worker's gain. Other presets get no sentence."""
    dpsgd, al_dsgd = (results.select(variant=variant) for variant in HEADLINE)
    if results.preset != "long" or (gain := al_dsgd.less(dpsgd, "worst")) is None:
        return ""
    where = "in" if gain.low <= 0.055 <= gain.high else "outside"
    verdicts = {
        "few": f"there is no verdict with fewer than {LONG_SEEDS} seeds",
        "above": f"a gain is seen, and the pre-registered reference of 5.5 points lies {where} this interval",
        "below": "no such gain is seen with our small network",
        "open": "whether there is a gain stays undecided",
    }
    verdict = verdicts[position(gain, MARGIN, pairs=LONG_SEEDS)]
    return f"Over the paper's 200 epochs, the worst worker's difference is {points(gain)} points: {verdict}."


def batchnorm(root: Path) -> Table:
    """Return each method's accuracy with several kinds of BatchNorm statistics."""
    results = Experiment(root, "final_accuracy")
    tuned = results.under(OWN_RATES)
    if not any(tuned.field("also")):
        raise ConfigError("no run of final_accuracy was evaluated under several BatchNorm policies; train preset mid")

    def change(row: Row, measure: str, baseline: str) -> Cell:
        return PERCENT.gain(paired_by_seed(row.values(measure), row.values(baseline)))

    rows = [
        {
            "method": row.variant,
            "worst worker, its own statistics": PERCENT.show(row.interval("own_worst")),
            "estimated anew, less own": change(row, "fresh_worst", "own_worst"),
            "averaged model, estimated anew": PERCENT.show(row.interval("averaged")),
            "mean of the workers' statistics, less anew": change(row, "own_averaged", "averaged"),
        }
        for row in (tuned.select(variant=variant).row for variant in tuned.variants)
    ]
    images = " and ".join(f"{count:,}" for count in tuned.field("bn_images"))
    note = (
        "Each run is evaluated with three kinds of BatchNorm statistics: each worker's own, their average over the "
        f"workers, and statistics re-estimated from {images} augmented training images. The worst worker is "
        "determined separately for each kind."
    )
    shown = {
        "estimated anew, less own": "re-estimated minus own",
        "averaged model, estimated anew": "averaged model, re-estimated statistics",
        "mean of the workers' statistics, less anew": "averaged minus re-estimated",
    }
    return Table.of(caption(results, note, describe_missing(results.rows)), rows, shown=shown)


def same_graphs(root: Path) -> Table:
    """Return what leaders add if both methods use the same graphs, at every pair of learning rates that was run."""
    by_rate: dict[str, dict[float, Results]] = {}
    for name in ("doubts.mid", "final_accuracy.mid", "half_rates.mid"):
        results = experiment(root, name).select(model="resnet_small")
        for row in (*results.select(method="dpsgd").rows, *results.select(order="released", period=1).rows):
            runs = {seed: run for seed, run in row.runs.items() if seed in MID_SEEDS["mid"]}
            by_rate.setdefault(row.variant, {})[row.record["lr"]] = results.with_rows([Row(row.trial, [*runs], runs)])
    rows = [
        {
            "graphs": graphs,
            "AL-DSGD's rate": f"{our_rate:g}",
            "D-PSGD's rate": f"{their_rate:g}",
            "worst worker": PERCENT.gain(by_rate[ours][our_rate].less(by_rate[theirs][their_rate], "worst")),
            "averaged model": PERCENT.gain(by_rate[ours][our_rate].less(by_rate[theirs][their_rate], "averaged")),
        }
        for graphs, ours, theirs in (("three in turn", HEADLINE[1], CONTROL), ("one", LED, REFERENCE))
        for our_rate, their_rate in product(sorted(by_rate.get(ours, ())), sorted(by_rate.get(theirs, ())))
    ]
    if not rows:
        raise ConfigError(f"{root} has no runs of both methods on the same graphs; train final_accuracy at preset mid")
    setting = brief(runs for rates in by_rate.values() for runs in rates.values())
    shown = {
        "three in turn": "three, rotating",
        "AL-DSGD's rate": "AL-DSGD's learning rate",
        "D-PSGD's rate": "D-PSGD's learning rate",
    }
    return Table.of(
        f"AL-DSGD minus D-PSGD on the same graphs, in points of test accuracy. {setting}.", rows, shown=shown
    )


table = beside_dpsgd(Column.end("best worker", "best"), *LESS_RELEASED, *AT_RATES, graphs=1, note=headline)
TABLES = {"batchnorm": batchnorm, "same_graphs": same_graphs}
