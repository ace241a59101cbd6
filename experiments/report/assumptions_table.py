"""The output of ``experiments.check_assumptions``: a text table, CSV, and a map of the contraction rate."""

import csv
import io
import math
import re
from collections.abc import Mapping
from itertools import zip_longest
from pathlib import Path
from textwrap import wrap

import numpy as np

from aldsgd.support.cache import replace_file
from aldsgd.support.errors import ConfigError, writing
from aldsgd.theory.assumptions import Check
from aldsgd.theory.contraction import BELOW_ONE, Contraction, with_total
from aldsgd.theory.orders import CORE
from aldsgd.theory.setting import Setting

VERDICTS = {True: "yes", False: "NO", None: "unknown"}
HEADINGS = ("Assumption", "Value", "Holds", "Consequence")
LEGEND = (
    "W is the averaging matrix of the base algorithm, and C is the mixing matrix with leaders. In the long run, each "
    "step multiplies the workers' expected squared distance from their mean by the contraction rate r. Without "
    "leaders, a single step multiplies it by at most ρ."
)
ESTIMATE_NOTE = "This setting is too large for an exact computation, so values marked (estimate) come from simulation."
UNKNOWN_NOTE = '"unknown" means that the bounds found do not show whether r is below 1.'
FIGURE_FORMATS = (".png", ".pdf", ".svg")


def as_text(setting: Setting, checks: Mapping[str, Check], width: int = 120) -> str:
    """Format the setting, the table and a summary in lines of at most ``width`` characters."""
    room = width - len("unknown") - 6
    widths = [room * 27 // 100, room * 27 // 100, len("unknown"), room * 46 // 100]
    rows = [
        (check.assumption, check.value, VERDICTS[check.holds], _consequence(setting, key, check))
        for key, check in checks.items()
    ]
    lines = [line for topic in setting.describe() for line in _wrap(topic, width, indent=10)] + [""]
    for row in (HEADINGS, ["-" * size for size in widths], *rows):
        cells = [_wrap(cell, size, indent=2) for cell, size in zip(row, widths, strict=True)]
        for parts in zip_longest(*cells, fillvalue=""):
            lines.append("  ".join(part.ljust(size) for part, size in zip(parts, widths, strict=True)).rstrip())
    notes = [LEGEND]
    if any(check.method == "estimate" for check in checks.values()):
        notes.append(ESTIMATE_NOTE)
    if checks["worst_rate"].holds is None and checks["worst_rate"].method != "none":
        notes.append(UNKNOWN_NOTE)
    summary = [line for topic in _summary(setting, checks) for line in _wrap(topic, width, indent=14)]
    return "\n".join([*lines, "", *wrap(" ".join(notes), width), "", "Summary", *summary]) + "\n"


def _wrap(text: str, width: int, indent: int) -> list[str]:
    """Wrap text with a hanging indent, without breaking a line at an equality or inequality sign."""
    joined = re.sub(r" ([=<≤≥]) ", "\N{NO-BREAK SPACE}\\1\N{NO-BREAK SPACE}", text)
    return [line.replace("\N{NO-BREAK SPACE}", " ") for line in wrap(joined, width, subsequent_indent=" " * indent)]


def _consequence(setting: Setting, key: str, check: Check) -> str:
    """Word the consequence as a fact if the assumption fails, and as a condition if it holds or is undecided."""
    sentence = check.consequence
    if check.holds is False:
        is_expected = key == "mixing_columns" and setting.leading != CORE
        return f"NO is expected with leaders. {sentence}" if is_expected else sentence
    if not sentence.startswith("W "):
        sentence = sentence[0].lower() + sentence[1:]
    return f"{'Otherwise' if check.holds else 'If not'}, {sentence}"


def _summary(setting: Setting, checks: Mapping[str, Check]) -> list[str]:
    """Say whether the workers reach consensus, for which alpha, and what the bound gives."""
    rate, worst, alphas, bound = (checks[key] for key in ("random_rate", "worst_rate", "alpha_range", "bound"))
    leaders = "without leaders" if setting.leading == CORE else "with random leaders"
    if rate.holds is None:
        consensus = alpha_range = "not computed, because the rows of W do not sum to 1"
    else:
        consensus = f"{VERDICTS[rate.holds]} {leaders}, {rate.value}"
        alpha_range = f"{alphas.value} {leaders}"
        if not checks["connected"].holds:
            consensus = f"NO, because {checks['connected'].value}"
        elif setting.leading != CORE:
            consensus += f"; {VERDICTS[worst.holds]} with worst-case leaders"
    value = bound.value
    if bound.method == "none":
        value = f"does not apply, because {value.removeprefix('none: ')}"
    return [f"  Consensus:  {consensus}", f"  Range of α: {alpha_range}", f"  Bound:      {value}"]


def as_csv(setting: Setting, checks: Mapping[str, Check], matrix_file: str | None = None) -> str:
    """Format the checks as CSV with unrounded numbers. A missing number is an empty cell.

    Every row ends with the setting, so that the rows of several calls can be combined into one table.
    """
    options = setting.as_columns() | ({"matrix": f"file:{matrix_file}"} if matrix_file else {})
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["key", *Check._fields, *options])
    for key, check in checks.items():
        low, high = ("" if math.isnan(end) else end for end in (check.low, check.high))
        verdict = VERDICTS[check.holds].lower()
        result = [key, check.assumption, check.value, verdict, check.consequence, low, high, check.method]
        writer.writerow([*result, *options.values()])
    return text.getvalue()


