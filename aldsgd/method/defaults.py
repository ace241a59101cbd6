"""The defaults of a method that depend on where it is used: its seed, and the mixing weights of its base algorithm."""

from copy import copy
from typing import Any


def note_argument(method: Any, name: str, value: object) -> None:
    """Record the value that an argument has come to stand for, since checkpoints identify a run by its arguments."""
    if name in getattr(method, "made_with", {}):
        method.made_with = method.made_with | {name: value}


def keep_seed(method: Any, seed: int | None, *, is_random: bool = True) -> None:
    """Set ``method.seed`` in a constructor. None stands for the seed of the run, and for 0 outside a run."""
    method.seed = seed or 0
    if seed is None:
        method.run_seed = 0 if is_random else None
        if getattr(method, "made_with", {}).get("seed") is None:
            note_argument(method, "seed", 0)


def set_run_seed(method: Any, seed: int) -> None:
    """Give the seed of a run to a method, and to those inside it, unless they have their own."""
    while hasattr(method, "run_seed"):
        if method.run_seed not in (None, seed) and method.seed == method.run_seed:
            method.seed = method.run_seed = seed
            note_argument(method, "seed", seed)
        method = getattr(method, "core", None)


def with_default_weights(method: Any, weights: str) -> Any:
    """Return the method with these weights in its D-PSGD, unless the user has named some. A changed one is a copy."""
    if getattr(method, "default_weights", None) not in (None, weights):
        method = copy(method)
        method.default_weights = weights
        method.set_weights(weights)
    elif hasattr(method, "core") and (core := with_default_weights(method.core, weights)) is not method.core:
        method = copy(method)
        set_core(method, method.core, core)
    return method


def set_core(method: Any, given: object, core: object) -> None:
    """Make ``core`` the base algorithm of a method that was built with ``given``."""
    method.core = core
    for name, value in getattr(method, "made_with", {}).items():
        if value is given:
            note_argument(method, name, core)
