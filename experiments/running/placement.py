"""Choose how the runs of a command share the cores or the GPUs.

This module does not import torch. The choices follow from estimates and never from timings, so the load of the
processor does not change a run's rounding.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from aldsgd.engines import ENGINES
from aldsgd.files.data_names import own_data
from aldsgd.records.store import RunStore
from aldsgd.support.machine import available_memory
from experiments.running import estimate
from experiments.running.arithmetic import Partners
from experiments.running.configuration import RunConfig
from experiments.running.estimate import Workload
from experiments.running.interrupted import Layout, checkpointed_epochs, checkpointed_setup
from experiments.running.options import Execution

#: A run is long if plain PyTorch needs this many seconds for it on one core.
LONG_SECONDS = 120.0
#: What a new process needs to import torch and load the data.
START_SECONDS = 10.0
#: More processes are used only if they are expected to be this many times as fast.
WORTHWHILE = 1.15
#: A process that shares the machine gets at most this many threads for torch's own operations, as batches are small.
TORCH_THREADS = 4


def _has_custom_data(config: RunConfig) -> bool:
    """A user's function may return other samples in another process."""
    return ":" in config.dataset and not own_data(config.dataset)


@dataclass(frozen=True)
class Job:
    """A run to train: its workload, the share that is left, and the engine and layout whose rounding it keeps."""

    config: RunConfig
    workload: Workload
    left: float = 1.0
    engine: str | None = None
    layout: Layout | None = None
    engine_reason: str = "the engine of its checkpoint"
    is_paired_with_cpu: bool = False

    @property
    def plain_seconds(self) -> float:
        return self.workload.plain_seconds(self.config.epochs)

    @property
    def is_long(self) -> bool:
        return self.plain_seconds >= LONG_SECONDS

    @property
    def can_be_spread(self) -> bool:
        return self.is_long and self.allows_processes

    @property
    def has_custom_method(self) -> bool:
        return ":" in self.config.method or ":" in str(self.config.options.get("core", ""))

    @property
    def allows_processes(self) -> bool:
        """A custom method may assume that it sees all workers, and asynchronous runs fix their number of processes."""
        config = self.config
        return not (self.has_custom_method or config.in_virtual_time or config.real or _has_custom_data(config))

    def as_begun(self, execution: Execution) -> Execution | None:
        """Return the execution with the layout of this run's checkpoint, or None if there is none to keep."""
        if self.layout is None or self.config.workers % self.layout.processes:
            return None
        if self.layout.processes > 1 and not self.allows_processes:
            return None
        return with_engine(self, replace(execution, **self.layout._asdict()))

    def seconds(self, execution: Execution) -> float:
        training = self.left * estimate.run_seconds(self.config, execution, self.workload)
        return training + (START_SECONDS if execution.processes > 1 else 0.0)

    def memory(self, execution: Execution) -> float:
        return execution.processes * self.workload.process_bytes + self.config.workers * self.workload.worker_bytes


def jobs_of(configs: Iterable[RunConfig], execution: Execution, complete: Sequence[RunConfig] = ()) -> list[Job]:
    """Return a job for each distinct run.

    An interrupted run keeps the engine and the layout of its checkpoint. A new one takes those of the stored run with
    which it will be compared, which may be one of the ``complete`` runs of the same command.
    """
    jobs = [Job(config, estimate.tabulated_workload(config)) for config in {c.key: c for c in configs}.values()]
    if execution.results is None:
        return jobs
    store = RunStore(execution.results)
    partners = Partners(store, complete)

    def with_stored_setup(job: Job) -> Job:
        if (epochs := checkpointed_epochs(store, job.config)) is not None:
            engine, layout = checkpointed_setup(store, job.config)
            job = replace(job, left=1 - epochs / job.config.epochs, engine=engine, layout=layout)
        if (partner := partners.of(job.config)) is None or partner.gpu:
            return job
        if job.engine is None and partner.engine in ENGINES:
            reason = "the engine of the run with which it is compared"
            job = replace(job, engine=partner.engine, layout=partner.layout, engine_reason=reason)
        return replace(job, is_paired_with_cpu=True)

    return list(map(with_stored_setup, jobs))


@dataclass(frozen=True)
class Placement:
    """How a command trains its runs, and how long that takes.

    Attributes:
        common: The command's execution, with the number of runs that are trained at once.
        by_key: The execution of each run, with its engine, processes and threads.
        durations: The expected seconds of what is left of each run.
    """

    common: Execution
    by_key: Mapping[str, Execution]
    durations: Mapping[str, float] = field(default_factory=dict)

    @property
    def at_once(self) -> int:
        return max(1, min(self.common.jobs, len(self.by_key)))

    def seconds(self, keys: Iterable[str] | None = None) -> float:
        """Return the expected time of some runs, or of all."""
        durations = [self.durations[key] for key in (self.durations if keys is None else keys)]
        return estimate.total_seconds(durations, self.at_once)

    @property
    def is_parallel(self) -> bool:
        return self.common.jobs > 1 or any(each.processes > 1 for each in self.by_key.values())

    def of(self, config: RunConfig) -> Execution:
        return self.by_key.get(config.key, self.common)

    @property
    def most_processes(self) -> int:
        return max((each.processes for each in self.by_key.values()), default=1)

    def gpu_groups(self) -> list[Sequence[str]]:
        """Return the GPUs of each process of the pool: one group for runs that are spread, or else one GPU each."""
        names = self.common.gpu_names
        if self.most_processes > 1:
            return [names[: self.most_processes]]
        return [[name] for name in names[: 2 * len(self.by_key)]]  # a run that fails is tried on one more GPU


