"""What the two experiments on the gradient floor say about the paper's convergence rate (claim C4)."""

from __future__ import annotations

import math
from pathlib import Path
from typing import NamedTuple

from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Table
from aldsgd.theory import records
from experiments.report.statements import (
    CONFIRMED,
    LED,
    PLAIN,
    PROBLEMS,
    REFUTED,
    UNTESTED,
    Case,
    Statement,
    interval,
    method_name,
    step_limits,
)
from experiments.shared.theory_common import Frame, Frames


class FloorTest(NamedTuple):
    """One experiment: a phrase for its setting, its script, its table, and the methods with and without leaders."""

    setting: str
    script: str
    table: str
    method: str
    control: str


FLOOR_TESTS = (
    FloorTest("With the authors' code", "theory_floor", "floor", LED, PLAIN),
    FloorTest("In the theorem's setting", "theory_floor_matcha", "floor_matcha", "AL-DSGD on MATCHA", "MATCHA"),
)
#: The problems of the recorded tables, in words.
IN_WORDS = {
    "quadratics": "quadratics with additive noise",
    "quadratics, zeta = 0": "such quadratics, equal for all workers",
    "logistic": "non-convex logistic regression",
}
PROBLEM_HEADINGS = {
    "quadratics": "Quadratics, ζ = 1",
    "quadratics, zeta = 0": "Quadratics, ζ = 0",
    "logistic": "Logistic regression",
}


def floor_cases(rows: Frame, control: str) -> dict[str, list[Case]]:
    """For each method and problem, whether the squared gradient goes to zero with the learning rate.

    This is the pre-registered rule of ``experiments.theory.floor_matcha``: the statement is refuted if the 95 %
    interval of the limit lies above zero, unless the control's does too.
    """
    limits = step_limits(rows, ["method", "problem"])
    cases: dict[str, list[Case]] = {}
    for (method, problem), limit in limits.items():
        if math.isnan(limit.low) or (method != control and limits[control, problem].low > 0):
            verdict = UNTESTED
        else:
            verdict = REFUTED if limit.low > 0 else CONFIRMED
        cases.setdefault(method, []).append(Case(problem, verdict, limit))
    return cases


def floor_statements(rows: Frame, control: str) -> list[Statement]:
    return [
        Statement(
            f"{method_name(method)}: the squared gradient goes to zero with the learning rate", "limit", cases, PROBLEMS
        )
        for method, cases in floor_cases(rows, control).items()
    ]


def statements(frames: Frames) -> list[Statement]:
    return floor_statements(frames["floor"], control=PLAIN)


def recorded_floors(root: Path) -> Frames:
    """The tables of the floor experiments that a results folder has, without those of smoke runs."""
    tables: Frames = {}
    for test in FLOOR_TESTS:
        if records.described(root, test.script) is not None:
            record, frames = records.read(root, test.script)
            tables |= frames if record["preset"] != "smoke" else {}
    return tables


def count_floors(cases: list[Case]) -> str:
    """Say on how many of the problems that could be decided there is a floor, such as "2 of 3"."""
    return f"{sum(case.word == REFUTED for case in cases)} of {sum(case.word != UNTESTED for case in cases)}"


def floor_summary(tables: Frames) -> str:
    """One sentence per setting on how often AL-DSGD and its base algorithm have a floor."""
    sentences = []
    for test in FLOOR_TESTS:
        if test.table in tables:
            cases = floor_cases(tables[test.table], test.control)
            sentences.append(
                f"{test.setting}, {test.method} has a gradient floor on {count_floors(cases[test.method])} test "
                f"problems, and {test.control} alone on {count_floors(cases[test.control])}."
            )
        else:
            sentences.append(f"{test.setting}, the gradient floor is not measured.")
    return " ".join(sentences)


def floor_table(tables: Frames) -> Table:
    """Return a row per setting and method, with the limit on each problem."""
    rows = []
    for test in FLOOR_TESTS:
        for method, cases in floor_cases(tables[test.table], test.control).items():
            row = {"Method": method_name(method), "Setting": test.setting.partition(" the ")[2]}
            for case in cases:
                limit = interval(case.value) if isinstance(case.value, Interval) else ""
                row[PROBLEM_HEADINGS[case.name]] = f"**{limit}**" if case.word == REFUTED else limit
            rows.append(row)
    caption = (
        "The limit of ‖∇F‖², in bold if it is a floor. Weak leaders have a quarter of the default coefficients. A "
        "second mini-batch chooses the leaders independently of the gradient."
    )
    return Table.of(caption, rows, is_markdown=True)
