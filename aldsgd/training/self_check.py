"""Compare the fast GPU path with the plain loop, so that a run never trains on wrong numbers without a warning.

There are two checks. Each returns None if the results agree, and otherwise a sentence that says what differed.

- ``check_passes`` runs before the first step. It compares the engine (stacked layers, vmap, streams or compiled code),
  and the CUDA graph of its forward and backward pass, with the loop over workers.
- ``check_update`` compares the CUDA graph of an update with the same update run without a graph. There is one graph for
  each kind of step and each learning rate, so this check runs whenever a new one is captured.

Neither check changes the numbers of the run.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager

import torch
from torch import Tensor

from aldsgd.engines.loop import WARM_UP, Loop
from aldsgd.support.errors import one_line
from aldsgd.support.streams import torch_seed
from aldsgd.training.gradients import Passes
from aldsgd.workers.flat_models import assign, remembered, running_statistics, same_modes
from aldsgd.workers.virtual_workers import Workers, forked

#: Number of mini-batches on which an engine is compared with the loop: as many as warm a recording up.
STEPS = WARM_UP
#: Large tensors are compared on evenly spaced entries, at most about this many, so that the checks need little memory.
MOST_ENTRIES = 2**20
#: A relative difference up to this size is always accepted.
TOLERANCE = 1e-3
#: Relative error of one layer in each precision, including that of cuDNN's fast convolution algorithms.
ROUNDING = {"float64": 1e-12, "float32": 1e-5, "tf32": 1e-3, "bf16": 4e-3}
#: An engine may differ from the loop by this multiple of the effect that ``ROUNDING`` has on the loop itself.
MARGIN = 4

#: Name of a quantity -> its values (steps, workers, entries), on the CPU.
Results = dict[str, Tensor]


def check_passes(passes: Passes, step: Callable[[int], None], *, decay: float, rounds: int = 1) -> str | None:
    """Compare the workers' engine with the plain loop on the first mini-batches of the loaded epoch.

    Args:
        passes: the workers and their mini-batches. Everything is restored afterwards, including random number state.
        step: computes the next gradients in the way that the run will.
        decay: the weight decay that ``step`` adds to the gradients.
        rounds: how often to repeat the comparison. A CUDA graph warms up in the first round and replays in the second.
    """
    arithmetic = passes.workers.arithmetic
    if arithmetic.precision == "tf32":
        # Its rounding can change a gradient by more than a wrong sign does, so the engine is first compared in
        # float32. A CUDA graph must not be captured then, because it would keep that precision.
        uncaptured = step if rounds == 1 else lambda t: passes.gradients(t, decay)
        arithmetic.precision = "float32"
        try:
            problem = _compare_with_loop(passes, uncaptured, decay=decay, rounds=1)
        finally:
            arithmetic.precision = "tf32"
        if problem is not None:
            return problem
    return _compare_with_loop(passes, step, decay=decay, rounds=rounds)


def _compare_with_loop(passes: Passes, step: Callable[[int], None], *, decay: float, rounds: int) -> str | None:
    workers = passes.workers

    def run_loop(noise: float = 0.0) -> Results:
        with _using_loop(workers):
            return _run_steps(passes, lambda t: passes.gradients(t, decay), noise)

    expected = run_loop()
    allowed: dict[str, float] | None = None
    for repeat in range(rounds):
        path = "its CUDA graph" if repeat else "it"
        try:
            differences = _differences(_run_steps(passes, step), expected)
        except Exception as error:  # whatever is wrong with the fast path, the loop has just worked
            return f"{path} raised {type(error).__name__}: {one_line(error)}"
        if max(differences.values()) <= TOLERANCE:
            continue
        # A deep network amplifies rounding by orders of magnitude, so no fixed tolerance suits every model.
        allowed = allowed or _differences(run_loop(ROUNDING[workers.arithmetic.precision]), expected)
        for name, difference in differences.items():
            if difference > TOLERANCE + MARGIN * allowed[name]:
                return f"{path} gave {name} that differ from those of the loop by {difference:.1%}"
    return None


def check_update(
    replay: Callable[[], None],
    update: Callable[[], None],
    tensors: Sequence[Tensor],
    *,
    owners: Sequence[object] = (),
    precision: str = "float32",
) -> str | None:
    """Apply one update, and compare it with the replay of its CUDA graph. The result of ``update`` is the one kept.

    Args:
        replay: replays the graph, and captures it first if necessary.
        update: the same update without a graph.
        tensors: everything that the update may change in place.
        owners: objects whose attributes the update may assign.
        precision: that of the passes, which some methods run again inside their update.
    """
    before = [_sample(tensor) for tensor in tensors]
    failure = None
    try:
        with _restored(tensors, owners):
            replay()
            replayed = [_sample(tensor) for tensor in tensors]
    except Exception as error:  # an error of the method itself is raised again by the plain update
        failure = f"the CUDA graph of the update raised {type(error).__name__}: {one_line(error)}"
    update()
    if failure:
        return failure
    tolerance = max(TOLERANCE, 10 * ROUNDING[precision])
    for tensor, old, actual in zip(tensors, before, replayed, strict=True):
        expected = _sample(tensor)
        rounding = torch.finfo(tensor.dtype).eps * expected.norm() if tensor.is_floating_point() else 0.0
        # Relative to the change, which late in training is tiny compared with the parameters.
        if (actual - expected).norm() > tolerance * (expected - old).norm() + rounding:
            return "the CUDA graph of the update gave other values than the same update without a graph"
    return None


def model_buffers(workers: Workers) -> list[Tensor]:
    """Return everything besides gradients that a forward pass may change in the workers' models."""
    return [buffer for module in workers.modules for buffer in remembered(module)]


