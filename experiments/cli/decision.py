"""Decide whether a command line trains or only shows results, and at which preset.

Data that merely exists, in ``$ALDSGD_DATA`` or ``./data``, starts only a preset that the command line names.
"""

from dataclasses import dataclass
from enum import Enum


class Action(Enum):
    LIST = "list"
    SHOW = "show"
    #: Train the missing runs, and then show the results.
    TRAIN = "train"


@dataclass(frozen=True, kw_only=True)
class Situation:
    """What the decision depends on.

    Attributes:
        preset: The value of ``--preset``.
        recorded: That preset if the results folder has runs of it. Without ``--preset``, the largest preset that has.
        usual: The preset that ``--data`` trains in the default folder.
        names_data: Whether ``--data`` or ``--download`` is given.
        names_folder: Whether ``--results`` is given.
        finds_data: Whether the data may be found without these options.
        needs_new_runs: Whether the command asks for something that the recorded runs cannot give.
        unfinished: Whether training at preset cpu was started in the folder, and should be resumed.
    """

    preset: str | None = None
    recorded: str | None = None
    usual: str = "mid"
    names_data: bool = False
    names_folder: bool = False
    finds_data: bool = False
    needs_new_runs: bool = False
    unfinished: bool = False


def decide(situation: Situation) -> tuple[Action, str]:
    """Return the action and the preset. ``--list`` and ``--show`` replace the action."""
    empty_folder = situation.names_folder and situation.recorded is None
    if situation.preset:
        # Runs of preset long take hours, so that preset also needs --data or --results.
        starts = situation.finds_data and (situation.preset != "long" or situation.names_folder)
        return Action.TRAIN if situation.names_data or empty_folder or starts else Action.SHOW, situation.preset
    if situation.needs_new_runs or empty_folder or (situation.names_folder and situation.unfinished):
        return Action.TRAIN, "cpu"
    if situation.names_data:
        return Action.TRAIN, "cpu" if situation.names_folder else situation.usual
    return Action.SHOW, situation.recorded or situation.usual
