"""Test whether the squared gradient goes to zero with the learning rate, for the authors' AL-DSGD on top of D-PSGD.

A convergence rate of O(1/sqrt(K)) needs a learning rate that falls as 1/sqrt(K), and a squared gradient that goes to
zero with it. A positive limit is called a floor.

Eight workers on the exponential graph solve three problems: quadratics with additive noise (with different and with
identical objectives) and non-convex logistic regression. The methods are D-PSGD, AL-DSGD, and a variant of AL-DSGD
that chooses its leaders on a second, independent mini-batch. Each run continues until the squared gradient at the mean
model stops falling. experiments.theory.floor_matcha repeats the test in the setting of the paper's theorem.

Command:  python -m experiments.theory.floor
Hardware: one CPU core. Time: about a minute.
"""

from __future__ import annotations

from argparse import Namespace

from aldsgd.graphs import exponential
from experiments.report.tables.theory_floor import statements as statements
from experiments.shared.theory.problems import methods, problems, settled_gradient
from experiments.shared.theory_common import script

USES_CLOSED_FORM = True
SEEDS = range(20)
ETAS = {"smoke": (0.1, 0.05), "cpu": (0.1, 0.03, 0.01)}


def tables(options: Namespace) -> dict[str, list[dict]]:
    """One row per problem, method and learning rate."""
    rows, graph = [], exponential(8)
    for name, problem in problems(graph.n).items():
        for method, (mixer, _, judge) in methods(graph, "exponential").items():
            for eta in ETAS[options.preset]:
                summary = settled_gradient(problem, name, mixer, eta, options.seeds, judge)
                rows.append({"problem": name, "method": method, **summary})
        print(f"  {name}: done", flush=True)
    return {"floor": rows}


if __name__ == "__main__":
    script(globals())
