"""When a command trains, and at which preset.

A command trains the missing runs of its preset and then shows them. ``--show`` and ``--list`` skip the training.
``$ALDSGD_DATA`` and ``./data`` only say where the data is, and never affect this decision.
"""

from argparse import Namespace
from enum import Enum


class Action(Enum):
    LIST = "list"
    SHOW = "show"
    #: Train the missing runs, and then show the results.
    TRAIN = "train"


def names_data(options: Namespace) -> bool:
    return bool(options.data or options.download)


def preset_to_train(options: Namespace, *, usual: str, needs_new_runs: bool, is_recorded: bool) -> str | None:
    """Return the preset that a command line trains, or None if it only asks for what is recorded.

    Args:
        options: The command line.
        usual: The preset that ``--data`` trains.
        needs_new_runs: Whether the command changes a setting, or asks for something that only training gives.
        is_recorded: Whether the results folder has runs of the requested seeds, and no interrupted run.
    """
    if options.preset:
        return options.preset
    if needs_new_runs:
        return "cpu"
    if names_data(options):
        return "cpu" if options.results else usual
    return None if is_recorded else "cpu"


def action_of(options: Namespace, preset: str | None) -> Action:
    """Return what a command does, given the result of ``preset_to_train``."""
    if options.list:
        return Action.LIST
    # A run of preset long takes hours, so --preset alone does not start it.
    held_back = preset == "long" and not (names_data(options) or options.results)
    return Action.SHOW if options.show or preset is None or held_back else Action.TRAIN
