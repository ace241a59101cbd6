"""Sweeps of ``experiments.run``: one configuration at several values of one or two settings."""

from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from aldsgd.support.errors import ConfigError
from aldsgd.tables.words import shareable
from aldsgd.tracking import module_state
from experiments.cli.sweep_options import at_default, at_each_point, take_axes
from experiments.running.configuration import DEFAULTS, RunConfig, option_names
from experiments.running.run_options import configuration
from experiments.study.overrides import as_flags


@dataclass(frozen=True)
class RunSweep:
    """The configurations of a command line. Without ``names``, it is no sweep and has one point.

    Attributes:
        flags: The options of the configuration as they were typed, without the folders of files.
        default: None if the swept settings cannot be left out, as when another option depends on them.
    """

    flags: Sequence[str]
    points: Sequence[RunConfig]
    names: Sequence[str] = ()
    default: RunConfig | None = None

    @property
    def configs(self) -> list[RunConfig]:
        """The points, and then the default."""
        return [*self.points, *([self.default] if self.default else [])]

    def with_configs(self, configs: Sequence[RunConfig]) -> "RunSweep":
        """Return the sweep with a replacement for each of its ``configs``."""
        return replace(self, points=configs[: len(self.points)], default=self.default and configs[-1])

    def label(self, config: RunConfig) -> str:
        """Return what the progress messages call a run."""
        values = vars(config) | dict(config.options)
        return ", ".join([config.method, *(f"{name} {values.get(name, 'default')}" for name in self.names)])


def read_sweep(options: Namespace) -> RunSweep:
    """Return the configurations that a command line describes. Raises ConfigError if one is invalid."""
    axes = take_axes(options)
    rates = options.lr or ()
    if len(rates) > 1:
        axes["lr"], options.lr = [[rate] for rate in rates], None

    variants = [*at_each_point(options, axes)]
    default_options = at_default(options, axes)
    points = [*map(configuration, variants)]
    options.data = variants[0].data  # it is unset if it names a dataset
    typed = {name: getattr(options, name, None) for name in (*DEFAULTS, *sorted(option_names(points[0].method)))}
    typed |= (
        axes
        | ({"lr": rates} if rates else {})
        | {"worker_lr": options.worker_lr, "link": options.link, "extend": options.extend}
    )
    typed |= {"dataset": points[0].dataset} if points[0].dataset != DEFAULTS["dataset"] else {}
    flags = as_flags(shareable({name: value for name, value in typed.items() if value is not None}))
    sweep = RunSweep(flags, points, list(axes))
    if not axes:
        return sweep
    sweep = replace(sweep, points=list({config.key: config for config in points}.values()))
    for config in sweep.points:
        config.settings()  # an invalid value is rejected before any other is trained
    with suppress(ConfigError), module_state.preserved():
        default = configuration(default_options)
        default.algorithm(steps_per_epoch=1)
        # Learning rates are tuned, so the default is just another one, and is not trained unasked.
        if "lr" not in axes or default.lr in {config.lr for config in sweep.points}:
            sweep = replace(sweep, default=default)
    if len({config.graph for config in sweep.configs if config.uses_graph}) > 1:
        raise ConfigError("the default graph has 8 workers, so a sweep over --workers needs a --graph, such as ring")
    return sweep
