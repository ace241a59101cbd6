"""Switch TensorFloat-32 (TF32), the reduced precision of matrix products on Ampere and newer GPUs, on and off."""

import contextlib
from collections.abc import Iterator
from typing import Any

import torch


def tf32_switches() -> tuple[tuple, str, tuple]:
    """(what decides on TensorFloat-32, by which attribute, its values for no and for yes)."""
    products = torch.backends.cuda.matmul
    cudnn: Any = torch.backends.cudnn  # torch's types lack its newer switches
    if hasattr(products, "fp32_precision"):  # since torch 2.9, where reading the older switches can raise
        return (products, cudnn.conv, cudnn.rnn), "fp32_precision", ("ieee", "tf32")
    return (products, cudnn), "allow_tf32", (False, True)


@contextlib.contextmanager
def tf32_allowed(allowed: bool) -> Iterator[None]:
    """Allow or forbid TensorFloat-32 inside the block, and restore the user's settings afterwards."""
    switches, name, values = tf32_switches()
    before = [getattr(switch, name) for switch in switches]
    try:
        for switch in switches:
            setattr(switch, name, values[allowed])
        yield
    finally:
        for switch, value in zip(switches, before, strict=True):
            setattr(switch, name, value)


def full_float32(device: torch.device) -> contextlib.AbstractContextManager:
    """Return a context in which matrix products on ``device`` never use TensorFloat-32.

    Mixing needs it: with weights rounded to 10 bits the rows of the mixing matrix no longer sum to one, which shrinks
    or grows the models at every step by about as much as weight decay does.
    """
    return tf32_allowed(False) if device.type == "cuda" else contextlib.nullcontext()
