"""Make sure that the processes of a launcher run the same source, before they compare anything that depends on it."""

import inspect
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from aldsgd.files.data_names import own_data
from aldsgd.support.source_digests import source_digests
from baselines import discovery
from experiments.running.configuration import RunConfig

if TYPE_CHECKING:
    from aldsgd.network.world import World


def agree_on_source(configs: Iterable[RunConfig], world: "World") -> None:
    """Raise ConfigError unless all ranks have the same source, and give their runs the keys that rank 0 computes.

    A key includes the bytes of the user's modules, which differ between machines if only their line endings do.
    """
    if world.size == 1:
        return
    values = {value for config in configs for value in (config.method, config.model, config.dataset)}
    names = sorted(value for value in values if ":" in value and not own_data(value))
    hashes = world.together(lambda: {name: discovery.source_hash(name) for name in names})
    modules = [sys.modules[name.partition(":")[0]] for name in names]
    files = {name: file for module in modules for name, file in _files_in_key(module.__name__).items()}
    world.compare_source(lambda: source_digests(modules, files))
    for name, found in world.everyone(hashes)[0].items():
        if name in hashes:
            discovery.adopt_source_hash(name, found)


def _files_in_key(module: str) -> dict[str, Path]:
    """Return the files that a module may import, by their paths from the folder in which its name begins."""
    file = Path(inspect.getfile(sys.modules[module]))
    root = file.parents[module.count(".") + (file.name == "__init__.py")]
    files = discovery.sources(file, module)
    return {path.relative_to(root).as_posix() if path.is_relative_to(root) else path.name: path for path in files}
