"""Find the NVIDIA GPUs that this process may use, and the idle ones. Importing this loads no torch."""

import math
import os
import re
import subprocess
import sys
import warnings
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import takewhile
from pathlib import Path

from aldsgd.support import gpu_claims

#: The variable that selects GPUs for a process, by their numbers or their UUIDs.
VISIBLE = "CUDA_VISIBLE_DEVICES"
_GPU_NAME = re.compile(r"\+?\d|GPU-|MIG-")
_DEVICE_FILES = Path("/dev")
_ORDER, _BY_BUS = "CUDA_DEVICE_ORDER", "PCI_BUS_ID"
#: A GPU is idle below this load in percent, and if it holds no more than a desktop does: a fifth of its memory, or on a
#: small card up to 2 GiB and less than half.
IDLE_LOAD, IDLE_SHARE, DESKTOP_BYTES = 25, 0.2, 2 * 2**30
#: A CUDA context takes more than this, so a GPU that holds less has no process.
_CONTEXT_BYTES = 100 * 2**20


@dataclass(frozen=True)
class Gpu:
    """A GPU that this process may use. The defaults hold where nvidia-smi says nothing.

    Attributes:
        name: What CUDA_VISIBLE_DEVICES calls it.
        number: What torch calls it in this process.
        uuid: Empty if it is unknown.
        model: Such as "NVIDIA H200".
        load: The share of time in which it computes, in percent.
        free_bytes: Infinite if it is unknown, and 0 if the GPU has failed or admits no further process.
        is_reported: Whether nvidia-smi gives its load and its memory.
    """

    name: str
    number: int = 0
    uuid: str = ""
    model: str = ""
    load: float = 0.0
    free_bytes: float = math.inf
    is_idle: bool = True
    is_reported: bool = False


def ask_nvidia_smi(*options: str) -> str:
    """Return what nvidia-smi prints, or "" if it is missing. If one card has failed, it still lists the others."""
    with suppress(OSError, subprocess.SubprocessError):  # without persistence mode, it needs seconds for each card
        command = ["nvidia-smi", *options]
        return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=30).stdout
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


def reported_cards() -> list[Gpu]:
    """Return what nvidia-smi reports of each card, under its own numbers."""
    query = "--query-gpu=index,uuid,utilization.gpu,memory.used,memory.total,compute_mode,name"
    answer, cards = ask_nvidia_smi(query, "--format=csv,noheader,nounits"), []
    for index, uuid, *numbers, mode, model in re.findall(r"^(\d+)" + 5 * r", ([^,]*)" + r", (.*)$", answer, re.M):
        load, used, total = (float(text) if text.isdecimal() else 0.0 for text in numbers)  # else "[N/A]"
        used, total, uuid = used * 2**20, total * 2**20 or math.inf, uuid if uuid.startswith("GPU-") else ""
        # The load of a card without a process is that of nvidia-smi itself.
        is_empty = gpu_claims.is_ours(uuid) or (used < _CONTEXT_BYTES and total < math.inf)
        is_light = load < IDLE_LOAD and used < max(IDLE_SHARE * total, min(DESKTOP_BYTES, total / 2))
        has_failed = re.search("error|err!|reset|lost", " ".join([*numbers, mode]), re.IGNORECASE) is not None
        is_closed = has_failed or mode == "Prohibited" or (mode.startswith("Exclusive") and not is_empty)
        free = 0.0 if is_closed else total if is_empty else total - used
        is_idle, is_reported = (is_empty or is_light) and not is_closed, all(map(str.isdecimal, numbers))
        cards.append(Gpu(index, 0, uuid, model, load, free, is_idle, is_reported))
    return cards


def number_gpus_by_bus() -> None:
    """Make CUDA number the cards as nvidia-smi does, unless it may have started or somebody has chosen cards by number.

    By default, CUDA puts the fastest of unequal cards first. It reads the order once, when torch first asks for a GPU.
    """
    has_numbers = VISIBLE in os.environ or "WORLD_SIZE" in os.environ or any("cuda:" in word for word in sys.argv)
    if not has_numbers and "torch" not in sys.modules:
        os.environ.setdefault(_ORDER, _BY_BUS)


def _worst_of_its_model(number: int, cards: list[Gpu]) -> Gpu:
    """Return the least available of the cards that torch may mean by a number."""
    with suppress(ImportError, RuntimeError, AssertionError), warnings.catch_warnings(action="ignore"):
        import torch

        cards = [card for card in cards if card.model == torch.cuda.get_device_name(number)] or cards
    return min(cards, key=lambda card: (card.is_idle, card.free_bytes))


def ranked_gpus(count: int | None = None) -> list[Gpu]:
    """Return the GPUs that this process may use: the idle ones first, and among these the one with most free memory.

    ``count`` is the number of GPUs that torch sees, if that is known. A GPU that another of our commands has claimed
    is not idle, and one that this process has claimed is.
    """
    if not (names := allowed_gpus(machine_gpu_count() if count is None else count)):
        return []
    cards, gpus = reported_cards(), []
    numbers_agree = os.environ.get(_ORDER) == _BY_BUS or len({card.model for card in cards}) < 2
    for position, name in enumerate(names):
        if name.isdecimal() and not numbers_agree:
            gpu = _worst_of_its_model(position, cards)
        else:
            own = (card for card in cards if name == card.name or card.uuid.startswith(name))
            gpu = next(own, Gpu(name, uuid=name if name.startswith("MIG-") else ""))
        is_idle = gpu.is_idle and (gpu_claims.is_ours(gpu.uuid) or not gpu_claims.is_claimed(gpu.uuid))
        gpus.append(replace(gpu, name=name, number=position if VISIBLE in os.environ else int(name), is_idle=is_idle))

    def rank(gpu: Gpu) -> tuple:
        gigabytes = round(gpu.free_bytes / 2**30, 0)  # so that a few MiB do not change the order
        load = 0.0 if gpu.is_idle else gpu.load
        return not gpu_claims.is_ours(gpu.uuid), not gpu.is_idle, not gpu.is_reported, load, -gigabytes

    return sorted(gpus, key=rank)
