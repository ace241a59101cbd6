"""Read runs into one tidy pandas DataFrame, with a row for each run, epoch and worker."""

from collections.abc import Sequence
from difflib import get_close_matches
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aldsgd.records.keys import without_folders
from aldsgd.records.labels import by_configuration, distinct_labels, numbered, with_edits
from aldsgd.records.listings import Listed, MissingRuns, load_experiment
from aldsgd.records.log_files import BUNDLED, default_preset, log_files
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run, parse_numbers
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import tuples
from aldsgd.support.commands import EXTENDED, find
from aldsgd.support.errors import ConfigError, amount, package

if TYPE_CHECKING:
    import pandas as pd


def read_results(folder: str | Path, experiment: str | None = None, **fields: Any) -> "pd.DataFrame":
    """Read the complete runs of a results folder into one tidy DataFrame, like ``Result.frame``.

    Each evaluated epoch of a run has a row per worker, and a summary row whose ``worker`` is missing. The columns are
    ``label``, ``seed`` and ``key``, those of the log (``results/FORMAT.md``), and the fields of the configuration. Runs
    have the same label only if they differ in nothing but the seed. Nothing that the folder names is imported.

    Args:
        folder: The results folder, such as "my_results".
        experiment: Read only the runs of this experiment's table, as "NAME" or "NAME.PRESET", with their labels there.
        **fields: Read only the runs whose records have these values, such as ``method="dpsgd"``.

    Raises:
        ConfigError: No run fits, a run of the experiment is missing, or seeds were trained on different data.
    """
    return tidy_frame(labelled_runs(folder, experiment, fields))


def labelled_runs(folder: str | Path, experiment: str | None, fields: dict[str, Any]) -> list[tuple[str, Run]]:
    """Return the (label, run) that ``read_results`` reads."""
    if experiment is None:
        runs = RunStore(folder).runs()
        entries = _labelled([run for run in runs if _fits(run, fields)])
    else:
        listed = _runs_of_experiment(folder, experiment)
        runs, entries = [run for *_, run in listed], [(label, run) for label, _, run in listed if _fits(run, fields)]
    if not runs:
        raise ConfigError(f"{folder} has no complete run: {instead(folder, 'name the folder that training wrote')}")
    if not entries:
        known = {name for run in runs for name in run.config}
        similar = [match for name in fields.keys() - known for match in get_close_matches(name, known, 1)]
        wanted = ", ".join(f"{name}={value!r}" for name, value in fields.items())
        raise ConfigError(f"no run in {folder} has {wanted}" + (f"; did you mean {similar[0]}?" if similar else ""))
    return entries


def _runs_of_experiment(folder: str | Path, experiment: str) -> list[Listed]:
    """Return the runs of an experiment's log, or else of its stored list."""
    name, dot, preset = experiment.partition(".")
    script = find(name)
    if script and name != script.name + EXTENDED:
        name, files = script.lists[0], log_files(folder, script.name)
        if preset in files or (files and not preset):
            return _runs_of_log(folder, files, preset, full_size_first=len(script.readme_presets) > 1)
    return load_experiment(folder, name + dot + preset)


def _runs_of_log(folder: str | Path, files: dict[str, Path], preset: str, *, full_size_first: bool) -> list[Listed]:
    from aldsgd.logs import BLOCK, RUN, read_log  # training needs no pandas

    read = cache(lambda preset: read_log(files[preset]))
    preset = preset or default_preset(files, lambda preset: read(preset).coverage.iloc[0], full_size_first)
    rows = read(preset).drop_duplicates(RUN)
    runs = RunStore(BUNDLED).found(set(rows.key[rows.borrowed])) | RunStore(folder).found(set(rows.key))
    if lost := set(rows.key) - runs.keys():
        raise MissingRuns(
            f"{folder} lacks {amount(len(lost), 'run')} of {files[preset].name}, such as {min(lost)}: "
            + instead(folder, "read that file with pandas, or let the experiment's script write it again")
        )
    # A method's name is unique only within its block.
    blocks = rows[[name for name in BLOCK if rows[name].nunique() > 1]].to_numpy()
    labels = [
        f"{name} ({', '.join(block)})" if len(block) else name for name, block in zip(rows.method, blocks, strict=True)
    ]
    return [(label, seed, runs[key]) for label, seed, key in zip(labels, rows.seed, rows.key, strict=True)]


def tidy_frame(entries: Sequence[tuple[str, Run]]) -> "pd.DataFrame":
    """Return the frame that ``read_results`` describes, for some (label, run)."""
    pandas = package("pandas", "a frame of runs")
    texts = [run.text.partition("\n") for _, run in entries]
    # Parsing the runs one by one would take many times as long.
    logs = [
        pandas.DataFrame(parse_numbers("".join(body for *_, body in alike)), columns=head.split(","))
        for head, alike in groupby(texts, key=lambda parts: parts[0])
    ]
    log = pandas.concat(logs, ignore_index=True).astype({"epoch": "int64", "step": "Int64", "worker": "Int64"})
    taken = {"label", "key", *log.columns}
    lines = [
        {"label": label, "seed": run.config.get("seed", 0), "key": run.key}
        | {
            name: tuples(value)
            for name, value in sorted(without_folders(run.config).items())
            if value is not None and name not in taken
        }
        for label, run in entries
    ]
    about = pandas.DataFrame(lines)
    about = about.loc[about.index.repeat([body.count("\n") for *_, body in texts])].reset_index(drop=True)
    return pandas.concat([about.iloc[:, :3], log, about.iloc[:, 3:]], axis=1)


def _fits(run: Run, fields: dict[str, Any]) -> bool:
    return all(tuples(run.config.get(name)) == tuples(value) for name, value in fields.items())


def _labelled(runs: Sequence[Run]) -> list[tuple[str, Run]]:
    groups = by_configuration(runs)
    for group in groups:
        check_same_data(group)
    firsts = [group[0] for group in groups]
    methods = [with_edits(run.meta.get("extra", {}).get("label") or run.config["method"], run.config) for run in firsts]
    labels = numbered(distinct_labels(methods, [run.config for run in firsts]))
    return [(label, run) for label, group in zip(labels, groups, strict=True) for run in group]
