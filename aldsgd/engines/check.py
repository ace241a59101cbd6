"""Compare an engine with the plain loop: the loss, each tensor's gradient, each running statistic, and the outputs.

A deep network amplifies rounding by orders of magnitude, so no fixed limit suits every model. The limit of a quantity
therefore comes from the loop itself: from how far its result moves when the parameters move by one rounding error.
Rounding can also push a single activation across the kink of a ReLU. So an engine fails only if the same quantity of
the same worker is past its limit on each of several mini-batches, and a sound engine mostly needs only the first.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import NamedTuple

import torch
from torch import Tensor

from aldsgd.engines.loop import Loop
from aldsgd.support.streams import torch_seed
from aldsgd.workers.flat_models import lent, running_statistics
from aldsgd.workers.virtual_workers import Workers, forked

#: The number of mini-batches on which a quantity must be wrong.
BATCHES = 3
#: Relative error of one layer in each precision, including that of cuDNN's fast convolution algorithms.
ROUNDING = {"float64": 1e-12, "float32": 1e-5, "tf32": 1e-3, "bf16": 4e-3}
#: An engine may differ from the loop by this multiple of the effect that ``ROUNDING`` has on the loop itself.
MARGIN = 4
#: Some gradients are only rounding, such as that of a bias before BatchNorm. So a difference is taken relative to the
#: norm of its tensor plus this share of the norm of the whole gradient, plus ``SMALLEST_NORM``.
GRADIENT_SHARE, SMALLEST_NORM = 0.01, 1e-3
#: Larger tensors are compared on so many evenly spaced entries. With a prime, these reach every position in a kernel.
MOST_ENTRIES = 4099
#: The random factors of the parameters repeat after so many, another prime. Drawing more would take seconds.
MOST_FACTORS = 1_048_573
#: Few distinct samples can amplify rounding far more than a whole batch does, so their limits are capped.
LOOSEST_LIMIT = 0.03

#: The name of a quantity -> its values (compared workers, entries), in float64 on the CPU.
Results = dict[str, Tensor]
GRADIENT, OUTPUT = "the gradient of", "the output in evaluation"
#: The number of a step -> its inputs (w, b, ...) and targets (w, b, ...).
Batch = Callable[[int], tuple[Tensor, Tensor]]


class Difference(NamedTuple):
    """How far a quantity is from that of the loop, relative to its norm, and how far it may be."""

    quantity: str
    size: float
    limit: float

    @property
    def problem(self) -> str | None:
        """What is wrong with the engine, or None."""
        if self.size <= self.limit:
            return None
        return f"{self.quantity} differs from the loop's by {self.size:.1%}, and the limit is {self.limit:.1%}"


def tolerance_of(precision: str) -> float:
    """Return the relative difference that is always accepted."""
    return max(1e-3, 10 * ROUNDING[precision])


def compare_with_loop(
    workers: Workers,
    batch: Batch,
    step: Callable[[int], Tensor] | None = None,
    *,
    decay: float = 0.0,
    warm_up: int = 0,
    copies: Tensor | None = None,
) -> Difference:
    """Return the difference that is largest in proportion to its limit. The workers and all generators stay unchanged.

    Args:
        workers: The workers, with the engine.
        batch: Returns the mini-batches of a step.
        step: Computes the gradients of a step with the engine, and returns the losses (w,). None calls it directly.
        decay: The weight decay that ``step`` adds to the gradients.
        warm_up: The number of calls of ``step`` that come first, with other parameters. A CUDA graph needs some.
        copies: If the mini-batches repeat their first samples equally often, which of these stands at each position.
            The loop then gets each sample once, which gives the same means sooner. Only one mini-batch is tried.
    """
    everyone = range(len(workers.modules))
    # On a CPU, the loop over all workers would take too long.
    compared = list(everyone) if workers.device.type == "cuda" else sorted({0, everyone[-1]})
    tolerance, noise = tolerance_of(workers.arithmetic.precision), ROUNDING[workers.arithmetic.precision]
    # One worker tells the effect of rounding well enough for limits that are capped.
    perturbed = compared if copies is None else compared[:1]
    run_loop = partial(_run_loop, workers, batch=batch, decay=decay, copies=copies)

    def run_engine(t: int) -> Tensor:
        if step:
            return step(t)[compared]
        inputs, targets = batch(t)
        if type(workers.active_engine).gradients is Loop.gradients:  # worker after worker, so others can be left out
            losses = workers.compute_gradients(inputs[compared], targets[compared], t, compared)
        else:
            losses = workers.compute_gradients(inputs, targets, t)[compared]
        workers.decay(decay)
        return losses

    differences: list[Tensor] = []
    effects_of_rounding: list[Tensor] = []
    with _restored(workers) as original:
        for _ in range(warm_up):
            with _lent(workers, everyone):
                run_engine(BATCHES)
        for t in range(BATCHES if copies is None else 1):
            _move_parameters(workers, original)
            expected = run_loop(compared, t)
            workers.gradients.fill_(torch.nan)  # so that the loop's gradients cannot pass for the engine's
            with _lent(workers, everyone):
                actual = _read_results(workers, compared, run_engine(t))
                workers.train(False)
                actual[OUTPUT] = _sample(workers.outputs(batch(t)[0][0])[compared])
            differences.append(_relative_differences(actual, expected))
            sizes = torch.stack(differences).amin(dim=0)
            limits = torch.full_like(sizes, tolerance)
            if (sizes > limits).any():
                _move_parameters(workers, original, noise=noise)
                exact = {name: values[: len(perturbed)] for name, values in expected.items()}
                effects_of_rounding.append(_relative_differences(run_loop(perturbed, t), exact))
                limits += MARGIN * torch.stack(effects_of_rounding).amax(dim=0)
                limits.clamp_(max=torch.inf if copies is None else LOOSEST_LIMIT)
            if (sizes <= limits).all():
                break
    worst = divmod(int((sizes / limits).nan_to_num(0.0).argmax()), len(compared))
    return Difference(list(expected)[worst[0]], float(sizes[worst]), float(limits[worst]))


def _move_parameters(workers: Workers, original: Tensor, *, noise: float = 0.0) -> None:
    """Set the parameters to a fixed point near ``original``, with random relative errors of the size ``noise``.

    With BatchNorm's initial ones and zeros, a wrong use of its weight or its bias would not show. All signs are kept.
    """
    generator = torch.Generator().manual_seed(torch_seed("self-check", workers.seed))
    factors = 1 - 0.25 * torch.rand(min(original.shape[1], MOST_FACTORS), generator=generator).to(original)
    if noise:
        factors *= 1 + noise * torch.randn(len(factors), generator=generator).to(original)
    for part in workers.parameters.copy_(original).split(MOST_FACTORS, dim=1):
        part.masked_fill_(part == 0, 0.1).mul_(factors[: part.shape[1]])


def _run_loop(
    workers: Workers, compared: list[int], t: int, *, batch: Batch, decay: float, copies: Tensor | None
) -> Results:
    inputs, targets = (part if copies is None else part[:, : int(copies.max()) + 1] for part in batch(t))
    with _lent(workers, compared), workers.arithmetic.flags():
        losses = Loop(workers).some(inputs[compared], targets[compared], t, compared)
        workers.decay(decay)
        workers.unused.clear()  # not every engine keeps this up to date
        results = _read_results(workers, compared, losses)
        for i in compared:
            workers.modules[i].train(False)
        outputs = torch.stack([workers.output(workers.modules[i], inputs[0], workers.hosted[i]) for i in compared])
    return results | {OUTPUT: _sample(outputs if copies is None else outputs[:, copies])}


def _read_results(workers: Workers, compared: list[int], losses: Tensor) -> Results:
    """Return what a training pass has computed."""
    first = workers.modules[0]
    names = {id(tensor): name for name, tensor in (*first.named_parameters(), *first.named_buffers())}
    results = {"the loss": _sample(losses)}
    gradients = workers.gradients.split([tensor.numel() for tensor in workers.tensors[0]], dim=1)
    for tensor, gradient in zip(workers.tensors[0], gradients, strict=True):
        results[f"{GRADIENT} {names[id(tensor)]}"] = _sample(gradient)[compared]
    for tensors in zip(*(running_statistics(workers.modules[i]) for i in compared), strict=True):
        results[names[id(tensors[0])]] = _sample(torch.stack(tensors))
    return results


def _sample(tensor: Tensor) -> Tensor:
    """Return evenly spaced entries of each row of a tensor (w, ...)."""
    rows = tensor.detach().reshape(len(tensor), -1)
    if rows.shape[1] > MOST_ENTRIES:
        rows = rows.index_select(1, torch.arange(MOST_ENTRIES, device=rows.device) * rows.shape[1] // MOST_ENTRIES)
    return rows.cpu().to(torch.float64, copy=True)


def _relative_differences(actual: Results, expected: Results) -> Tensor:
    """Return a matrix (quantities, compared workers). It has zeros where the loop itself has no finite result."""
    distances = torch.stack([(actual[name] - values).norm(dim=1) for name, values in expected.items()])
    norms = torch.stack([values.norm(dim=1) for values in expected.values()])
    is_gradient = torch.tensor([name.startswith(GRADIENT) for name in expected])
    whole_gradient = norms[is_gradient].norm(dim=0)
    scales = norms + GRADIENT_SHARE * whole_gradient * is_gradient[:, None] + SMALLEST_NORM
    return (distances / scales).nan_to_num(nan=torch.inf, posinf=torch.inf).where(scales.isfinite(), 0.0)


@contextmanager
def _lent(workers: Workers, positions: Sequence[int]) -> Iterator[None]:
    """Afterwards the models at these positions and the loss have forgotten the passes inside the block."""
    with workers.losses.tested(), ExitStack() as restored:
        for i in positions:
            restored.enter_context(lent(workers.modules[i]))
        yield


@contextmanager
def _restored(workers: Workers) -> Iterator[Tensor]:
    """Provide a copy of the parameters. Afterwards they, the gradients and all generators are as before."""
    parameters = workers.parameters.clone()
    # A resumed asynchronous run has gradients under way. Others can spare the memory.
    gradients = workers.gradients.clone() if workers.gradients.any() else workers.gradients.new_zeros(())
    try:
        with forked():
            yield parameters
    finally:
        workers.parameters.copy_(parameters)
        workers.gradients.copy_(gradients)
        workers.unused.clear()
