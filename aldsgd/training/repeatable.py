"""What keeps a run from being repeated: a method that remembers, or draws, what nobody can give it again."""

import pickle
import random
import warnings
from collections import deque
from types import SimpleNamespace
from typing import Any

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import GIVEN
from aldsgd.method.step import Step
from aldsgd.support import module_state
from aldsgd.support.as_python import ours, plain

#: What a state holds for itself, in a loop of one's own.
ITS_OWN = {"placed", "_model", "_look", "_losses"}
GENERATORS = (np.random.Generator, np.random.RandomState, random.Random, torch.Generator)


def inside(value: Any) -> Any:
    """What tells whether a value was changed in place."""
    if isinstance(value, GENERATORS):
        return pickle.dumps(value)
    return plain(value) if isinstance(value, list | dict | set | deque | np.ndarray) else getattr(value, "_version", 0)


def attributes(method: Algorithm) -> dict[str, tuple[Any, Any]]:
    """Return what a run must not change: the attributes of its method, and the variables of the user's modules."""
    return _attributes(method) | {name: (value, inside(value)) for name, value in module_state.variables().items()}


def _attributes(method: Algorithm) -> dict[str, tuple[Any, Any]]:
    """The attributes of a method and those inside it, each with what is ``inside`` it. Methods of this package remember
    nothing there; whoever trains may change their options."""
    own = {name: value for name, value in vars(method).items() if name != "made_with"}
    found = {} if ours(type(method)) else {name: (value, inside(value)) for name, value in own.items()}
    for value in own.values():
        if isinstance(value, Algorithm):
            found = _attributes(value) | found
    return found


def warn_of_changed(
    method: Algorithm, before: dict[str, tuple[Any, Any]], state: SimpleNamespace, anew: bool = True
) -> bool:
    """Warn where a method has other ``attributes`` than ``before`` it trained, or a ``state`` that it has not declared;
    whether there is such. anew: whether torch's and NumPy's random numbers begin anew each epoch."""
    changed: list[str] = []
    of_modules: list[str] = []
    for name, (value, held) in attributes(method).items():
        known, then = before.get(name, (..., 0))
        is_imported_since = "." in name and not any(other.startswith(f"{name.rpartition('.')[0]}.") for other in before)
        if (value is not known or held != then) and not is_imported_since:
            (of_modules if "." in name else changed).append(name)
    if of_modules:
        warnings.warn(
            f"{', '.join(of_modules)} changes during training. Each run starts from its first value, but checkpoints "
            "do not carry it, so this run cannot be resumed; declare it in the method's state",
            stacklevel=3,
        )
    if further := sorted(vars(state).keys() - {*ITS_OWN, *GIVEN, *method.state}):
        warnings.warn(
            f"{type(method).__name__} keeps {', '.join(further)} in its state without declaring it, so this run "
            "cannot be resumed from a checkpoint; declare it",
            stacklevel=3,
        )
    if changed:
        advice = "; in update, draw from torch.rand or np.random, which are reseeded each epoch" if anew else ""
        warnings.warn(
            f"{type(method).__name__} changes its {', '.join(changed)} while it trains; the change carries over to the "
            f"next run, and this run cannot be resumed from a checkpoint, so declare it in the method's state{advice}",
            stacklevel=3,
        )
    return bool(changed or of_modules or further)


def warn_of_draws(method: Algorithm, step: Step, t: int) -> None:
    """Warn where a method gives another step t than the one that was taken."""
    if method.step(t) != step:
        warnings.warn(
            f"{type(method).__name__}.step returns a different result when it is called again for t = {t}, so this run "
            "is not reproducible; make it depend only on t, as default_rng([seed, t]) does",
            stacklevel=3,
        )
