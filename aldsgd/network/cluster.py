"""Recognise the tasks that ``srun`` or ``mpirun`` started, so that they form one job as the processes of torchrun do.

Each launcher has its own environment variables. ``adopt_task`` translates them into those of torchrun (RANK,
WORLD_SIZE, LOCAL_RANK, LOCAL_WORLD_SIZE, MASTER_ADDR, MASTER_PORT), which the rest of the package and
``torch.distributed`` read. A variable that is already set is never changed, so ``WORLD_SIZE=1`` keeps the tasks
independent. This module does not import torch.
"""

import os
import re
import zlib
from dataclasses import dataclass

from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.graph_limits import is_number

UNSET = "a launcher such as torchrun sets RANK, WORLD_SIZE and the like; unset them to run in one process"
#: For each MPI: its variables for the rank, the number of tasks, and the same two within one machine.
MPI_VARIABLES = (
    ("OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_RANK", "OMPI_COMM_WORLD_LOCAL_SIZE"),
    ("MV2_COMM_WORLD_RANK", "MV2_COMM_WORLD_SIZE", "MV2_COMM_WORLD_LOCAL_RANK", "MV2_COMM_WORLD_LOCAL_SIZE"),
    ("PMI_RANK", "PMI_SIZE", "MPI_LOCALRANKID", "MPI_LOCALNRANKS"),  # MPICH and Intel MPI
)
#: Variables that are equal for all tasks of one MPI job and differ between jobs.
MPI_JOB_NAMES = ("PMIX_NAMESPACE", "OMPI_MCA_ess_base_jobid", "PMI_KVSNAME", "SLURM_JOB_ID")
#: SLURM numbers the batch script and the shell of salloc as steps from here on.
SPECIAL_STEPS = 0xFFFFFFF0
#: Ports for the rendezvous, below the range from which Linux picks the ports of outgoing connections.
PORTS = range(20000, 30000)


@dataclass(frozen=True)
class Task:
    """This process as one of the tasks that a cluster's launcher started.

    Attributes:
        launcher: "srun" or "mpirun".
        rank, size: the number of this task, and how many there are.
        local_rank, local_size: the same among the tasks on this machine; None if the launcher does not say.
        first_host: the machine of rank 0; None if the launcher does not say.
        job: a text that distinguishes this job from others on the same machine.
    """

    launcher: str
    rank: int
    size: int
    local_rank: int | None
    local_size: int | None
    first_host: str | None
    job: str

    def variables(self) -> dict[str, str]:
        """Return the environment that torchrun would have given this process, as far as it is known."""
        values = {
            "RANK": self.rank,
            "WORLD_SIZE": self.size,
            "LOCAL_RANK": self.local_rank,
            "LOCAL_WORLD_SIZE": self.local_size,
            "MASTER_ADDR": "127.0.0.1" if self.local_size == self.size else self.first_host,
            "MASTER_PORT": PORTS[zlib.crc32(self.job.encode(errors="replace")) % len(PORTS)],
        }
        return {name: str(value) for name, value in values.items() if value is not None}


def under_torchrun() -> bool:
    """Return whether torchrun started this process."""
    return "TORCHELASTIC_RUN_ID" in os.environ


def current_task() -> Task | None:
    """Return this process's place among several tasks of srun or mpirun.

    Returns None for a single task, and if another launcher in between (``srun torchrun ...``) or the user has
    described a different job in RANK and WORLD_SIZE.
    """
    # mpirun comes first: inside a SLURM job it starts its daemons with srun, and the tasks inherit their variables.
    task = _mpi_task() or _slurm_task()
    if task is None or task.size < 2 or under_torchrun():
        return None
    described = {"RANK": str(task.rank), "WORLD_SIZE": str(task.size)}
    return task if all(os.environ.get(name, value) == value for name, value in described.items()) else None


def adopt_task() -> None:
    """Set those of torchrun's environment variables that are missing, if srun or mpirun started several tasks."""
    if task := current_task():
        for name, value in task.variables().items():
            os.environ.setdefault(name, value)


