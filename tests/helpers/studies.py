"""The paper's scripts, called in this process as a shell would call them."""

from functools import partial
from types import SimpleNamespace

from experiments.running import study_command
from tests.helpers.calling import Ended, call


def run_study(script, *arguments) -> Ended:
    main = partial(study_command.run_study, script.STUDY, script.__doc__)
    return call(SimpleNamespace(__name__=script.__name__, main=main), *arguments)
