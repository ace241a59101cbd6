"""Find out whether matrices describe the code of a method, and what its state does, by running its steps."""

import numbers
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from scipy.sparse.csgraph import breadth_first_order

from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.leader_variants import Variants
from aldsgd.method.leaders import OwnLeaders
from aldsgd.method.step import Step
from aldsgd.theory.running_step import Draw, RunningStep, are_equal

#: Steps that take random numbers are repeated so many times in all, to find a rare effect of them.
_RANDOM_TRIALS = 1024


class Behaviour(NamedTuple):
    """What the steps of a method were seen to do.

    Attributes:
        obstacle: Why Z <- M Z - eta N G does not describe them. If it is not empty, the other attributes mean nothing.
        copies: The tensors of its state that hold averages of earlier models, and act on later ones.
        weight: The name of its push-sum weights, if it has any.
        remembers_scores: Whether its leaders depend on more than the present losses, such as on earlier steps.
        has_any_leaders: Whether a user's function chooses them in such a way, so that any neighbour may lead.
        is_random: Whether the matrix of a step depends on random numbers, or on the gradients.
        reacts_to_losses: Whether it depends on the losses.
        reads_time: Whether its update looks at the number of the step, so that equal steps may differ.
        moves_mean: Whether the workers' mean moved in a run without gradients.
        steps_then_mixes: Whether the steps are X <- M (X - eta G), which the convergence bounds assume.
    """

    obstacle: str = ""
    copies: tuple[str, ...] = ()
    weight: str = ""
    remembers_scores: bool = False
    has_any_leaders: bool = False
    is_random: bool = False
    reacts_to_losses: bool = False
    reads_time: bool = False
    moves_mean: bool = False
    steps_then_mixes: bool = False


def observe(method: Algorithm, lr: float, steps: dict[int, Step], length: int) -> Behaviour:
    """Run these steps in order. ``length`` is the number of steps of the whole run."""
    if any(exchange.codec is not None for step in steps.values() for exchange in step.exchanges):
        return Behaviour("it compresses its messages, which is not linear")
    times, weight = list(steps), _push_sum_weight(method, steps)
    with np.errstate(all="ignore"):  # the run may diverge
        first = RunningStep(method, lr)
        attributes = _attributes(method)
        filled, moves_mean = _run_without_gradients(first, times)
        if name := _counting_attribute(first, times):
            return Behaviour(f"it changes its attribute {name} as it runs, so a step cannot be read by itself")
        reads_time = first.state.reads_time or _attributes(method) != attributes
        known = Behaviour(copies=_acting_copies(method, lr, filled, times), weight=weight)
        found = _compare_runs(method, lr, known, times, length)
        # If the runs agree once they have the same leaders, only the choice of leaders made them differ.
        if found.obstacle and _has_own_leaders(method):
            known = known._replace(remembers_scores=True, has_any_leaders=True)
            found = _compare_runs(method, lr, known, times, length)
    return found._replace(reads_time=reads_time or found.reads_time, moves_mean=moves_mean)


def _has_own_leaders(method: Algorithm) -> bool:
    return any(isinstance(each, Variants) and isinstance(each.leaders_at(0), OwnLeaders) for each in nested(method))


def _push_sum_weight(method: Algorithm, steps: dict[int, Step]) -> str:
    payloads = {exchange.payload for step in steps.values() for exchange in step.exchanges if "x" in exchange.payload}
    return min((name for names in payloads for name in names if method.state.get(name) == "number"), default="")


def _attributes(method: Algorithm) -> dict[tuple[int, str], bytes]:
    """Return the numbers and arrays that a method and those inside it hold outside their state."""
    return {
        (depth, name): np.asarray(value.detach().cpu() if isinstance(value, torch.Tensor) else value).tobytes()
        for depth, inner in enumerate(nested(method))
        for name, value in vars(inner).items()
        if isinstance(value, numbers.Number | np.ndarray | torch.Tensor)
    }


def _counting_attribute(run: RunningStep, times: Sequence[int]) -> str:
    """Return the name of an attribute that changes when the same steps are taken again, if there is one."""
    before, rng = _attributes(run.method), np.random.default_rng(1)
    for t in times[-16:]:
        run(t, Draw.random(run.n, rng))
    return next((key[1] for key, value in _attributes(run.method).items() if before.get(key) != value), "")


def _run_without_gradients(run: RunningStep, times: Sequence[int]) -> tuple[tuple[str, ...], bool]:
    """Return the rows of the state that the models fill, and whether the workers' mean moves."""
    rows = [name for name, shape in run.method.state.items() if shape == "row"]
    x, rng = run.state.x.numpy()[: run.n], np.random.default_rng(0)
    filled, moves_mean = {name for name in rows if run.memory[name].any()}, False
    for t in times:
        mean = x.mean(axis=0)
        run.advance(t, Draw.random(run.n, rng), np.zeros_like(x))
        moves_mean = moves_mean or np.abs(x.mean(axis=0) - mean).max() > 1e-9 * max(1.0, np.abs(x).max())
        filled.update(name for name in rows if run.memory[name].any())
    for t in times if rows else ():  # an outer momentum stays zero until something else moves the workers
        x[:] = rng.standard_normal(x.shape)
        run.advance(t, Draw.random(run.n, rng), np.zeros_like(x))
        filled.update(name for name in rows if run.memory[name].any())
    return tuple(name for name in rows if name in filled), bool(moves_mean)


