"""Reject a method that cannot be trained as it is written, before its first step."""

from fractions import Fraction
from inspect import signature

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm, Averaged, check_names, nested
from aldsgd.method.step import DRAWS, Step
from aldsgd.support.as_python import ours, scalar
from aldsgd.support.errors import ConfigError

#: The named shapes of ``Algorithm.state``: a row of X, one number, or one number for each tensor of the model.
SHAPES = ("row", "number", "tensors")
#: The names that every state has, and that a method therefore must not declare.
GIVEN = ("x", "sizes", "shapes", "losses", *DRAWS)
#: A counter that ends a warm-up shows its effect only after many calls.
_MANY_CALLS = 1000


def checked(algorithm: Algorithm | AllReduce) -> Algorithm:
    """Return the method to train, which for an ``AllReduce`` averages after each step.

    Raises ConfigError if it is not a method, or if its workers, its state or its first step are invalid.
    """
    if isinstance(algorithm, AllReduce):
        algorithm = Averaged(algorithm)
    if not isinstance(algorithm, Algorithm):
        raise ConfigError(
            f"{type(algorithm).__name__} is not a method; pass an instance of an aldsgd.Algorithm, such as DPSGD(graph)"
        )
    check_names(algorithm)
    n = scalar(getattr(algorithm, "n", None))
    if isinstance(n, int) and type(algorithm.n) is not type(n):
        algorithm.n = n  # it was an integer of NumPy or torch
    if not (isinstance(n, int) and n >= 1):
        raise ConfigError(f"{type(algorithm).__name__} has n = {n!r} workers; set self.n to a whole number, 1 or more")
    for name, shape in algorithm.state.items():
        is_count = isinstance(shape, int) and not isinstance(shape, bool) and shape >= 1
        is_fraction = isinstance(shape, Fraction) and shape > 0
        if not (is_count or is_fraction or shape in SHAPES) or name in GIVEN:
            raise ConfigError(
                f"the state {name!r} of {type(algorithm).__name__} is {shape!r}; declare 'row', 'number', 'tensors' or "
                f"a count, or a Fraction of a row, under a name other than {', '.join(GIVEN)}"
            )
    for method in nested(algorithm):
        check_update(method)
        if not ours(type(method)):
            check_counters(method)
    check_step(algorithm, algorithm.step(0))
    return algorithm


def check_counters(method: Algorithm) -> None:
    """Raise ConfigError if a step depends on how often ``step`` was called, since each command calls it differently."""
    first = method.step(0)
    before = {name: value for name, value in vars(method).items() if type(value) in (int, float)}
    again = method.step(0)
    counters = {name: value for name, value in before.items() if vars(method).get(name) not in (value, None)}
    if counters and (again != first or any(method.step(0) != first for _ in range(_MANY_CALLS))):
        raise ConfigError(
            f"{type(method).__name__} changes its {min(counters)} whenever it is asked for a step, which happens more "
            "than once per step; compute it from t, or count in update"
        )
    vars(method).update(counters)


def check_update(method: Algorithm) -> None:
    """Raise ConfigError if a synchronous method has given the name ``update`` to a function with other arguments."""
    try:
        if not method.asynchronous:
            signature(method.update).bind(*range(4))
    except TypeError:
        raise ConfigError(
            f"{type(method).__name__}.update must take (step, state, gradients, local); rename it if it is a helper"
        ) from None


def check_step(algorithm: Algorithm, step: Step) -> None:
    """Raise ConfigError if this is not a ``Step``, or if it names a worker or a tensor that the method lacks."""
    if not isinstance(step, Step):
        raise ConfigError(f"{type(algorithm).__name__}.step gave {type(step).__name__}; return an aldsgd.Step")
    if isinstance(step.judge, str) and step.judge not in DRAWS and algorithm.state.get(step.judge) != "number":
        raise ConfigError(
            f"{type(algorithm).__name__} judges by {step.judge!r}, which is not a 'number' of its state; declare it, "
            f"or judge by {' or '.join(DRAWS)}"
        )
    for exchange in step.exchanges:
        exchange.links.check(algorithm.n + (0 if isinstance(exchange.links, AllReduce) else algorithm.centres))
        for name in set(exchange.payload) - {"x", *algorithm.state}:
            raise ConfigError(
                f"an exchange of {type(algorithm).__name__} sends {name!r}, which its state does not declare"
            )
    if not {*(step.acting or ())} <= {*range(algorithm.n)}:
        raise ConfigError(f"acting = {step.acting} names others than the workers 0..{algorithm.n - 1}")
