"""Which method is best at equal epochs, equal bytes or equal time, and is it ever AL-DSGD?

    python -m experiments.studies.other_methods.field --data DIR

Every method, including the LSGD and EASGD families, trains 8 workers on the paper's 53.8 % graph,
with IID data and five seeds. D-PSGD, AL-DSGD and all-reduce also run with Nesterov momentum 0.9.
Methods with local steps communicate every 16 steps. Learning rates are tuned per method, partly in
the searches for ``schedules`` and ``local_steps``. Closely related methods share a search
(``CLOSE`` in the source).

The methods' traffic differs by a factor of several hundred, so no run is lengthened to fill a
budget. Accuracy at equal bytes or equal modelled time is interpolated linearly between two
evaluations. If a run ends before the budget is used up, its final accuracy is used. The budgets are
half of D-PSGD's total bytes and half of its time on the link.

Time is modelled for links of 1, 0.1 and 0.01 Gb/s, with 50 us per message and 10 ms of computation
per step. The runs are recorded with an artificial link (``COUNTED``), from which the time on any
link follows exactly. Do not read the modelled seconds in their logs as real times.

Preset cpu trains a narrow MLP on Fashion-MNIST for 8 epochs and evaluates after each, with 4,096
training images drawn per seed and 2,000 test images. Preset paper trains the narrow ResNet-50 on
CIFAR-10 for 200 epochs.

Pre-registered rule: report the best method, and the number of methods that cannot be distinguished
from it because the confidence interval of their difference, paired by seed, contains zero. The
expectation was that all-reduce with momentum wins on fast links, and methods that communicate
rarely on slow ones.

Cost: one CPU core; 260 runs of about 4 s.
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
