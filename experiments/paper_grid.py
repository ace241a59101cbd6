"""Train the missing runs of the paper's six scripts at full size, the most informative first.

    python -m experiments.paper_grid --list                    the hours, disk space and memory needed
    python -m experiments.paper_grid --measure                 the same for your own GPU or CPU
    python -m experiments.paper_grid --gpus all --data DIR     everything, on all idle GPUs
    python -m experiments.paper_grid --dataset cifar10 --seeds 0 --data DIR    every CIFAR-10 table once
    python -m experiments.paper_grid --preset mid --data DIR   the small ResNet, on a CPU

The same command resumes after an interruption. The runs of main_result come first, then seed 0 of final_accuracy,
convergence, sparsity, communication and ablation, and then their other seeds. A run that several of them share is
trained once. Our recorded runs are reused, unless you give --results. The whole grid ends with the tables and figures.

Another --precision produces separate runs, which a script shows if it is given the same --precision.
It then also gives their difference from float32, paired by seed.
"""

import sys
from argparse import Namespace
from collections.abc import Sequence
from functools import partial
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.support.choices import PRECISIONS
from aldsgd.support.errors import ConfigError
from experiments.cli.several_studies import add_options, select_studies, train_studies
from experiments.cli.study_command import run_study
from experiments.running.command import Session, command
from experiments.running.configuration import Planned
from experiments.running.options import parser
from experiments.study.catalogue import paper_studies
from experiments.study.lookup import loading_once

PRESETS = ("smoke", "mid", "paper")


def in_order(runs: Sequence[Planned], datasets: Sequence[str] | None = None) -> list[Planned]:
    """Return the runs on these datasets, the most informative first. Raises ConfigError if there are none."""

    def rank(run: Planned) -> tuple[bool, bool, bool, int]:
        label, seed, config = run
        return not label.startswith("main_result:"), seed > 0, config.dataset == "cifar100", seed

    if not (selected := [run for run in runs if not datasets or run[2].dataset in datasets]):
        raise ConfigError("these experiments have no run on this --dataset at this preset")
    return sorted(selected, key=rank)


def show_scripts(session: Session, options: Namespace) -> None:
    """Print the table of each script, and write its log, its LaTeX table and its figure."""
    given = [
        f"--{name}={value}" for name in ("preset", "results", "precision", "link") if (value := vars(options)[name])
    ]
    sys.argv[1:] = ["--show", *given, *(["--seeds", *map(str, options.seeds)] if options.seeds else [])]
    for study in paper_studies():
        run_study(study, study.name, session)


@loading_once()
def main(session: Session) -> None:
    arguments = parser(__doc__, None, preset="paper", jobs=True, presets=PRESETS)
    arguments.add_argument("--dataset", nargs="+", choices=("cifar10", "cifar100"), help="only runs on these datasets")
    arguments.add_argument(
        "--precision", choices=PRECISIONS, help="floating-point precision of all runs (default: that of the scripts)"
    )
    add_options(arguments)
    options = arguments.parse_args()
    studies, select = select_studies(options.only, paper=True), partial(in_order, datasets=options.dataset)
    train_studies(session, "paper_grid", studies, options, select=select)
    if not (options.list or options.only or options.dataset):
        show_scripts(session, options)


if __name__ == "__main__":
    command(main)
