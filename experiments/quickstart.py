"""Train eight methods on the bundled digit images and compare them. Takes about a minute on two CPU cores.

    python -m experiments.quickstart

The methods are: no communication, D-PSGD, D-PSGD with the schedule of the authors' code, MATCHA,
all-reduce, AL-DSGD on D-PSGD, AL-DSGD on MATCHA, and AL-DSGD with three rotating graphs. Each
trains 8 workers on the paper's 53.8 % graph (7 edges), with five seeds.

You should see that the workers reach consensus under D-PSGD but not under the authors' schedule,
and that MATCHA sends about half the bytes. The task is too easy to rank the methods by accuracy:
their confidence intervals overlap. The script ends with the recorded result of the paper's main experiment.
"""

import sys
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.support.commands import call
from experiments.cli.request import Action
from experiments.cli.study_command import run_study
from experiments.report.paper.summary import main_headline_table
from experiments.report.study_table import methods
from experiments.report.terminal import to_terminal
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.settings import GRAPH, SEEDS
from experiments.shared.scales import PLAIN, Entry, method
from experiments.study.catalogue import BUNDLED, from_configurations, load_log

EPOCHS = {"smoke": 2, "cpu": 30, "paper": 30}
COMPARED = (
    "no exchange", "D-PSGD (released schedule)", "D-PSGD", "MATCHA", "all-reduce",
    "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs",
)  # fmt: skip


def configurations(preset: str, seed: int) -> list[Entry]:
    """The runs of one seed, labelled; digits are digits in every preset, only ``smoke`` is shorter."""
    base = RunConfig(dataset="digits", model="mlp", graph=GRAPH, lr=0.1, epochs=EPOCHS[preset], seed=seed, **PLAIN)
    return [(label, method(base, label)) for label in COMPARED]


STUDY = from_configurations(
    configurations,
    name="quickstart",
    seeds=SEEDS | {"smoke": SEEDS["cpu"]},
    table=methods,
    figures=["figures.compare"],
    in_all=False,
)


def run_quickstart(session: Session) -> None:
    # So small a network is faster on one thread, and gives the same digits on every machine of a kind.
    request = run_study(STUDY, __doc__, session, threads="1")
    if request.action is not Action.LIST:
        print_headline()


def print_headline() -> None:
    """Print the recorded main result and the command that shows all of it."""
    if not load_log("main_result", BUNDLED, "paper").empty:
        print("\nThe paper's main result, from our recorded runs (not trained by this command):")
        print(f"\n{to_terminal(main_headline_table(Path(BUNDLED)))}\n")
        print(f"Next: {call('main_result', '--preset', 'paper', '--show')}")


def main() -> None:
    command(run_quickstart)


if __name__ == "__main__":
    main()
