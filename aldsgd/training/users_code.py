"""Watch the user's code during a run. A method that keeps values outside its state cannot be repeated or resumed."""

import pickle
import random
import warnings
from collections import deque
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any, Self

import numpy as np
import torch

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import GIVEN, checked
from aldsgd.method.step import Step
from aldsgd.support.as_python import ours, plain
from aldsgd.tracking import module_state
from aldsgd.tracking.used_variables import Used, is_large, used_by, used_in_run
from aldsgd.training.fingerprint import Reach
from aldsgd.training.rehearsal import FIRST, rehearse
from aldsgd.training.settings import Settings

#: What a state holds for itself, in a loop of one's own.
ITS_OWN = {"t", "placed", "_model", "_look", "_losses"}
GENERATORS = (np.random.Generator, np.random.RandomState, random.Random)
#: The name of each variable or attribute -> its value, and what is ``inside`` that.
Contents = dict[str, tuple[Any, Any]]


def inside(value: Any) -> Any:
    """What tells whether a value was changed in place."""
    if isinstance(value, torch.Generator):  # its pickle has the address of a new tensor each time
        return plain(value.get_state())
    if isinstance(value, GENERATORS):
        return pickle.dumps(value)
    return plain(value) if isinstance(value, list | dict | set | deque | np.ndarray) else getattr(value, "_version", 0)


def attributes(method: Algorithm) -> Contents:
    """The attributes of a method and those inside it. Methods of this package remember nothing there; whoever trains
    may change their options."""
    own = {name: value for name, value in vars(method).items() if name != "made_with"}
    found = {} if ours(type(method)) else {name: (value, inside(value)) for name, value in own.items()}
    for value in own.values():
        if isinstance(value, Algorithm):
            found = attributes(value) | found
    return found


def _variables(used: Used) -> Contents:
    return {name: (value, inside(value)) for name, value in used.variables().items() if not is_large(value)}


def _changed(before: Contents, now: Contents) -> list[str]:
    pairs = ((name, *each, *before.get(name, (..., 0))) for name, each in now.items())
    return [name for name, value, held, known, then in pairs if value is not known or held != then]


def warn_of_changed(method: Algorithm, before: Contents, state: SimpleNamespace, anew: bool = True) -> bool:
    """Warn where a method has other ``attributes`` than ``before`` it trained, or a ``state`` that it has not declared;
    whether there is such. anew: whether torch's and NumPy's random numbers begin anew each epoch."""
    if further := sorted(vars(state).keys() - {*ITS_OWN, *GIVEN, *method.state}):
        warnings.warn(
            f"{type(method).__name__} keeps {', '.join(further)} in its state without declaring it, so this run "
            "cannot be resumed from a checkpoint; declare it",
            stacklevel=3,
        )
    if changed := _changed(before, attributes(method)):
        advice = "; in update, draw from torch.rand or np.random, which are reseeded each epoch" if anew else ""
        warnings.warn(
            f"{type(method).__name__} changes its {', '.join(changed)} while it trains; the change carries over to the "
            f"next run, and this run cannot be resumed from a checkpoint, so declare it in the method's state{advice}",
            stacklevel=3,
        )
    return bool(changed or further)


def checked_without_trace(method: Algorithm) -> Algorithm:
    """Return ``checked(method)``, and undo what its calls of ``step`` do to the variables of the user's modules."""
    with module_state.preserved(method):
        return checked(method)


class CodeWatch:
    """Watches the attributes of a method, and the variables of the user's modules that it names, within a block.

    Leaving the block restores the variables if they would change the next run. A list that only logs stays for the
    program. ``reaches`` are the parts of the run by name, which learn what the block has read and logged.
    """

    def __init__(self, method: Algorithm, reaches: Mapping[str, Reach] | None = None) -> None:
        self.method, self.reaches = method, reaches or {}

    def __enter__(self) -> Self:
        for reach in self.reaches.values():
            reach.start()
        self.steps: list[float] = []
        if self.reaches and not self.reaches["method"].is_built_in:
            with module_state.preserved(self.method):
                self.steps = rehearse(self.method, Settings(), FIRST, range(FIRST), seed=0)
        self.code, self.watched = used_in_run(self.method), module_state.of_watched_modules()
        self.first, self.first_attributes = module_state.Snapshot(used_by(*self.code)), attributes(self.method)
        self.first_watched, self.first_used = _variables(self.watched), _variables(self.first.used)
        return self

    def __exit__(self, *_: object) -> None:
        differs, repeats = self._compare_next_run()
        if differs and repeats:
            self.first.restore()
        for name, reach in self.reaches.items():
            steps = self.steps if name == "method" and repeats else []
            reach.finish(changes_are_logs=bool(steps) and not differs, behaviour=steps)

    def _compare_next_run(self) -> tuple[bool, bool]:
        """Return whether the first steps of a next run would differ, and whether the method ever repeats them."""
        if not self.code:
            return False, True
        present = module_state.Snapshot(used_by(*self.code))

        def steps_from(snapshot: module_state.Snapshot) -> list[float]:
            snapshot.restore()
            return rehearse(self.method, Settings(), FIRST, range(FIRST))

        try:
            differs = steps_from(present) != (first := steps_from(self.first))
            return differs, not differs or first == steps_from(self.first)
        finally:
            present.restore()

    def warn_of_unsaved_state(self, state: SimpleNamespace) -> bool:
        """Warn if the method has changed values that no checkpoint holds, and return whether it has."""
        has_attributes = warn_of_changed(self.method, self.first_attributes, state)
        names = _changed(self.first_watched, _variables(self.watched))
        # Outside a command, the variables belong to the program, which may log to them.
        if not (has_attributes or names) and all(self._compare_next_run()):
            names = _changed(self.first_used, _variables(self.first.used))
            names = names or [f"a variable beside {type(self.method).__name__}"]
        if names:
            warnings.warn(
                f"{', '.join(names)} changes during training. Each run starts from its first value, but checkpoints do "
                "not carry it, so this run cannot be resumed; declare it in the method's state",
                stacklevel=3,
            )
        return has_attributes or bool(names)


def warn_of_draws(method: Algorithm, step: Step, t: int) -> None:
    """Warn where a method gives another step t than the one that was taken."""
    if method.step(t) != step:
        warnings.warn(
            f"{type(method).__name__}.step returns a different result when it is called again for t = {t}, so this run "
            "is not reproducible; make it depend only on t, as default_rng([seed, t]) does",
            stacklevel=3,
        )
