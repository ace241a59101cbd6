"""Read and check the matplotlib style that a user gives with ``--style``."""

import os
import re
import warnings
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import matplotlib.style
from matplotlib import font_manager

from aldsgd.files.encodings import read_text
from aldsgd.plots.widths import WIDTH_RANGE
from aldsgd.support.errors import ConfigError, one_line, plain

#: The layout code relies on these, and labels contain characters such as % that are commands to TeX.
_FIXED = ("axes.titlelocation", "figure.autolayout", "text.parse_math", "text.usetex", "backend")
_TEXT_SIZES = ("font.size", "labelsize", "titlesize", "fontsize")
_MOST_BYTES, _MOST_POINTS, _MOST_DPI = 2**20, 100, 1200


def _parse_style(path: Path) -> dict[str, Any]:
    """Raises ValueError for a bad line. matplotlib's own reader would only log it, and knows only UTF-8."""
    settings = matplotlib.RcParams()
    for line in re.findall(r'(?m)^[ \t]*([^#\s](?:"[^"\n]*"|[^#\n])*)', read_text(path, _MOST_BYTES)):
        key, _, value = map(str.strip, line.partition(":"))
        if key not in settings.validate:
            raise ValueError(f"{plain(line)} does not begin with one of matplotlib's settings and a colon")
        settings[key] = re.sub(r'^"(.*)"$', r"\1", value)
    return dict(settings)


def _installed_fonts(settings: Mapping[str, Any]) -> list[str]:
    """Return the style's font families that are installed. matplotlib would complain about the others for each text."""
    installed = []
    with matplotlib.rc_context(settings):
        for family in settings.get("font.family", ["sans-serif"]):
            try:
                font_manager.findfont(font_manager.FontProperties(family=[family]), fallback_to_default=False)
                installed.append(family)
            except ValueError:
                warnings.warn(f"the style's font {plain(family)} is not installed, so it is not used", stacklevel=3)
    return installed or ["DejaVu Sans"]


def _checked(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings that the figures can follow. Raises ValueError for a size that cannot be drawn."""
    if settings.get("text.usetex"):
        warnings.warn("the style's text.usetex is ignored: matplotlib typesets the labels itself", stacklevel=2)
    settings = {key: value for key, value in settings.items() if key not in _FIXED}
    sizes = [size for key, size in settings.items() if key.endswith(_TEXT_SIZES) and not isinstance(size, str)]
    limits: list[tuple[str, Any, float, float]] = [("text size", size, 1, _MOST_POINTS) for size in sizes]
    limits += [(key, settings[key], 10, _MOST_DPI) for key in ("figure.dpi", "savefig.dpi") if key in settings]
    limits += [("figure width", settings["figure.figsize"][0], *WIDTH_RANGE)] if "figure.figsize" in settings else []
    for what, value, least, most in limits:
        if value != "figure" and not least <= value <= most:
            raise ValueError(f"the {what} must be from {least:g} to {most:g}, not {value:g}")
    return settings | {"font.family": _installed_fonts(settings)}


def read_style(name: Path | str) -> dict[str, Any]:
    """Return the settings of a matplotlib style file or of a built-in style. Raises ConfigError for an invalid one."""
    if not os.path.isfile(name) and str(name) not in matplotlib.style.library:
        raise ConfigError(f"--style {name} is neither a file nor a built-in style, such as seaborn-v0_8-talk")
    try:
        return _checked(_parse_style(Path(name)) if os.path.isfile(name) else matplotlib.style.library[str(name)])
    except ValueError as error:
        raise ConfigError(f"--style {name} cannot be used: {one_line(error)}") from None
