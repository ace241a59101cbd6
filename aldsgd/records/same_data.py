"""Check that runs which are averaged or paired were trained on the same data.

The key of a run names its data set, but two copies of a data set can differ, so each record also has a hash of the
samples that it was trained on. Early records have none, and are not checked.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from aldsgd.records.keys import canonical
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError

#: The fields of a configuration that select its samples.
SELECTION = (
    *("dataset", "data_content", "data_source", "train_images", "test_images", "validation", "resample"),
    *("task", "image_size", "decimal", "day_first", "sheet", "no_header"),
)
#: The fields that also matter when some workers get wrong labels.
WRONG_LABELS = (
    *("seed", "workers", "split", "split_seed", "dirichlet_alpha", "min_shard", "graph_content", "names_content"),
    *("label_noise", "noisy_workers", "fault", "faulty"),
)


def data_hash(run: Run) -> str | None:
    """Return the hash of the samples that a run was trained and evaluated on, if its record has one."""
    return run.meta.get("extra", {}).get("content", {}).get("data")


def _hashes(run: Run) -> Iterator[tuple[str, str | None]]:
    """Yield (what was hashed, hash). Runs on the same data have equal hashes of the same thing."""
    config = run.config
    fields = [*SELECTION, *(["seed"] if config.get("resample") else [])]
    if config.get("label_noise") and config.get("noisy_workers") or config.get("fault") == "flipped":
        fields += WRONG_LABELS
    yield repr([config.get(field) for field in fields]), data_hash(run)
    # This one also connects seeds that each select their own subset.
    yield str(config.get("dataset")), run.meta.get("extra", {}).get("whole_data")


def _cached_hashes(run: Run) -> tuple[tuple[str, str | None], ...]:
    """A table checks each run against many others."""
    if "data_hashes" not in vars(run):
        vars(run)["data_hashes"] = tuple(_hashes(run))
    return vars(run)["data_hashes"]


def data_conflict(runs: Iterable[Run]) -> str | None:
    """Describe two runs that name the same samples but were trained on different ones, if there are any."""
    first: dict[str, tuple[str, Run]] = {}
    for run in runs:
        for subject, content in _cached_hashes(run):
            if content:
                other_content, other = first.setdefault(subject, (content, run))
                if other_content != content:
                    return (
                        f"{_name(other)} and {_name(run)} were trained on different data: their copies of "
                        f"{run.config.get('dataset')} differ in content or order (hashes {other_content} and {content})"
                    )
    return None


def check_same_data(runs: Iterable[Run], advice: str = "keep them in separate results folders") -> None:
    """Raise ConfigError if two runs name the same samples but were trained on different ones."""
    if conflict := data_conflict(runs):
        raise ConfigError(f"{conflict}, so they cannot be averaged or paired; {advice}")


def _name(run: Run) -> str:
    return f"run {run.key} (seed {run.config.get('seed')}, in {run.file})"


def differing_settings(one: Mapping[str, Any], other: Mapping[str, Any]) -> list[str]:
    """Return the fields that keep two configurations from being two seeds of one experiment."""
    one, other = without_seed(one), without_seed(other)
    return sorted(field for field in {*one, *other} if one.get(field) != other.get(field))


def without_seed(config: Mapping[str, Any]) -> dict[str, Any]:
    """Remove the seed, what is derived from it, and the paths of files whose content is known."""
    seed = config.get("seed")
    settings = json.loads(canonical(config)) | {"seed": None}
    if settings.get("split_seed") == seed:
        settings["split_seed"] = None
    if str(settings.get("graph")).count(":") == 2:  # a random graph, such as erdos_renyi:0.5:SEED
        settings["graph"] = settings["graph"].removesuffix(f":{seed}")
    for field, content in (("graph", "graph_content"), ("times", "times_content"), ("init", "init_content")):
        if settings.get(content):
            settings[field] = None
    if settings.get("data_content"):
        name = settings["dataset"]
        settings["dataset"] = name.partition(",")[2] if name.startswith("table:") else None  # the target column
    return settings
