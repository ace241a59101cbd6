"""Claim under test: bytes are better spent on rare exchanges, or late, than at every step; leaders do not change that.

What:     local SGD (all-reduce every tau steps), the same with gossip and with AL-DSGD inside, SlowMo, DiLoCo and
          NoLoCo, tau = 4 and 16; post-local SGD (tau = 16 after half the epochs); the bytes of tau = 16 spent late
          (gossip at every step of the last sixteenth) and models averaged once at the end; that merge alone; and
          all-reduce, D-PSGD and AL-DSGD at every step. 8 workers, the paper's 53.8 % graph, IID shards, five seeds.
          cpu: Fashion-MNIST, 4,096 training images of its own for each seed, 2,000 test images, a narrow MLP, 8 epochs
          of 32 steps. paper: CIFAR-10, narrow ResNet-50, 200 epochs.
          Workers start from different models, whose mean is no model: what merges late has rows with a common start
          too, which were added when the others had been seen.
Rates:    a search for each row, except that the merge alone takes that of the late bytes, and local D-PSGD from a
          common start that from different ones; D-PSGD and AL-DSGD have that of ``schedules``.
Command:  python -m experiments.studies.other_methods.local_steps --data DIR
Hardware: one CPU core; 105 runs of about 2 s.
Expect:   written before the runs. Bytes spent late are better than the same bytes spent evenly where the interval of
          the mean worker after the merge, less that of gossip every 16 steps, paired by seed, lies above zero.
"""

from experiments.running.script import script
from experiments.shared.modern_gossip import at_rates, table
from experiments.shared.scales import Entry
from experiments.shared.setups.local_steps import rows


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: "tau = 16" not in row.label and "merge" not in row.label)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
