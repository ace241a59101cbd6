"""Find out whether the installed torch can use this machine's GPUs, and name the remedy if it cannot."""

import os
import re
import warnings

import torch

from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.visible_gpus import VISIBLE, ask_nvidia_smi

#: The oldest compute capability that the cu126 build supports.
OLDEST = 50
#: The first compute capability for which the cu126 build has no kernels.
_BLACKWELL = 100
#: The oldest driver for each major version of CUDA.
_DRIVERS = {"12": 525, "13": 580}


def working_gpu_count(asked: str) -> int:
    """Return the number of GPUs, without opening a CUDA context. Raises ConfigError if torch can use none.

    ``torch.cuda.device_count()`` alone is not enough: it asks NVML, which also counts GPUs whose driver is too old.
    ``asked`` is what the user wrote, such as "--device cuda", for the message.
    """
    ask_nvml = os.environ.pop("PYTORCH_NVML_BASED_CUDA_CHECK", None)
    try:
        with warnings.catch_warnings(action="ignore"):
            if not torch.cuda.is_available():
                torch.cuda.init()  # raises the cause, which is_available() does not tell
                raise RuntimeError("No CUDA GPUs are available")
    except (RuntimeError, AssertionError) as error:
        raise ConfigError(f"{asked} cannot be used: {_explain_missing_gpus(error)}") from None
    finally:
        if ask_nvml is not None:
            os.environ["PYTORCH_NVML_BASED_CUDA_CHECK"] = ask_nvml
    return torch.cuda.device_count()


def _explain_missing_gpus(error: Exception) -> str:
    text = str(error)
    if torch.version.hip:
        return f"ROCm finds no AMD GPU ({one_line(error)}); check that rocm-smi works on this machine"
    if "not compiled with CUDA" in text:
        return f"torch {torch.__version__} was built without CUDA; {_build_advice()}"
    if found := re.search(r"too old \(found version (\d+)", text):
        major, minor = divmod(int(found[1]) // 10, 100)
        needed = _DRIVERS.get(str(torch.version.cuda).partition(".")[0])
        remedy = f"update the driver to {needed} or later" if needed else "update the driver"
        cause = f"the NVIDIA driver supports CUDA {major}.{minor}, which is too old for torch {torch.__version__}"
        has_build = major >= 12 and not _has_blackwell()
        return f"{cause}; {remedy}" + (f", or {_install('cu126')}" if has_build else "")
    if "no NVIDIA driver" in text:
        return "this machine has no NVIDIA driver; install one, use a machine with a GPU, or train on the CPU"
    if "No CUDA GPUs" not in text:
        return f"CUDA does not start ({one_line(error)}); check that nvidia-smi works on this machine"
    if "SLURM_JOB_ID" in os.environ:
        return "this Slurm job has no GPUs; submit it with --gpus-per-node N"
    if VISIBLE in os.environ:
        return f"{VISIBLE}={os.environ[VISIBLE]!r} names no GPU; unset it, or use names that nvidia-smi -L lists"
    return "the NVIDIA driver finds no GPU; check nvidia-smi, and start a container with access to the GPUs"


def _capabilities() -> list[int]:
    """Return the major compute capability of each GPU; nothing if nvidia-smi does not say."""
    listing = ask_nvidia_smi("--query-gpu=compute_cap", "--format=csv,noheader")
    return [int(major) for major in re.findall(r"^(\d+)\.", listing, re.MULTILINE)]


def _has_blackwell() -> bool:
    return any(10 * major >= _BLACKWELL for major in _capabilities())


def _build_advice() -> str:
    """Name the build for this machine's cards. cu126 suits the most, but ends before Blackwell."""
    if not _capabilities():
        return f"{_install('cu126')} (for a Blackwell card, such as an RTX 50 or B200, write cu130)"
    return _install("cu130" if _has_blackwell() else "cu126")


def _install(build: str) -> str:
    return (
        f"install the {build} build: pip install --force-reinstall torch torchvision "
        f"--index-url https://download.pytorch.org/whl/{build}"
    )


def check_gpu_build(device: str | torch.device) -> None:
    """Raise ConfigError if torch cannot run on this GPU."""
    if str(device).startswith("cuda") and (reason := missing_kernels(device)):
        raise ConfigError(reason)


def missing_kernels(device: str | torch.device) -> str:
    """Return why torch cannot run on a GPU and which build to install, or "" if it can."""
    # AMD's architectures have other names, and are not checked.
    built = [(kind, int(number)) for kind, number in re.findall(r"(sm|compute)_(\d+)", str(torch.cuda.get_arch_list()))]
    try:
        with warnings.catch_warnings(action="ignore"):  # torch's own warning about this takes many lines
            major, minor = torch.cuda.get_device_capability(device)
    except Exception:  # the capability is unknown; the caller reports a GPU that is not there
        return ""
    capability = 10 * major + minor
    # Machine code (sm) runs on later GPUs of its major version, and PTX (compute) on all later ones.
    if not built or any(sm <= capability and (kind == "compute" or sm // 10 == major) for kind, sm in built):
        return ""
    if capability < OLDEST:
        advice = "no supported version of torch has, so use another GPU or the CPU"
    else:
        advice = _install("cu126" if capability < _BLACKWELL else "cu130")
    name = torch.cuda.get_device_name(device)
    return f"torch {torch.__version__} has no kernels for the {name} (sm_{capability}); {advice}"
