"""Train the missing runs of one preset, for all experiments or for selected ones. The paper's six come first.

A run that several experiments share is trained once. After Ctrl-C, --time-limit or a crash, the same command
resumes from the checkpoints. A run that fails is reported at the end and does not stop the others.

examples:
  python -m experiments.all --paper --preset mid --data DIR --results my_results    our six experiments
  python -m experiments.all --preset cpu --list        show the complete and missing runs, and the time needed
  python -m experiments.all --preset cpu --data DIR --results my_results
  python -m experiments.all --preset cpu --data DIR --results my_results --only sparsity ablation

On two CPU cores, preset smoke takes about a minute, and cpu and mid take many hours. At preset paper, choose
experiments with --paper or --only, and look at --list first. Afterwards, paper_tables.py prints the tables and
figures.all draws the figures.
"""

import sys
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.support.errors import ConfigError
from experiments.cli.several_studies import add_options, select_studies, train_studies
from experiments.running.command import Session, command
from experiments.running.options import launched, parser
from experiments.study.lookup import loading_once


@loading_once()
def main(session: Session) -> None:
    arguments = parser(__doc__, None, jobs=True)
    arguments.add_argument(
        "--paper",
        action="store_true",
        help="train only the runs of our six experiments' tables; --preset gives their size",
    )
    add_options(arguments)
    options = arguments.parse_args()
    if launched() > 1:
        raise ConfigError(
            "under a launcher, every process would train all runs: start this command without one, and use --jobs"
        )
    train_studies(session, "all", select_studies(options.only, paper=options.paper), options, isolate=True)


if __name__ == "__main__":
    command(main)
