"""Question: how much of a published gain is the search that its baseline did not get?

What:     the searches of ``referee``, 18 configurations for each method and each baseline, read again;
          nothing is trained. The method has its whole search. The baseline tries so many configurations, drawn at
          random from those whose learning rate is within 4 times its best one, and takes the best of them. What is
          chosen with two seeds is judged on the third, for each of the three. The gain is the median over all draws:
          the mean would mostly be that of rates at which the baseline nearly diverges.
Command:  python -m experiments.studies.other_methods.tuning_debt
          python -m experiments.studies.other_methods.referee --method mine:Mine --debt
              the same of a method of your own
Time:     seconds.
Expect:   the fewer configurations the baseline tried, the more claims look like gains.
"""

from pathlib import Path

from experiments.report.layouts import LAYOUTS, layout
from experiments.report.tables.tuning_debt import table
from experiments.running.command import Session, command
from experiments.running.options import Parser, add_wide


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, default=Path("results"), help="folder of the runs (default: results)")
    add_wide(p)
    options = p.parse_args()
    print(LAYOUTS[layout(options.wide)](table(options.results)))


if __name__ == "__main__":
    command(main)
