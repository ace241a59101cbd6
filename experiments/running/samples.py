"""The samples that a run trains on, loaded once for all runs that have the same."""

import inspect
import re
import sys
from contextlib import nullcontext
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from aldsgd.data.datasets import Data, content_hash, load
from aldsgd.files.cells import Asked
from aldsgd.files.data_names import own_data
from aldsgd.network.faults import taught
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import FIXED_SEED
from aldsgd.workers.virtual_workers import drawing
from baselines import discovery as registry
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution

#: By which a module of the user's begins random numbers itself.
SEEDS = re.compile(rb"seed\w*\(")


def samples_of(config: RunConfig, execution: Execution) -> Data:
    """The data of a run, without the wrong labels of noisy workers."""
    return chosen(*samples_key(config, execution))


def samples_key(config: RunConfig, execution: Execution) -> tuple:
    """What, of a run, fixes its samples: the arguments of ``chosen``."""
    limits = config.train_images, config.test_images
    read = config.task, config.image_size, config.asked, config.data_content
    drawn = config.seed if config.resample and any(limits) else None
    return (config.dataset, execution.data, execution.download, *read), config.validation, (*limits, drawn)


@lru_cache(maxsize=2)
def chosen(whole: tuple, validation: int | None, subset: tuple) -> Data:
    """The samples of a run, chosen once for all runs that have the same; whole, subset: the arguments of ``dataset``
    and of ``Data.subset``."""
    data = dataset(*whole)
    return (data if validation is None else data.held_out(validation)).subset(*subset)


@lru_cache(maxsize=2)
def dataset(
    name: str, root: str | None, download: bool, task: str | None = None, side: int | None = None,
    asked: Asked = Asked(), files: str | None = None,  # noqa: B008
) -> Data:  # fmt: skip
    """A whole data set, loaded once for all runs of a script. files: hash of what it is read from, None where it has
    none. Raises ConfigError where they are others by now."""
    if ":" in name and not own_data(name):
        make = registry.imported(name)
        module = sys.modules[name.rpartition(":")[0]]
        seeded = any(map(SEEDS.search, registry.sources(Path(inspect.getfile(module)), module.__name__).values()))
        # Else the samples would be others in each process, and when a run goes on.
        drawn = nullcontext() if seeded else drawing("own data", FIXED_SEED)
        with registry.of_the_user(f"--data {name} fails"), drawn:
            data = make()
        if not isinstance(data, Data):
            raise ConfigError(f"--data {name} gives a {type(data).__name__}; return a Data, as of Data.from_arrays")
    else:
        data = load(name, root, download, task, side, **vars(asked))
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
            data = config.taught(samples_of(config, replace(execution, download=False)))
            _CONTENTS[place] = content_hash(taught(data, config.workers, config.settings(), config.names))
        except ConfigError:
            _CONTENTS[place] = None
    return _CONTENTS[place]


_CONTENTS: dict[tuple, str | None] = {}
