"""Find out whether the Triton kernels can run on this machine with these settings."""

import os

import torch

from aldsgd.support.errors import one_line

#: Ampere is the first generation with TF32 and bfloat16 products.
OLDEST_CAPABILITY = 8, 0


def unmet_requirement(device: torch.device) -> str | None:
    """Return why the engine cannot run on this device, as the end of "the triton engine ...", or None."""
    if torch.are_deterministic_algorithms_enabled():
        return "is not deterministic, because it adds in any order"
    if device.type != "cuda":
        return None if os.environ.get("TRITON_INTERPRET") == "1" else "needs a GPU"
    gpu = torch.cuda.get_device_properties(device)
    if torch.version.hip or (gpu.major, gpu.minor) < OLDEST_CAPABILITY:
        return "needs an NVIDIA GPU of the Ampere generation or newer"
    try:
        _start_triton()
    except Exception as error:  # the error depends on what is missing
        return f"needs Triton, a C compiler and Python's headers ({one_line(error)})"
    return None


def _start_triton() -> None:
    """Load Triton's driver, which compiles a C module the first time."""
    from triton.runtime import driver

    driver.active.get_current_target()
