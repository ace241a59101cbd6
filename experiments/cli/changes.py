"""What a study's command line changes: single settings, the values of a sweep, and the dataset if it names none."""

from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from aldsgd.support.errors import ConfigError
from experiments.cli.override_options import read_overrides
from experiments.cli.sweep_options import Axes, at_default, at_each_point, take_axes
from experiments.study.definition import NO_OVERRIDES, Study
from experiments.study.overrides import Overrides, flag_of, shareable, symbol

#: The learning rate of the MLP on the digits, as in quickstart.
DIGITS_LR = 0.1


@dataclass(frozen=True)
class Changes:
    """The changed settings of one command.

    Attributes:
        typed: The changes that have one value. A sweep is compared with these.
        axes: The settings that have several values.
        typed_points: The changes at each combination of these values.
        on_digits: Whether the runs are moved to the bundled digits, because the command names no data.
    """

    typed: Overrides = NO_OVERRIDES
    axes: Axes = field(default_factory=dict)
    typed_points: Sequence[Overrides] = ()
    on_digits: bool = False

    def _complete(self, typed: Overrides) -> Overrides:
        if not self.on_digits:
            return typed
        return replace(typed, dataset="digits", model=typed.model or "mlp", lr=typed.lr or DIGITS_LR)

    @property
    def points(self) -> list[Overrides]:
        """The overrides at each value of a sweep, or the only ones of any other command."""
        return [self._complete(typed) for typed in self.typed_points or [self.typed]]

    def __bool__(self) -> bool:
        return bool(self.points[0])

    def defaults(self, study: Study, preset: str) -> list[Overrides]:
        """Return what the points can be compared with, the closest first."""
        valid = []
        for default in map(self._complete, [self.typed] if self.axes else self.typed.defaults()):
            with suppress(ConfigError):  # an added method may need the change, such as another graph
                study.plan(preset, overrides=default)
                valid.append(default)
        return valid

    @property
    def asks_question(self) -> bool:
        """Whether the changes call for a comparison with the default.

        Fewer epochs are usually meant to save time, and a dataset needs its own model and learning rate.
        """
        typed = self.typed
        changed = typed.coefficients or typed.method_options or typed.settings or (typed.lr and not typed.dataset)
        return bool(self.axes or changed)

    @property
    def trains_default(self) -> bool:
        """Whether the default is trained too. A sweep needs it, and on the digits it takes seconds."""
        return bool(self.axes) or (self.asks_question and self.points[0].dataset == "digits")

    def flags(self, *, without_folders: bool = False) -> list[str]:
        """Return the command-line arguments that give these changes."""
        first = self.points[0]
        values = first.values() | {name: tuple(values) for name, values in self.axes.items()}
        return first.flags(**shareable(values) if without_folders else values)

    def point_name(self, overrides: Overrides) -> str:
        """Return what follows a label in a sweep, such as ", lambda_N = 0.1"."""
        return "".join(f", {symbol(name)} = {overrides.values().get(name, 'default')}" for name in self.axes)

    def typed_flags(self) -> list[str]:
        """Return the names of the options that change the preset's setting."""
        names = [*replace(self.typed, method_options={}).values(), *self.axes]
        return [*map(flag_of, names)]

    def note(self) -> str:
        """Return the sentences that say what the user changed, and what was chosen for lack of data."""
        digits = "No data was given, so these runs use the bundled digits." if self.on_digits else ""
        return f"{self.typed.describe()} {digits}".strip()

    def adds_runs(self, study: Study, preset: str) -> bool:
        """Return whether they ask for runs that the study does not declare, and do not just select rows."""
        if not self:
            return False
        declared = {trial.config.key for trial, _ in study.plan(preset)}
        planned = (trial for point in self.points for trial, _ in study.plan(preset, overrides=point))
        return any(trial.config.key not in declared for trial in planned)


def read_changes(options: Namespace) -> Changes:
    """Return what a command line changes. Raises ConfigError for a value that no run can have."""
    if not (axes := take_axes(options)):
        return Changes(read_overrides(options))
    points = [*map(read_overrides, at_each_point(options, axes))]
    values = {name: [*dict.fromkeys(point.values()[name] for point in points)] for name in axes}
    distinct = {repr(point): point for point in points}  # 0.1 and 0.10 are one value
    return Changes(read_overrides(at_default(options, axes)), values, [*distinct.values()])
