"""Choose the GPUs of a command, and report those that cannot work or will stay idle. Importing this loads no torch."""

import os
import re
import warnings
from contextlib import suppress
from itertools import islice
from math import isinf

from aldsgd.engines import ENGINES
from aldsgd.support import gpu_claims
from aldsgd.support.errors import ConfigError, amount, plain
from aldsgd.support.visible_gpus import VISIBLE, Gpu, allowed_gpus, machine_gpu_count, mig_slices, ranked_gpus
from aldsgd.training.signals import signals_as_exceptions
from experiments.running.estimate import on_gpu
from experiments.running.options import Execution, launched


def check_gpus(execution: Execution) -> None:
    """Raise ConfigError if the device is unknown, or the GPUs that were asked for are missing or cannot work.

    Call this before printing any plan. It imports torch if a GPU was asked for, but opens no CUDA context.
    """
    if not re.fullmatch(r"(cpu|cuda)(:(0|[1-9][0-9]?))?", execution.device):
        raise ConfigError(
            f"--device {plain(execution.device)} cannot be used; write cpu, cuda, or a GPU's number as in cuda:1, or "
            "use --gpus for several GPUs"
        )
    if has_open_choice(execution):
        asked = "--device cuda" if execution.gpus is None else f"--gpus {execution.gpus}"
        count = len(_usable_gpus(asked)[0])
        if execution.gpus is not None:
            _check_separable(execution.gpus)
        if isinstance(execution.gpus, int) and execution.gpus > count:
            raise ConfigError(f"{asked} cannot be used: {_describe_limit()} {amount(count, 'GPU')}; use --gpus all")
    elif on_gpu(execution) and not execution.gpu_names:
        _check_device(execution)


def has_open_choice(execution: Execution) -> bool:
    """Return whether a command has asked for GPUs without naming them. A launcher gives each process its own."""
    return execution.device == "cuda" and not execution.gpu_names and launched() == 1


@signals_as_exceptions()
def _usable_gpus(asked: str) -> tuple[list[Gpu], list[Gpu]]:
    """Return the GPUs of this process, and those that torch can use, the best first. Raises ConfigError if none."""
    from aldsgd.support.gpu_build import missing_kernels, working_gpu_count

    gpus = ranked_gpus()
    if (count := working_gpu_count(asked)) != len(gpus) and not (gpus := ranked_gpus(count)):
        raise ConfigError(
            f"{asked} cannot be used: this Slurm job has no GPUs; submit it with --gpus-per-node N, or name "
            f"them in {VISIBLE} if Slurm does not manage the GPUs of this cluster"
        )
    usable = [gpu for gpu in gpus if not missing_kernels(f"cuda:{gpu.number}")]
    if not usable:
        raise ConfigError(missing_kernels(f"cuda:{gpus[0].number}"))
    return gpus, usable


def choose_gpus(needed_bytes: float, most: int | str, *, insists: bool) -> list[Gpu]:
    """Choose and claim up to ``most`` GPUs, or "all" idle ones, for runs that need so much memory each.

    This is the rule of all commands: leave out the GPUs that torch cannot use or on which a run does not fit, and then
    prefer the idle ones. A command that ``insists`` shares busy GPUs, and tries small ones if a run fits on none.
    """
    gpus, usable = _usable_gpus("a GPU")
    from torch.cuda import get_device_properties

    # nvidia-smi reports no memory for a MIG slice, for example.
    unknown = {gpu.name: get_device_properties(gpu.number).total_memory for gpu in usable if isinf(gpu.free_bytes)}
    fitting = [gpu for gpu in usable if unknown.get(gpu.name, gpu.free_bytes) >= needed_bytes]
    candidates, count = fitting or (usable if insists else []), most if isinstance(most, int) else len(gpus)
    chosen = list(islice((gpu for gpu in candidates if gpu.is_idle and gpu_claims.claim(gpu.uuid)), count))
    busy = [gpu for gpu in candidates if gpu not in chosen][: count - len(chosen)]
    shared = busy if insists and (most != "all" or not chosen) else []
    chosen += shared
    for action, some in {
        "shares the busy": shared,
        "leaves out the busy, too small or unsupported": [g for g in gpus if g not in chosen and len(chosen) < count],
        "gets no state from nvidia-smi, and assumes an idle": [gpu for gpu in chosen if gpu.name in unknown],
    }.items():
        if some and chosen and (len(gpus) > 1 or not insists):
            warnings.warn(f"this command {action} GPU {', '.join(gpu.name for gpu in some)}", stacklevel=2)
    return chosen


