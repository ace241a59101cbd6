"""The samples that a run trains on, loaded once for all runs that have the same."""

import re
import warnings
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import lru_cache

from aldsgd.data.catalogue import IMAGE_SETS
from aldsgd.data.datasets import Data, content_hash, load
from aldsgd.files.data_names import Asked, own_data
from aldsgd.network.faults import taught
from aldsgd.records.listings import listed_runs
from aldsgd.records.same_data import data_hash
from aldsgd.records.store import RunStore
from aldsgd.support.choices import BY_COLUMN
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import FIXED_SEED
from aldsgd.tracking.opened_files import command_number
from aldsgd.tracking.users_modules import imported, of_the_user
from aldsgd.training.resuming.former_defaults import checkpoint_data_hash
from aldsgd.workers.virtual_workers import drawing
from experiments.running.configuration import RunConfig, from_record
from experiments.running.options import Execution
from experiments.running.record import named_code
from experiments.running.versions.users_code import code_of

#: By which a module of the user's begins random numbers itself.
SEEDS = re.compile(rb"seed\w*\(")


def samples_of(config: RunConfig, execution: Execution) -> Data:
    """The data of a run, without the wrong labels of noisy workers."""
    return chosen(*samples_key(config, execution))


def samples_key(config: RunConfig, execution: Execution) -> tuple:
    """What, of a run, fixes its samples: the arguments of ``chosen``."""
    limits = config.train_images, config.test_images
    # A notebook runs several commands in one process, and a data function may give other samples in each.
    version = str(command_number()) if "data" in named_code(vars(config)) else config.data_content
    read = config.task, config.image_size, config.asked, version, execution.file_order
    drawn = config.seed if config.resample and any(limits) else None
    column = config.split if config.split.startswith(BY_COLUMN) else None
    return (config.dataset, execution.data, execution.download, *read), config.validation, (*limits, drawn), column


@lru_cache(maxsize=2)
def chosen(whole: tuple, validation: int | None, subset: tuple, split: str | None) -> Data:
    """The samples of a run, chosen once for all runs that have the same; whole, subset: the arguments of ``dataset``
    and of ``Data.subset``."""
    data = dataset(*whole).for_split(split)
    return (data if validation is None else data.held_out(validation)).subset(*subset)


@lru_cache(maxsize=2)
def dataset(
    name: str, root: str | None, download: bool, task: str | None = None, side: int | None = None,
    asked: Asked = Asked(), files: str | None = None, file_order: bool = False,  # noqa: B008
) -> Data:  # fmt: skip
    """A whole data set, loaded once for all runs of a script. files: hash of what it is read from, None where it has
    none. Raises ConfigError where they are others by now."""
    if ":" in name and not own_data(name):
        make = imported(name)
        seeded = any(map(SEEDS.search, code_of(name).beside.values()))
        # Else the samples would be others in each process, and when a run goes on.
        drawn = nullcontext() if seeded else drawing("own data", FIXED_SEED)
        with of_the_user(f"--data {name} fails"), drawn:
            data = make()
        if not isinstance(data, Data):
            raise ConfigError(f"--data {name} gives a {type(data).__name__}; return a Data, as of Data.from_arrays")
    else:
        data = load(name, root, download, task, side, **vars(asked), file_order=file_order)
        if files != RunConfig(dataset=name).data_content:
            raise ConfigError(f"{name} was changed after the command began; start it again")
    return data


def content(config: RunConfig, execution: Execution) -> str | None:
    """Hash of the samples that a run trains on now, None where they are not at hand."""
    # All that wrong labels follow from, so that a data set without them is read and hashed once.
    shards = config.workers, config.split, config.dirichlet_alpha, config.min_shard, config.seed, config.split_seed
    noise = *shards, config.noisy_workers, config.label_noise
    flipped = *shards, config.names, config.fault == "flipped" and config.faulty
    place = (samples_key(config, execution), all(noise[-2:]) and noise, flipped[-1] and flipped)
    if place not in _CONTENTS:
        try:
            data = config.with_label_noise(samples_of(config, replace(execution, download=False)))
            _CONTENTS[place] = content_hash(taught(data, config.workers, config.settings(), config.names))
        except ConfigError:
            _CONTENTS[place] = None
    return _CONTENTS[place]


_CONTENTS: dict[tuple, str | None] = {}


def in_other_order(config: RunConfig, execution: Execution, stored: str) -> bool:
    """Check whether ``stored`` is the hash that the samples of a run have only in the order of their files."""
    if config.dataset not in IMAGE_SETS or content(config, execution) in (None, stored):
        return False
    return content(config, replace(execution, file_order=True)) == stored


def started_in_file_order(
    store: RunStore,
    entries: Sequence[tuple[str, int, RunConfig]],
    execution: Execution,
    name: str | None = None,
    preset: str | None = None,
) -> bool:
    """Check whether an earlier version started this experiment with the samples in the order of their files.

    The remaining runs then need that order too, or they could not be compared with the finished ones.

    Args:
        store: the results folder, with the finished runs and the checkpoints.
        entries: the label, seed and configuration of the runs that were asked for.
        execution: names the data folder.
        name, preset: the experiment, whose finished runs of other seeds count too.
    """
    configs = [config for _, _, config in entries if config.dataset in IMAGE_SETS]
    if not configs or execution.file_order:
        return False
    seeds = {seed for _, seed, _ in entries}
    present = listed_runs(store.root, name, preset) if name and preset else []
    listed = [run for entry, run in present if entry["seed"] not in seeds]
    # The samples do not depend on the method, and a custom one would be imported.
    hashes = [
        (from_record(run.config | {"method": "dpsgd"}), data_hash(run))
        for run in listed
        if run.config["dataset"] in IMAGE_SETS
    ]
    for config in configs:
        run = store.load(record := config.record())
        checkpoints = store.checkpoint_folder(record)
        hashes.append((config, data_hash(run) if run else checkpoint_data_hash(checkpoints)))
    if not any(stored and in_other_order(config, execution, stored) for config, stored in hashes):
        return False
    in_files = replace(execution, file_order=True)
    if any(stored and content(config, execution) == stored != content(config, in_files) for config, stored in hashes):
        return False  # other runs already have the standard order
    warnings.warn(
        f"the runs in {store.root} were started with the images in the order of their files, so the remaining runs use "
        "that order too; a new --results folder uses the order of the recorded runs",
        stacklevel=2,
    )
    return True
