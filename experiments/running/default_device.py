"""Choose the device of a command. One that names none takes a faster GPU if a run needs over a minute on one core.

Shorter runs stay on the CPU, where they repeat exactly, so that the effect of an edit is free of rounding.
Importing this loads no torch, and a short command does not even look for a GPU.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from aldsgd.support.errors import ConfigError
from experiments.running.estimate import on_gpu
from experiments.running.options import Execution
from experiments.running.placement import Job, place

#: From this estimated time on the CPU, a run takes a GPU, and a command that does not says that one is idle.
PATIENCE_SECONDS = 60.0
#: Any other engine that is named, or taken from the run to compare with, keeps a command on the CPU.
GPU_CHOICES = ("auto", "streams", "triton")


def _can_use_gpu(job: Job) -> bool:
    """A user's model or method may assume the CPU, and asynchronous steps are too small to keep a GPU busy.

    A run that will be compared with one of a CPU should share its rounding.
    """
    config = job.config
    is_custom = job.has_custom_method or ":" in config.model
    return not (is_custom or config.in_virtual_time or config.real or job.is_paired_with_cpu)


def prefers_gpu(jobs: Sequence[Job], execution: Execution) -> bool:
    """Return whether the rule above applies to a command, if its machine has an idle GPU."""
    is_open = execution.may_choose_gpu and not on_gpu(execution)
    if not is_open or execution.jobs > 1 or execution.engine not in GPU_CHOICES or not all(map(_can_use_gpu, jobs)):
        return False
    return any(job.plain_seconds > PATIENCE_SECONDS for job in jobs)


def with_chosen_gpus(jobs: Sequence[Job], execution: Execution) -> Execution:
    """Return the execution on the GPUs that "cuda" or ``--gpus`` stands for, or on an idle one by the rule above."""
    from aldsgd.support.visible_gpus import ranked_gpus
    from experiments.running.gpus import choose_gpus, has_open_choice

    on_a_gpu, insists = replace(execution, device="cuda"), has_open_choice(execution)
    whole = [replace(job, left=1.0) for job in jobs]  # so that a run does not leave its GPU when it is resumed late
    may_move = prefers_gpu(jobs, execution) and any(gpu.is_idle for gpu in ranked_gpus())
    if insists or (may_move and place(whole, on_a_gpu).seconds() < place(whole, execution).seconds()):
        needed_bytes = max((job.memory(on_a_gpu) for job in jobs), default=0)
        with suppress(ConfigError):  # torch can use none, which ``check_gpus`` reports if one was asked for
            chosen = choose_gpus(needed_bytes, execution.gpus or 1, insists=insists)
            if execution.gpus is not None:
                return replace(execution, gpu_names=tuple(gpu.name for gpu in chosen))
            return replace(execution, device=f"cuda:{chosen[0].number}") if chosen else execution
    return execution
