"""Find the NVIDIA GPUs that this process may use. This module imports no torch, and does not initialise CUDA."""

import os
import re
import subprocess
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

#: The variable that selects GPUs for a process, by their numbers or their UUIDs.
VISIBLE = "CUDA_VISIBLE_DEVICES"
_GPU_NAME = re.compile(r"\+?\d|GPU-|MIG-")
_DEVICE_FILES = Path("/dev")


def ask_nvidia_smi(*options: str) -> str:
    """Return what nvidia-smi prints, or "" if it is missing or fails."""
    with suppress(OSError, subprocess.SubprocessError):
        command = ["nvidia-smi", *options]
        return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=5, check=True).stdout
    return ""


def machine_gpu_count() -> int:
    """Return the number of GPUs to which this process has access, whatever its environment selects."""
    # Containers and Slurm's cgroups take away access to these files. Windows and WSL have only nvidia-smi.
    if files := [file for file in _DEVICE_FILES.glob("nvidia[0-9]*") if file.name.removeprefix("nvidia").isdecimal()]:
        return sum(os.access(file, os.R_OK | os.W_OK) for file in files)
    return len(re.findall(r"^GPU \d+:", ask_nvidia_smi("-L"), re.MULTILINE))


def mig_slices() -> list[str]:
    """Return the MIG slices that the environment names, or else those of the GPUs that it selects."""
    selected = [name.strip() for name in os.environ[VISIBLE].split(",")] if VISIBLE in os.environ else None
    slices = [name for name in selected or () if name.startswith("MIG-")]
    for number, about in re.findall(r"^GPU (\d+):(.*(?:\n .*)*)", ask_nvidia_smi("-L"), re.MULTILINE):
        if selected is None or any(name == number or name.startswith("GPU-") and name in about for name in selected):
            slices += re.findall(r"UUID: (MIG-[^)]+)", about)
    return slices


def allowed_gpus(count: int) -> list[str]:
    """Return the GPUs that this process may use, as CUDA_VISIBLE_DEVICES names them. At most ``count`` are in reach."""
    if VISIBLE in os.environ:
        names = (name.strip() for name in os.environ[VISIBLE].split(","))
        return list(takewhile(_GPU_NAME.match, names))[:count]  # CUDA also stops at the first invalid entry
    numbers = [str(number) for number in range(count)]
    if "SLURM_JOB_ID" not in os.environ:
        return numbers
    allocated = re.findall(r"\d+", os.environ.get("SLURM_STEP_GPUS") or os.environ.get("SLURM_JOB_GPUS", ""))
    # Where Slurm hides the other GPUs of the node, those of the job are numbered from 0.
    return allocated if len(allocated) < count else numbers


def idle_gpus() -> list[int]:
    """Return torch's numbers of the GPUs that this process may use, except those with half their memory in use."""
    names = allowed_gpus(machine_gpu_count())
    query = "--query-gpu=index,uuid,memory.used,memory.total", "--format=csv,noheader,nounits"
    busy = [
        (number, uuid)
        for number, uuid, used, total in re.findall(
            r"^(\d+), (\S+), (\d+), (\d+)$", ask_nvidia_smi(*query) if names else "", re.MULTILINE
        )
        if 2 * int(used) >= int(total)
    ]
    return [
        index if VISIBLE in os.environ else int(name)
        for index, name in enumerate(names)
        if not any(name == number or uuid.startswith(name) for number, uuid in busy)
    ]
