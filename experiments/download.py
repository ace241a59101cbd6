"""Download datasets and check them, without training. Use it on the login node of a cluster.

    python -m experiments.download --data DIR                      CIFAR-10 and CIFAR-100, as the paper needs
    python -m experiments.download --data DIR --dataset cifar10

A complete copy that DIR already has is only checked. Afterwards, commands with --data DIR need no network.
"""

import sys
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.data.catalogue import DATASETS
from aldsgd.support.errors import ConfigError
from experiments.running.command import Session, command
from experiments.running.options import Execution, Parser


def main(_session: Session) -> None:
    names = [name for name, info in DATASETS.items() if info.kind != "bundled"]
    of_the_paper = ["cifar10", "cifar100"]
    arguments = Parser(description=__doc__)
    arguments.add_argument("--data", metavar="DIR", help="folder of the datasets (default: $ALDSGD_DATA, else ./data)")
    arguments.add_argument(
        "--dataset",
        nargs="+",
        choices=names,
        default=of_the_paper,
        metavar="NAME",
        help=f"any of {', '.join(names)} (default: {' '.join(of_the_paper)})",
    )
    options = arguments.parse_args()
    Execution(data=options.data).check()
    from aldsgd.data.datasets import load  # which loads torch

    failures = []
    for name in dict.fromkeys(options.dataset):
        try:
            data = load(name, options.data, download=True)
        except ConfigError as error:
            failures.append(str(error))
        else:
            print(f"{name} is ready: {len(data.train_inputs):,} training and {len(data.test_inputs):,} test samples")
    if failures:
        raise ConfigError(". Also, ".join(failures))


if __name__ == "__main__":
    command(main)
