"""The output of ``experiments.check_assumptions``: a text table, CSV, and a map of the contraction rate."""

import csv
import io
import math
from collections.abc import Mapping
from itertools import zip_longest
from pathlib import Path
from textwrap import wrap

import numpy as np

from aldsgd.support.cache import replace_file
from aldsgd.support.errors import ConfigError, writing
from aldsgd.theory.assumptions import Check
from aldsgd.theory.contraction import BELOW_ONE, Contraction, with_total
from aldsgd.theory.setting import Setting

VERDICTS = {True: "yes", False: "NO", None: "unknown"}
HEADINGS = ("Assumption", "Value", "Holds", "If it does not hold")
LEGEND = (
    "W is the averaging matrix of the base algorithm, and C is the mixing matrix with leaders. In the long run, each "
    "step multiplies the workers' expected squared distance from their mean by the contraction rate r. Without "
    "leaders, a single step multiplies it by at most ρ."
)
ESTIMATE_NOTE = "This setting is too large for an exact computation, so values marked (estimate) come from simulation."
UNKNOWN_NOTE = '"unknown" means that the bounds found do not show whether r is below 1.'
FIGURE_FORMATS = (".png", ".pdf", ".svg")


def as_text(setting: Setting, checks: Mapping[str, Check], width: int = 120) -> str:
    """Format the setting and the table in lines of at most ``width`` characters."""
    room = width - len("unknown") - 6
    widths = [room * 27 // 100, room * 27 // 100, len("unknown"), room * 46 // 100]
    rows = [(check.assumption, check.value, VERDICTS[check.holds], check.consequence) for check in checks.values()]
    lines = [line for topic in setting.describe() for line in wrap(topic, width, subsequent_indent=" " * 10)] + [""]
    for row in (HEADINGS, ["-" * size for size in widths], *rows):
        cells = [wrap(cell, size, subsequent_indent="  ") for cell, size in zip(row, widths, strict=True)]
        for parts in zip_longest(*cells, fillvalue=""):
            lines.append("  ".join(part.ljust(size) for part, size in zip(parts, widths, strict=True)).rstrip())
    notes = [LEGEND]
    if any(check.method == "estimate" for check in checks.values()):
        notes.append(ESTIMATE_NOTE)
    if checks["worst_rate"].holds is None and checks["worst_rate"].method != "none":
        notes.append(UNKNOWN_NOTE)
    return "\n".join([*lines, "", *wrap(" ".join(notes), width)]) + "\n"


def as_csv(checks: Mapping[str, Check]) -> str:
    """Format the checks as CSV with unrounded numbers. A missing number is an empty cell."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["key", *Check._fields])
    for key, check in checks.items():
        low, high = ("" if math.isnan(end) else end for end in (check.low, check.high))
        verdict = VERDICTS[check.holds].lower()
        writer.writerow([key, check.assumption, check.value, verdict, check.consequence, low, high, check.method])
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


def draw_rate_map(setting: Setting, checks: Mapping[str, Check], path: Path) -> None:
    """Draw the contraction rate over alpha and the leaders' total weight, with a star at the chosen setting."""
    from matplotlib import colormaps
    from matplotlib.figure import Figure

    alphas, omegas, rates = rate_map(setting, checks)
    figure = Figure(figsize=(7, 4.8), layout="constrained")
    axes = figure.subplots()
    lowest = min(math.floor(20 * rates.min()) / 20, 0.95)
    levels = np.linspace(lowest, BELOW_ONE, 21)
    colors = colormaps["viridis_r"].with_extremes(over="0.85")
    filled = axes.contourf(alphas, omegas, np.clip(rates, lowest, 2), levels, cmap=colors, extend="max")
    figure.colorbar(filled, ticks=np.linspace(lowest, BELOW_ONE, 6), format="%.2f", label="contraction rate r per step")
    chosen, omega = sorted({step.alpha for step in setting.schedule}), sum(setting.leading.weights[1:])
    label = f"chosen setting: {checks['random_rate'].value}"
    axes.plot(chosen, [omega] * len(chosen), "*", color="white", mec="black", ms=15, clip_on=False, label=label)
    axes.fill([], [], color="0.85", label="no consensus (r ≥ 1)")
    figure.legend(loc="outside lower center", ncols=2, frameon=False)
    axes.set(xlabel="edge weight α", ylabel="total weight of the leaders ω")
    estimated = " (estimate)" if checks["weight_range"].method == "estimate" else ""
    about = [line for topic in setting.describe()[:2] for line in wrap(" ".join(topic.split()), 85, max_lines=2)]
    title = "\n".join([f"Contraction rate with random leaders{estimated}", *about])
    axes.set_title(title, fontsize=9, loc="left", parse_math=False)
    picture = io.BytesIO()
    figure.savefig(picture, format=path.suffix[1:].lower(), dpi=150)
    with writing(path, ": choose another file for --figure"):
        replace_file(path, lambda temporary: temporary.write_bytes(picture.getvalue()))