def with_engine(job: Job, execution: Execution) -> Execution:
    """Return the execution with the engine whose rounding a run should keep, unless the user has named one."""
    is_open = execution.engine == "auto" and execution.device == "cpu"
    if not is_open or job.engine in (None, "auto") or (job.engine == "fused" and not job.workload.fusable):
        return execution
    return replace(execution, engine=str(job.engine), engine_reason=job.engine_reason)


def with_cores(job: Job, execution: Execution, *, cores: int, memory: float) -> Execution:
    """Return the fastest way to train one run with so many cores and bytes."""
    execution, fused_threads = with_engine(job, execution), partial(estimate.fused_threads, job.config)

    def with_threads(processes: int) -> Execution:
        usable = fused_threads(replace(execution, processes=processes, threads=1), job.workload)
        threads = min(cores // processes, max(usable, TORCH_THREADS))
        return replace(execution, processes=processes, threads=threads, divides_threads=True)

    best = with_threads(1)
    if execution.jobs == 1 and not fused_threads(best, job.workload):  # torch's own operations may have all cores
        best = execution
    for processes in range(2, min(cores, job.config.workers) + 1) if job.can_be_spread else ():
        if job.config.workers % processes == 0:
            spread = with_threads(processes)
            if job.memory(spread) <= memory and WORTHWHILE * job.seconds(spread) < job.seconds(best):
                best = spread
    return best


def _with_gpus(jobs: Sequence[Job], execution: Execution) -> tuple[Execution, list[Execution]]:
    """Return the common execution and that of each run, for ``--gpus``.

    The runs are trained side by side, each on one GPU, unless it is faster to spread one after another over several
    GPUs, or a run needs the memory of several.
    """
    from experiments.running.gpus import expected_gpu_count, free_gpu_memory

    gpus, memory = expected_gpu_count(execution), free_gpu_memory(execution)

    def fits(job: Job, processes: int) -> bool:
        share = job.memory(replace(execution, processes=processes)) / processes
        return all(share <= free for free in memory[:processes])

    def best_spread(job: Job) -> Execution:
        most = gpus if job.allows_processes else 1
        counts = [count for count in range(1, most + 1) if job.config.workers % count == 0]
        counts = [count for count in counts if fits(job, count)] or counts[-1:]
        return min((replace(execution, processes=count) for count in counts), key=job.seconds)

    spread, common = list(map(best_spread, jobs)), replace(execution, jobs=max(1, min(gpus, len(jobs))))
    side_by_side = estimate.total_seconds([job.seconds(common) for job in jobs], common.jobs)
    is_needed = any(each.processes > 1 and not fits(job, 1) for job, each in zip(jobs, spread, strict=True))
    is_faster = any(each.processes > 1 for each in spread) and sum(map(Job.seconds, jobs, spread)) < side_by_side
    return (execution, spread) if is_needed or is_faster else (common, [common] * len(jobs))


def place(jobs: Sequence[Job], execution: Execution) -> Placement:
    """Decide how to train these runs."""
    keys = [job.config.key for job in jobs]

    def placement(common: Execution, each: list[Execution]) -> Placement:
        at_once = min(common.jobs, len(jobs))
        durations = [job.seconds(replace(own, jobs=at_once)) for job, own in zip(jobs, each, strict=True)]
        return Placement(common, dict(zip(keys, each, strict=True)), dict(zip(keys, durations, strict=True)))

    if execution.gpus is not None:
        return placement(*_with_gpus(jobs, execution))
    if not execution.all_cores or execution.device != "cpu":
        return placement(execution, [with_engine(job, execution) for job in jobs])
    cores, memory = estimate.cores(), available_memory()

    def kept(job: Job, common: Execution, at_once: int) -> Execution | None:
        """A resumed run keeps its layout, and so its rounding, if that fits into its share of the machine."""
        begun = job.as_begun(common)
        if begun is None or begun.processes * (begun.threads or 1) > cores // at_once:
            return None
        return begun if begun.processes == 1 or job.memory(begun) <= memory / at_once else None

    as_given = placement(execution, [kept(job, execution, 1) or with_engine(job, execution) for job in jobs])
    if any(_has_custom_data(job.config) for job in jobs) or as_given.seconds() < 3 * START_SECONDS:
        return as_given

    fitting = int(memory // max(job.memory(execution) for job in jobs))
    most = max(1, min(cores, len(jobs), fitting))
    candidates = []
    for at_once in sorted({min(most, cores // share) for share in range(1, cores + 1)}, reverse=True):
        common = replace(execution, jobs=at_once)
        if all(kept(job, common, at_once) or not kept(job, execution, 1) for job in jobs):
            fastest_way = partial(with_cores, execution=common, cores=cores // at_once, memory=memory / at_once)
            each = [kept(job, common, at_once) or fastest_way(job) for job in jobs]
            candidates.append(placement(common, each))
    # Runs side by side never wait for each other, so they are preferred unless spreading is clearly faster.
    fastest = min(candidate.seconds() for candidate in candidates)
    return next(candidate for candidate in candidates if candidate.seconds() <= WORTHWHILE * fastest)
