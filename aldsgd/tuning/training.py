"""Train the runs of a comparison with ``train``, so that they may use any objects of the calling program."""

import hashlib
import inspect
import json
import pickle
import sys
import uuid
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from itertools import starmap
from typing import Any

import numpy as np
import torch
from torch import nn

import aldsgd.baselines.discovery as discovery
from aldsgd.data.datasets import Data
from aldsgd.data.shards import checked_shards, steps_per_epoch
from aldsgd.data.tasks import Loss
from aldsgd.graphs import Topology
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Setting
from aldsgd.records.keys import canonical, key, stem, without_folders
from aldsgd.records.provenance import environment
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import digest
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.tracking.used_variables import used_by
from aldsgd.training.recording import ALWAYS
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train
from aldsgd.training.watching import bar
from aldsgd.tuning import identity
from aldsgd.tuning.planning import OF_ONE_METHOD
from aldsgd.tuning.search import DIVERGENCE_WARNINGS, FinalRuns, Job, Scores, Search
from aldsgd.workers.optimizer import factor
from aldsgd.workers.virtual_workers import drawing

#: After so many idle seconds, a worker process ends and frees its memory.
_IDLE_SECONDS = 20


@dataclass(frozen=True)
class _GivenGraphs(Setting):
    """A setting whose graphs are objects, and not names."""

    given: tuple[Topology, ...] = ()

    @property
    def topologies(self) -> tuple[Topology, ...]:  # type: ignore[override]
        return self.given


@dataclass(frozen=True, kw_only=True)
class Setup:
    """What the runs of one method on one problem share: the method's entry, and arguments of ``compare``."""

    entry: Method
    build: Callable[[], nn.Module] | str
    data: Data
    graphs: tuple[Topology, ...]
    allow_disconnected: bool
    loss: Loss | None
    settings: Mapping[str, Any]
    store: RunStore | None

    def settings_of(self, job: Job) -> dict[str, Any]:
        own = {name: value for name, value in job.options.items() if name in OF_ONE_METHOD}
        return {**self.settings, **own, "seed": job.seed}

    def method_of(self, job: Job) -> Algorithm:
        """Return the method of a run, built as a command builds it. Raises ConfigError."""
        settings, workers = Settings(**self.settings_of(job)), self.graphs[0].n
        steps = steps_per_epoch(len(self.data.train_inputs), workers, settings.batch)
        setting = _GivenGraphs(
            workers=workers,
            seed=job.seed,
            steps_per_epoch=steps,
            disconnected=self.allow_disconnected,
            epochs=settings.epochs,
            rate=lambda: partial(factor, settings, steps),
            given=self.graphs,
        )
        parts = discovery.nested_methods(self.entry, job.options, None)
        with drawing("own method", job.seed):
            return discovery.build_nested(parts, setting)

    def record(self, job: Job) -> dict[str, Any]:
        """Return the settings, the graphs and the method's options as the fields of a run's record."""
        settings, usual = vars(Settings(**self.settings_of(job))), vars(Settings())
        values = {name: value for name, value in settings.items() if name in (*ALWAYS, "split") or value != usual[name]}
        parts = discovery.nested_methods(self.entry, job.options, None)
        values |= {f"option_{name}": value for _, chosen in parts for name, value in chosen.used().items()}
        values |= {"workers": self.graphs[0].n, "graph": None, "graphs": 1}
        if parts[-1][0].graph:
            values["graph"], values["graphs"] = self.graphs[0].name.removesuffix(":A"), len(self.graphs)
            values["graph_content"] = digest(repr([(graph.matchings, graph.workers) for graph in self.graphs]))
        return identity.as_fields({name: values[name] for name in values if name not in ("device", "engine")})

    def on_validation(self, rest: Data, is_kept: np.ndarray) -> "Setup":
        """Return the setup of the trials. The held-out samples leave a user's partition, and the others stay."""
        if isinstance(split := self.settings.get("split", ""), str):
            return replace(self, data=rest)
        shards, new_index = checked_shards(split, len(is_kept), self.graphs[0].n), np.cumsum(is_kept) - 1
        split = [new_index[shard[is_kept[shard]]] for shard in shards]
        return replace(self, data=rest, settings={**self.settings, "split": split})

    def train(self, job: Job, config: dict[str, Any]) -> Run:
        """Train a run and store it under its configuration. The result holds no models."""
        name = f"{'the trial' if 'validation' in config else 'the final run of'} {job.name}, seed {job.seed}"
        try:
            with warnings.catch_warnings():
                warnings.filterwarnings("ignore", DIVERGENCE_WARNINGS)
                result = train(self.method_of(job), self.build, self.data, loss=self.loss, **self.settings_of(job))
        except ConfigError as error:
            raise ConfigError(f"{error} (in {name})") from error
        except Exception as error:
            error.add_note(f"in {name}")
            raise
        run, device = result.as_run(job.contender.label), result.workers.device
        gpu = torch.cuda.get_device_name(device) if device.type == "cuda" else None
        made_with = environment(gpu, torch.get_num_threads())
        meta = {"environment": made_with, **run.meta, "csv_sha256": hashlib.sha256(run.text.encode()).hexdigest()}
        run = replace(run, config=config, meta=meta, stem=stem(config))
        is_rank_0 = result.average is not None
        return replace(run, file=self.store.add(run)) if self.store and is_rank_0 else run


