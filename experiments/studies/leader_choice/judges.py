"""Does a leader help because it is really better, and hurt because it only had the luckiest batch?

    python -m experiments.studies.leader_choice.judges --preset mid --data DIR

D-PSGD is compared with AL-DSGD on D-PSGD, whose best neighbour is chosen in one of four ways: by
the loss on the training mini-batch (as in the paper), by the loss on a second mini-batch, by a
running average of the loss, or at random. The workers are identical, or 2, 4 or 6 of the eight have
60 % wrong labels.

All methods use D-PSGD's best learning rate for the condition, the paper's 53.8 % graph and ten
seeds. Preset mid trains an MLP on Fashion-MNIST for 8 epochs, with 10,000 training images drawn per
seed.

Pre-registered rule:
- With identical workers, there are two possible reasons why leaders lose. If choosing by the second
  mini-batch beats choosing by the training mini-batch, and D-PSGD does not beat choosing by the
  second mini-batch, the reason is the winner's curse (the lowest loss belongs to the luckiest
  batch). If D-PSGD beats both the choice by the second mini-batch and the random choice, the reason
  is that leaders average over fewer workers.
- With wrong labels, leaders gain from the information in the loss if choosing by the training
  mini-batch beats choosing at random. If it does not, they gain only through their mixing matrix.

Cost: one CPU core; 200 runs of about 4 s, 14 minutes in total.
"""

from experiments.report.columns import Column, beside_dpsgd, versus
from experiments.running.script import script
from experiments.shared.scales import SMOKE, Entry, method
from experiments.studies.common.heterogeneous import at_rate, conditions

SEEDS = {"smoke": (0, 1), "mid": tuple(range(10))}
COMPARED = (
    "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, second draw", "AL-DSGD, running average", "AL-DSGD, random leader",
)  # fmt: skip
CONDITIONS = ("identical", "noise at 2", "noise at 4", "noise at 6")


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every judge under every condition, labelled "AL-DSGD, second draw, noise at 4"."""
    bases = {name: at_rate("D-PSGD", name, seed) if preset == "mid" else SMOKE.but(seed=seed) for name in CONDITIONS}
    return [
        (f"{label}, {name}", method(conditions(base)[name], label), name)
        for name, base in bases.items()
        for label in COMPARED
    ]


table = beside_dpsgd(
    *(
        Column.less(f"{value}, less {who}'s", versus(variant=variant), value)
        for value in ("worst", "mean")
        for who, variant in (("second draw", "AL-DSGD, second draw"), ("chance", "AL-DSGD, random leader"))
    )
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
