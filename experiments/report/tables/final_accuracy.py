"""The tables `final_accuracy`, `batchnorm` and `same_graphs`."""

from pathlib import Path

from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, paired_by_seed
from experiments.report.captions import brief, caption
from experiments.report.cells import PERCENT, Table, Unit
from experiments.report.columns import AT_RATES, LESS_RELEASED, Column, beside_dpsgd
from experiments.report.pages import ANSWERS
from experiments.report.primary_comparisons import ONE, THREE, points
from experiments.report.runs import Experiment, Runs, experiment
from experiments.report.tables.published import against_margin, pairs
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import MID_SEEDS
from experiments.shared.setups.paper import CONTROL, HEADLINE


def gained(runs: Runs) -> Interval | None:
    """What decides in preset long: the worst worker's gain."""
    ours, theirs = (runs.select(variant=variant) for variant in reversed(HEADLINE))
    return ours.less(theirs, "worst")


def headline(runs: Runs) -> str:
    """The rule of preset long in one sentence."""
    gain = gained(runs)
    where = "in" if gain and gain.low <= 0.055 <= gain.high else "outside"
    return ANSWERS["headlines"][against_margin(gain)].format(gain=points(gain), runs=pairs(gain), where=where)


table = beside_dpsgd(Column.end("best worker", "best"), *LESS_RELEASED, *AT_RATES, graphs=1,
                     note=lambda runs: headline(runs) if runs.preset == "long" else "")  # fmt: skip

#: Of the table ``batchnorm``: title -> (one of ``report.runs.VALUES``, what is taken from it, as a paired difference).
COLUMNS = {
    "worst worker, its own statistics": ("own_worst", None),
    "estimated anew, less own": ("fresh_worst", "own_worst"),
    "averaged model, estimated anew": ("averaged", None),
    "mean of the workers' statistics, less anew": ("own_averaged", "averaged"),
}


def policies(root: Path) -> Table:
    """One row a method, each at its own rate. Raises ConfigError where no run was tested under several policies."""
    runs = Experiment(root, "final_accuracy")
    main, unit = runs.under(OWN_RATES), Unit.of(runs)
    if not any(config.get("also") for config in main.configs):
        raise ConfigError(
            "no run of final_accuracy was evaluated under several BatchNorm policies; train its preset mid"
        )
    rows = [
        {"method": variant}
        | {
            title: unit.show(found) if less is None else unit.gain(found)
            for title, (column, less) in COLUMNS.items()
            for found in [changed(main.select(variant=variant), column, less)]
        }
        for variant in main.variants
    ]
    images = " and ".join(f"{count:,}" for count in main.field("bn_images"))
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
    return Table.of(caption(runs, note), rows, shown=shown)


#: Column of ``same_graphs`` -> one of ``report.runs.VALUES``.
ENDS = {"worst worker": "worst", "averaged model": "averaged"}


def changed(runs: Runs, column: str, less: str | None) -> Interval | None:
    """A value at the end of the runs, or its difference to another of the same runs, over seeds."""
    return runs.interval(column) if less is None else paired_by_seed(runs.values(column), runs.values(less))


def same_graphs(root: Path) -> Table:
    """What leaders add where both methods use the same graphs, at every pair of learning rates that was run."""
    found: dict[tuple, Runs] = {}
    for name in ("doubts.mid", "final_accuracy.mid", "half_rates.mid"):
        runs = experiment(root, name).select(model="resnet_small")
        usual = (*runs.select(method="dpsgd"), *runs.select(order="released", period=1))
        for own in Runs(entry for entry in usual if entry.seed in MID_SEEDS["mid"]).by_label.values():
            found[own[0].variant, own[0].run.config["lr"]] = own
    rows = []
    for graphs, ours, theirs in (("three in turn", THREE, CONTROL), ("one", ONE, "D-PSGD")):
        for (_, lr), led in sorted(one for one in found.items() if one[0][0] == ours):
            for (_, other), plain in sorted(one for one in found.items() if one[0][0] == theirs):
                gains = {title: PERCENT.gain(led.less(plain, column)) for title, column in ENDS.items()}
                rows.append({"graphs": graphs, "AL-DSGD's rate": f"{lr:g}", "D-PSGD's rate": f"{other:g}", **gains})
    return Table.of(
        f"AL-DSGD minus D-PSGD on the same graphs, in points of test accuracy. {brief(found.values())}.",
        rows,
        shown={
            "three in turn": "three, rotating",
            "AL-DSGD's rate": "AL-DSGD's learning rate",
            "D-PSGD's rate": "D-PSGD's learning rate",
        },
    )


#: Further tables by name.
TABLES = {"batchnorm": policies, "same_graphs": same_graphs}
