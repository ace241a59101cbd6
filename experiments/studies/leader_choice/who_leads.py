"""Is there a rule for choosing and following leaders that beats both D-PSGD and the paper's rule?

    python -m experiments.studies.leader_choice.who_leads --data DIR

In the paper's AL-DSGD on D-PSGD, each neighbour reports the loss on its own mini-batch. A worker
follows the neighbour with the lowest loss through both the mixing weights and a force, with
constant coefficients. The candidates change one factor at a time:
- the receiver evaluates its neighbours on its own next mini-batch;
- the choice is soft instead of an argmin;
- the pull shifts a worker along the direction from the neighbourhood mean to the leader;
- the coefficients fade with the learning rate;
- leaders act only in the second half of training;
- "soft gossip" only shifts the Metropolis weights toward low losses, measured on the sender's or
  the receiver's batch. The combination of the receiver's batch and fading was added after three
  seeds had shown the effect of each.

The controls are lazy gossip (each worker is its own leader), Metropolis weights, DSGD-AC with equal
weights (unstable) and with Metropolis weights, and all-reduce. For other ways to measure the loss
see ``judges``, and for the parts of AL-DSGD see ``experiments.ablation``.

The conditions are identical workers, 60 % wrong labels at four of the eight workers, and Dirichlet
label skew with alpha = 0.1, all on the paper's 53.8 % graph. Preset cpu trains an MLP on
Fashion-MNIST for 8 epochs, with 2,500 training and 2,000 test images drawn for each of ten seeds.
Each method uses its best learning rate from ``leader_rates``, and is left out if it has none.
Preset paper trains the narrow ResNet-50 on CIFAR-10 for 200 epochs, with one learning rate for all
methods.

Pre-registered rule: among the candidates, select the one with the largest gain in worst worker
accuracy over D-PSGD, averaged over the three conditions and paired over seeds 0 to 9. If candidates
are within 0.05 points of each other, select the one with less modelled computation. Then confirm it
on seeds 20 to 29, which are used neither for the selection nor for tuning (``proposal``). From the
evidence on DSGD-AC and DPPF, no candidate was expected to gain with identical workers.

Three more rules were explored after the selection: choosing by the sender's gradient norm, choosing
by the loss on samples that all workers share, and a soft choice by ranks. Ranks were expected to
match the soft choice. Shared samples should help under label skew, but we cannot test that, because
a worker's shard may be too small to supply its part of them. If one of these gains more than the
selected rule, that is reported, but the selection stands, because these seeds cannot confirm
another rule.

Cost: one CPU core; 530 runs of about 1.5 s.
"""

from experiments.running.script import script
from experiments.shared.scales import Entry
from experiments.studies.common.leader_studies import COMPARED, SEEDS, compared
from experiments.studies.common.who_leads_table import table


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every rule under every condition."""
    return compared(preset, seed, COMPARED)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
