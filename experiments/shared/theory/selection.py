"""The problem and the leader rules with which the theory scripts study what AL-DSGD minimizes."""

from aldsgd.theory.leaders import README
from aldsgd.theory.orders import CORE, Leading

GROUPS = {"smoke": 500, "cpu": 20_000}
PARAMETERS = ("along", "across", "intercept")
#: Two judges of who leads, as cases call them.
JUDGES = {"own": "own mini-batch", "second": "second mini-batch"}


def leading_of(order: str, period: int, eta: float) -> Leading:
    """order: "none", "released", "printed", or "printed, eta", whose force is times eta."""
    if order == "none":
        return CORE
    if order == "released":
        return Leading.released(*README, period=period)
    return Leading.printed(*README, scale=eta if order.endswith("eta") else 1.0, period=period)


RARE = "Logistic regression with a rare class"
