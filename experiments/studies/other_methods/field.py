"""Claim under test: which method of this repository to use, and whether AL-DSGD is ever it, at equal epochs or bytes or
on three links.

What:     every method, LSGD's and EASGD's families included, on 8 workers, the paper's 53.8 % graph, IID shards, five
          seeds; D-PSGD, AL-DSGD and all-reduce with Nesterov momentum 0.9 too. What exchanges every tau steps does so
          every 16. Methods differ in bytes by a factor of hundreds, so that no run is stretched here: accuracy at equal
          bytes and at equal modelled time lies on the line between two tests; a method that has ended before stands
          there with its end. Budgets: half of what D-PSGD sends in all, and half of the time that it takes on the link.
          cpu: Fashion-MNIST, 4,096 training images of its own for each seed, 2,000 test images, a narrow MLP, 8 epochs,
          tested after each. paper: CIFAR-10, narrow ResNet-50, 200 epochs.
Links:    1, 0.1 and 0.01 Gb/s, 50 us a message, 10 ms of computation a step. Runs are recorded on ``COUNTED``, a link
          of which any other's time follows exactly; their own modelled seconds mean nothing.
Rates:    a search for each row, in part that of ``schedules`` or ``local_steps``; close methods
          share one (``CLOSE``).
Command:  python -m experiments.studies.other_methods.field --data DIR
Hardware: one CPU core; 260 runs of about 4 s.
Expect:   written before the runs. On fast links what averages most (all-reduce), with momentum; on slow ones what
          exchanges rarely. The best is named with how many others cannot be told from it: their difference to it,
          paired by seed, has an interval that holds zero.
"""

from experiments.report.tables.field import table
from experiments.running.script import script
from experiments.shared.modern_gossip import at_rates
from experiments.shared.scales import Entry
from experiments.shared.setups.field import rows

#: In preset smoke.
SHOWN = ("D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", "LSGD", "EASGD", "CHOCO-SGD", "D-PSGD, momentum")


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: row.label in SHOWN)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
