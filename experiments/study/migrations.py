"""Read the files in ``changed_settings/`` of version 0.8, which hold a command's changes instead of its runs."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from aldsgd.records.store import RunStore
from aldsgd.support.as_python import tuples
from aldsgd.support.errors import ConfigError, plain
from experiments.shared.trials import Trial
from experiments.study.catalogue import default_folder, studies_of
from experiments.study.changing import with_options
from experiments.study.definition import Study
from experiments.study.fields import Record, agree
from experiments.study.lookup import load_rows
from experiments.study.overrides import Overrides, shareable
from experiments.study.results import Results
from experiments.study.stored_trials import RecordedConfig, store_trials
from experiments.study.sweep import make_sweep, store_sweep


def _read_overrides(fields: Mapping[str, Any]) -> Overrides:
    options = fields["method_options"].items()  # JSON has no tuples
    with_tuples = {name: tuple(value) if isinstance(value, list) else value for name, value in options}
    return Overrides(**{**fields, "method_options": with_tuples})


def _settings(record: Record) -> dict[str, Any]:
    """Return a record without its seed and its hashes, and with tuples for lists."""
    ignored = ("seed", "_source", "_content")
    return {name: tuples(value) for name, value in record.items() if not name.endswith(ignored)}


def _only_match(trial: Trial, matches: Sequence[Record]) -> list[Trial]:
    """Return the trial with the configuration of the matching runs. Nothing is guessed if they have several."""
    configs = {config.key: config for config in (RecordedConfig(record).but(seed=0) for record in matches)}
    return [replace(trial, config=configs.popitem()[1])] if len(configs) == 1 else []


def _trials(study: Study, fields: Mapping[str, Any], overrides: Overrides, records: Sequence[Record]) -> list[Trial]:
    """Return the rows of a table. The key of a run with a user's code needs an import, so its fields identify it."""
    custom = [name for name in overrides.methods or () if ":" in name]
    if not custom and ":" not in f"{overrides.model}{overrides.dataset}":
        return [trial for trial, _ in study.plan(fields["preset"], overrides=overrides, link=fields["link"])]
    methods = overrides.methods and [
        *(name for name in overrides.methods if name not in custom),
        *["dpsgd"] * bool(custom),
    ]
    built_in = replace(overrides, methods=methods, method_options={})
    stored, trials = [(record, _settings(record)) for record in records], []
    options = overrides.method_options
    for trial, _ in study.plan(fields["preset"], overrides=built_in, link=fields["link"]):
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
    """Return the fields that today's version would have stored. Raises ConfigError if the script no longer exists."""
    if not (studies := studies_of(fields["script"])):
        raise ConfigError(f"there is no script {plain(fields['script'])}")
    study, preset = studies[0], fields["preset"]
    seeds = fields["seeds"] or study.seeds[preset]
    folders: list[Path | str] = [folder, *([default_folder([study], preset)] if fields["uses_recorded_runs"] else [])]
    records = [run.config for run in RunStore(folder).runs()]

    def load(overrides: Overrides, records: Sequence[Record]) -> Results:
        trials = _trials(study, fields, overrides, records)
        return Results(preset, load_rows([(trial, seeds) for trial in trials], folders))

    overrides = _read_overrides(fields["overrides"])
    changed, sweeps = load(overrides, records), []
    for default in map(_read_overrides, fields["defaults"]):
        # The defaults of a user's method are not known without importing it.
        is_known = default.method_options == overrides.method_options or ":" not in "".join(overrides.methods or ())
        taken = [] if is_known else [_settings(row.record) for row in changed.rows if ":" in row.config.method]
        sweep = make_sweep(load(default, [record for record in records if _settings(record) not in taken]), [changed])
        sweeps += [sweep if is_known else replace(sweep, reference="other value")] if sweep.series else []
    return {
        **fields,
        "changes": [
            *overrides.flags(**shareable(overrides.values())),
            *(["--link", fields["link"]] if fields["link"] else []),
        ],
        "change_note": overrides.describe(),
        "seeds": seeds,
        "points": [store_trials(changed)],
        "comparisons": [*map(store_sweep, sweeps[:1])],
    }
