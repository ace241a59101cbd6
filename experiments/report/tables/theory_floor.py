"""What the recorded results of ``theory_floor`` say about the paper's convergence rate (claim C4)."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from aldsgd.theory import records
from experiments.report.claims import Claim, Measure
from experiments.report.primary_comparisons import ONE
from experiments.report.runs import Unmeasured
from experiments.report.statements import CONFIRMED, PROBLEMS, REFUTED, UNTESTED, Case, Statement, step_limits
from experiments.shared.theory_common import Frame, Frames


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
        Statement(f"{method}: the squared gradient goes to zero with the learning rate", "limit", cases, PROBLEMS)
        for method, cases in floor_cases(rows, control).items()
    ]


def statements(frames: Frames) -> list[Statement]:
    return [Statement(f"{method}: the squared gradient goes to zero with the step", "limit",
                      step_limits(own, "problem").at(0), PROBLEMS)
            for method, own in frames["floor"].groupby("method", sort=False)]  # fmt: skip


#: Problems of ``theory_floor``, in words.
IN_WORDS = {
    "quadratics": "quadratics with additive noise",
    "quadratics, zeta = 0": "such quadratics, equal for all workers",
    "logistic": "non-convex logistic regression",
}


@dataclass(frozen=True)
class Theory:
    """What a theory script recorded, in the place of an experiment."""

    frame: Frame
    about: str
    preset: str = "theory"

    @classmethod
    def of(cls, root: Path) -> Theory | Unmeasured:
        """Where training settles, of ``theory_floor``."""
        if records.described(root, "theory_floor") is None:
            return Unmeasured("theory_floor")
        record, frames = records.read(root, "theory_floor")
        about = "8 workers on the exponential graph; more in [docs/theory/rates.md](docs/theory/rates.md)."
        return cls(frames["floor"], about) if record["preset"] != "smoke" else Unmeasured("theory_floor")


def floors(runs: Mapping) -> list[Measure]:
    """Whether the squared gradient goes to zero with the step, in runs that go on until it no longer falls."""
    source = runs["theory_floor"]
    if not isinstance(source, Theory):
        return []
    found = []
    limits = step_limits(source.frame, ["method", "problem"])
    settled = source.frame.set_index(["method", "problem"])
    for method in (ONE, "AL-DSGD, losses of a second draw", "D-PSGD"):
        for problem, shown in IN_WORDS.items():
            own, limit = settled.loc[(method, problem)], limits[method, problem]
            steps = ", ".join(f"{row.mean:.2g} at {row.eta:g}" for row in own.itertuples())
            text = f"squared gradient {steps}; limit {limit.mean:.2g} ± {limit.half_width:.1g}"
            found.append(Measure(f"{method}, {shown}", None, None, shown=text, counted=bool(limit.low <= 0)))
    return found


PAPER_CLAIMS = (
    Claim("C4", "The convergence rate is sublinear and matches the best known for decentralized SGD.",
          "abstract, public summary", "theory_floor", floors,
          "the squared gradient at the mean model for smaller and smaller steps, in runs that go on until it no longer "
          "falls, and its limit as the step goes to zero. A limit above zero is a floor: no number of iterations gets "
          "below it. These are problems from theory, not networks. The paper's theorem and its assumptions could not "
          "be opened, and may exclude them"),
)  # fmt: skip
