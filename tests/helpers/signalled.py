"""``experiments.run``, with a signal that arrives at a chosen step: for test_stopped_commands.py.

ALDSGD_SIGNAL="NAME:STEP:RANK:TARGET". The process of that rank sends the signal when it computes that step, to itself
or, with the target "parent" or "group", to the process that started it or to its whole process group. The processes
of --jobs import this module too. With ALDSGD_TASKS=2 it forks two tasks in the environment that srun gives them.
"""

import os
import signal
import sys
import time

from aldsgd.workers.virtual_workers import Workers
from experiments.run import main
from experiments.running.command import command

compute_gradients = Workers.compute_gradients


def signalling(self, inputs, targets, step, *which):
    name, at, rank, target = os.environ.get("ALDSGD_SIGNAL", ":-1::").split(":")
    if step == int(at) and rank == os.environ.get("RANK", "0"):
        os.kill({"self": os.getpid(), "parent": os.getppid(), "group": 0}[target], getattr(signal, name))
        time.sleep(0.5)  # for the parent to pass it on
    return compute_gradients(self, inputs, targets, step, *which)


def fork_tasks(count: int) -> None:
    """Return in each task; the parent waits for them, prints their exit codes and exits."""
    step = dict(SLURM_JOB_ID=os.getpid(), SLURM_STEP_ID=0, SLURM_STEP_NUM_TASKS=count, SLURM_STEP_TASKS_PER_NODE=count)
    children = []
    for rank in range(count):
        if not (child := os.fork()):
            task = step | dict(SLURM_PROCID=rank, SLURM_LOCALID=rank)
            os.environ |= {name: str(value) for name, value in task.items()}
            return
        children.append(child)
    print("exit codes", [os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) for child in children])
    sys.exit(0)


Workers.compute_gradients = signalling

if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a suite in the background inherits that it is ignored
    if tasks := int(os.environ.get("ALDSGD_TASKS", "0")):
        fork_tasks(tasks)
    command(main)
