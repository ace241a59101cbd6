"""The first lines of a command, which say what it is about to train or show."""

import sys
from collections.abc import Iterable, Sequence

from aldsgd.support.commands import find
from experiments.report.captions import describe_runs, listed
from experiments.running.configuration import RunConfig
from experiments.running.wrapping import wrapped


def print_heading(
    preset: str,
    configs: Sequence[RunConfig],
    commands: Iterable[str],
    *,
    changed: Sequence[str] = (),
    is_adapted: bool = False,
) -> None:
    """Name the setting. If the README's results for these commands have another one, say how to select it.

    ``changed`` holds the flags with which the user has changed the preset's settings. ``is_adapted`` says that the
    data, the model or the epochs are not the preset's.
    """
    name = f"Adapted from preset {preset}" if is_adapted else f"Preset {preset}"
    print(wrapped(f"{name}: {describe_runs(configs) if configs else 'no runs'}"))
    by_preset: dict[str, list[str]] = {}
    for script in map(find, dict.fromkeys(commands)):
        if script and script.readme_presets and (preset not in script.readme_presets or changed):
            by_preset.setdefault(" or ".join(script.readme_presets), []).append(script.name)
    for presets, scripts in by_preset.items():
        without = f" without {listed(changed)}" if changed else ""
        print(wrapped(f"For the README's setting of {listed(scripts)}, use --preset {presets}{without}."))
    sys.stdout.flush()


def print_edits(files: Sequence[str]) -> None:
    """Say that a command's runs are those of edited code, if any file is edited."""
    if files:
        print(wrapped(f"Runs of your edited code ({listed(files)}). Those of the unedited code are kept."), flush=True)
