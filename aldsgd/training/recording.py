"""Turn a run that was trained in Python into a record like those that the commands store."""

import sys
from collections.abc import Mapping, Sequence
from dataclasses import asdict, fields, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch

from aldsgd.data.catalogue import DATASETS
from aldsgd.data.datasets import content_hash
from aldsgd.engines.threaded import torch_threads
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.changes import named_arguments
from aldsgd.records.keys import key, stem, without_folders
from aldsgd.records.labels import by_configuration
from aldsgd.records.provenance import environment
from aldsgd.records.runs import Run, method_columns
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS, AlreadyComplete, columns, lines_of
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError
from aldsgd.training.fingerprint import Reach, edits_of
from aldsgd.training.options import TrainingOptions
from aldsgd.training.resuming.identity import ADDRESS, options_of
from aldsgd.training.settings import Settings
from aldsgd.training.worker_log import describe_graph

if TYPE_CHECKING:
    import aldsgd

#: Settings that a record has even at their default.
ALWAYS = ("epochs", "batch", "lr", "weight_decay", "seed")


@torch_threads(1)
def as_run(rows: Sequence[dict], trainer: "aldsgd.Trainer", *, name: str | None, model: str | None) -> Run:
    """Return a finished run in the form in which a results folder stores it.

    Args:
        rows: The log.
        name: The label in tables; by default the class of the method.
        model: The name of a built-in model, if it is one.
    """
    history, settings, samples, workers = trainer.history, trainer.settings, trainer.samples, trainer.workers
    assert history is not None
    method, reaches = history.first, _custom_parts(trainer, has_named_model=model is not None)
    fingerprint = {part: reach.without_seed(settings.seed) for part, reach in reaches.items()}
    if not name and not isinstance(settings.split, str):  # runs with a name may draw their own split for each seed
        fingerprint["split"] = digest(repr(samples.recorded_shards()))
    name = type(method).__name__ if name is None else name
    if not isinstance(name, str) or not name.strip():
        raise ConfigError(f"the name of a run must be a text that is not empty, not {name!r}")
    data = content_hash(samples.data)
    config = {
        "dataset": samples.data.name,
        **({} if samples.data.name in DATASETS else {"data_content": data}),
        "model": model or type(workers.modules[0]).__name__,
        "workers": workers.n,
        # No command has a method of this name, so none can take the run for one of its own.
        "method": f"python:{name}",
        **_method_fields(method, settings.seed),
        **({"method_changes": history.changes} if history.changes else {}),
        **_setting_fields(settings),
    }
    config = without_folders(config) | {f"{part}_source": value for part, value in fingerprint.items()}
    extra = {
        "label": name,
        "engine": workers.engine,
        "parameters": workers.parameters.shape[1],
        "more_is_better": dict(samples.task.metrics),
        "steps_per_epoch": samples.steps,
        "content": {"data": data},
        "diverged": trainer.diverged,
        "fingerprint": fingerprint,
        **({"reach": {part: each.describe(settings.seed) for part, each in reaches.items()}} if reaches else {}),
        "arguments": [name for name, _ in named_arguments(method)],
        **describe_graph(method),
        **trainer.threads.note(),
    }
    names = columns(tuple(samples.task.metrics), settings.also, "virtual_s" in rows[-1], method_columns(rows[0]))
    text = "\n".join([",".join(names), *lines_of(rows, names), ""])
    return Run(config, {"extra": extra}, Path(f"{stem(config)}.csv"), stem(config), text)


def _custom_parts(trainer: "aldsgd.Trainer", *, has_named_model: bool) -> dict[str, Reach]:
    """Return the parts of a run that its other fields do not describe."""
    reaches, model = dict(trainer.reaches), trainer.workers.modules[0]
    shapes = [(tuple(tensor.shape), tensor.requires_grad) for tensor in model.parameters()]
    reaches["model"].derived["/layers"] = ADDRESS.sub("", repr([model, shapes]))
    reaches["method"].given["/edits"] = repr(edited := edits_of(trainer.data.name))
    is_known = {"model": has_named_model, "method": reaches["method"].is_built_in and not edited}
    return {part: reach for part, reach in reaches.items() if not is_known.get(part)}


def environment_of(trainer: "aldsgd.Trainer") -> dict[str, Any]:
    """Return the versions, the hardware and the commit with which a run was trained."""
    gpu = torch.cuda.get_device_name(device) if (device := trainer.workers.device).type == "cuda" else None
    return environment(gpu, trainer.threads.count)


