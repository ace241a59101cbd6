"""Keep the inputs of the user's code with a run, from its start through its checkpoints to its record."""

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from aldsgd.records.inputs import Inputs, is_file
from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, writing
from aldsgd.tracking.opened_files import INPUTS_FILE
from aldsgd.tracking.source_digests import source_digests
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.record import named_code
from experiments.running.versions.matching import kinds_of, version_of

if TYPE_CHECKING:
    from aldsgd.network.world import World


def agree_on_source(configs: Sequence[RunConfig], world: "World") -> None:
    """Raise ConfigError unless all ranks have the same source, and give their runs the keys that rank 0 computes.

    The hash of a user's module in a key depends on the stored runs, which only rank 0 may be able to see.
    """
    if world.size == 1:
        return
    uses = [(kind, config) for config in configs for kind in named_code(vars(config))]
    versions = world.together(lambda: {repr(version_of(*use).use): version_of(*use) for use in uses})
    world.compare_source(
        lambda: source_digests(files=[file for each in versions.values() for file in each.code.modules])
    )
    of_rank_0 = world.everyone({name: version.key_hash for name, version in versions.items()})[0]
    for name in of_rank_0.keys() & versions.keys():
        versions[name].key_hash = of_rank_0[name]


def hold_inputs(config: RunConfig, execution: Execution) -> None:
    """Note on a configuration what its key stands for, so that the process which trains it can check that."""
    versions = {kind: version_of(kind, config) for kind in kinds_of(config)}
    vars(config)["held_inputs"] = {
        kind: version.inputs(config, execution) | version.expected for kind, version in versions.items()
    }


def check_inputs(config: RunConfig, execution: Execution) -> None:
    """Raise ConfigError if the run would begin otherwise, or read other files, than the runs with its hash."""
    for kind in kinds_of(config):
        version = version_of(kind, config)
        probes = version.probes_of(config)
        if kind != "data":  # which a process loads only once
            version.produced = {name: each for name, each in version.produced.items() if name not in probes}
        inputs = version.expected | vars(config).get("held_inputs", {}).get(kind, {})
        if changed := sorted(version.changed(inputs, execution), key=is_file):
            code = named_code(vars(config)).get(kind, "the edited code")
            what = f"{changed[-1]}, which {code} reads," if is_file(changed[-1]) else f"an input of {code}"
            raise ConfigError(f"{what} was changed after the command began; start it again")


def noted_inputs(checkpoints: Path) -> tuple[dict, dict[str, Inputs]]:
    """Return the record and the inputs beside the checkpoints of a run. Both are empty if they cannot be read."""
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
        noted = json.loads((checkpoints / INPUTS_FILE).read_bytes())
        return dict(noted["config"]), {kind: dict(each) for kind, each in noted["inputs"].items()}
    return {}, {}


def inputs_of(config: RunConfig, execution: Execution, checkpoints: Path) -> dict[str, Inputs]:
    """Return what the user's code of a run has used so far, also before the run was resumed."""
    _, earlier = noted_inputs(checkpoints)
    return {
        kind: {**earlier.get(kind, {}), **version_of(kind, config).inputs(config, execution)}
        for kind in kinds_of(config)
    }


def note_inputs(config: RunConfig, execution: Execution, checkpoints: Path) -> None:
    """Write the inputs beside the checkpoints. This precedes each of them, so that none is ever without its inputs."""
    if inputs := inputs_of(config, execution, checkpoints):
        with writing(checkpoints, "; make room, or choose another --results"):
            checkpoints.mkdir(parents=True, exist_ok=True)
        write({checkpoints / INPUTS_FILE: json.dumps({"config": config.record(), "inputs": inputs})})
