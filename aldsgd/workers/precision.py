"""Named arithmetic of the forward and backward pass; parameters, gradients and mixing are never narrower than float32.

- "float32": the reference; matrix products and convolutions in full float32.
- "float64": everything in float64.
- "tf32": float32 whose products and convolutions round their inputs to TensorFloat-32 (Ampere or newer GPUs).
- "bf16": autocast; products and convolutions in bfloat16, the loss in float32.
"""

import contextlib
import ctypes
import os
import sys

import torch

from aldsgd.support.errors import ConfigError, brief, checked_choice
from aldsgd.support.tf32 import tf32_allowed

#: Options of glibc's mallopt(3).
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3
#: Rounding errors of this share of a standard deviation count as wiping a value out.
WIPED_OUT = 0.05
#: The dtype of parameters under each name.
PRECISIONS = {"float32": torch.float32, "float64": torch.float64, "tf32": torch.float32, "bf16": torch.float32}


def device_of(name) -> torch.device:
    """The device of that name. Raises ConfigError where there is none here."""
    try:
        device = torch.device(name)
    except (RuntimeError, TypeError) as error:
        raise ConfigError(f"no device {brief(name)}; use cpu or cuda") from error
    if device.type not in ("cpu", "cuda"):
        raise ConfigError(f"workers do not train on {device}; use cpu or cuda")
    if device.type == "cuda" and (device.index or 0) >= torch.cuda.device_count():
        raise ConfigError(f"device {device} is not there: torch sees {torch.cuda.device_count()} GPUs; use cpu")
    if device.type == "cuda":
        from aldsgd.support.gpu_build import check_gpu_build

        check_gpu_build(device)
    return device


def select_gpu(device: str | torch.device) -> None:
    """Make a numbered GPU the current one, which events, random seeds and ``.cuda()`` refer to."""
    chosen = device_of(device)
    if chosen.type == "cuda" and chosen.index is not None:
        torch.cuda.set_device(chosen)


def on_device(device: str | torch.device) -> torch.cuda.device:
    """Make a numbered GPU the current one inside a block. Unlike ``set_device``, leaving it opens no other GPU."""
    chosen = device_of(device)
    return torch.cuda.device(chosen.index if chosen.type == "cuda" and chosen.index is not None else -1)


class Arithmetic:
    """One of ``PRECISIONS`` on a device.

    Raises:
        ConfigError: an unknown name, a device that is not there, or "tf32" on a CPU.
    """

    def __init__(self, precision: str, device):
        self.device = device_of(device)
        checked_choice("precision", precision, PRECISIONS)
        if precision == "tf32" and self.device.type != "cuda":
            raise ConfigError("precision tf32 is a mode of GPUs, not of a CPU; use float32, or --device cuda")
        self.precision, self.dtype = precision, PRECISIONS[precision]

    def flags(self) -> contextlib.AbstractContextManager:
        """Context of the whole pass, forward and backward."""
        # cuDNN allows TensorFloat-32 by default, so float32 has to say no.
        return tf32_allowed(self.precision == "tf32") if self.device.type == "cuda" else contextlib.nullcontext()

    def forward(self) -> contextlib.AbstractContextManager:
        """Context of the forward pass alone."""
        if self.precision != "bf16":
            return contextlib.nullcontext()
        # Each weight is used once in a pass, and a cached copy would outlive the graph that a capture makes.
        return torch.autocast(self.device.type, torch.bfloat16, cache_enabled=False)


def check_rounding(name: str, values: torch.Tensor, dtype: torch.dtype) -> None:
    """Raise ConfigError if ``dtype`` wipes out the differences between the samples (N, ...) in one of their numbers."""
    if values.dtype != torch.float64 or dtype == torch.float64 or len(values) < 2:
        return
    columns = values.reshape(len(values), -1)
    spread, mean = torch.std_mean(columns, dim=0)
    # A constant that was computed in float64 varies in its last digits, and loses nothing.
    varies = spread > 1e-13 * mean.abs()
    for column in torch.nonzero(varies & (torch.finfo(dtype).eps * mean.abs() > WIPED_OUT * spread)).flatten():
        exact = columns[:, column]
        if (exact.to(dtype) - exact).std() > WIPED_OUT * spread[column]:
            raise ConfigError(
                f"{name} {int(column)} is {mean[column]:.6g} with a standard deviation of {spread[column]:.2g}, which "
                "float32 cannot resolve; subtract its mean, or use precision float64"
            )


def keep_freed_memory() -> None:
    """Let glibc keep up to 512 MB that a step frees. Taking the pages anew can cost a tenth of a step."""
    if sys.platform == "linux" and (mallopt := getattr(ctypes.CDLL(None), "mallopt", None)):
        for option, size in ((M_TRIM_THRESHOLD, 2**29), (M_MMAP_THRESHOLD, 2**25)):
            mallopt(option, size)


def prepare_device(device: str, deterministic: bool) -> None:
    """Set torch up for a run: on a GPU either the fastest kernels, or with ``deterministic`` the same bits each time.

    An operation that has no deterministic form is named in a warning.
    """
    keep_freed_memory()
    if not str(device).startswith("cuda"):
        return
    select_gpu(device)
    # Some products go to Triton, which fails without a C compiler and Python's headers.
    torch.backends.python_native.triton.enabled = False  # type: ignore[attr-defined]
    if deterministic:
        # cuBLAS reads this when its first handle is made.
        os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")
    if deterministic != torch.are_deterministic_algorithms_enabled():  # setting it loads torch's compiler: seconds
        torch.use_deterministic_algorithms(deterministic, warn_only=True)
    torch.backends.cudnn.benchmark = not deterministic
    torch.backends.cudnn.deterministic = deterministic
