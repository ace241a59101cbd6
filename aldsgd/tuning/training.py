"""Train the runs of a comparison with ``train``, so that they may use any objects of the calling program."""

import hashlib
import json
import sys
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import nn

import aldsgd.baselines.discovery as discovery
from aldsgd.data.datasets import Data
from aldsgd.data.shards import checked_shards, divide
from aldsgd.data.tasks import Loss
from aldsgd.engines.threaded import torch_threads
from aldsgd.graphs import Topology
from aldsgd.method.algorithm import Algorithm, names_of
from aldsgd.method.catalogue import Method, Setting
from aldsgd.records.keys import canonical, key, stem, without_folders
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import digest
from aldsgd.support.errors import ConfigError
from aldsgd.training.recording import ALWAYS, environment_of
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train
from aldsgd.training.watching import bar
from aldsgd.tuning.identity import Identities
from aldsgd.tuning.planning import OF_ONE_METHOD
from aldsgd.tuning.processes import Call, results_of, started_pool
from aldsgd.tuning.search import DIVERGENCE_WARNINGS, FinalRuns, Job, Scores, Search
from aldsgd.workers.optimizer import factor
from aldsgd.workers.virtual_workers import drawing


class _Trained(NamedTuple):
    """A finished run, its warnings, the path and the hash of each file that it has read, and whether rank 0 has it."""

    run: Run
    warnings: list[tuple[str, Any]]
    files: set[tuple[str, str]]
    is_first_rank: bool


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

    def settings_of(self, job: Job) -> dict[str, Any]:
        own = {name: value for name, value in job.options.items() if name in OF_ONE_METHOD}
        return {**self.settings, **own, "seed": job.seed}

    def method_of(self, job: Job, seed: int) -> Algorithm:
        """Return the method of a run with this seed for its random numbers, as a command builds it."""
        settings, workers = Settings(**self.settings_of(job)), self.graphs[0].n
        _, steps = divide(self.data, workers, settings, names_of(self.graphs))
        setting = Setting(
            workers=workers,
            seed=seed,
            steps_per_epoch=steps,
            disconnected=self.allow_disconnected,
            epochs=settings.epochs,
            rate=lambda: partial(factor, replace(settings, seed=seed), steps),
            loaded=self.graphs,
        )
        parts = discovery.nested_methods(self.entry, job.options, None)
        with drawing("own method", seed):
            return discovery.build_nested(parts, setting)

    def record(self, job: Job) -> dict[str, Any]:
        """Return the settings, the graphs and the method's options that a run's record keeps."""
        settings, usual = vars(Settings(**self.settings_of(job))), vars(Settings())
        values = {name: value for name, value in settings.items() if name in (*ALWAYS, "split") or value != usual[name]}
        parts = discovery.nested_methods(self.entry, job.options, None)
        values |= {f"option_{name}": value for _, chosen in parts for name, value in chosen.used().items()}
        values |= {"workers": self.graphs[0].n, "graph": None, "graphs": 1}
        if parts[-1][0].graph:
            values["graph"], values["graphs"] = self.graphs[0].name.removesuffix(":A"), len(self.graphs)
            values["graph_content"] = digest(repr([(graph.matchings, graph.workers) for graph in self.graphs]))
        return {name: values[name] for name in values if name not in ("device", "engine")}

    def on_validation(self, rest: Data, is_taken: torch.Tensor) -> "Setup":
        """Return the setup of the trials. The held-out samples leave a user's partition, and the others stay."""
        if isinstance(split := self.settings.get("split", ""), str):
            return replace(self, data=rest)
        is_kept = ~is_taken.cpu().numpy()
        shards, new_index = checked_shards(split, len(is_kept), self.graphs[0].n), np.cumsum(is_kept) - 1
        split = [new_index[shard[is_kept[shard]]] for shard in shards]
        return replace(self, data=rest, settings={**self.settings, "split": split})

    def call(self, job: Job, config: dict[str, Any], method: Algorithm, jobs: int | None) -> Call:
        """Return the training of a run as a call. ``method`` has the code of its method."""
        name = f"{'the trial' if 'validation' in config else 'the final run of'} {job.name}, seed {job.seed}"
        objects = method, self.entry.build, self.build, self.loss, dict(self.settings), job.options
        return Call(name, partial(self._train, job, config, name, jobs), objects)

    def _train(self, job: Job, config: dict[str, Any], name: str, jobs: int | None) -> _Trained:
        """Train a run. The result holds no models."""
        threads = torch_threads(1) if jobs else nullcontext()  # their number decides the rounding
        try:
            with threads, warnings.catch_warnings(record=True, action="default") as caught:
                warnings.filterwarnings("ignore", DIVERGENCE_WARNINGS)
                method = self.method_of(job, job.seed)
                result = train(method, self.build, self.data, loss=self.loss, **self.settings_of(job))
        except ConfigError as error:
            raise ConfigError(f"{error} (in {name})") from error
        except Exception as error:
            error.add_note(f"in {name}")
            raise
        assert result.trainer is not None
        run = result.as_run(job.contender.label)
        checksum = hashlib.sha256(run.text.encode()).hexdigest()
        meta = {"environment": environment_of(result.trainer), **run.meta, "csv_sha256": checksum}
        files = {file for reach in result.trainer.reaches.values() for file in reach.files.items()}
        warned = [(str(each.message), each.category) for each in caught or ()]
        return _Trained(replace(run, config=config, meta=meta), warned, files, result.average is not None)


