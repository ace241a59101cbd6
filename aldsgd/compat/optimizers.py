"""Functions that make an optimizer, as programs of earlier versions wrote them."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any


def made_by(factory: Callable, parameters: Any, lr: float) -> Any:
    """The optimizer that a function makes of parameters, or else of groups of them, as the second version gave."""
    try:
        return factory(parameters, lr=lr)
    except (TypeError, IndexError, AttributeError, RuntimeError):
        with suppress(Exception):  # else the first error tells what is wrong
            return factory([{"params": list(parameters), "lr": lr}], lr=lr)
        raise
