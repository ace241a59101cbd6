"""The runs of the study ``skew``, before ``field_rates`` has chosen their learning rates."""

from collections.abc import Iterator

from experiments.running.configuration import RunConfig
from experiments.shared.modern_gossip import NESTEROV, Row, longer
from experiments.shared.scales import GRAPH, method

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
