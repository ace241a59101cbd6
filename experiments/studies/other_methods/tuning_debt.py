"""How much of a published gain comes from tuning the method more than its baseline?

    python -m experiments.studies.other_methods.tuning_debt
    python -m experiments.studies.other_methods.referee --method mine:Mine --debt

The second command does the same for your own method. This script trains nothing and takes seconds.
It reanalyses the searches of ``referee``, which have 18 configurations for each method and each
baseline.

The method gets the best of all its configurations. The baseline gets the best of a given number of
configurations, drawn at random from those whose learning rate is within a factor of 4 of its best.
Configurations are selected on two seeds and evaluated on the third, for each of the three seeds.
The gain is the median over all draws, because the mean would be dominated by learning rates at
which the baseline nearly diverges.

Expectation: the fewer configurations the baseline tries, the more methods appear to beat it.
"""

from pathlib import Path

from experiments.report.layouts import print_table
from experiments.running.command import Session, command
from experiments.running.options import Parser, add_wide
from experiments.studies.common.tuning_debt_table import table


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, default=Path("results"), help="folder of the runs (default: results)")
    add_wide(p)
    options = p.parse_args()
    print_table(table(options.results), options.wide)


if __name__ == "__main__":
    command(main)
