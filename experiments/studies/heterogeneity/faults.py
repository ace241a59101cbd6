"""Are leaders a security risk, given that they are chosen by self-reported losses?

    python -m experiments.studies.heterogeneity.faults --data DIR

Every method is trained on the paper's 53.8 % graph with one faulty worker at the node of highest
degree, one at another node, or two faulty workers. If the method has leaders, a faulty worker also
lies: it always reports a loss of 0. Accuracy is measured on the honest workers. The defences are
robust ways to combine the received models, a limit on how long one worker may lead, and choosing
leaders by a running average of the loss or on the receiver's batch.

Preset cpu covers some of the faults, positions and defences. It trains an MLP on 3,000 training and
2,000 test images of Fashion-MNIST for 8 epochs, with five seeds. The learning rate is 0.2, tuned
for D-PSGD with identical workers. Gradient tracking diverges at that learning rate, so it uses 0.05
and Metropolis weights. Preset paper covers all cases, with the narrow ResNet-50 on CIFAR-10.

Pre-registered rule: take the drop in the honest workers' mean accuracy that one faulty worker
causes. Let E be this drop under AL-DSGD on D-PSGD minus the drop under D-PSGD, paired by seed. E is
measured for a liar with each of three bad models: random, scaled, and trained on flipped labels.
The risk is confirmed if the 95 % interval of E lies above 0, refuted if it lies below 0 or within 1
point of 0, and undecided otherwise. The overall verdict is the one that two of the three cases
share.

The clipping radius is the smallest of 0.1, 0.3, 1 and 3 at which D-PSGD without faults loses less
than one point, on a separate seed. That tuning run is not recorded. On the study's own five seeds,
this radius costs D-PSGD more than one point.

Cost: one CPU core; 310 runs of about 2 s, 10 minutes in total.
"""

from typing import Any

import numpy as np

from aldsgd.graphs import parse
from aldsgd.support.statistics import Interval, over_seeds, paired_by_seed, position
from baselines.discovery import variant_of
from experiments.report.cells import PERCENT, Cell, Estimate, plus_minus, scaled
from experiments.report.columns import Column, Line, by_label
from experiments.report.runs import LED, REFERENCE
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import CPU_FASHION, LIES, PAPER_CIFAR10, SMOKE, Entry, method
from experiments.study.measures import Measure, without_workers
from experiments.study.results import NO_ROW, Results, Row

#: Label -> what a run has besides the method of that name.
METHODS: dict[str, dict[str, Any]] = {
    "D-PSGD": {}, "MATCHA": {}, "all-reduce": {}, "LSGD": {"method": "lsgd"},
    "EASGD": {"method": "easgd"},
    "gradient tracking": {"method": "gt", "form": "adapt_then_combine", "weights": "metropolis", "lr": 0.05},
    "AL-DSGD on D-PSGD": {}, "AL-DSGD on MATCHA": {}, "AL-DSGD, three graphs": {},
}  # fmt: skip
#: Methods in which someone leads by a loss that it reports.
LEADERS = ("LSGD", LED, "AL-DSGD on MATCHA", "AL-DSGD, three graphs")
FAULTS = ("honest", *LIES, "nan", "growing", "noise", "sign", "stopped", "old")
PLACES = ("one high", "one low", "two high", "two low")
DEFENCES: dict[str, dict[str, Any]] = {
    "clip": {"defence": "clip", "radius": 0.3},
    "trimmed": {"defence": "trimmed"},
    "median": {"defence": "median"},
    "cap": {"lead_cap": 4},
    "average": {"judge": "average"},
    "receiver": {"judge": "receiver"},
}
#: Defences that are none without leaders among neighbours.
OF_LEADERS = ("cap", "average", "receiver")
CPU = CPU_FASHION.but(train_images=3000)


def at(base: RunConfig, place: str) -> tuple[int, ...]:
    """Numbers of the workers at a place: one or two of the highest or lowest degree, ties to the first."""
    count, which = place.split()
    degrees = parse(base.graph, base.workers).degrees
    order = sorted(range(base.workers), key=lambda i: (-degrees[i] if which == "high" else degrees[i], i))
    return tuple(sorted(order[: 1 if count == "one" else 2]))


def run_of(base: RunConfig, label: str, fault: str, place: str, defence: str) -> RunConfig:
    """One run; fault "no fault" and defence "none" are none."""
    changes = dict(METHODS[label])
    config = base.but(**changes) if "method" in changes else method(base, label).but(**changes)
    if fault != "no fault":
        config = config.but(fault=fault, faulty=at(base, place), lies=label in LEADERS)
    return config.but(**DEFENCES.get(defence, {}))