def _run_steps(passes: Passes, step: Callable[[int], None], noise: float = 0.0) -> Results:
    """Compute gradients on ``STEPS`` mini-batches, evaluate the models on one, and restore everything.

    ``noise`` is the relative size of a random perturbation of the parameters.
    """
    workers = passes.workers
    counters = [passes.position, passes.losses, passes.total, passes.taken, passes.sound, passes.bounded]
    losses, gradients = [], []
    with _restored([workers.parameters, *model_buffers(workers), *counters]):
        if noise:
            generator = torch.Generator().manual_seed(torch_seed("self-check", workers.seed))
            factors = torch.randn(workers.parameters.shape[1], generator=generator)
            workers.parameters.mul_(1 + noise * factors.to(workers.parameters))
        for t in range(STEPS):
            passes.position.fill_(t % passes.steps)
            step(t)
            losses.append(_sample_rows(passes.losses))
            gradients.append(_sample_rows(workers.gradients))
            workers.parameters.mul_(0.9)  # exposes a graph that reads an old copy of the parameters
        results = {"losses": torch.stack(losses), "gradients": torch.stack(gradients)}
        # Rounding can turn the gradient of a deep network, but hardly changes its length.
        results["gradient norms"] = results["gradients"].norm(dim=2, keepdim=True)
        if running_statistics(workers.modules[0]):
            rows = [torch.cat([part.flatten() for part in running_statistics(module)]) for module in workers.modules]
            results["BatchNorm statistics"] = _sample_rows(torch.stack(rows))[None]
        inputs, _ = passes.fetch(passes.plan, torch.zeros_like(passes.position))
        results["evaluation outputs"] = _sample_rows(_evaluate(workers, inputs[0]))[None]
    return results


def _evaluate(workers: Workers, inputs: Tensor) -> Tensor:
    """Return the outputs (w, b, ...) of every model in evaluation mode."""
    with same_modes(torch.nn.ModuleList(workers.modules)):
        workers.train(False)
        return workers.outputs(inputs)


def _differences(actual: Results, expected: Results) -> dict[str, float]:
    """Return the relative difference of each quantity: the median over steps, for the worker where that is largest.

    The median ignores a single step in which rounding moves an activation across the kink of a ReLU.
    """
    differences = {}
    for name, values in expected.items():
        relative = (actual[name] - values).norm(dim=2) / values.norm(dim=2).clamp(min=1e-4)
        differences[name] = relative.median(dim=0).values.max().item()
    return differences


def _sample_rows(tensor: Tensor) -> Tensor:
    """Return evenly spaced columns of a tensor (w, ...), in float64 on the CPU, with 0 for what is not finite."""
    rows = tensor.detach().reshape(len(tensor), -1)
    columns = rows[:, :: 1 + rows.numel() // MOST_ENTRIES]
    return columns.cpu().double().nan_to_num(0.0, 0.0, 0.0)


def _sample(tensor: Tensor) -> Tensor:
    """Return evenly spaced entries of a tensor of any shape, as ``_sample_rows`` does."""
    return _sample_rows(tensor[None])


@contextmanager
def _using_loop(workers: Workers) -> Iterator[None]:
    """Run the workers' passes with the plain loop inside the block."""
    engine = workers.path
    workers.path = Loop(workers)
    try:
        yield
    finally:
        workers.path = engine
        workers.unused.clear()  # only the loop keeps this up to date


@contextmanager
def _restored(tensors: Iterable[Tensor], owners: Iterable[object] = ()) -> Iterator[None]:
    """Restore the values of ``tensors``, the attributes of ``owners`` and all random number state after the block."""
    values = [(tensor, tensor.detach().clone()) for tensor in tensors]
    attributes = [(vars(owner), dict(vars(owner))) for owner in owners]
    try:
        with forked():
            yield
    finally:
        for tensor, value in values:
            assign(tensor.detach(), value)
        for current, saved in attributes:
            current.clear()
            current.update(saved)
