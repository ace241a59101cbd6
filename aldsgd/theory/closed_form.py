"""Compare the closed form of ``mixing`` and ``orders`` with the code that trains.

The closed form gives exact rates at sizes where the running code could only be sampled. The checker uses it only after
this comparison, so an edit or a variant of a method is never judged by the unedited equations.
"""

import math
from collections.abc import Sequence

import numpy as np

from aldsgd.method.algorithm import nested
from aldsgd.method.step import Step
from aldsgd.theory.method_matrices import Reading
from aldsgd.theory.mixing import GossipStep, distinct
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.running_step import Draw, are_equal
from aldsgd.theory.samples import looks_independent, looks_shuffled

#: The least number of steps that are run if there are leaders, and the most in any case.
LEAST_RUNS, MOST_RUNS = 96, 256


def matches_closed_form(reading: Reading, schedule: Sequence[GossipStep], leading: Leading) -> bool:
    """Return whether the whole run has the matrices of this schedule with these leaders, for random scores."""
    method, found, period = reading.method, reading.behaviour, len(schedule)
    if found.obstacle or found.copies or found.weight or method.centres or len(reading.timeline.phases) > 1:
        return False
    if any(getattr(inner, "has_own_leaders", False) for inner in nested(method)):
        return False  # a user's choice may differ only for rare losses or random numbers, which no comparison finds
    (phase,), ids, rng = reading.timeline.phases, reading.timeline.ids, np.random.default_rng(0)
    is_random = any(form.is_random for form in schedule)
    if not (phase.rhythm and _has_probabilities(reading, schedule) if is_random else phase.period):
        return False
    different = list({(kind, schedule[t % period]): t for t, kind in enumerate(ids)}.values())
    chosen = rng.permutation(different)[:MOST_RUNS].tolist()
    if reading.has_leaders:
        chosen += rng.integers(len(ids), size=max(LEAST_RUNS - len(chosen), 0)).tolist()
    run = reading.runner(found)
    for t in chosen:
        form, draw = schedule[t % period], Draw.random(method.n, rng)
        outcome = form.outcomes_for(_active_matchings(form, reading.step(t)), draw.losses[None])
        (expected,) = leading.mixing_matrices(form, outcome)
        (averaging,) = Leading(leading.weights).mixing_matrices(form, outcome) if leading != CORE else (expected,)
        response = run(t, draw)
        if not (are_equal(response.of_models, expected) and are_equal(response.of_gradients, averaging)):
            return False
    return True


def _active_matchings(form: GossipStep, step: Step) -> list[bool]:
    if not form.is_random:
        return [True] * len(form.probabilities)
    return [matching in getattr(step.links, "matchings", ()) for matching in form.graph.matchings]


def _has_probabilities(reading: Reading, schedule: Sequence[GossipStep]) -> bool:
    """Return whether the matchings are active independently and as often as the closed form says."""
    steps, period = reading.declared, len(schedule)
    ids = np.array(steps.ids)
    width = max(len(form.probabilities) for form in schedule)
    activations = np.zeros((len(ids), width))
    for form in distinct(schedule):
        times = np.flatnonzero(np.resize([each is form for each in schedule], len(ids)))
        active = np.array([_active_matchings(form, step) for step in steps.kinds], dtype=float)[ids[times]]
        activations[times, : active.shape[1]] = active
        p = np.array(form.probabilities)
        together = np.outer(p, p) + np.diag(p - p * p)  # the probability that two matchings are both active
        allowed = 5 * np.sqrt(together * (1 - together)) * math.sqrt(len(times)) + 4
        if (np.abs(active.T @ active - together * len(times)) > allowed).any():
            return False
    rhythm = period if 8 * period <= len(ids) else 1
    return looks_independent(activations, rhythm) and looks_shuffled(steps.ids, rhythm)
