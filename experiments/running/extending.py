"""``--extend``: continue a finished run for more epochs, as a new run. Importing this loads no torch.

The new run has the key of an uninterrupted run of that length, and the same numbers. It starts from a copy of the
final state that the shorter run has kept in ``RESULTS/states``.
"""

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from aldsgd.records.sharing import writable_folder
from aldsgd.records.store import RunStore
from aldsgd.records.writer import AlreadyComplete, Busy
from aldsgd.support.errors import ConfigError, amount
from experiments.running.configuration import RunConfig
from experiments.running.interrupted import checkpointed_epochs

if TYPE_CHECKING:
    from aldsgd.training.result import Result

#: A run that takes longer keeps its final state unless the command says otherwise.
KEEP_AFTER_SECONDS = 60.0
_STATE = re.compile(r"epoch-([0-9]{1,9})-trained")


def extended(config: RunConfig, epochs: int | None) -> RunConfig:
    """Return the run with so many more epochs. The drops of its learning rate stay at their epochs.

    Raises ConfigError if the first epochs of the longer run would differ from those of the shorter one.
    """
    if epochs is None:
        return config
    options = {name: value for _, chosen in config.parts for name, value in chosen.used().items()}
    depends_on_length = {
        "--schedule cosine": config.schedule == "cosine",
        "--timing late": options.get("timing") == "late",
        "--late": config.method == "local_sgd" and options["late"] != 1,
        "--merge": config.method == "local_sgd" and options["merge"],
    }
    if option := next(filter(depends_on_length.get, depends_on_length), None):
        raise ConfigError(f"--extend cannot continue a run with {option}, which depends on the number of epochs")
    return config.but(epochs=config.epochs + epochs)


def state_folder(store: RunStore, config: RunConfig) -> Path:
    return store.root / "states" / store.stem(config.record())


def keep_state(store: RunStore, config: RunConfig, result: "Result") -> None:
    """Write the final state of a run. All processes call this. Raises ConfigError if it cannot be written."""
    from aldsgd.training.resuming.checkpoint import Checkpoints

    trainer, state = result.trainer, result.state
    assert trainer is not None and state is not None
    folder, writes = state_folder(store, config), trainer.network.rank == 0
    try:
        state.save(Checkpoints(folder, trainer.identity() if writes else ""), trainer.network)
    except ConfigError as error:
        raise ConfigError(f"the final state cannot be kept (--no-keep-state does without): {error}") from None
    if writes:
        with suppress(OSError):  # the results folder may be under version control
            (folder.parent / ".gitignore").write_text("*\n", encoding="utf-8")


def lacks_state(store: RunStore, config: RunConfig, keep: bool | None) -> bool:
    """Return whether a complete run should have a final state and has no whole one.

    By default, a state whose folder is gone is not missed, so that deleting it frees the space.
    """
    from aldsgd.training.resuming.checkpoint import Checkpoints

    folder = state_folder(store, config)
    return bool(folder.exists() if keep is None else keep) and not Checkpoints(folder).is_whole()


def start_from_kept_states(store: RunStore, configs: Sequence[RunConfig], more: int, *, or_from_start: bool) -> None:
    """Give each extended run that has not begun a checkpoint: the final state of the longest shorter run.

    Raises ConfigError, before anything is written, if a run has none and may not be trained from the start.
    """
    from aldsgd.training.resuming.checkpoint import Checkpoints

    names = (path.name for path in (store.root / "states").glob("*/epoch-*"))
    lengths = sorted({int(match[1]) + 1 for match in map(_STATE.fullmatch, names) if match}, reverse=True)
    sources, without = [], []
    for config in (config for config in configs if checkpointed_epochs(store, config) is None):
        shorter = (config.but(epochs=epochs) for epochs in lengths if config.epochs - more <= epochs < config.epochs)
        if folder := next(filter(os.path.isdir, (state_folder(store, each) for each in shorter)), None):
            sources.append((config, folder))
        else:
            without.append(config)
    if without:
        which = f"{without[0].method}, seed {without[0].seed}, after {amount(without[0].epochs - more, 'epoch')}"
        lack = f"{store.root} has no final state of {amount(len(without), 'run')} (first: {which})"
        if not or_from_start:
            raise ConfigError(
                f"{lack}. A run keeps it if it takes over a minute, or with --keep-state. Add --keep-state to this "
                "command to train the longer run from the start"
            )
        print(f"{lack}, so these are trained from the start")
    for config, folder in sources:
        target = writable_folder(store.checkpoint_folder(config.record()))
        record = config.record()
        # The log's lock keeps out another command that extends the same run, and which then does the copying.
        with suppress(AlreadyComplete, Busy), store.writer(record, {}):
            if checkpointed_epochs(store, config) is None:
                changes = {name: record.get(name) for name in ("epochs", "interim_images")}
                Checkpoints(folder).copy_newest(target, changes)
