"""The paper's scripts, called in this process as a shell would call them."""

from argparse import Namespace
from functools import cache, partial
from importlib import import_module
from types import SimpleNamespace

from aldsgd.support.commands import registry
from experiments import paper_grid
from experiments.cli import several_studies, study_command
from experiments.cli.run_lists import RunList
from experiments.running.options import Execution
from experiments.study.catalogue import is_study, paper_studies
from tests.helpers.calling import Ended, call

#: The paper's tables and figures that the committed results give, in order.
PAPER_OUTPUTS = [
    "main_result",
    "paper_final_accuracy.paper",
    "paper_final_accuracy",
    "paper_convergence.paper",
    "paper_convergence",
    "paper_sparsity.paper",
    "paper_sparsity",
    "paper_communication.paper",
    "paper_communication",
    "paper_ablation",
]
#: A figure of the small network has its preset in its name.
PAPER_FIGURES = [name if name == "main_result" or "." in name else f"{name}.mid" for name in PAPER_OUTPUTS]
#: The page names every file with its preset.
PAGE_FIGURES = ["main_result.paper", *PAPER_FIGURES[1:]]
PAGE_TABLES = [*PAGE_FIGURES[:3], "full_size_speed", *PAGE_FIGURES[3:7], "full_size_bytes", *PAGE_FIGURES[7:]]


@cache
def script_modules():
    """Import the script of every study, and return it by its name."""
    return {script.name: import_module(script.module) for script in registry().values() if is_study(script)}


def run_study(script, *arguments) -> Ended:
    main = partial(study_command.run_study, script.STUDY, script.__doc__)
    return call(SimpleNamespace(__name__=script.__name__, main=main), *arguments)


def run_list(study, preset, **selection):
    return RunList.of(study, preset, study.plan(preset, **selection))


def requests_of_all(studies, preset, seeds=None, precision=None):
    """Return what ``experiments.all`` plans for an empty folder, and its notes."""
    options = Namespace(
        preset=preset, seeds=seeds, precision=precision, link=None, results="none", show=False, list=True
    )
    return several_studies.plan_studies(studies, options, Execution(results="none"))


def grid(preset, **options):
    """Return the (label, seed, configuration) that ``paper_grid`` trains, in its order."""
    return paper_grid.in_order(several_studies.labelled(requests_of_all(paper_studies(), preset, **options)[0]))


def recorded_table(study, folder, preset=None):
    return study.table(study.load(folder, preset))
