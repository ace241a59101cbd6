"""The annotations of AL-DSGD's arguments. Each makes its argument an option of the command line, and checks its
value."""

from typing import Annotated, Any

from aldsgd.method.catalogue import Option
from aldsgd.method.ranges import Range
from aldsgd.support.errors import checked_counts, checked_numbers


def check_schedulable(given: dict[str, Any]) -> None:
    """Raise ConfigError unless each value is a function, or a finite number that is not negative."""
    checked_numbers({name: value for name, value in given.items() if not callable(value)})


JUDGES = ("batch", "second", "average", "shared", "gradient", "receiver", "random", "none")
SELECTIONS = ("argmin", "soft", "rank")
_ORDER = "order of AL-DSGD's update: 'released' (the authors' code) averages first, and 'printed' pulls first"
_SCALE = "with --order printed, 'lr' multiplies the pull by the learning rate, and 'one' does not"
_CANDIDATES = "who may lead a worker; closed includes the worker itself"
_SHARPNESS = "with --selection soft or rank, how strongly the best worker is preferred"
_SHIFT = "step size from the neighbourhood mean toward the best worker"
_SHARED = "number of samples that all workers share, for --judge shared"
# A fair comparison searches each coefficient from zero, which turns it off, to twice the default of the authors.
C1 = Annotated[float, Option("averaging weight of the lowest-loss leader (w_N)", check_schedulable), Range(0, 0.6)]
C2 = Annotated[float, Option("averaging weight of the highest-degree leader (w_tau)", check_schedulable), Range(0, 0.2)]
P1 = Annotated[float, Option("pull toward the lowest-loss leader (lambda_N)", check_schedulable), Range(0, 0.4)]
P2 = Annotated[float, Option("pull toward the highest-degree leader (lambda_tau)", check_schedulable), Range(0, 0.4)]
Order = Annotated[str, Option(_ORDER, choices=("released", "printed"))]
Scale = Annotated[str, Option(_SCALE, choices=("one", "lr"), when=lambda o: o.order != "released")]
Period = Annotated[int, Option("number of steps between leader updates, counted within each epoch", checked_counts)]
Candidates = Annotated[str, Option(_CANDIDATES, choices=("closed", "neighbours"))]
Judge = Annotated[str, Option("the score by which the best worker is chosen", choices=JUDGES)]
Selection = Annotated[str, Option("how the leader is selected from the scores", choices=SELECTIONS)]
Sharpness = Annotated[float, Option(_SHARPNESS, checked_numbers, when=lambda o: o.selection != "argmin")]
Shift = Annotated[float, Option(_SHIFT, checked_numbers)]
Shared = Annotated[int, Option(_SHARED, checked_counts, when=lambda o: o.judge == "shared")]
