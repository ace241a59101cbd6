"""Read the mixing matrices off code that only sends and receives.

    from aldsgd.theory.assumptions import check_assumptions
    from aldsgd.theory.probe import probe

    if __name__ == "__main__":
        result = probe("my_code:setup", workers=8)
        print(result.fault or check_assumptions(matrix=result)["connected"].value)

``vectors`` and ``parts`` explain the measurement, and docs/theory_checks.md has examples.
"""

from functools import partial

from aldsgd.network.cluster import current_task, under_torchrun
from aldsgd.support.errors import ConfigError, brief, checked_counts
from aldsgd.theory.probe.local_ranks import run_locally
from aldsgd.theory.probe.mpi_ranks import count_mpi_ranks, run_with_mpi
from aldsgd.theory.probe.parts import observe
from aldsgd.theory.probe.supervision import Setup
from aldsgd.theory.sequence import ProbeResult, check_worker_count, most_steps

_DEFAULT_STEPS = 256


def probe(
    setup: str | Setup,
    workers: int | None = None,
    *,
    steps: int | None = None,
    timeout: float = 60.0,
) -> ProbeResult:
    """Run the user's averaging on one-hot vectors, and return the matrix of each step.

    Under ``mpirun``, every rank must call this function, and the ranks are those of ``MPI.COMM_WORLD``. Otherwise it
    starts local processes in which ``torch.distributed`` is initialised with gloo.

    Args:
        setup: A function ``setup(rank, workers)``, or its name as "module:function". It runs once on each rank, and
            returns ``average(x, step)``, which returns the averaged float32 vector or changes ``x`` in place. If it is
            ``setup(rank, workers, model)``, it gets a small ``nn.Linear``, which ``average(model, step)`` changes.
            That may be a whole training step, since the model's gradients and the optimizers' weight decay are zero.
            If no single matrix explains the results, it runs twice more with a longer vector, to find the parts.
        workers: The number of ranks. Under ``mpirun``, it may be left out.
        steps: The number of steps to record. The default is 256, or as many as the limit on memory allows.
        timeout: The seconds without progress on any rank after which the ranks count as hanging.

    Raises:
        ConfigError: An argument is invalid, or a rank fails or hangs. No local process is left. Under ``mpirun``, the
            job is aborted when the program ends, because its ranks cannot be interrupted.
    """
    if not (isinstance(timeout, int | float) and timeout > 0):
        raise ConfigError(f"the timeout must be a positive number of seconds, not {brief(timeout)}")
    if not (callable(setup) or isinstance(setup, str) and ":" in setup):
        raise ConfigError(f"give the probe's setup function as module:function, not as {brief(setup)}")
    if under_torchrun():
        raise ConfigError("the probe starts its own processes: run it with python instead of torchrun")
    run = run_locally
    if current_task() is not None:
        run, workers = run_with_mpi, count_mpi_ranks(workers)
    elif workers is None:
        raise ConfigError("give the number of ranks to probe with --workers")
    steps = _checked_steps(steps, workers)
    return observe(partial(run, setup, steps=steps, timeout=timeout), workers)


def _checked_steps(steps: int | None, workers: int) -> int:
    checked_counts({"workers": workers, "steps": 1 if steps is None else steps})
    check_worker_count(workers)
    if steps is not None and steps > most_steps(workers):
        raise ConfigError(f"the probe takes up to {most_steps(workers)} steps of {workers} workers, not {steps}")
    return steps or min(_DEFAULT_STEPS, most_steps(workers))
