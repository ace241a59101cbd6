"""Decide which earlier seeds stay in the list of an experiment when a command adds new ones."""

from collections.abc import Collection, Mapping, Sequence
from itertools import product
from typing import Any

from aldsgd.records.keys import canonical, key
from aldsgd.records.same_data import data_conflict, differing_settings, without_seed
from aldsgd.records.store import RunStore

Config = Mapping[str, Any]


def fitting_seeds(
    store: RunStore,
    entries: Sequence[dict],
    earlier: Sequence[dict],
    *,
    configs: Mapping[str, Config],
    packed_keys: Collection[str],
) -> tuple[list[dict], dict[int, str]]:
    """Return the ``earlier`` entries that can share a table with ``entries``, and why each other seed cannot.

    A run whose files are damaged stays listed, so that it returns to the table when they are restored.

    Args:
        store: The runs.
        entries: The new list.
        earlier: The entries that were listed before. Those with a seed of the new list are ignored.
        configs: A configuration for each label of the new list.
        packed_keys: The keys in the experiment's packed log, even if their records are lost.
    """
    seeds = {entry["seed"] for entry in entries}
    by_seed: dict[int, list[dict]] = {}
    for entry in earlier:
        if entry["seed"] not in seeds and entry["label"] in configs:
            by_seed.setdefault(entry["seed"], []).append(entry)
    if not by_seed:
        return [], {}

    new_runs = list(store.found({entry["key"] for entry in entries}).values())
    runs = store.found({entry["key"] for own in by_seed.values() for entry in own})
    stored = store.stored_keys() | set(packed_keys)
    conditions = {entry["label"]: entry.get("condition") for entry in entries}
    kept, left_out = [], {}
    for seed, own in by_seed.items():
        readable = [(runs[entry["key"]], configs[entry["label"]]) for entry in own if entry["key"] in runs]
        damaged = [entry for entry in own if entry["key"] in stored and entry["key"] not in runs]
        if differing := {field for run, config in readable for field in differing_settings(run.config, config)}:
            left_out[seed] = f"trained with other settings ({', '.join(sorted(differing))})"
        elif any(entry["key"] not in _keys_with_seed(configs[entry["label"]], seed) for entry in damaged):
            left_out[seed] = "trained with other settings"
        elif data_conflict([*new_runs, *(run for run, _ in readable)]):
            left_out[seed] = "trained with different data"
        else:
            present = [entry for entry in own if entry["key"] in stored]
            kept += [entry | {"condition": conditions[entry["label"]]} for entry in present]
            if len(present) < len(own):
                left_out[seed] = "as far as its runs are missing"
    return kept, left_out


def entries_from_runs(store: RunStore, configs: Mapping[str, Config]) -> list[dict]:
    """Return an entry for every stored run that differs from the configuration of a label only in its seed."""
    by_settings: dict[str, dict[int, str]] = {}
    for run in store.runs():
        by_settings.setdefault(canonical(without_seed(run.config)), {})[run.config.get("seed", 0)] = run.key
    return [
        {"label": label, "seed": seed, "key": run_key}
        for label, config in configs.items()
        for seed, run_key in by_settings.get(canonical(without_seed(config)), {}).items()
    ]


def _keys_with_seed(config: Config, seed: int) -> set[str]:
    """Return the keys that a configuration can have with another seed. The split and a random graph may follow it."""
    own = config.get("seed")
    splits: list[dict] = [{}, {"split_seed": seed}] if config.get("split_seed") == own else [{}]
    graphs: list[dict] = [{}]
    if str(config.get("graph")).endswith(f":{own}"):
        graphs.append({"graph": config["graph"].removesuffix(f":{own}") + f":{seed}"})
    return {key({**config, "seed": seed, **split, **graph}) for split, graph in product(splits, graphs)}
