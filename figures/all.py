"""Draw every figure whose experiments have complete runs. python -m figures.all --results results --out figures

Those of single experiments: python -m figures.all --only who_leads equal_time
"""

import sys
from collections.abc import Callable, Collection, Mapping
from functools import partial
from importlib import import_module
from pathlib import Path

from aldsgd.records.listings import MissingRuns, names
from aldsgd.support.errors import ConfigError
from figures import judges, losses, style
from figures.common import against_bytes, overview, script


def delay(config: Mapping) -> str:
    """How long a message is under way, in gradients."""
    return f"{config['latency'] / config['compute_seconds']:g}"


#: Experiments that are drawn as others are.
ALIKE = {
    **dict.fromkeys(("compression", "local_steps"), against_bytes),
    **dict.fromkeys(
        ("leaders", "leaders_cifar10", "equal_time", "proposal", "who_leads"), partial(judges.draw, lowest=-10)
    ),
    "heterogeneous": partial(judges.draw, lowest=-3),
    "staleness": partial(losses.draw, value=delay, label="delay of a message (gradients)"),
}
#: Searches, whose tables say what they chose: they are drawn where somebody asks for one.
SEARCHES = ("field_rates", "gossip_diloco_rates", "language_rates", "leader_rates", "own_rates", "tuning")


def usual(results: Path) -> list[str]:
    """What is drawn unless somebody says what."""
    listed = names(results)
    return [name for name in listed if name not in SEARCHES] or listed


def figure_of(name: str) -> Callable[[Path, Path, float], list[Path]]:
    """What draws an experiment: that of one like it, ``draw`` of the module of its name, or else an overview."""
    if name in ALIKE:
        return partial(ALIKE[name], name=name)
    if name.isidentifier() and Path(__file__).with_name(f"{name}.py").is_file():
        module = import_module(f"figures.{name}")
        if hasattr(module, "draw") and not hasattr(module, "figure_of"):
            return module.draw
    return partial(overview, name=name)


def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH, only: Collection[str] | None = None) -> list[Path]:
    """Draw what is listed, or ``only`` these experiments; returns the files written. Raises ConfigError where nothing
    has complete runs, or an experiment is not listed."""
    listed, written, missing = names(results), [], []
    if unknown := set(only or ()) - set(listed):
        raise ConfigError(f"there is no experiment {min(unknown)} in {results}; choose of: {', '.join(listed)}")
    for name in only or usual(results):
        try:
            written += figure_of(name)(results, out, width)
        except MissingRuns as error:
            missing.append(error)
    if not written:
        raise missing[0]
    for reason in missing:
        print(f"left out: {reason}", file=sys.stderr)
    return written


if __name__ == "__main__":
    sys.exit(script("all", draw))
