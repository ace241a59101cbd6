"""Test whether the squared gradient goes to zero with the learning rate, in the setting of the paper's theorem.

We could not read the theorem. Public summaries say that it is for a MATCHA-like base algorithm, and that the pull
comes before the averaging and is scaled by the learning rate. This script uses that update on MATCHA with budget 0.5
and the paper's three rotating 100 % graphs. The problems, learning rates and seeds are those of
experiments.theory.floor. The paper's coefficients are unknown, so two sets are tested:

    MATCHA                               the control, without leaders
    AL-DSGD on MATCHA                    the coefficients of the authors' README; this decides claim C4
    AL-DSGD on MATCHA, weak leaders      a quarter of each coefficient
    AL-DSGD on MATCHA, second mini-batch leaders are chosen on a mini-batch that is independent of the gradient

Pre-registered rule: for each problem and method, extrapolate the squared gradient linearly from the two smallest
learning rates to zero. There is a floor if the 95 % interval of this limit lies above zero, and otherwise no floor was
found. If the control shows a floor on a problem, that problem decides nothing. Claim C4 fails in this setting on each
problem where AL-DSGD on MATCHA has a floor. All four methods are reported, whatever they show.

Command:  python -m experiments.theory.floor_matcha
Hardware: one CPU core. Time: about a minute.
"""

from __future__ import annotations

from argparse import Namespace

from aldsgd.graphs import paper_set
from aldsgd.theory.leaders import README, matcha_schedule
from aldsgd.theory.orders import Leading
from aldsgd.theory.quadratics import leader_mixer
from experiments.report.statements import Statement
from experiments.report.tables.theory_floor import floor_statements
from experiments.shared.theory.problems import problems, settled_gradient
from experiments.shared.theory_common import Frames, script

USES_CLOSED_FORM = True
SEEDS = range(20)
ETAS = {"smoke": (0.2, 0.1), "cpu": (0.1, 0.03, 0.01)}
BUDGET = 0.5
#: Method -> the factor on the README's coefficients, and the mini-batch whose loss chooses the leaders.
METHODS = {
    "MATCHA": (0.0, "own"),
    "AL-DSGD on MATCHA": (1.0, "own"),
    "AL-DSGD on MATCHA, weak leaders": (0.25, "own"),
    "AL-DSGD on MATCHA, second mini-batch": (1.0, "second"),
}


def tables(options: Namespace) -> dict[str, list[dict]]:
    """One row per problem, method and learning rate."""
    rows, schedule = [], matcha_schedule(paper_set("100", 3), BUDGET)
    for name, problem in problems(schedule[0].n).items():
        for method, (factor, judge) in METHODS.items():
            w_n, w_tau, lambda_n, lambda_tau = (factor * coefficient for coefficient in README)
            for eta in ETAS[options.preset]:
                mixer = leader_mixer(schedule, Leading.printed(w_n, w_tau, lambda_n, lambda_tau, scale=eta))
                summary = settled_gradient(problem, name, mixer, eta, options.seeds, judge)
                rows.append({"problem": name, "method": method, **summary})
        print(f"  {name}: done", flush=True)
    return {"floor_matcha": rows}


def statements(frames: Frames) -> list[Statement]:
    return floor_statements(frames["floor_matcha"], control="MATCHA")


if __name__ == "__main__":
    script(globals())
