"""The output of ``experiments.check_assumptions``: a text table, CSV, and a map of the contraction rate."""

import csv
import io
import math
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain, zip_longest
from pathlib import Path
from textwrap import wrap
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.support.outputs import write_named, write_output
from aldsgd.tables.escaping import escape_formula
from aldsgd.theory.assumptions import Check
from aldsgd.theory.contraction import BELOW_ONE, Contraction, with_total
from aldsgd.theory.description import as_columns, describe
from aldsgd.theory.setting import Setting
from aldsgd.theory.table import VERDICTS, assumed, legend, sections
from experiments.cli.checker_summary import describe_input, paper_verdict, summarise, summarise_base

if TYPE_CHECKING:
    from matplotlib.figure import Figure

FIGURE_FORMATS = (".png", ".pdf", ".svg")
# fmt: off
SYMBOLS = {
    "α": "alpha", "ρ": "rho", "τ": "tau", "λ": "lambda", "ω": "omega", "η": "eta", "σ": "sigma", "ζ": "zeta",
    "Δ": "Delta", "≤": "<=", "≥": ">=", "‖": "||", "∇": "grad ", "²": "^2",
}
# fmt: on


def as_text(
    setting: Setting,
    checks: Mapping[str, Check],
    width: int = 120,
    *,
    notes: Sequence[str] = (),
    summary_only: bool = False,
    with_verdict: bool = False,
) -> str:
    """Format the answer, the setting and the table of assumptions in lines of at most ``width`` characters.

    ``notes`` are further sentences on what was assumed. ``with_verdict`` adds the verdict on the paper.
    """
    summary = summarise(setting, checks)
    answer = [*summary.items(), *(("Assumed", note) for note in (*assumed(setting), *notes))]
    if setting.obstacle and not setting.has_leaders:
        return as_labelled_lines(answer, width)
    if summary_only:
        checked = f"{describe_input(setting)}. --full adds the assumptions and the convergence bound."
        return as_labelled_lines([*answer, ("Checked", checked)], width)
    blocks = [
        as_labelled_lines(answer, width).splitlines(),
        as_labelled_lines(paper_verdict(checks).items() if with_verdict else (), width).splitlines(),
        as_labelled_lines(summarise_base(setting, checks).items(), width).splitlines(),
        [line for topic in describe(setting) for line in _wrap(topic, width, indent=10)],
        _table(setting, checks, width),
        _wrap(legend(setting, checks), width, indent=0),
    ]
    return "\n\n".join("\n".join(block) for block in blocks if block) + "\n"


def as_labelled_lines(lines: Iterable[tuple[str, str]], width: int = 120) -> str:
    """Format pairs of a label and a text, with the texts aligned."""
    wrapped = (_wrap(f"{label + ':':16}{text}", width, indent=16) for label, text in lines)
    return "".join(f"{line}\n" for line in chain.from_iterable(wrapped))


def _table(setting: Setting, checks: Mapping[str, Check], width: int) -> list[str]:
    """List the assumptions, with a line on the consequence below each one that fails."""
    parts = sections(setting, checks)
    first = min(max(len(row.assumption) for rows in parts.values() for row in rows), width // 2)
    widths = [first, len("unknown"), width - first - len("unknown") - 4]

    def row(*texts: str) -> list[str]:
        cells = [_wrap(text, size, indent=2) for text, size in zip(texts, widths, strict=True)]
        return ["  ".join(map(str.ljust, parts, widths)).rstrip() for parts in zip_longest(*cells, fillvalue="")]

    lines = row("Assumption", "Holds", "Value") + row(*("-" * min(size, 40) for size in widths))
    for title, rows in parts.items():
        lines += _wrap(f"{title}:", width, indent=0)
        for assumption, verdict, value, consequence in rows:
            lines += row(assumption, verdict, value)
            lines += _wrap(f"    {consequence}", width, indent=4)
    return lines


def spell_symbols(text: str) -> str:
    """Write the mathematical symbols in ASCII if the encoding of the standard output lacks any of them."""
    try:
        "".join(SYMBOLS).encode(sys.stdout.encoding or "utf-8")
    except UnicodeEncodeError:
        return text.translate(str.maketrans(SYMBOLS))
    return text


def _wrap(text: str, width: int, indent: int) -> list[str]:
    """Wrap text with a hanging indent, without breaking a line at an equality or inequality sign."""
    joined = re.sub(r" ([=<≤≥]) ", "\N{NO-BREAK SPACE}\\1\N{NO-BREAK SPACE}", text)
    lines = wrap(spell_symbols(joined), width, subsequent_indent=" " * indent, break_on_hyphens=False)
    return [line.replace("\N{NO-BREAK SPACE}", " ") for line in lines]


def as_csv(
    setting: Setting, checks: Mapping[str, Check], matrix_file: str | None = None, *, probe: str | None = None
) -> str:
    """Format the checks as CSV with unrounded numbers. A missing number is an empty cell.

    Every row ends with the setting, so that the rows of several calls can be combined into one table.
    """
    options = as_columns(setting) | ({"matrix": f"file:{matrix_file}"} if matrix_file else {})
    options |= {"matrix": f"probe:{probe}"} if probe else {}
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["key", *Check._fields, *options])
    for key, check in checks.items():
        low, high = ("" if math.isnan(end) else end for end in (check.low, check.high))
        verdict = VERDICTS[check.holds].lower()
        result = [key, check.assumption, check.value, verdict, check.consequence, low, high, check.method]
        writer.writerow(map(escape_formula, [*result, *options.values()]))
    return text.getvalue()


def rate_map(setting: Setting, checks: Mapping[str, Check]) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return a grid of alpha (A,), a grid of the leaders' total weight (B,) and the contraction rates (B, A)."""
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


def plot_rate_map(setting: Setting, checks: Mapping[str, Check]) -> "Figure":
    """Draw the contraction rate over alpha and the leaders' total weight, with a star at the chosen setting."""
    from matplotlib import colormaps
    from matplotlib.figure import Figure
    from matplotlib.ticker import MaxNLocator

    alphas, omegas, rates = rate_map(setting, checks)
    figure = Figure(figsize=(7, 4.8), layout="constrained")
    axes = figure.subplots()
    # The top of the scale lies just below 1, so that r = 1 gets the colour for no consensus.
    ticks = MaxNLocator(7, steps=[1, 2, 5, 10]).tick_values(min(rates.min(), 0.96), 1).clip(max=BELOW_ONE)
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
    about = [line for topic in describe(setting)[:3] for line in wrap(" ".join(topic.split()), 90, max_lines=2)]
    title = "\n".join([f"Contraction rate with random leaders{estimated}", *about])
    axes.set_title(title, fontsize=9, loc="left", parse_math=False)
    return figure


def save_figure(figure: "Figure", path: Path | None, *, default: str) -> Path:
    """Write a figure to the file that the user has named, or else to the default one. Return the path written."""
    picture, advice = io.BytesIO(), ": choose another file for --figure"
    figure.savefig(picture, format=Path(path or default).suffix[1:].lower(), dpi=150)
    return (write_named if path else write_output)(path or Path(default), picture.getvalue(), advice)
