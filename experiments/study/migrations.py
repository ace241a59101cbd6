"""Read the files in ``changed_settings/`` of version 0.8, which hold a command's changes instead of its runs."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from aldsgd.records.store import RunStore
from aldsgd.support.as_python import tuples
from aldsgd.support.errors import ConfigError, plain
from aldsgd.tables.words import shareable
from experiments.shared.trials import Plan, Trial
from experiments.study.catalogue import study_named
from experiments.study.changing import with_options
from experiments.study.definition import Study
from experiments.study.fields import Record, agree
from experiments.study.overrides import Overrides, as_flags, describe
from experiments.study.stored_trials import RecordedConfig
from experiments.study.sweep import make_sweep


def _flatten(stored: Mapping[str, Any]) -> Overrides:
    """Return the overrides that version 0.8 stored by kind, with None for what was not changed."""
    overrides = {name: stored[name] for name in ("methods", "dataset", "model", "epochs", "lr") if stored[name]}
    overrides |= stored["coefficients"] | stored["settings"] | stored["method_options"]
    return {name: tuples(value) for name, value in overrides.items()}


def _settings(record: Record) -> dict[str, Any]:
    """Return a record without its seed and its hashes, and with tuples for lists."""
    ignored = ("seed", "_source", "_content")
    return {name: tuples(value) for name, value in record.items() if not name.endswith(ignored)}


def _only_match(trial: Trial, matches: Sequence[Record]) -> list[Trial]:
    """Return the trial with the configuration of the matching runs. Nothing is guessed if they have several."""
    configs = {config.key: config for config in (RecordedConfig(record).but(seed=0) for record in matches)}
    return [replace(trial, config=configs.popitem()[1])] if len(configs) == 1 else []


def _trials(study: Study, fields: Mapping[str, Any], changes: Record, records: Sequence[Record]) -> list[Trial]:
    """Return the rows of a table. The key of a run with a user's code needs an import, so its fields identify it."""
    plan = partial(study.plan, fields["preset"], link=fields["link"])
    methods = changes["methods"] or []
    custom = [name for name in methods if ":" in name]
    if not custom and ":" not in f"{changes['model']}{changes['dataset']}":
        return [trial for trial, _ in plan(overrides=_flatten(changes))]
    built_in = ["dpsgd" if name in custom else name for name in methods]
    stored, trials = [(record, _settings(record)) for record in records], []
    options = {name: tuples(value) for name, value in changes["method_options"].items()}
    for trial, _ in plan(overrides=_flatten({**changes, "methods": built_in, "method_options": {}})):
        config = trial.config.but(model="mlp", dataset="digits")
        config = with_options(config, options) if config.method not in ("aldsgd", "matcha") else config
        wanted = _settings(config.record() | {"model": trial.config.model, "dataset": trial.config.dataset})
        trials += _only_match(trial, [record for record, settings in stored if settings == wanted])
        for method in custom if config.method == "dpsgd" else ():
            matches = [
                record
                for record, settings in stored
                if {"method": method, **options}.items() <= settings.items()
                and agree(wanted, settings)
                and (not record["graph"] or record["graphs"] == config.graphs)
            ]
            trials += _only_match(replace(trial, label=method.rpartition(":")[2], baseline=trial.label), matches)
    return trials


def migrate_changed_settings(fields: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Return the fields of a ``ChangedExperiment``. Raises ConfigError if the script no longer exists."""
    if not (study := study_named(fields["script"])).seeds:
        raise ConfigError(f"there is no script {plain(fields['script'])}")
    preset = fields["preset"]
    seeds = fields["seeds"] or study.seeds[preset]
    records = [run.config for run in RunStore(folder).runs()]

    def load(changes: Record, records: Sequence[Record]) -> Plan:
        return [(trial, seeds) for trial in _trials(study, fields, changes, records)]

    changes, overrides = fields["overrides"], _flatten(fields["overrides"])
    changed, sweeps = load(changes, records), []
    for default in fields["defaults"]:
        # The defaults of a user's method are not known without importing it.
        is_known = default["method_options"] == changes["method_options"] or ":" not in str(changes["methods"])
        taken = (
            [] if is_known else [_settings(trial.config.record()) for trial, _ in changed if ":" in trial.config.method]
        )
        others = load(default, [record for record in records if _settings(record) not in taken])
        sweeps.append(make_sweep(others, [changed], reference="default" if is_known else "other value"))
    return {
        **fields,
        "changes": as_flags(shareable(overrides) | ({"link": fields["link"]} if fields["link"] else {})),
        "change_note": describe(overrides),
        "seeds": seeds,
        "points": [changed],
        "comparisons": sweeps,
    }
