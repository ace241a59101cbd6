"""Claim: at smaller and smaller steps D-PSGD's squared gradient goes to zero; AL-DSGD's stops at a floor.

Topic:    Theory: where does the gradient stop at small steps?
What:     eight workers on the exponential graph, the problems of ``theory_rate``: quadratics with additive noise,
          unequal and equal objectives, and non-convex logistic regression. Runs go on until the squared gradient at the
          mean model no longer falls, as those of ``theory_rate`` need not; D-PSGD, AL-DSGD, and AL-DSGD with leaders by
          the losses of a second, independent draw, which the method does not take.
Command:  python -m experiments.theory_floor
Hardware: one CPU core. Time: about a minute.
Expect:   a rate of O(1/sqrt(K)) needs steps that fall as 1/sqrt(K) and a squared gradient that goes to zero with them.
          AL-DSGD's does not, on any of these: the draw that elects a leader also makes its gradient.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from aldsgd.graphs import exponential
from aldsgd.support.statistics import mean_interval
from aldsgd.theory import records
from aldsgd.theory.quadratics import simulate
from experiments.report.claims import Claim, Measure
from experiments.report.primary_comparisons import ONE
from experiments.report.runs import Unmeasured
from experiments.report.statements import PROBLEMS, Statement, step_limits
from experiments.shared.theory_common import Frame, Frames, script
from experiments.theory_rate import methods, problems, start_of

SEEDS = range(20)
ETAS = {"smoke": (0.1, 0.05), "cpu": (0.1, 0.03, 0.01)}
#: eta K of a run; its second half counts.
LENGTH = 80
THINNED = 4


def tables(options: Namespace) -> dict[str, list[dict]]:
    """One row a problem, method and step: the squared gradient over the second half of a run, interval over runs."""
    rows, graph = [], exponential(8)
    for name, problem in problems(graph.n).items():
        for method, (mixer, _, judge) in methods(graph, "exponential").items():
            for eta in ETAS[options.preset]:
                steps, seeds = round(LENGTH / eta), options.seeds
                seen = simulate(problem, mixer, eta, steps, len(seeds), start_of(name), seeds, judge, THINNED)
                third, last = np.array_split(seen["gradient"], 4, axis=1)[2:]
                found = mean_interval((third.mean(axis=1) + last.mean(axis=1)) / 2)
                rows.append({"problem": name, "method": method, "n": graph.n, "eta": eta, "K": steps,
                             "mean": found.mean, "low": found.low, "high": found.high,
                             "still": last.mean() / third.mean()})  # fmt: skip
        print(f"  {name}: done", flush=True)
    return {"floor": rows}


def statements(frames: Frames) -> list[Statement]:
    return [Statement(f"{method}: the squared gradient goes to zero with the step", "limit",
                      step_limits(own, "problem").at(0), PROBLEMS)
            for method, own in frames["floor"].groupby("method", sort=False)]  # fmt: skip


#: Problems of ``experiments.theory_floor``, in words.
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
        """Where training settles, of ``experiments.theory_floor``."""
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


if __name__ == "__main__":
    script(globals())