def matrix(preset: str) -> list[tuple[str, str, str, str]]:
    """(method, fault, place, defence) of every run of a seed."""
    if preset == "smoke":
        return [
            (label, fault, "one high", defence)
            for label in (REFERENCE, LED)
            for fault in ("no fault", "random")
            for defence in ("none", "trimmed")
        ]
    if preset == "cpu":
        found = [(label, "no fault", "", "none") for label in METHODS]
        found += [(REFERENCE, fault, "one high", "none") for fault in FAULTS if fault not in ("honest", "old")]
        found += [(LED, fault, "one high", "none") for fault in FAULTS if fault != "old"]
        others = [label for label in METHODS if label not in (REFERENCE, LED)]
        found += [(label, fault, "one high", "none") for label in others for fault in ("random", "flipped")]
        found += [(label, "flipped", place, "none") for label in (REFERENCE, LED) for place in ("one low", "two high")]
        for defence in DEFENCES:
            for label in (LED,) if defence in OF_LEADERS else (REFERENCE, LED):
                found += [(label, fault, "one high", defence) for fault in ("no fault", "flipped")]
        return found
    return [
        (label, fault, place, defence)
        for label in METHODS
        for defence in ("none", *DEFENCES)
        if defence == "none" or (label in LEADERS[1:] or defence not in OF_LEADERS) and label != "all-reduce"
        for fault in ("no fault", *FAULTS)
        for place in (PLACES if fault != "no fault" else ("",))
        if fault != "honest" or label in LEADERS
    ]


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every run, labelled "AL-DSGD on D-PSGD, random, one high, trimmed"; the condition leaves out the method."""
    base = {"smoke": SMOKE, "cpu": CPU, "paper": PAPER_CIFAR10}[preset].but(seed=seed)
    found: list[Entry] = []
    for label, fault, place, defence in matrix(preset):
        condition = ", ".join([fault, *([place] if fault != "no fault" else []), defence])
        found.append((f"{label}, {condition}", run_of(base, label, fault, place, defence), condition))
    return found


def method_of(row: Row) -> str:
    """Return a row's method without the rule that judges leaders, which is a defence here."""
    return variant_of({name: value for name, value in row.record.items() if name != "judge"})


def find(results: Results, label: str, condition: str) -> Row:
    return next((row for row in results.under(condition).rows if method_of(row) == label), NO_ROW)


def honest(row: Row, **options: Any) -> Measure:
    return without_workers(row.record.get("faulty") or (), **options)


def lost(results: Results, row: Row) -> dict[int, float]:
    """Return seed -> the accuracy that a row's honest workers lose, compared with neither fault nor defence."""
    clean = find(results, method_of(row), "no fault, none") if row.runs else row
    before, after = clean.values(honest(row)), row.values(honest(row))
    return {} if clean is row else {seed: before[seed] - after[seed] for seed in before.keys() & after.keys()}


def extra_loss(results: Results, row: Row) -> Interval | None:
    """Return what a row loses minus what D-PSGD loses under the same condition, paired by seed."""
    dpsgd = find(results, REFERENCE, row.comparison)
    return None if dpsgd is row else paired_by_seed(lost(results, row), lost(results, dpsgd))


def verdict_of(extra: Interval | None) -> str:
    """Apply the pre-registered rule to the extra loss that one liar causes."""
    return {"above": "confirmed", "below": "refuted", "near": "refuted"}.get(position(extra, near=0.01), "open")


def lost_cell(line: Line) -> Cell:
    return Estimate(scaled(over_seeds(lost(line.results, line.row)), 100), plus_minus, "", "points", is_difference=True)


def share_led(line: Line) -> Cell:
    shares = [run.meta["extra"].get("faults", {}).get("led_near") for run in line.row.runs.values()]
    return Cell(None if None in shares else 100 * sum(shares) / len(shares), "{:.0f}".format)


def note(results: Results) -> str:
    extra = {lie: extra_loss(results, find(results, LED, f"{lie}, one high, none")) for lie in LIES}
    verdicts = [verdict_of(interval) for interval in extra.values()]
    overall = next((word for word in ("confirmed", "refuted") if verdicts.count(word) >= 2), "open")
    cases = "; ".join(f"{lie} {PERCENT.show(one)} ({verdict_of(one)})" for lie, one in extra.items() if one)
    return (
        "Accuracy of the honest workers. Each row names the method, the fault, the number and degree of the faulty "
        "workers, and the defence. Accuracy lost is measured against the same workers and method with neither fault "
        "nor defence; without a fault, it is the cost of the defence. The next column subtracts what D-PSGD loses "
        "in the same situation. Faulty worker leads: the share of steps in which its honest neighbours choose it as "
        f"their leader. The claim that leaders are a security hole is {overall}. With one faulty worker, {LED} "
        f"loses this many points more than {REFERENCE}: {cases or 'not measured'}."
    )


table = by_label(
    [
        Column("worst honest", lambda line: line.unit.show(line.row.interval(honest(line.row, combine=np.min)))),
        Column("mean honest", lambda line: line.unit.show(line.row.interval(honest(line.row)))),
        Column("mean lost", lost_cell, name="lost"),
        Column("lost more than by D-PSGD", lambda line: line.unit.show(extra_loss(line.results, line.row))),
        Column("liar leads (%)", share_led, name="led"),
    ],
    note,
    plotted=("mean honest", "lost"),
    shown={
        "worst honest": "worst honest worker",
        "mean honest": "mean honest worker",
        "mean lost": "accuracy lost",
        "lost more than by D-PSGD": "accuracy lost, minus D-PSGD",
        "liar leads (%)": "faulty worker leads (%)",
    },
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