def independence_hint() -> str:
    """Return what to add to an error that says the tasks differ; empty unless srun or mpirun started them."""
    task = current_task()
    if task is None:
        return ""
    return f" (the {task.size} tasks of {task.launcher} form one job; set WORLD_SIZE=1 to run them independently)"


def first_host(node_list: str) -> str:
    """Return the first host of a SLURM node list: "gpu[07-09,12],login1" gives "gpu07"."""
    return re.sub(r"\[(\w+)[^\]]*\]", r"\1", node_list).partition(",")[0]


def tasks_on_node(tasks_per_node: str, node: int) -> int | None:
    """Return the number of tasks on one node from SLURM's notation, in which "4(x2),1" means 4, 4 and 1."""
    for tasks, repeats in re.findall(r"(\d{1,9})(?:\(x(\d{1,9})\))?", tasks_per_node):
        node -= int(repeats or 1)
        if node < 0:
            return int(tasks)
    return None


def read_number(name: str) -> int | None:
    """Return the whole number in an environment variable, or None if it holds none."""
    text = os.environ.get(name, "")
    return int(text) if re.fullmatch(r"[0-9]{1,18}", text) else None


def _mpi_task() -> Task | None:
    for names in MPI_VARIABLES:
        rank, size, local_rank, local_size = map(read_number, names)
        if rank is None or size is None:
            continue
        if local_rank is None and "SLURM_PROCID" in os.environ:
            continue  # srun --mpi=pmi2 sets PMI_RANK too, and SLURM's own variables say more
        host = first_host(os.environ.get("SLURM_JOB_NODELIST", "")) or None
        job = " ".join(os.environ.get(name, "") for name in MPI_JOB_NAMES)
        return Task("mpirun", rank, size, local_rank, local_size, host, job)
    return None


def _typed_in_interactive_task() -> bool:
    """Return whether the shell of "srun --pty" started this process, in which case no other task will join it.

    The tasks of an srun that is typed in that shell inherit SLURM_PTY_PORT too, but they have no terminal.
    """
    task = read_number("SLURM_TASK_PID")
    if "SLURM_PTY_PORT" not in os.environ or task == os.getpid():
        return False
    try:
        return os.readlink(f"/proc/{task}/fd/0").startswith("/dev/pts/")
    except OSError:  # a container may hide the task
        return any(map(os.isatty, range(3)))


def _slurm_task() -> Task | None:
    # A batch script has SLURM_NTASKS and SLURM_PROCID too, although it is a single process: only a step has tasks.
    step, rank = read_number("SLURM_STEP_ID"), read_number("SLURM_PROCID")
    size = read_number("SLURM_STEP_NUM_TASKS") or (None if step is None else read_number("SLURM_NTASKS"))
    if rank is None or size is None or (step or 0) >= SPECIAL_STEPS or _typed_in_interactive_task():
        return None
    tasks_per_node = os.environ.get("SLURM_STEP_TASKS_PER_NODE", "")
    local_size = tasks_on_node(tasks_per_node, read_number("SLURM_NODEID") or 0)
    nodes = os.environ.get("SLURM_STEP_NODELIST") or os.environ.get("SLURM_JOB_NODELIST", "")
    job = f"{os.environ.get('SLURM_JOB_ID')}.{step}"
    return Task("srun", rank, size, read_number("SLURM_LOCALID"), local_size, first_host(nodes) or None, job)


def launched() -> tuple[int, int]:
    """(rank, size) as the launcher says; (0, 1) without one. Raises ConfigError where they make no sense."""
    adopt_task()
    rank, size = environment_number("RANK", 0), environment_number("WORLD_SIZE", 1)
    if not rank < size:
        raise ConfigError(f"RANK={rank} and WORLD_SIZE={size} in the environment: {UNSET}")
    return rank, size


def environment_number(name: str, default: int) -> int:
    """A whole number that a launcher puts into the environment."""
    text = os.environ.get(name, str(default))
    if not is_number(text):
        raise ConfigError(f"{name}={brief(text)} in the environment is not a whole number: {UNSET}")
    return int(text)
