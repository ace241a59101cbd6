"""Read and check the matplotlib style that a user gives with ``--style``."""

import logging
import os
import tempfile
import warnings
from collections.abc import Mapping
from logging.handlers import BufferingHandler
from pathlib import Path
from typing import Any

import matplotlib.style
from matplotlib import font_manager

from aldsgd.files.encodings import content_of, text_of
from aldsgd.plots.widths import WIDTH_RANGE
from aldsgd.support.errors import ConfigError, one_line, plain

#: The layout code relies on these, and labels contain characters such as % that are commands to TeX.
_FIXED = ("axes.titlelocation", "figure.autolayout", "text.parse_math", "text.usetex", "backend")
_TEXT_SIZES = ("font.size", "labelsize", "titlesize", "fontsize")
_MOST_BYTES, _MOST_POINTS, _MOST_DPI = 2**20, 100, 1200


def _parse_style(path: Path) -> dict[str, Any]:
    if not os.path.isfile(path):
        raise ConfigError(f"--style {path} is neither a file nor a built-in style, such as seaborn-v0_8-talk")
    content = content_of(path, _MOST_BYTES)
    logger, problems = logging.getLogger("matplotlib"), BufferingHandler(_MOST_BYTES)
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, "style")  # matplotlib reads only UTF-8, and only logs what it cannot read
        copy.write_text(text_of(content, path)[0], encoding="utf-8")
        logger.addHandler(problems)
        try:
            settings = dict(matplotlib.rc_params_from_file(copy, use_default_template=False))
        finally:
            logger.removeHandler(problems)
    messages = [" ".join(record.getMessage().split()) for record in problems.buffer]
    for message in messages:
        if not message.startswith("Duplicate key"):
            cause = message.partition(" You probably need")[0].replace(f" in file {copy!r}", "")
            raise ConfigError(f"--style {path} cannot be read: {plain(cause.replace(f' in file {copy}', ''))}")
    return settings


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


def read_style(name: Path | str) -> dict[str, Any]:
    """Return the settings of a matplotlib style file or of a built-in style. Raises ConfigError for an invalid one."""
    is_built_in = str(name) in matplotlib.style.library and not os.path.isfile(name)
    settings = dict(matplotlib.style.library[str(name)]) if is_built_in else _parse_style(Path(name))
    if settings.get("text.usetex"):
        warnings.warn("the style's text.usetex is ignored: matplotlib typesets the labels itself", stacklevel=2)
    settings = {key: value for key, value in settings.items() if key not in _FIXED}
    sizes = [size for key, size in settings.items() if key.endswith(_TEXT_SIZES) and not isinstance(size, str)]
    limits: list[tuple[str, Any, float, float]] = [("text size", size, 1, _MOST_POINTS) for size in sizes]
    limits += [(key, settings[key], 10, _MOST_DPI) for key in ("figure.dpi", "savefig.dpi") if key in settings]
    limits += [("figure width", settings["figure.figsize"][0], *WIDTH_RANGE)] if "figure.figsize" in settings else []
    for what, value, least, most in limits:
        if value != "figure" and not least <= value <= most:
            raise ConfigError(f"--style {name}: the {what} must be from {least:g} to {most:g}, not {value:g}")
    try:
        return settings | {"font.family": _installed_fonts(settings)}
    except ValueError as error:
        raise ConfigError(f"--style {name} cannot be used: {one_line(error)}") from None
