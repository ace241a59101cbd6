"""The paper's scripts, called in this process as a shell would call them."""

from functools import partial
from types import SimpleNamespace

from experiments.cli import study_command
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
PAGE_TABLES = [*PAPER_OUTPUTS[:3], "full_size_speed", *PAPER_OUTPUTS[3:7], "full_size_bytes", *PAPER_OUTPUTS[7:]]


def run_study(script, *arguments) -> Ended:
    main = partial(study_command.run_study, script.STUDY, script.__doc__)
    return call(SimpleNamespace(__name__=script.__name__, main=main), *arguments)
