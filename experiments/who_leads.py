"""Claim under test: some rule of who leads is better than plain gossip, and better than the paper's own.

Topic:    Who should lead: which rule of who leads is best?
What:     one factor at a time around AL-DSGD on D-PSGD (own mini-batch, argmin, weights and force, constant): judged by
          the receiver's next mini-batch; soft; a translation; fading with the rate; in the second half alone. Soft
          gossip is the tilted W alone, on Metropolis weights, judged by the sender's batch or by the receiver's.
          Controls: the worker itself in its leader's place (lazy gossip), Metropolis weights, DSGD-AC on either
          weights (with equal ones its order is unstable), all-reduce.
          Identical workers; 60 % wrong labels at four of eight; Dirichlet skew 0.1. 53.8 % graph; each method at
          its own best rate (``experiments.leader_rates``).
          cpu: Fashion-MNIST, 2,500 training and 2,000 test images of their own for each seed, an MLP, 8 epochs, ten
          seeds. paper: CIFAR-10, narrow ResNet-50, 200 epochs, all at one rate.
          Explored after the rule had been chosen, and no candidates for it: judged by the norm of the sender's
          gradient, or by its loss on samples that all share (not under skew, where a shard may be smaller than what it
          would give); soft by ranks.
          Not among the runs: judges running average, chance, second draw (``experiments.judges``); weight, force, best
          and degree alone (``experiments.ablation``); other conditions.
Command:  python -m experiments.who_leads --data DIR
Hardware: one CPU core; 530 runs of about 1.5 s. Without a rate (``experiments.leader_rates``) a method is left out.
Expect:   criterion, written before the runs: of the rules that know something (not the controls), the one with the
          largest mean over the three conditions of the gain in worst-worker accuracy over D-PSGD, paired by seed, seeds
          0-9; within 0.05 points the one with less modelled computation. It is then confirmed on seeds 20-29, which
          neither the choice nor the rates saw. By DSGD-AC's and DPPF's evidence none gains where workers are alike. The
          combination of receiver and fading joined after three seeds had shown what each does alone. Of what was
          explored, before its runs: by ranks as soft; to judge all by the same samples should have helped under skew,
          where it cannot be done. What gains more than the chosen rule is said to; the choice stays, since these seeds
          cannot confirm another.
"""

from collections.abc import Callable, Mapping

from aldsgd.support.statistics import Interval, over_seeds
from experiments.heterogeneous import NOISE
from experiments.report.cells import Cell
from experiments.report.columns import MEGABYTES, RATE, SECONDS, Column, Row, beside_dpsgd
from experiments.report.runs import REFERENCE, Runs, mean_by_seed
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.rates import LEADERS
from experiments.shared.scales import LEADING, PAPER_CIFAR10, SMOKE, Entry, method

SEEDS = {"smoke": (0, 1), "cpu": tuple(range(10)), "paper": (0, 1, 2, 3, 4)}
BASES = {"smoke": SMOKE, "cpu": LEADING, "paper": PAPER_CIFAR10}
#: Rules that go by something, and what they are compared with.
RULES = (
    "AL-DSGD on D-PSGD", "AL-DSGD, receiver judges", "AL-DSGD, soft", "AL-DSGD, translation", "AL-DSGD, fading",
    "AL-DSGD, late", "soft gossip", "soft gossip, receiver judges", "AL-DSGD, receiver judges, fading",
)  # fmt: skip
CONTROLS = ("D-PSGD", "D-PSGD, Metropolis", "DSGD-AC", "DSGD-AC, Metropolis", "all-reduce", "AL-DSGD, itself")
EXPLORED = ("AL-DSGD, gradient judges", "AL-DSGD, shared samples judge", "AL-DSGD, rank")
COMPARED = CONTROLS + RULES + EXPLORED


def conditions(base: RunConfig) -> dict[str, RunConfig]:
    """How the workers differ, by name."""
    return {
        "identical": base,
        "noise at 4": base.but(label_noise=NOISE, noisy_workers=4),
        "skew 0.1": base.but(split="dirichlet", dirichlet_alpha=0.1),
    }


def compared(
    preset: str,
    seed: int,
    labels: tuple[str, ...],
    under: Callable[[RunConfig], dict[str, RunConfig]] = conditions,
    bases: Mapping[str, RunConfig] = BASES,
    rates: Mapping[str, Mapping[str, float]] = LEADERS,
) -> list[Entry]:
    """Each method under each condition, labelled "AL-DSGD, soft, noise at 4"; in preset cpu at its own rate, where one
    has been chosen, and in preset smoke under the first condition alone.

    bases: preset -> configuration; rates: condition -> method -> rate.
    """
    base = bases[preset].but(seed=seed)
    found: list[Entry] = []
    for name in list(under(base))[: 1 if preset == "smoke" else None]:
        for label in labels:
            rate = rates.get(name, {}).get(label) if preset == "cpu" else base.lr
            if rate is not None:
                found.append((f"{label}, {name}", method(under(base.but(lr=rate))[name], label), name))
    return found


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every rule under every condition."""
    return compared(preset, seed, COMPARED)


def times(own: Runs, other: Runs) -> float | None:
    """The modelled time of runs over that of others, paired by seed; None where they share none."""
    ours, theirs = own.values("seconds"), other.values("seconds")
    seeds = set(ours) & set(theirs)
    return sum(ours[seed] for seed in seeds) / sum(theirs[seed] for seed in seeds) if seeds else None


def mean_gain(runs: Runs, ours: str, theirs: str) -> Interval | None:
    """The worst worker's gain of one method over another: mean over the conditions for each seed, then over seeds.

    None where a condition or all seeds in common are missing.
    """
    places = [runs.select(condition=number) for number in runs.conditions]
    gains = [here.select(variant=ours).minus(here.select(variant=theirs), "worst") for here in places]
    return over_seeds(mean_by_seed(gains)) if ours != theirs else None


def over_conditions(row: Row) -> Cell:
    """The worst worker's gain over D-PSGD, in the mean over several conditions."""
    several = len(row.runs.conditions) > 1
    return row.unit.gain(mean_gain(row.runs, row.variant, REFERENCE) if several else None)


#: What a rule costs, and what it gains in the mean.
COLUMNS = (
    RATE,
    Column("epochs", lambda row: Cell(row.config["epochs"] if len(row.runs.field("epochs")) > 1 else None), True),
    MEGABYTES, SECONDS,
    Column(f"times {REFERENCE}'s", lambda row: Cell(times(row.own, row.counterpart(REFERENCE)), "{:.2f}".format),
           name="times"),
    Column(f"worst, less {REFERENCE}'s, mean over conditions", over_conditions, True, "worst gain in the mean"),
)  # fmt: skip
table = beside_dpsgd(
    *COLUMNS,
    note="Epochs are equal, time is not: modelled s, and how many times D-PSGD's under the same condition, stand "
    "beside the accuracies, which were tested at the end alone. What the time of leaders that judge would gain "
    "otherwise: equal_time.",
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
