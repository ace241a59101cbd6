"""The tables `final_accuracy`, `batchnorm` and `same_graphs`, and the measures of claims C1, C2 and C7."""

from collections.abc import Callable, Mapping
from pathlib import Path

from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, paired_by_seed
from experiments.report.captions import brief, caption
from experiments.report.cells import PERCENT, Table, Unit
from experiments.report.claims import Claim, Measure
from experiments.report.columns import AT_RATES, LESS_RELEASED, Column, beside_dpsgd
from experiments.report.pages import ANSWERS
from experiments.report.primary_comparisons import ON_MATCHA, ONE, THREE, points
from experiments.report.runs import RELEASED, Experiment, Runs, experiment
from experiments.report.tables.published import against_margin, pairs
from experiments.shared.rates import OWN_RATES, SHARED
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


def final(claimed: tuple[float, float], *columns: str) -> Callable[[Mapping[str, Experiment]], list[Measure]]:
    """AL-DSGD less D-PSGD at the last epoch: on each data set, or at each choice of rates. Further columns than the
    first are other readings of the claim, and named."""

    def measure(runs: Mapping[str, Experiment]) -> list[Measure]:
        return [
            Measure(f"{ours}, {shown}{reading}", *against(source, ours, "D-PSGD", column), claimed=published)
            for shown, source, published in parts(runs["final_accuracy"], claimed)
            for column, reading in {columns[0]: "", **{other: f", {other} worker" for other in columns[1:]}}.items()
            for ours in (THREE, ONE)
        ]

    return measure


def parts(source: Experiment, claimed: tuple[float, float]) -> list[tuple[str, Runs, tuple | None]]:
    """What is compared apart in ``final_accuracy``: in words, its runs, and the points claimed of it; choices of rates
    on one data set, or data sets."""
    rates = {"CIFAR-10, each at its own best learning rate": OWN_RATES, "CIFAR-10, all at D-PSGD's rate": SHARED}
    if source.preset == "mid":
        return [(shown, source.under(named), claimed) for shown, named in rates.items()]
    sets = {"CIFAR-10": ("cifar10", claimed), "CIFAR-100": ("cifar100", None)}
    return [(shown, source.select(dataset=name), points) for shown, (name, points) in sets.items()]


def sooner(runs: Mapping[str, Experiment]) -> list[Measure]:
    """Mean worker's accuracy averaged over the tested epochs; first with all at one rate, where there are such runs.

    Own rates are chosen for the end, by one seed, and a larger rate gives lower accuracy until it is dropped.
    """
    pairs_ = (
        (THREE, "D-PSGD"), (THREE, "MATCHA"), (ONE, "D-PSGD"), (ONE, "MATCHA"), (ON_MATCHA, "MATCHA"),
        ("D-PSGD", "MATCHA"),  # of what is gained over MATCHA, the part that needs no leaders
    )  # fmt: skip
    shared = runs["final_accuracy"].under(SHARED)
    own = ", each at its own rate" if shared else ""
    sources = (shared, ", all at D-PSGD's rate", "final_accuracy"), (runs["convergence"], own, "convergence")
    return [
        Measure(f"{ours}, minus {theirs}{rates}", *against(source, ours, theirs, "area"), experiment=name)
        for source, rates, name in sources
        for ours, theirs in pairs_
        if source
    ]


def against(source: Runs, ours: str, theirs: str, column: str) -> tuple[Interval | None, Interval | None]:
    """Differences of one method to another, and, in the place of D-PSGD, to the released schedule."""
    own = source.select(variant=ours)
    released = own.less(source.select(variant=RELEASED), column) if theirs == "D-PSGD" else None
    return own.less(source.select(variant=theirs), column), released


PAPER_CLAIMS = (
    Claim(
        "C1",
        "The output model gains 2.1 points of test accuracy over the baseline, with ResNet-50 on CIFAR-10.",
        "The first author's CV. We read 'output model' as the mean worker, because the authors' code never evaluates "
        "an averaged model. Our rules for the small network read it as the averaged model; the report gives both.",
        "final_accuracy",
        final((2.1, 2.1), "averaged", "mean"),
        "the final test accuracy of AL-DSGD minus that of D-PSGD, for the averaged model and for the mean worker",
    ),
    Claim(
        "C2",
        "The worst worker gains 5.8 points.",
        "The first author's CV of December 2022 (4.8 in an earlier version). It speaks of the workers with worse "
        "performance, which we read as the worst worker.",
        "final_accuracy",
        final((5.8, 5.8), "worst"),
        "the worst worker's final test accuracy, AL-DSGD minus D-PSGD",
    ),
    Claim(
        "C7",
        "AL-DSGD converges faster than D-PSGD and MATCHA.",
        "The abstract says faster than the state of the art, and the authors' README names the two methods. Measuring"
        " per epoch is our choice.",
        "final_accuracy",
        sooner,
        "the mean worker's accuracy, averaged over all evaluated epochs except the last. The pre-registered "
        "comparison uses tuned learning rates. We added one with a shared learning rate, because a tuned rate was "
        "chosen for the final accuracy, and a larger rate gives a lower accuracy until the schedule reduces it",
    ),
)


#: Further tables by name.
TABLES = {"batchnorm": policies, "same_graphs": same_graphs}