def train_comparison(
    search: Search, setups: Mapping[str, Setup], store: RunStore | None, *, jobs: int | None, progress: bool
) -> tuple[Scores, FinalRuns]:
    """Train the trials and then the final runs that the store lacks, given the setup of each contender by its key."""
    first, known = next(iter(setups.values())), Identities()
    warn_once, say_once = cache(partial(warnings.warn, stacklevel=5)), cache(partial(print, file=sys.stderr))

    def calls_of(planned: Sequence[Job], setups: Mapping[str, Setup], **further: int) -> Iterator[tuple[str, Call]]:
        """Yield the key and the call of each run. Its method is built, so an invalid value is rejected now."""
        with torch_threads(1), warnings.catch_warnings(action="ignore"):  # the runs give the warnings
            of_trial = dict[object, Any]()
            trials = [(job.contender.key, job.contender.points.index(job.point)) for job in planned]
            for trial, job in dict(zip(trials, planned, strict=True)).items():  # its seeds are one configuration
                method = (setup := setups[job.contender.key]).method_of(job, seed=0)
                of_trial[trial] = (
                    setup,
                    method,
                    known.of_method(setup.entry, method) | known.of_values(setup.record(job)),
                )
            shared = known.of_problem(first.build, first.data, first.loss) | further
        for job, (setup, method, fields) in zip(planned, map(of_trial.__getitem__, trials), strict=True):
            config = json.loads(canonical(without_folders(shared | fields | {"seed": job.seed})))
            yield key(config), setup.call(job, config, method, jobs)

    def keep(trained: _Trained) -> Run:
        run = trained.run
        for warning in trained.warnings:
            warn_once(*warning)
        if unforeseen := sorted(trained.files - known.files):
            run = replace(run, config=run.config | {"inputs_source": digest(repr([each for _, each in unforeseen]))})
        run = replace(run, stem=stem(run.config))
        if store and unforeseen:
            say_once(
                f"runs that read {unforeseen[0][0]} cannot be reused: it was not known, or differed, at their start"
            )
        return replace(run, file=store.add(run)) if store and trained.is_first_rank else run

    def runs_of(stage: str, planned: Sequence[Job], setups: Mapping[str, Setup], **further: int) -> list[Run]:
        calls = dict(keyed := list(calls_of(planned, setups, **further)))
        runs = store.found(calls.keys()) if store else {}
        if runs:
            print(f"{stage}: {len(runs)} of {len(calls)} runs are reused from the folder", file=sys.stderr)
        if store and known.unknown:
            say_once(f"runs that can reach {known.unknown[0]} are always retrained, since it cannot be hashed")
        missing = [call for each, call in calls.items() if each not in runs]
        if missing and store:
            store.check_writable()
        with bar(len(missing), "run", progress and bool(missing)) as shown:
            for trained in results_of(missing, pool) if pool else (call.function() for call in missing):
                runs[key(trained.run.config)] = keep(trained)
                shown.update()
        return [_with_commands_name(runs[each], job) for (each, _), job in zip(keyed, planned, strict=True)]

    count = search.validation
    distinct = {id(setup.data): setup.data for setup in setups.values()}  # the problems usually share theirs
    parts = {i: (data.held_out(count), data.held_out_masks(count)[1]) for i, data in distinct.items()}
    on_validation = {name: setup.on_validation(*parts[id(setup.data)]) for name, setup in setups.items()}
    with started_pool(jobs) if jobs and jobs > 1 else nullcontext() as pool:  # it starts while the runs are planned
        scores = Scores.of(search, runs_of("search", search.jobs(), on_validation, validation=count))
        return scores, scores.arrange(runs_of("final runs", search.final_jobs(scores.chosen), setups))


def _with_commands_name(run: Run, job: Job) -> Run:
    """Give a run the command's name of its method, which decides its colour."""
    return replace(run, config=run.config | {"method": job.contender.method, "core": job.contender.core})
