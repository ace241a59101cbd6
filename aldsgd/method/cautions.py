"""Warn about methods that are valid, but whose settings may make training diverge."""

import warnings
from collections import Counter
from inspect import stack
from typing import Any

from aldsgd.method.step import Exchange


def warn_caller(text: str) -> None:
    """Warn at the line from which the package was called."""
    modules = (frame.frame.f_globals.get("__name__", "") for frame in stack(0))  # code in ``exec`` may have none
    level = next(i for i, module in enumerate(modules, 1) if not module.startswith("aldsgd."))
    warnings.warn(text, stacklevel=level)


def warn_of_negative(method: str, exchange: Exchange) -> None:
    """Warn if the equal weights that the user has asked for give a worker a negative weight for its own model."""
    rounds = getattr(exchange.links, "rounds", ()) if exchange.fixed else ()
    degrees = Counter(receiver for arcs in rounds for _, receiver in arcs)
    own_weight = 1 - getattr(exchange.rule, "weight", 0.0) * max(degrees.values(), default=0)
    if own_weight < -1e-9:
        warn_caller(
            f"{method} may diverge: equal weights give a worker {own_weight:.2f} of its own model here; take "
            "DPSGD(graph, weights='metropolis'), on the command line --weights metropolis"
        )


def warn_of_two_momenta(method: Any, momentum: float) -> None:
    """Warn if the optimizer has a momentum, and the method or one of its base algorithms has one too."""
    while momentum and method is not None:
        name = getattr(method, "own_momentum", None)
        if name and (own := getattr(method, name)):
            warn_caller(
                f"{type(method).__name__} has a momentum of its own, {name} = {own:g}, and the optimizer has one, "
                f"too, {momentum:g}: together they make steps many times longer; leave that of the optimizer out"
            )
        method = getattr(method, "core", None)
