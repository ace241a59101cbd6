"""Compare the closed form of ``mixing`` and ``orders`` with the code that trains.

The closed form gives exact rates at sizes where the running code could only be sampled. The checker uses it only after
this comparison, so an edit or a variant of a method is never judged by the unedited equations.
"""

import math
from collections.abc import Sequence

import numpy as np

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import Step
from aldsgd.theory.mixing import LATE_STEP, GossipStep, distinct
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.running_step import Draw, RunningStep, are_equal, declared_obstacle, read_steps

#: So many steps are read at the start of a run, late in it, and at random times in between.
READ_STEPS = 384
#: The least number of steps that are run if there are leaders, and the most in any case.
LEAST_RUNS, MOST_RUNS = 96, 256


def matches_closed_form(method: Algorithm, schedule: Sequence[GossipStep], leading: Leading, lr: float) -> bool:
    """Return whether the method's steps have the matrices of this schedule with these leaders, for random losses."""
    rng, period = np.random.default_rng(0), len(schedule)
    between = rng.integers(LATE_STEP, size=READ_STEPS).tolist()
    times = [*range(READ_STEPS), *range(LATE_STEP, LATE_STEP + READ_STEPS), *between]
    steps = dict(zip(times, read_steps(method, times), strict=True))
    if method.state or declared_obstacle(method, steps.values()) or not _has_probabilities(schedule, steps):
        return False
    different = list({(step, schedule[t % period]): t for t, step in steps.items()}.values())
    chosen = rng.permutation(different)[:MOST_RUNS].tolist()
    if any(step.losses for step in steps.values()):
        chosen += rng.choice(times, max(LEAST_RUNS - len(chosen), 0)).tolist()
    run = RunningStep(method, lr)
    for t in chosen:
        form, draw = schedule[t % period], Draw.random(method.n, rng)
        outcome = form.outcome(_active_matchings(form, steps[t]), draw.losses)
        (expected,) = leading.mixing_matrices(form, outcome)
        (averaging,) = Leading(leading.weights).mixing_matrices(form, outcome) if leading != CORE else (expected,)
        models = rng.standard_normal(expected.shape)
        response = run(t, draw, models)
        if not (are_equal(response.of_models, expected @ models) and are_equal(response.of_gradients, averaging)):
            return False
    return True


def _active_matchings(form: GossipStep, step: Step) -> list[bool]:
    if not form.is_random:
        return [True] * len(form.probabilities)
    return [matching in getattr(step.links, "matchings", ()) for matching in form.graph.matchings]


def _has_probabilities(schedule: Sequence[GossipStep], steps: dict[int, Step]) -> bool:
    """Return whether each random matching is active as often as the closed form says, within five standard errors."""
    for form in distinct(schedule):
        if form.is_random:
            active = [_active_matchings(form, step) for t, step in steps.items() if schedule[t % len(schedule)] is form]
            p = np.array(form.probabilities)
            allowed = 5 * np.sqrt(p * (1 - p)) * math.sqrt(len(active)) + 2
            if (np.abs(np.sum(active, axis=0) - p * len(active)) > allowed).any():
                return False
    return True
