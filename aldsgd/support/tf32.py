"""Switch TensorFloat-32 (TF32), the reduced precision of matrix products on Ampere and newer GPUs, on and off."""

import contextlib
from collections.abc import Iterator
from typing import Any

import torch


def tf32_switches() -> tuple:
    """Return the objects whose ``fp32_precision`` decides on TensorFloat-32."""
    cudnn: Any = torch.backends.cudnn  # torch's types lack these switches
    return torch.backends.cuda.matmul, cudnn.conv, cudnn.rnn


@contextlib.contextmanager
def tf32_allowed(allowed: bool) -> Iterator[None]:
    """Allow or forbid TensorFloat-32 inside the block, and restore the user's settings afterwards."""
    switches = tf32_switches()
    before = [switch.fp32_precision for switch in switches]
    try:
        for switch in switches:
            switch.fp32_precision = "tf32" if allowed else "ieee"
        yield
    finally:
        for switch, value in zip(switches, before, strict=True):
            switch.fp32_precision = value


def full_float32(device: torch.device) -> contextlib.AbstractContextManager:
    """Return a context in which matrix products on ``device`` never use TensorFloat-32.

    Mixing needs it: with weights rounded to 10 bits the rows of the mixing matrix no longer sum to one, which shrinks
    or grows the models at every step by about as much as weight decay does.
    """
    return tf32_allowed(False) if device.type == "cuda" else contextlib.nullcontext()
