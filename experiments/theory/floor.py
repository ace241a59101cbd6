"""Claim: at smaller and smaller steps D-PSGD's squared gradient goes to zero; AL-DSGD's stops at a floor.

What:     eight workers on the exponential graph, the problems of ``theory_rate``: quadratics with additive noise,
          unequal and equal objectives, and non-convex logistic regression. Runs go on until the squared gradient at the
          mean model no longer falls, as those of ``theory_rate`` need not; D-PSGD, AL-DSGD, and AL-DSGD with leaders by
          the losses of a second, independent draw, which the method does not take.
Command:  python -m experiments.theory.floor
Hardware: one CPU core. Time: about a minute.
Expect:   a rate of O(1/sqrt(K)) needs steps that fall as 1/sqrt(K) and a squared gradient that goes to zero with them.
          AL-DSGD's does not, on any of these: the draw that elects a leader also makes its gradient.
"""

from __future__ import annotations

from argparse import Namespace

import numpy as np

from aldsgd.graphs import exponential
from aldsgd.support.statistics import mean_interval
from aldsgd.theory.quadratics import simulate
from experiments.report.tables.theory_floor import statements as statements
from experiments.shared.theory.problems import methods, problems, start_of
from experiments.shared.theory_common import script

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


if __name__ == "__main__":
    script(globals())
