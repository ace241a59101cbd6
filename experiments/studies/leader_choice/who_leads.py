"""Claim under test: some rule of who leads is better than plain gossip, and better than the paper's own.

What:     one factor at a time around AL-DSGD on D-PSGD (own mini-batch, argmin, weights and force, constant): judged by
          the receiver's next mini-batch; soft; a translation; fading with the rate; in the second half alone. Soft
          gossip is the tilted W alone, on Metropolis weights, judged by the sender's batch or by the receiver's.
          Controls: the worker itself in its leader's place (lazy gossip), Metropolis weights, DSGD-AC on either
          weights (with equal ones its order is unstable), all-reduce.
          Identical workers; 60 % wrong labels at four of eight; Dirichlet skew 0.1. 53.8 % graph; each method at
          its own best rate (``leader_rates``).
          cpu: Fashion-MNIST, 2,500 training and 2,000 test images of their own for each seed, an MLP, 8 epochs, ten
          seeds. paper: CIFAR-10, narrow ResNet-50, 200 epochs, all at one rate.
          Explored after the rule had been chosen, and no candidates for it: judged by the norm of the sender's
          gradient, or by its loss on samples that all share (not under skew, where a shard may be smaller than what it
          would give); soft by ranks.
          Not among the runs: judges running average, chance, second draw (``judges``); weight, force, best
          and degree alone (``experiments.ablation``); other conditions.
Command:  python -m experiments.studies.leader_choice.who_leads --data DIR
Hardware: one CPU core; 530 runs of about 1.5 s. Without a rate (``leader_rates``) a method is left out.
Expect:   criterion, written before the runs: of the rules that know something (not the controls), the one with the
          largest mean over the three conditions of the gain in worst-worker accuracy over D-PSGD, paired by seed, seeds
          0-9; within 0.05 points the one with less modelled computation. It is then confirmed on seeds 20-29, which
          neither the choice nor the rates saw. By DSGD-AC's and DPPF's evidence none gains where workers are alike. The
          combination of receiver and fading joined after three seeds had shown what each does alone. Of what was
          explored, before its runs: by ranks as soft; to judge all by the same samples should have helped under skew,
          where it cannot be done. What gains more than the chosen rule is said to; the choice stays, since these seeds
          cannot confirm another.
"""

from experiments.report.tables.who_leads import table
from experiments.running.script import script
from experiments.shared.scales import Entry
from experiments.shared.setups.leader_studies import COMPARED, SEEDS, compared


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every rule under every condition."""
    return compared(preset, seed, COMPARED)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