def rate_map(setting: Setting, checks: Mapping[str, Check]) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return a grid of alpha (A,), a grid of the leaders' total weight (B,) and the contraction rates (B, A)."""
    if not checks["w_rows"].holds:
        raise ConfigError("there is no contraction rate to draw, because the rows of W do not sum to 1")
    weights, contraction = setting.leading.weights, Contraction(setting.schedule, setting.leading.force)
    ends = [checks[key].high for key in ("base_alpha_range", "alpha_range") if math.isfinite(checks[key].high)]
    largest_alpha = 1.25 * max(*(step.alpha for step in setting.schedule), *(ends or [1.0]))
    if contraction.is_exact((0.0, 0.5, 0.5)):
        points = 41 if contraction.n <= 10 else 21
    else:
        points = 11
    alphas, omegas = np.linspace(0, largest_alpha, points), np.linspace(0, max(1, sum(weights[1:])), points)
    rates = [[contraction.rate(with_total(weights, omega), alpha) for alpha in alphas] for omega in omegas]
    return alphas, omegas, np.array(rates)


def colour_bar_ticks(smallest_rate: float) -> np.ndarray:
    """Return round values of r, evenly spaced, from at most ``smallest_rate`` up to 1."""
    span = min(max(1 - smallest_rate, 0.04), 1.0)
    spacing = next(spacing for spacing in (0.01, 0.02, 0.05, 0.1, 0.2) if span <= 7 * spacing)
    return np.round(1 - spacing * np.arange(math.ceil(span / spacing), -1, -1), 2)


def draw_rate_map(setting: Setting, checks: Mapping[str, Check], path: Path) -> None:
    """Draw the contraction rate over alpha and the leaders' total weight, with a star at the chosen setting."""
    from matplotlib import colormaps
    from matplotlib.figure import Figure

    alphas, omegas, rates = rate_map(setting, checks)
    figure = Figure(figsize=(7, 4.8), layout="constrained")
    axes = figure.subplots()
    # The top of the scale lies just below 1, so that r = 1 gets the colour for no consensus.
    ticks = np.minimum(colour_bar_ticks(rates.min()), BELOW_ONE)
    lowest = ticks[0]
    levels = np.linspace(lowest, BELOW_ONE, 4 * len(ticks) - 3)
    colors = colormaps["viridis_r"].with_extremes(over="0.85")
    filled = axes.contourf(alphas, omegas, np.clip(rates, lowest, 2), levels, cmap=colors, extend="max")
    figure.colorbar(filled, ticks=ticks, format="%.2f", label="contraction rate r per step")
    chosen, omega = sorted({step.alpha for step in setting.schedule}), sum(setting.leading.weights[1:])
    label = f"chosen setting: {checks['random_rate'].value}"
    axes.plot(chosen, [omega] * len(chosen), "*", color="white", mec="black", ms=15, clip_on=False, label=label)
    axes.fill([], [], color="0.85", label="no consensus (r ≥ 1)")
    figure.legend(loc="outside lower center", ncols=2, frameon=False)
    axes.set(xlabel="edge weight α", ylabel="total weight of the leaders ω")
    estimated = " (estimate)" if checks["weight_range"].method == "estimate" else ""
    about = [line for topic in setting.describe()[:3] for line in wrap(" ".join(topic.split()), 90, max_lines=2)]
    title = "\n".join([f"Contraction rate with random leaders{estimated}", *about])
    axes.set_title(title, fontsize=9, loc="left", parse_math=False)
    picture = io.BytesIO()
    figure.savefig(picture, format=path.suffix[1:].lower(), dpi=150)
    with writing(path, ": choose another file for --figure"):
        replace_file(path, lambda temporary: temporary.write_bytes(picture.getvalue()))
