"""Make sure that the processes of a launcher run the same source, before they compare anything that depends on it."""

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from aldsgd.tracking.source_digests import source_digests
from experiments.running.configuration import RunConfig
from experiments.running.record import named_code
from experiments.running.versions.matching import version_of
from experiments.running.versions.users_code import code_of, use_of

if TYPE_CHECKING:
    from aldsgd.network.world import World


def agree_on_source(configs: Sequence[RunConfig], world: "World") -> None:
    """Raise ConfigError unless all ranks have the same source, and give their runs the keys that rank 0 computes.

    The hash of a user's module in a key depends on the stored runs, which only rank 0 may be able to see.
    """
    if world.size == 1:
        return
    names = sorted({name for config in configs for name in named_code(vars(config)).values()})
    codes = world.together(lambda: [code_of(name) for name in names])
    modules = [sys.modules[name.partition(":")[0]] for name in names]
    files = {
        path.relative_to(code.root).as_posix() if path.is_relative_to(code.root) else path.name: path
        for code in codes
        for path in code.modules
    }
    world.compare_source(lambda: source_digests(modules, files))
    versions = {
        repr(use_of(kind, vars(config))): version_of(kind, config)
        for config in configs
        for kind in named_code(vars(config))
    }
    of_rank_0 = world.everyone({name: version.key_hash for name, version in versions.items()})[0]
    for name in of_rank_0.keys() & versions.keys():
        versions[name].key_hash = of_rank_0[name]