#: The setup of a run, and the arguments of its ``train``.
_Task = tuple[Setup, Job, dict[str, Any]]


def _pickle_with_code(task: _Task) -> bytes:
    """Pickle a task with the user's code as this process has it. Its files may have been edited since."""
    import cloudpickle

    setup, job, _ = task
    used = used_by(setup.method_of(job), setup.build, setup.loss, dict(setup.settings), job.options)
    modules = {*used.names, *filter(None, map(inspect.getmodule, used.code))}
    with ExitStack() as registered:
        for module in modules:
            if module.__name__ not in cloudpickle.list_registry_pickle_by_value():
                cloudpickle.register_pickle_by_value(module)
                registered.callback(cloudpickle.unregister_pickle_by_value, module)
        try:
            return bytes(cloudpickle.dumps(task))
        except (pickle.PicklingError, TypeError) as error:
            raise ConfigError(f"{job.name} cannot be sent to a process ({one_line(error)}); give jobs=1") from error


def _train_on_one_thread(task: _Task | bytes) -> Run:
    """The number of threads decides the rounding, so it must not depend on the number of jobs."""
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    try:
        return Setup.train(*(pickle.loads(task) if isinstance(task, bytes) else task))
    finally:
        torch.set_num_threads(threads)


def _train_all(tasks: Collection[_Task], jobs: int | None, token: str) -> Iterable[Run]:
    """Train in this process, or in ``jobs`` others. Calls with the same ``token`` reuse those."""
    if jobs in (None, 1) or not tasks:
        return map(_train_on_one_thread, tasks) if jobs else starmap(Setup.train, tasks)
    from joblib import Parallel, delayed

    # A process from an earlier comparison would have the modules and the environment of that time.
    processes = {"initializer": str, "initargs": (token,), "idle_worker_timeout": _IDLE_SECONDS}
    parallel = Parallel(jobs, backend="loky", return_as="generator_unordered", batch_size=1, **processes)
    return parallel(delayed(_train_on_one_thread)(_pickle_with_code(task)) for task in tasks)


def train_comparison(
    search: Search, setups: Mapping[str, Setup], *, jobs: int | None, progress: bool
) -> tuple[Scores, FinalRuns]:
    """Train the trials and then the final runs that the store lacks, given the setup of each contender by its key."""
    first, trials, token = next(iter(setups.values())), search.jobs(), uuid.uuid4().hex
    rest, (_, is_taken) = first.data.held_out(search.validation), first.data.held_out_masks(search.validation)
    on_validation = {name: setup.on_validation(rest, ~is_taken.cpu().numpy()) for name, setup in setups.items()}
    methods = {}
    for job in trials[: len(trials) // len(search.tuning_seeds)]:  # an invalid value is rejected before any training
        setup = on_validation[job.contender.key]
        methods[job.contender.label] = setup.entry, setup.method_of(job)
    of_method, shared = identity.method_fields(methods), identity.shared_fields(first.build, first.data, first.loss)

    def runs_of(stage: str, planned: Sequence[Job], setups: Mapping[str, Setup], **further: int) -> list[Run]:
        keys, tasks = [], dict[str, _Task]()
        for job in planned:
            setup = setups[job.contender.key]
            config = without_folders(shared | of_method[job.contender.label] | setup.record(job) | further)
            keys.append(key(config))
            tasks[keys[-1]] = setup, job, json.loads(canonical(config))
        runs = first.store.found(tasks.keys()) if first.store else {}
        if runs:
            print(f"{stage}: {len(runs)} of {len(tasks)} runs are reused from the folder", file=sys.stderr)
        missing = [task for each, task in tasks.items() if each not in runs]
        if missing and first.store:
            first.store.check_writable()
        with bar(len(missing), "run", progress and bool(missing)) as shown:
            for run in _train_all(missing, jobs, token):
                runs[run.key] = run
                shown.update()
        return [_with_commands_name(runs[each], job) for each, job in zip(keys, planned, strict=True)]

    scores = Scores.of(search, runs_of("search", trials, on_validation, validation=search.validation))
    return scores, scores.arrange(runs_of("final runs", search.final_jobs(scores.chosen), setups))


def _with_commands_name(run: Run, job: Job) -> Run:
    """Give a run the command's name of its method, which decides its colour."""
    return replace(run, config=run.config | {"method": job.contender.method, "core": job.contender.core})
