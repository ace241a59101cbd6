"""Choose the GPUs of a command, and report those that cannot work or will stay idle. Importing this loads no torch."""

import os
import re
import warnings
from contextlib import suppress
from dataclasses import replace

from aldsgd.engines import ENGINES
from aldsgd.support import gpu_claims
from aldsgd.support.errors import ConfigError, amount, plain
from aldsgd.support.visible_gpus import (
    VISIBLE,
    Gpu,
    allowed_gpus,
    claim_idle_gpus,
    idle_gpus,
    machine_gpu_count,
    mig_slices,
    number_gpus_by_bus,
    ranked_gpus,
    reported_cards,
)
from aldsgd.training.signals import signals_as_exceptions
from experiments.running.estimate import on_gpu
from experiments.running.options import Execution, launched

#: The engines that run only on a CPU.
CPU_ENGINES = [name for name, engine in ENGINES.items() if "cuda" not in engine.devices]


def with_working_gpus(execution: Execution) -> Execution:
    """Return the execution with the GPUs that ``--gpus`` or "cuda" stands for. Call this before printing any plan.

    It imports torch if a GPU was asked for, but opens no CUDA context.

    Raises:
        ConfigError: The device is unknown, the driver is missing or too old, there are too few GPUs, or torch has no
            kernels for one.
    """
    if not re.fullmatch(r"(cpu|cuda)(:(0|[1-9][0-9]?))?", execution.device):
        raise ConfigError(
            f"--device {plain(execution.device)} cannot be used; write cpu, cuda, or a GPU's number as in cuda:1, or "
            "use --gpus for several GPUs"
        )
    if not on_gpu(execution) or execution.gpu_names:
        return execution
    with signals_as_exceptions():
        if execution.gpus is not None:
            return replace(execution, gpu_names=_choose_gpus(execution.gpus))
        if execution.device == "cuda" and launched() == 1:
            execution = _with_best_gpu(execution)
        _check_device(execution)
    return execution


def _with_best_gpu(execution: Execution) -> Execution:
    """Return the execution on an idle GPU, or else on the least busy one."""
    gpus = ranked_gpus()
    chosen = claim_idle_gpus(gpus, 1) or gpus
    return replace(execution, device=f"cuda:{chosen[0].number}") if len(gpus) > 1 else execution


def _choose_gpus(wanted: int | str) -> tuple[str, ...]:
    from aldsgd.support.gpu_build import check_gpu_build, working_gpu_count

    number_gpus_by_bus(reported_cards())  # before CUDA starts
    count = working_gpu_count(f"--gpus {wanted}")
    _check_separable(wanted)
    if not (gpus := ranked_gpus(count)):
        raise ConfigError(
            f"--gpus {wanted} cannot be used: this Slurm job has no GPUs; submit it with --gpus-per-node N, or name "
            f"them in {VISIBLE} if Slurm does not manage the GPUs of this cluster"
        )
    if isinstance(wanted, int) and wanted > len(gpus):
        raise ConfigError(
            f"--gpus {wanted} cannot be used: {_describe_limit()} {amount(len(gpus), 'GPU')}; use --gpus all"
        )
    most = wanted if isinstance(wanted, int) else len(gpus)
    chosen = claim_idle_gpus(gpus, most)
    busy = [gpu for gpu in gpus if gpu not in chosen][: most - len(chosen)]
    if busy:
        is_shared = wanted != "all" or not chosen
        chosen += busy if is_shared else []
        names = ", ".join(gpu.name for gpu in busy)
        verb = "shares" if is_shared else "leaves out"
        warnings.warn(f"--gpus {wanted} {verb} {amount(len(busy), 'busy GPU')} ({names})", stacklevel=2)
    for gpu in chosen:
        check_gpu_build(f"cuda:{gpu.number}")
    return tuple(gpu.name for gpu in chosen)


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
    if on_gpu(execution):
        count = len(idle_gpus())
        return f"note: this command uses only 1 of the {count} idle GPUs; --gpus all uses them all" if count > 1 else ""
    if not (idle := idle_gpus()):
        is_busy = execution.may_choose_gpu and ranked_gpus()
        return "note: no GPU is idle, so this command uses the CPU; --device cuda shares a busy GPU" if is_busy else ""
    advice = "add --device cuda"
    if execution.engine in CPU_ENGINES:
        advice += f" and leave out --engine {execution.engine}"
    if len(idle) > 1 and launched() == 1 and execution.jobs == 1:
        advice += ", or use --gpus all"
    return f"note: this machine has {amount(len(idle), 'idle GPU')}, which this command will not use; {advice}"
