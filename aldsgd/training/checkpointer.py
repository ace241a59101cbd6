"""Write checkpoints at the right points of the training loop, and stop the run there if it has been asked to."""

from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Self

from aldsgd.support import attempt
from aldsgd.support.errors import ConfigError, checked_numbers, whole
from aldsgd.training.checkpoint import Checkpoints
from aldsgd.training.mid_epoch import MidEpoch
from aldsgd.training.repeatable import attributes, warn_of_changed
from aldsgd.training.stopping import StopControl


@dataclass(frozen=True)
class CheckpointPolicy:
    """Where and how often a run writes checkpoints. ``folder`` is None if it writes none."""

    folder: str | Path | None
    epochs: int
    seconds: float
    deadline: float | None

    @classmethod
    def checked(
        cls, location: str | Path | Checkpoints | None, *, epochs: int, seconds: float, deadline: float | None
    ) -> Self:
        """Return the policy for the arguments of ``Trainer.run``. Raises ConfigError if they are invalid."""
        if (epochs := whole(epochs, "checkpoint_every")) < 0:
            raise ConfigError(f"checkpoint_every = {epochs} must be a number of epochs, or 0 for never")
        checked_numbers({"checkpoint_seconds": seconds})
        folder = location.folder if isinstance(location, Checkpoints) else location
        if deadline is not None and (folder is None or epochs == 0):
            raise ConfigError("a deadline needs checkpoints; name a folder for them, or leave it out")
        return cls(folder if epochs else None, epochs, seconds, deadline)


class Checkpointer:
    """Writes the checkpoints of one call of ``Trainer.run``. All processes must make the same calls.

    Args:
        trainer: The run.
        store: Where the checkpoints go. None if the run has no checkpoints.
        control: Decides when a signal or a clock requires a checkpoint. None if the run has no checkpoints.
        rows: The run's log, to which the training loop appends.
        every: The number of epochs between regular checkpoints.
    """

    def __init__(
        self, trainer: Any, store: Checkpoints | None, control: StopControl | None, *, rows: list[dict], every: int
    ) -> None:
        self.trainer, self.store, self.control = trainer, store, control
        self.rows, self.every = rows, every
        self._initial_attributes = attributes(trainer.algorithm)

    def stop_if_requested(self) -> None:
        """Stop before the first step, when there is nothing new to save."""
        if self.control is not None and self.control.vote() and self.control.stopping:
            self.control.stop()

    def before_epoch(self, epoch: int, *, has_steps: bool) -> None:
        """Watch the steps of an epoch. It has none left if the run was interrupted during its evaluation."""
        if self.control is not None:
            self.control.trained = has_steps
            self.trainer.stepper.between_steps = partial(self._between_steps, self.control, epoch)

    def _between_steps(self, control: StopControl, epoch: int, position: int) -> None:
        if control.vote_after_step():
            with self.trainer.untimed():
                self.save(epoch, MidEpoch.between_steps(position, self.trainer.passes, self.trainer.network))

    def after_epoch(self, epoch: int) -> None:
        """Write a checkpoint if one is due after this epoch, which is counted from 0."""
        if epoch + 1 == self.trainer.settings.epochs:
            self.warn_of_unsaved_state()  # the final state is a checkpoint too
        elif self.control is not None and (self.control.vote() or (epoch + 1) % self.every == 0):
            self.save(epoch + 1)

    def save(self, complete_epochs: int, mid_epoch: MidEpoch | None = None) -> None:
        """Write a checkpoint, and then stop the run if the processes have voted to."""
        assert self.control is not None
        self.warn_of_unsaved_state()
        write = partial(self.trainer.save, self.store, complete_epochs, self.rows)
        if mid_epoch is not None:  # a subclass may override ``save`` without this argument
            write = partial(write, mid_epoch)
        position = self.trainer.describe_position(complete_epochs, mid_epoch)

        def write_and_record() -> None:
            write()
            if position != self.trainer.resumed:
                attempt.record_progress()

        self.control.checkpoint(write_and_record, position)

    def warn_of_unsaved_state(self) -> None:
        """Warn once if the method has changed its own attributes, which a checkpoint does not hold."""
        if self.trainer.network.rank == 0 and not self.trainer.has_unsaved_state:
            method, state = self.trainer.algorithm, self.trainer.state
            self.trainer.has_unsaved_state = warn_of_changed(method, self._initial_attributes, state)
