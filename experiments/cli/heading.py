"""The first lines of a command, which say what it is about to train or show."""

import sys
from collections.abc import Iterable, Sequence

from aldsgd.support.commands import find
from experiments.report.captions import listed, plain_name, span
from experiments.running.configuration import RunConfig
from experiments.running.wrapping import wrapped

MAX_NAMES = 3


def describe_runs(configs: Sequence[RunConfig]) -> str:
    """Return the models, data and epochs of some runs, such as "small ResNet on CIFAR-10, 20 epochs"."""

    def names(values: Iterable[str], plural: str) -> str:
        distinct = dict.fromkeys(map(plain_name, values))
        return listed(distinct) if len(distinct) <= MAX_NAMES else f"{len(distinct)} {plural}"

    models = names((config.model for config in configs), "models")
    data = names((config.dataset for config in configs), "datasets")
    sizes = {config.train_images for config in configs}
    subset = f" ({sizes.pop():,} samples)" if len(sizes) == 1 and None not in sizes else ""
    epochs = span(config.epochs for config in configs)
    return f"{models} on {data}{subset}, {epochs} epoch{'' if epochs == '1' else 's'}"


def print_heading(
    preset: str, configs: Sequence[RunConfig], commands: Iterable[str], *, changed: Sequence[str] = ()
) -> None:
    """Name the setting. If the README's results for these commands have another one, say how to select it.

    ``changed`` holds the flags with which the user has changed the preset's settings.
    """
    print(wrapped(f"Preset {preset}: {describe_runs(configs)}" if configs else f"Preset {preset}: no runs"))
    by_preset: dict[str, list[str]] = {}
    for script in map(find, dict.fromkeys(commands)):
        if script and script.readme_presets and (preset not in script.readme_presets or changed):
            by_preset.setdefault(" or ".join(script.readme_presets), []).append(script.name)
    for presets, scripts in by_preset.items():
        without = f" without {listed(changed)}" if changed else ""
        print(wrapped(f"For the README's setting of {listed(scripts)}, use --preset {presets}{without}."))
    sys.stdout.flush()
