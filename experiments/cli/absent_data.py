"""Train on the datasets that are there when a script needs several, such as CIFAR-10 and CIFAR-100."""

import os
import re
import warnings
from collections.abc import Sequence
from pathlib import Path

from aldsgd.support.errors import ConfigError, amount
from experiments.running.options import Execution, launched
from experiments.study.lookup import Planned, find_runs
from experiments.study.overrides import LARGE_IMAGE_SETS


def is_absent_data(error: ConfigError) -> bool:
    return re.match(r"no \S+ data in ", str(error)) is not None


def check_data_folder(entries: Sequence[Planned], execution: Execution) -> None:
    """Raise ConfigError if every dataset has runs to train from a data folder that does not exist.

    This needs no torch, so it can precede the estimate of time. Several processes leave the error to the runner, which
    ends all of them together.
    """
    folder = execution.data or os.environ.get("ALDSGD_DATA") or "data"
    if execution.download or launched() > 1 or Path(folder).expanduser().exists():
        return
    configs = [config for _, _, config in entries]
    runs = find_runs(configs, [str(execution.results)])
    needed = {config.dataset for config, run in zip(configs, runs, strict=True) if run is None}
    if configs and all(config.dataset in needed and config.dataset in LARGE_IMAGE_SETS for config in configs):
        raise ConfigError(
            f"no {configs[0].dataset} data in {folder}: the folder does not exist; add --download to create "
            "it, or name another folder with --data"
        )


def without_absent_datasets(entries: Sequence[Planned], execution: Execution) -> list[Planned]:
    """Drop the missing runs whose dataset cannot be loaded, with one warning per dataset.

    If that is the case for every dataset, nothing is dropped, so that the runner reports the error.
    """
    datasets = {config.dataset for _, _, config in entries}
    if len(datasets) < 2 or execution.download:
        return list(entries)
    from experiments.running.samples import samples_of  # only here, since it loads torch

    runs = find_runs([config for _, _, config in entries], [str(execution.results)])
    missing = [config for (_, _, config), run in zip(entries, runs, strict=True) if run is None]
    errors = {}
    for dataset, config in {config.dataset: config for config in missing}.items():
        try:
            samples_of(config, execution)
        except ConfigError as error:
            errors[dataset] = error
    if set(errors) == datasets:
        return list(entries)
    for dataset, reason in errors.items():
        count = sum(config.dataset == dataset for config in missing)
        warnings.warn(f"skipping {amount(count, 'run')} on {dataset}: {reason}", stacklevel=2)
    return [
        entry for entry, run in zip(entries, runs, strict=True) if run is not None or entry[2].dataset not in errors
    ]
