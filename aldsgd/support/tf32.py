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
    """Allow or forbid TensorFloat-32 inside the block, and restore the user's settings afterwards.

    torch has older switches beside ``fp32_precision``, which a model may read, as ``torch.backends.cudnn.flags`` does.
    Reading one raises an error if the two kinds disagree, so both are set. The older ones go first, since they
    overwrite the newer ones.
    """
    mkldnn: Any = torch.backends.mkldnn
    switches = (*tf32_switches(), mkldnn.matmul)  # the older switch for products also covers the CPU
    before = [switch.fp32_precision for switch in switches]
    _set_precisions(switches, ["ieee"] * len(switches))
    products_before, cudnn_before = _read_older_switches()
    try:
        torch.set_float32_matmul_precision("high" if allowed else "highest")
        torch.backends.cudnn.allow_tf32 = allowed
        _set_precisions(switches, ["tf32" if allowed else "ieee"] * len(tf32_switches()) + ["ieee"])
        yield
    finally:
        torch.set_float32_matmul_precision(products_before)
        torch.backends.cudnn.allow_tf32 = cudnn_before
        _set_precisions(switches, before)


def _set_precisions(switches: tuple, values: list[str]) -> None:
    for switch, value in zip(switches, values, strict=True):
        switch.fp32_precision = value


def _read_older_switches() -> tuple[str, bool]:
    """Return the older switches for products and for cuDNN. The newer ones must all be "ieee"."""
    products = torch.get_float32_matmul_precision()
    try:
        return products, torch.backends.cudnn.allow_tf32
    except RuntimeError:  # it disagrees with "ieee"
        return products, True


def full_float32(device: torch.device) -> contextlib.AbstractContextManager:
    """Return a context in which matrix products on ``device`` never use TensorFloat-32.

    Mixing needs it: with weights rounded to 10 bits the rows of the mixing matrix no longer sum to one, which shrinks
    or grows the models at every step by about as much as weight decay does.
    """
    return tf32_allowed(False) if device.type == "cuda" else contextlib.nullcontext()
