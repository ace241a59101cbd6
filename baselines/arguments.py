"""Arguments that several methods have: what ``--help`` says of them as options, and what they can be."""

from collections.abc import Mapping
from functools import partial
from typing import Annotated

from aldsgd.method.catalogue import Option
from aldsgd.support.errors import ConfigError, checked_counts, checked_numbers

share = partial(checked_numbers, most=1)


def momentum(given: Mapping[str, float]) -> None:
    """Raise ConfigError unless these are momenta."""
    for name, value in given.items():
        if not (isinstance(value, int | float) and 0 <= value < 1):
            raise ConfigError(f"{name} = {value} is not a valid momentum; give {name} in [0, 1)")


def above_zero(given: Mapping[str, float]) -> None:
    """Raise ConfigError unless these are numbers above zero."""
    checked_numbers(dict(given))
    for name, value in given.items():
        if value == 0:
            raise ConfigError(f"{name} = {value} has no effect; give {name} above 0")


Period = Annotated[int, Option("number of steps between exchanges; the count continues across epochs", checked_counts)]
Pull = Annotated[
    float, Option("strength of the pull toward the global leader, or the centre, at each exchange", share, name="pull")
]
Prox = Annotated[
    float, Option("strength of the pull, between exchanges, toward the model that was last sent", share, name="prox")
]
MethodMomentum = Annotated[
    float, Option("in momentum methods, the method's momentum, which is separate from the optimizer's", momentum)
]
OuterRate = Annotated[float, Option("outer learning rate", above_zero)]
OuterMomentum = Annotated[float, Option("outer momentum", momentum)]
