"""Record calls of torch's operations, to replay them on the same memory."""

from collections.abc import Callable
from functools import partial
from typing import Any


class Tape:
    """A list of calls. Views of their tensors are taken while recording, and so cost nothing in a replay."""

    def __init__(self) -> None:
        self.calls: list[Callable[[], object]] = []

    def do(self, operation: Callable[..., object], *arguments: Any, **options: Any) -> None:
        """Record an operation that writes into one of its arguments."""
        self.calls.append(partial(operation, *arguments, **options))

    def new(self, operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """Record an operation that takes ``out``, and return the new tensor that every replay fills."""
        result = operation(*arguments, **options)
        self.do(operation, *arguments, **options, out=result)
        return result

    def copy(self, source: Any) -> Any:
        """Record a copy, and return it. It is contiguous."""
        result = source.new_zeros(source.shape)
        self.do(result.copy_, source)
        return result

    def replay(self) -> None:
        """Make all calls, in order."""
        for call in self.calls:
            call()