def _acting_copies(method: Algorithm, lr: float, filled: tuple[str, ...], times: Sequence[int]) -> tuple[str, ...]:
    """Return those of the filled rows that reach the models in a later step. The others are only work space."""
    if not filled:
        return ()
    run, rng, count = RunningStep(method, lr, filled), np.random.default_rng(0), 1 + len(filled)
    reads = np.zeros((run.size, run.size), dtype=bool)
    for t in times:
        reads |= np.abs(run(t, Draw.random(run.n, rng)).of_models) > 1e-12
    by_tensor = reads.reshape(count, -1, count, run.size // count).any(axis=(1, 3))
    reached = breadth_first_order(by_tensor, 0, return_predecessors=False)
    return tuple(name for number, name in enumerate(filled, start=1) if number in reached)


def _compare_runs(method: Algorithm, lr: float, found: Behaviour, times: list[int], length: int) -> Behaviour:
    """Compare each step of a run that keeps its state and has random models with the same step from the identity."""
    fresh, resumed = (
        RunningStep(method, lr, found.copies, found.weight, True, found.has_any_leaders) for _ in range(2)
    )
    rng, size = np.random.default_rng(0), fresh.size
    first_of_kind: dict[Step, tuple[Draw, np.ndarray]] = {}
    found, counter = found._replace(steps_then_mixes=size == method.n), ""

    def differs(t: int, draw: Draw, matrix: np.ndarray) -> bool:
        return not are_equal(fresh(t, draw).of_models, matrix)

    # The last steps are taken twice more: while the counters advance to the end of the run, and at that end.
    repeated = times[-32:] if resumed.memory else []
    for place, t in enumerate([*times, *repeated, *repeated]):
        if place == len(times) // 2:
            halfway = {name: values.copy() for name, values in resumed.memory.items()}
        if place == len(times):
            if counter := _find_counter(resumed, halfway, times):
                break
            names = [name for name in resumed.memory if name != found.weight and method.state[name] != "row"]
            growth = {name: np.nan_to_num(resumed.memory[name] - halfway[name], posinf=0, neginf=0) for name in names}
        for name in growth if len(times) <= place < len(times) + len(repeated) else ():
            resumed.memory[name] += growth[name] * 2 * length / len(times) / len(repeated)
        draw, models = Draw.random(method.n, rng), 10 ** rng.uniform(-2, 2) * rng.standard_normal((size, size))
        matrix, response = fresh(t, draw).of_models, resumed(t, draw, models, resumes=True)
        if not are_equal(response.of_models, matrix @ models):
            return Behaviour(_explain_difference(fresh, t, draw, models))
        if found.copies and not are_equal(matrix.sum(axis=1), np.ones(size)):
            return Behaviour("its update rule keeps a momentum or a correction, which is no average of models")
        if found.steps_then_mixes and not are_equal(response.of_gradients, matrix):
            found = found._replace(steps_then_mixes=False)
        scores, later_scores = fresh.network.sent, resumed.network.sent
        if scores is not None and not (later_scores is not None and torch.allclose(scores, later_scores)):
            found = found._replace(remembers_scores=True)
        if not found.reacts_to_losses:
            seeds = rng.integers(2**62, size=max(_RANDOM_TRIALS // len(times), 1) if fresh.has_drawn else 1).tolist()
            found = found._replace(
                is_random=found.is_random or any(differs(t, draw._replace(seed=seed), matrix) for seed in seeds),
                reacts_to_losses=differs(t, draw._replace(losses=rng.random(method.n)), matrix),
            )
        # Edited code can find the time elsewhere than in the state. A user's leaders are seeded by it.
        first_draw, first = first_of_kind.setdefault(step := method.step(t), (draw, matrix))
        if not (step.losses or are_equal(matrix, first)) and differs(t, first_draw, first):
            found = found._replace(reads_time=True)
    if resumed.network.has_seen_negative_weight:
        return Behaviour("its leaders depend on more than the losses, and no bound covers their negative weights")
    return Behaviour(f"it keeps a counter in its state ({counter}), which may change any step") if counter else found


def _find_counter(run: RunningStep, earlier: dict[str, np.ndarray], times: Sequence[int]) -> str:
    """Return the name of a state that keeps growing by whole numbers, unless it may serve to choose leaders."""
    for step in map(run.method.step, times):
        if step.judge in run.method.state or run.replaces_leaders and any(each.numbers for each in step.exchanges):
            return ""
    growth = {name: values - earlier[name] for name, values in run.memory.items() if run.method.state[name] != "row"}
    return next((name for name, each in growth.items() if each.max() >= 1 and (each == each.round()).all()), "")


def _explain_difference(run: RunningStep, t: int, draw: Draw, models: np.ndarray) -> str:
    matrix = run(t, draw).of_models
    if not are_equal(run(t, draw).of_models, matrix):
        return "it has a memory, or its own random numbers: the same step gives different results"
    if not are_equal(run(t, draw, models).of_models, matrix @ models):
        return "its step is not linear in the models, or does not treat all their parameters alike"
    return "it has a memory that changes its weights, in a way that the checker could not trace to its leaders alone"