def _chosen_gpus(execution: Execution) -> list[Gpu]:
    """Return the present state of the GPUs that ``--gpus`` has chosen, in their order."""
    gpus = {gpu.name: gpu for gpu in ranked_gpus()} if execution.gpu_names else {}
    return [gpus.get(name, Gpu(name)) for name in execution.gpu_names]


def first_device(execution: Execution) -> str:
    """Return torch's name of the command's device, or of the first of its GPUs."""
    return next((f"cuda:{gpu.number}" for gpu in _chosen_gpus(execution)), execution.device)


def free_gpu_memory(execution: Execution) -> list[float]:
    """Return the free bytes of each GPU that ``--gpus`` has chosen. Before it has chosen, the list is empty."""
    return [gpu.free_bytes for gpu in _chosen_gpus(execution)]


def release_unused_gpus(execution: Execution, *, used: int) -> None:
    """Leave all but the first GPUs of ``--gpus`` to other commands."""
    gpu_claims.release([gpu.uuid for gpu in _chosen_gpus(execution)[used:]])


def _check_separable(wanted: int | str) -> None:
    """Raise ConfigError if CUDA_VISIBLE_DEVICES cannot give each process a whole GPU of its own."""
    import torch

    if torch.version.hip and "HIP_VISIBLE_DEVICES" in os.environ:
        raise ConfigError(
            f"--gpus {wanted} cannot be used with HIP_VISIBLE_DEVICES, which would put every run on one GPU; unset it, "
            f"and name the GPUs in {VISIBLE}, which ROCm reads too"
        )
    if wanted != 1 and (slices := mig_slices()) and (len(slices) > 1 or len(allowed_gpus(machine_gpu_count())) > 1):
        raise ConfigError(
            f"--gpus {wanted} cannot be used with MIG slices, which NCCL does not support; start one command per "
            f"slice, as in {VISIBLE}={plain(slices[0])} with --gpus 1"
        )


def _describe_limit() -> str:
    if "SLURM_JOB_ID" in os.environ:
        return "on this machine, the Slurm job has"
    return f"{VISIBLE}={os.environ[VISIBLE]} leaves" if VISIBLE in os.environ else "this machine has"


@signals_as_exceptions()
def _check_device(execution: Execution) -> None:
    from aldsgd.network.world import PeerError, join, usable_device

    try:
        usable_device(execution.device)
    except ConfigError:
        # The other machines may be sound, and would wait for this one. Joining raises the same error on all of them.
        if launched() > 1:
            with suppress(PeerError):
                join(execution.device, execution.timeout)
        raise


def expected_gpu_count(execution: Execution) -> int:
    """Return the number of GPUs that ``--gpus`` stands for, also in a command that only lists its runs."""
    if execution.gpu_names:
        return len(execution.gpu_names)
    return execution.gpus if isinstance(execution.gpus, int) else len(allowed_gpus(machine_gpu_count())) or 1


def idle_gpus_note(execution: Execution, *, used: int) -> str:
    """Return a line about the GPUs that a command leaves idle, or "". With ``--gpus``, it has ``used`` so many."""
    if execution.gpus is not None:
        count = expected_gpu_count(execution)
        cause = "its runs cannot be spread over more, or would not be faster"
        return f"note: this command uses only {used} of the {count} GPUs, because {cause}" if used < count else ""
    if on_gpu(execution) and launched() > 1:
        return ""
    gpus = ranked_gpus()
    count = sum(gpu.is_idle for gpu in gpus)
    if on_gpu(execution):
        return f"note: this command uses only 1 of the {count} idle GPUs; --gpus all uses them all" if count > 1 else ""
    if not count:
        is_busy = execution.may_choose_gpu and gpus
        return "note: no GPU is idle, so this command uses the CPU; --device cuda shares a busy GPU" if is_busy else ""
    advice = "add --device cuda"
    if execution.engine in ENGINES and "cuda" not in ENGINES[execution.engine].devices:
        advice += f" and leave out --engine {execution.engine}"
    if count > 1 and launched() == 1 and execution.jobs == 1:
        advice += ", or use --gpus all"
    return f"note: this machine has {amount(count, 'idle GPU')}, which this command will not use; {advice}"
