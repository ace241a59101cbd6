"""From which length on a run on a CPU repays a faster engine. Importing this loads no torch.

Lengths are estimated from the model and the data and never timed, so the load of a machine does not change a run's
rounding.
"""

#: The rate at which one core trains the paper's network with plain PyTorch, in operations per second.
OPERATIONS_PER_SECOND = 4e10
#: What the plain loop needs for the pass of one worker, however small the model is.
PASS_SECONDS = 3e-4
#: A run that the plain loop ends sooner than this on one core keeps the default engine.
SHORT_SECONDS = 2.0
#: From this length on, the fused engine repays even its first use on a machine, which compiles it.
FUSED_SECONDS = 20.0
#: One thread of the fused engine is expected to be as fast as plain PyTorch with this many.
FUSED_THREADS = 4


def repays_fused(seconds: float, *, threads: int, usable_threads: int) -> bool:
    """Tell whether the fused engine is the fastest for a run that takes the plain loop so many seconds on one core.

    Args:
        seconds: The length of the run.
        threads: The number of threads that the process has.
        usable_threads: The number of threads that the fused engine could keep busy.
    """
    return seconds >= FUSED_SECONDS and threads <= FUSED_THREADS * usable_threads
