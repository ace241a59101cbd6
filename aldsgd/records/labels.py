"""Give different labels to configurations that have the same method, by the fields in which they differ."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

from aldsgd.records.keys import key, without_folders
from aldsgd.records.runs import Run
from aldsgd.support.choices import OF_BATCHNORM, UNNORMALISED

Config = Mapping[str, Any]


def by_configuration(runs: Iterable[Run]) -> list[list[Run]]:
    """Group the runs that differ only in their seed. Each group is sorted by seed."""
    groups: dict[str, list[Run]] = {}
    for run in runs:
        groups.setdefault(key({**run.config, "seed": None}), []).append(run)
    return [sorted(group, key=lambda run: run.config.get("seed", 0)) for group in groups.values()]


def idle_fields(config: Config) -> frozenset[str]:
    """Return the fields that change no number of a run, because its built-in model has no BatchNorm."""
    return OF_BATCHNORM if config.get("model") in UNNORMALISED else frozenset()


def edit_hash(edits: Iterable[str]) -> str:
    """Return the short name of an edit, given its entries "FILE:HASH". It also names the edit's files and its patch."""
    edits = sorted(set(map(str, edits)))
    hashes = {edit.rpartition(":")[2] for edit in edits}
    return (hashes.pop() if len(hashes) == 1 else key({"edits": edits}))[:6]


def describe_field(config: Config, name: str) -> str:
    """Return a field for a label, such as "lr 0.1". A hash is shortened, and a file is named without its folder."""
    value = config[name]
    if name == "edits" and value:
        file = PurePosixPath(str(value[0]).rpartition(":")[0]).name
        return f"{f'{len(value)} edited files' if len(value) > 1 else f'edited {file}'} ({edit_hash(value)})"
    if name.endswith("_content"):
        return f"{name.removesuffix('_content')} files {str(value)[:6]}"
    if name.endswith("_source"):
        return f"{name.removesuffix('_source')} version {str(value)[:6]}"
    return f"{name} {without_folders({name: value})[name]}"


def varying_fields(configs: Iterable[Config]) -> set[str]:
    """Return the fields, except the seed, that do not have the same value in all configurations."""
    configs = list(configs)
    names = {name for config in configs for name in config} - {"seed"}
    return {name for name in names if any(config.get(name) != configs[0].get(name) for config in configs)}


def distinct_labels(labels: Sequence[str], configs: Sequence[Config]) -> list[str]:
    """Add to each repeated label the fields that distinguish its configuration."""
    groups: dict[str, list[Config]] = {}
    for label, config in zip(labels, configs, strict=True):
        groups.setdefault(label, []).append(config)
    varying = {label: varying_fields(group) for label, group in groups.items()}
    extended = []
    for label, config in zip(labels, configs, strict=True):
        fields = varying[label] - idle_fields(config) or varying[label]
        extended.append(", ".join([label, *(describe_field(config, name) for name in config if name in fields)]))
    return extended


def numbered(labels: Sequence[str]) -> list[str]:
    """Number the labels that are repeated."""
    totals, seen, result = Counter(labels), Counter[str](), []
    for label in labels:
        seen[label] += 1
        result.append(f"{label} ({seen[label]})" if totals[label] > 1 else label)
    return result


def with_edits(label: str, config: Config) -> str:
    """Add to a label which of the project's files were edited for this run, if any."""
    return f"{label}, {describe_field(config, 'edits')}" if config.get("edits") else label
