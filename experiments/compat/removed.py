"""Constants and helpers of released versions that the project no longer uses."""

import re
from collections.abc import Mapping
from textwrap import wrap
from typing import Any

from experiments.report.cells import markdown
from experiments.report.claims import Claim, judge
from experiments.report.claims_page import cell_of, commands, covers, leading, on
from experiments.report.latex_tables import latex
from experiments.shared.scales import PAPER_CIFAR10

# experiments.report.latex_tables
BOLD = re.compile(r"\*\*[^*]+\*\*")

# experiments.all
RATES = {
    "resnet_small": 2000,
    "cnn": 4000,
    "mlp": 40000,
    "mlp_narrow": 40000,
    "logistic": 40000,
    "resnet50_narrow": 120,
    "wrn28_10": 5,
    "gpt": 120,
}
# experiments.paper_grid
CIFAR10 = PAPER_CIFAR10.but(eval_every=1)
# experiments.report.claims_page
DECIDING = (
    "comparison",
    "difference",
    "claimed",
    "all-reduce",
    "corrected p",
    "verdict",
    "by the rule before the runs",
)
# experiments.report.statements
MOST_WORDS = 20
# experiments.theory_floor
LENGTH = 80
THINNED = 4
# figures.theory.floor
PROBLEMS = {"quadratics": "quadratics with additive noise", "logistic": "non-convex logistic regression"}
METHODS = ("AL-DSGD on D-PSGD", "D-PSGD")


def section(claim: Claim, runs: Mapping[str, Any]) -> dict[str, str]:
    """What the page says of one claim: its verdict, on what it was measured, the command, and a table of measures."""
    source = runs[claim.experiment]
    preset, measures = source.preset, claim.measure(runs)
    first = leading(measures)
    found = {"verdict": "not measured"}
    if first is not None and preset is not None:
        outside = "; the claimed gain lies outside the interval" * (covers(first) == "no")
        found["verdict"] = f"{judge(first, first.real, preset)} ({first.what}){outside}"
    shown = {
        "measured": [m.what for m in measures],
        "found": [m.shown or str(cell_of(m, m.real)) for m in measures],
        "claimed points in the interval": [covers(m) for m in measures],
        "verdict": [judge(m, m.real, preset).removeprefix(f"at {preset} scale: ") for m in measures],
        "difference to the released schedule": [str(cell_of(m, m.released)) for m in measures],
    }
    told = {head: column for head, column in shown.items() if set(column) != {"-"}}
    rows = "\n".join(markdown([list(told), *map(list, zip(*told.values(), strict=True))]))
    return found | {"on": on(source), "command": commands(claim, first, preset), "table": rows}


def serial_share(speedup: float, processes: int) -> float:
    """Solve Amdahl's law, 1 / speedup = share + (1 - share) / processes, for the share."""
    return (1 / speedup - 1 / processes) / (1 - 1 / processes)


def stacked(side: str, title: str, *cells: str) -> str:
    """A title in LaTeX, in as many lines as keep it from being wider than its column."""
    lines = wrap(title, max([16, *map(len, cells)]), break_long_words=False, break_on_hyphens=False)
    return rf"\shortstack[{side}]{{" + r"\\".join(map(latex, lines)) + "}" if len(lines) > 1 else latex(title)