def store_run(run: Run, rows: list[dict], store: RunStore, trainer: "aldsgd.Trainer") -> Path:
    """Write a run from ``as_run`` into a results folder, and return its CSV. A stored run is never replaced."""
    if trainer.network.rank > 0:  # every rank runs the user's script, and rank 0 writes
        return store.folder / run.file
    assert trainer.history is not None
    reaches = {part: trainer.reaches[part] for part in run.meta["extra"].get("reach", ())}
    for unknown in [each for reach in reaches.values() for each in reach.unknown][:1]:
        print(f"this run joins no other seeds: it can reach {unknown}, which cannot be hashed", file=sys.stderr)
    stored_runs = list(store.runs())
    run = _with_other_seeds(_without_new_options(run, stored_runs, trainer.history.first), stored_runs, reaches)
    layout = run.metrics, run.config.get("also", ()), "virtual_s" in run.final, method_columns(rows[0])
    try:
        with store.writer(run.config, environment_of(trainer), *layout) as writer:
            writer.append(rows)
            return writer.finish(run.meta["extra"]).file
    except AlreadyComplete as error:
        stored = error.run
    if _repeatable_cells(stored) != _repeatable_cells(run):
        raise ConfigError(
            f"{stored.file} holds a run with the same name, settings and seed, but other numbers: give this one "
            "another name"
        )
    return stored.file


def _without_new_options(run: Run, stored_runs: list[Run], method: Algorithm) -> Run:
    """Let a run join the seeds that were saved before its method got an argument, if that has its default."""
    defaults = {option.name for option in options_of("method", method) if option.usual}
    defaults &= set(run.meta["extra"]["arguments"])
    for stored in stored_runs:
        known = stored.meta.get("extra", {}).get("arguments", defaults)
        new = {name.replace(".", "_") for name in defaults.difference(known)}
        config = {name: value for name, value in run.config.items() if name not in new}
        if new and key(config | {"seed": None}) == key(stored.config | {"seed": None}):
            return replace(run, config=config)
    return run


def _with_other_seeds(run: Run, stored_runs: list[Run], reaches: dict[str, Reach]) -> Run:
    """Give a run the hashes of the stored configuration of which it is another seed, and those of no other one."""

    def with_hashes(hashes: Mapping[str, str]) -> Run:
        own = {part: hashes.get(part) for part in reaches}
        extra = run.meta["extra"] | {"fingerprint": run.meta["extra"]["fingerprint"] | own}
        return replace(run, config=run.config | {f"{part}_source": own[part] for part in own}, meta={"extra": extra})

    def is_grouped(new: Run, stored: Run) -> bool:
        return key(new.config | {"seed": None}) == key(stored.config | {"seed": None})

    def is_seed(stored: Run) -> bool:
        described, seeds = stored.meta["extra"].get("reach", {}), (run.config["seed"], stored.config["seed"])
        return all(reach.is_other_seed(described.get(part, {}), *seeds) for part, reach in reaches.items())

    for seeds in by_configuration(stored_runs) if reaches else ():
        joined = with_hashes(seeds[0].meta.get("extra", {}).get("fingerprint", {}))
        if is_grouped(joined, seeds[0]) and all(map(is_seed, seeds)):
            return joined
    is_taken = any(is_grouped(run, stored) for stored in stored_runs)
    return with_hashes({part: reach.exact() for part, reach in reaches.items()}) if is_taken else run


def _repeatable_cells(run: Run) -> list[list[str]]:
    """Return the cells of a log without the clocks, and without the method's columns, which older runs lack."""
    lines = [line.split(",") for line in run.text.splitlines()]
    ignored = {*CLOCK_COLUMNS, *method_columns(lines[0])}
    return [[cell for name, cell in zip(lines[0], line, strict=True) if name not in ignored] for line in lines]


def _method_fields(method: Algorithm, seed: int) -> dict[str, Any]:
    """Return the graph and the arguments of the method, such as ``method_p1``, without a seed that is the run's."""
    graphs = next((each.graphs for each in nested(method) if hasattr(each, "graphs")), ())
    found: dict[str, Any] = {"graph": None, "graphs": 1}
    if isinstance(graphs, tuple) and graphs:
        found = {"graph": str(getattr(graphs[0], "name", "custom")).removesuffix(":A"), "graphs": len(graphs)}
    # Nobody has given these seeds, and their methods draw no random numbers.
    methods = [("method", method), *named_arguments(method)]
    unused_seeds = {f"{name}.seed" for name, each in methods if getattr(each, "run_seed", 0) is None}
    for option in options_of("method", method):
        is_runs_seed = option.name.endswith(".seed") and (option.usual or option.value == seed)
        if option.value is not None and not is_runs_seed and option.name not in unused_seeds:
            found["method_class" if option.name == "method" else option.name.replace(".", "_")] = option.value
    return found


def _setting_fields(settings: Settings) -> dict[str, Any]:
    """Return the settings that differ from their defaults. A function or a list of shards is known only by its kind."""
    found = asdict(settings.link)
    if settings.clock is not None:
        found |= {"virtual": True} | {name: plain(value) for name, value in asdict(settings.clock).items()}
    for field in fields(TrainingOptions):
        value = getattr(settings, field.name)
        if callable(value):
            found[field.name] = getattr(value, "__name__", "custom")
        elif field.name == "split" and not isinstance(value, str):
            found[field.name] = "custom"
        elif field.name in ALWAYS or value != field.default:
            found[field.name] = value
    return {name: value for name, value in found.items() if value is not ...}
