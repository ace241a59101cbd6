"""Check that a checkpoint fits a run, and load its tensors."""

import warnings
from collections.abc import Container, Iterable, Sequence
from itertools import product

from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, brief
from aldsgd.training.resuming.checkpoint import Snapshot, layout
from aldsgd.training.resuming.migrations import came_later, split_optimizer_rows
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


def check_progress(snapshot: Snapshot, algorithm: Algorithm, settings: Settings, meters: dict, clocks: dict) -> None:
    """Raise ValueError, KeyError or TypeError unless a run with these meters and virtual clocks can have this progress.

    Raises ConfigError if it can, but the snapshot lacks values that the method needs to continue.
    """
    state, every, epochs = snapshot.state, settings.eval_every, settings.epochs
    if state.get("has_unsaved_state"):
        raise ConfigError(
            f"cannot resume from {snapshot.path}: the method keeps values outside its declared state, which "
            "checkpoints do not hold; declare them, and remove the checkpoint to start anew"
        )
    if type(epoch := state["epoch"]) is not int or not (0 if state.get("mid_epoch") else 1) <= epoch < epochs:
        raise ValueError(f"epoch {brief(epoch)} is not between two of {epochs} epochs")
    tested = product(range(every, epoch + 1, every), [*range(algorithm.n + algorithm.centres), None])
    if [(row["epoch"], row["worker"]) for row in state["rows"]] != [*tested]:
        raise ValueError(f"its rows are not those of {epoch} epochs")
    if not all(value is None or type(value) in (int, float) for row in state["rows"] for value in row.values()):
        raise ValueError("its rows hold values that are not numbers")
    numbers = [*(state["meters"][name] for name in meters), *state["seconds"]]
    if not all(type(x) in (int, float) and 0 <= x < float("inf") for x in (*numbers, state["wire_bytes"])):
        raise ValueError("its counters of time and traffic are invalid")
    if len(state["seconds"]) != 3 or not isinstance(state["diverged"], int | None):
        raise ValueError("its clocks or its note of divergence are missing")
    for name, clock in clocks.items():
        if not set(state[name]) >= set(clock):
            raise ValueError("its virtual clock is missing")


def check_tensors(snapshot: Snapshot, expected: Sequence[dict[str, Tensor]], n: int, local: LocalRule) -> None:
    """Raise ValueError or KeyError unless the files of a snapshot hold tensors like the ``expected`` ones."""
    wanted = dict(enumerate(map(layout, expected)))
    if snapshot.tensors == wanted:
        return
    if {i: layout(_read(snapshot, i, expected[i], n, local)) for i in snapshot.tensors} != wanted:
        raise ValueError("its tensors are not those of this run's workers")
    if came_later(expected[0], is_centre=False).keys() - snapshot.tensors[0].keys():
        warnings.warn(
            f"the checkpoint {snapshot.path} lacks the parameters that the model updates by itself, such as those "
            "of a teacher, so they are reset",
            stacklevel=2,
        )


def _read(snapshot: Snapshot, i: int, expected: dict[str, Tensor], n: int, local: LocalRule) -> dict[str, Tensor]:
    """Return file i of a snapshot of any format by today's names. The first n files are those of the workers."""
    saved = came_later(expected, is_centre=i >= n) | snapshot.worker(i)
    return split_optimizer_rows(saved, expected, local.shapes) if snapshot.format == 2 and local.whole else saved


def load_tensors(
    snapshot: Snapshot | None,
    files: Iterable[dict[str, Tensor]],
    hosted: Container[int],
    network: LocalNetwork,
    local: LocalRule,
) -> list[dict[str, Tensor]]:
    """Fill the tensors of the ``hosted`` files from the snapshot of rank 0, and return their optimizers' states."""
    optimizers = []
    for i, tensors in enumerate(files):
        saved = _read(snapshot, i, tensors, network.n, local) if snapshot else tensors
        kept = dict(zip(tensors, network.hand_out(i, [saved[name] for name in tensors]), strict=True))
        if i in hosted:
            own = {name: kept.pop(name).clone() for name in tensors if name.startswith("optimizer.")}
            optimizers.append({name.removeprefix("optimizer."): value for name, value in own.items()})
            for name, value in kept.items():
                tensors[name].copy_(value)
    return optimizers
