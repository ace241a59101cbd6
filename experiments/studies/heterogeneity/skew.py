"""Under label skew, can leaders match or beat the methods that correct the workers' drift?

    python -m experiments.studies.heterogeneity.skew --data DIR

The methods are D-PSGD, AL-DSGD, QG-DSGDm, DecentLaM, gradient tracking, D2, exact diffusion with
and without momentum, momentum tracking, and all-reduce as the upper reference. D-PSGD, AL-DSGD and
all-reduce also run with Nesterov momentum 0.9. Gradient tracking and momentum tracking send twice
the bytes per step, so they also run for "half the epochs", at equal bytes.

Labels are split by a Dirichlet distribution with alpha = 1 or 0.1, among 8 workers on the paper's
53.8 % graph or 16 on a ring, with five seeds. All methods use Metropolis weights, because D2
diverges with the paper's equal weights. On the ring D2 diverges with both and is left out. No
network has BatchNorm. Each method's learning rate is tuned on each graph at alpha = 0.1, and is
also used for alpha = 1 and for half the epochs.

Preset cpu trains a narrow MLP on Fashion-MNIST for 8 epochs, with 4,096 training images drawn per
seed and 2,000 test images. Preset paper trains a small ResNet with GroupNorm on CIFAR-10 for 200
epochs.

Pre-registered rule: take AL-DSGD's mean worker accuracy minus that of the best drift-correcting
method at equal bytes, paired by seed. AL-DSGD adds something if the confidence interval lies above
zero, and loses if it lies below. AL-DSGD without momentum is compared with the methods without
momentum (gradient tracking, D2, exact diffusion). AL-DSGD with momentum is compared with the
others.

Cost: one CPU core; 290 runs of about 2 s.
"""

from collections.abc import Iterator

from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import GRAPH, Entry, method
from experiments.studies.common.modern_gossip import NESTEROV, Row, at_rates, longer
from experiments.studies.common.modern_gossip_table import table

ALPHAS = (1.0, 0.1)
PLACES = {"53.8 %": {"workers": 8, "graph": GRAPH}, "ring of 16": {"workers": 16, "graph": "ring"}}
PLAIN = ("D-PSGD", "AL-DSGD on D-PSGD", "all-reduce")
CORRECTORS = (
    "QG-DSGDm", "DecentLaM", "gradient tracking", "D2", "exact diffusion", "exact diffusion with momentum",
    "momentum tracking",
)  # fmt: skip
TWO_ROWS = ("gradient tracking", "momentum tracking")
#: Correctors with a momentum of their own.
MOVING = ("QG-DSGDm", "DecentLaM", "exact diffusion with momentum", "momentum tracking")
#: A floor under the shards.
SMALLEST = 4


def on(base: RunConfig, label: str) -> RunConfig:
    """A method with Metropolis weights, where it has any."""
    made = method(base, label)
    return made if label == "all-reduce" else made.but(weights="metropolis")


def rows(base: RunConfig) -> Iterator[Row]:
    """Every method on both graphs at both concentrations; those with momentum are a condition of their own."""
    for place, changes in PLACES.items():
        for alpha in ALPHAS:
            dealt = base.but(split="dirichlet", dirichlet_alpha=alpha, min_shard=SMALLEST, **changes)
            here, found = f"Dirichlet {alpha:g}, {place}", []
            for label in (*PLAIN, *CORRECTORS):
                if not (label == "D2" and changes["graph"] == "ring"):
                    found.append((label, on(dealt, label), label))
            found += [(f"{label}, momentum", on(dealt.but(**NESTEROV), label), f"{label}, momentum") for label in PLAIN]
            found += [
                (f"{label}, half the epochs", longer(on(dealt, label), base.epochs // 2), label) for label in TWO_ROWS
            ]
            for label, config, search in found:
                moving = config.momentum or search in MOVING
                yield Row(
                    f"{label}, {here}", config, f"{here}{', momentum' * bool(moving)}", f"skew, {place}, {search}"
                )


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row; preset smoke has some of the methods under one condition."""

    def groups(base: RunConfig) -> Iterator[Row]:
        yield from rows(base.but(model="resnet_small_gn") if preset == "paper" else base)

    shown = ("dpsgd", "aldsgd", "gt", "qg")
    return at_rates(
        groups, preset, seed, lambda row: row.condition.startswith("Dirichlet 1, 53") and row.config.method in shown
    )


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
