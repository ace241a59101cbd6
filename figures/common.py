"""The figures that read a folder of results themselves, because they combine several logs or show the theory."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from matplotlib.figure import Figure

from aldsgd.plots import style
from aldsgd.plots.widths import PAGE_WIDTH

#: Takes the folder of results, the output folder and the width in inches, and returns the files written.
Draw = Callable[..., list[Path]]


def figure(name: str, read: Callable[[Path, str], Any]) -> Callable[[Callable[[Any], Figure]], Draw]:
    """Turn a function that plots ``read(results, name)`` into a ``Draw``. It raises ConfigError without records."""

    def decorate(plot: Callable[[Any], Figure]) -> Draw:
        def draw(results: Path, out: Path, width: float = PAGE_WIDTH) -> list[Path]:
            return style.draw(plot, read(results, name), out / name, width)

        return draw

    return decorate
