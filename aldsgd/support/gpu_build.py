"""Recognise a GPU for which the installed torch has no kernels. CUDA counts as available there, and then fails."""

import re
import warnings

import torch

from aldsgd.support.errors import ConfigError

#: The oldest compute capability that any build of torch 2.6 supports.
OLDEST = 50


def check_gpu_build(device: str | torch.device) -> None:
    """Raise ConfigError, naming the build to install, if torch cannot run on this GPU."""
    if not str(device).startswith("cuda"):
        return
    # AMD's architectures have other names, and are not checked.
    built = [(kind, int(number)) for kind, number in re.findall(r"(sm|compute)_(\d+)", str(torch.cuda.get_arch_list()))]
    if not built:
        return
    try:
        with warnings.catch_warnings(action="ignore"):  # torch's own warning about this takes many lines
            major, minor = torch.cuda.get_device_capability(device)
    except Exception:  # the capability is unknown; the caller reports a GPU that is not there
        return
    capability = 10 * major + minor
    # Machine code (sm) runs on later GPUs of its major version, and PTX (compute) on all later ones.
    if any(number <= capability and (kind == "compute" or number // 10 == major) for kind, number in built):
        return
    if capability < OLDEST:
        advice = "no supported version of torch has, so use another GPU or the CPU"
    else:
        build = "cu126" if capability < 100 else "cu130"
        advice = (
            f"install the {build} build: pip install --force-reinstall torch torchvision "
            f"--index-url https://download.pytorch.org/whl/{build}"
        )
    name = torch.cuda.get_device_name(device)
    raise ConfigError(f"torch {torch.__version__} has no kernels for the {name} (sm_{capability}); {advice}")
