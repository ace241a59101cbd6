"""The tables of the study ``faults``."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval, over_seeds, paired_by_seed, position
from baselines.discovery import variant_of
from experiments.report.captions import caption, words
from experiments.report.cells import PERCENT, Cell, Table
from experiments.report.runs import LED, REFERENCE, Experiment, Runs
from experiments.shared.scales import LIES

#: Points within which an interval refutes that there is a difference.
NEAR = 1.0
#: (method, fault, place, defence) -> runs.
Cells = Mapping[tuple[str, str, str, str], Runs]


def cells(runs: Experiment) -> Cells:
    """(method, fault, place, defence) -> runs; place "" where nobody is faulty."""
    found: dict = {}
    for own in runs.by_label.values():
        config = {name: value for name, value in own[0].run.config.items() if name != "judge"}  # that is a defence
        fault, *place, defence = (own[0].named or f"{config.get('fault') or 'no fault'}, none").split(", ")
        found[variant_of(config), fault, *(place or [""]), defence] = own
    return found


def honest(run: Run, faulty, which: str = "mean") -> float:
    """Final accuracy of the mean or the worst of the workers that are not ``faulty``."""
    found = [value for worker, value in run.ends(f"test_{run.metrics[0]}").items() if worker not in faulty]
    return float(np.mean(found) if which == "mean" else np.min(found))


def ends(runs: Runs, faulty, which: str = "mean") -> dict[int, float]:
    return {seed: honest(run, faulty, which) for seed, run in runs.by_seed.items()}


def losses(known: Cells, method: str, fault: str, place: str, defence: str) -> dict[int, float]:
    """seed -> what the mean honest worker has less than the same workers under the same method with neither fault nor
    defence; empty where one of the two was not run."""
    own, clean = known.get((method, fault, place, defence)), known.get((method, "no fault", "", "none"))
    if not own or not clean or own.labels == clean.labels:
        return {}
    faulty = own[0].run.config.get("faulty") or ()
    before, after = ends(clean, faulty), ends(own, faulty)
    return {seed: before[seed] - after[seed] for seed in set(before) & set(after)}


def extra(known: Cells, fault: str) -> Interval | None:
    """E: what AL-DSGD on D-PSGD loses to a fault, less what D-PSGD loses to it, paired by seed."""
    led, plain = (losses(known, method, fault, "one high", "none") for method in (LED, REFERENCE))
    return paired_by_seed(led, plain)


def verdict_of(found: Interval | None) -> str:
    """Confirmed where E lies above 0, refuted where it lies below 0 or within a point of it, open otherwise."""
    words = {"above": "confirmed", "below": "refuted", "near": "refuted"}
    return words.get(position(found, near=NEAR / 100), "open")


def verdict(found: Mapping[str, Interval | None]) -> str:
    """Of the claim as a whole: what two of the three lies are."""
    each = [verdict_of(interval) for interval in found.values()]
    return next((name for name in ("confirmed", "refuted") if each.count(name) >= 2), "open")


def table(root: Path, name: str) -> Table:
    """One row a label: the honest workers, what they lose, and that less D-PSGD's loss under the same fault."""
    runs, rows = Experiment(root, name), []
    known = cells(runs)
    for (label, fault, place, defence), own in known.items():
        faulty = own[0].run.config.get("faulty") or ()
        lost = losses(known, label, fault, place, defence)
        plain = losses(known, REFERENCE, fault, place, defence) if label != REFERENCE else {}
        led = [run.meta["extra"].get("faults", {}).get("led_near") for run in own.by_seed.values()]
        rows.append(
            {
                name: own[0].label,
                "seeds": Cell(len(own)),
                "worst honest": PERCENT.show(mean_interval(list(ends(own, faulty, "worst").values()))),
                "mean honest": PERCENT.show(mean_interval(list(ends(own, faulty).values()))),
                "mean lost": PERCENT.show(over_seeds(lost)),
                f"lost more than by {REFERENCE}": PERCENT.show(paired_by_seed(lost, plain)),
                "liar leads (%)": Cell(None if None in led else 100 * sum(led) / len(led), "{:.0f}".format),
            }
        )
    lies = {fault: extra(known, fault) for fault in LIES}
    shown = "; ".join(f"{fault} {PERCENT.show(found)} ({verdict_of(found)})" for fault, found in lies.items() if found)
    note = (
        "Accuracy of the honest workers. Each row names the method, the fault, the number and degree of the faulty "
        "workers, and the defence. Accuracy lost is measured against the same workers and method with neither fault "
        "nor defence; without a fault, it is the cost of the defence. The next column subtracts what D-PSGD loses "
        "in the same situation. Faulty worker leads: the share of steps in which its honest neighbours choose it as "
        f"their leader. The claim that leaders are a security hole is {verdict(lies)}. With one faulty worker, {LED} "
        f"loses this many points more than {REFERENCE}: {shown or 'not measured'}."
    )
    titles = {"lost": "mean lost", "led": "liar leads (%)"}
    headings = {
        "worst honest": "worst honest worker",
        "mean honest": "mean honest worker",
        "mean lost": "accuracy lost",
        f"lost more than by {REFERENCE}": f"accuracy lost, minus {REFERENCE}",
        "liar leads (%)": "faulty worker leads (%)",
    }
    return Table.of(caption(runs, note, words(PERCENT)), rows, titles, shown=headings)
