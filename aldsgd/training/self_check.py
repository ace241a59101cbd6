"""Check the fast paths of a run, so that it never trains on wrong numbers without a warning.

Each check returns None if the results agree, and otherwise a sentence that says what differed. Neither changes the
numbers of the run.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial

import torch
from torch import Tensor

from aldsgd.engines.check import compare_with_loop, tolerance_of
from aldsgd.engines.loop import WARM_UP
from aldsgd.support.errors import one_line
from aldsgd.support.streams import FIXED_SEED, torch_seed
from aldsgd.training.gradients import SUMS, Passes
from aldsgd.workers.evaluation import with_batch_that_fits
from aldsgd.workers.flat_models import LARGE_MODEL, assign
from aldsgd.workers.virtual_workers import forked

#: An update is compared on at most about this many entries of each tensor, so that the check needs little memory.
MOST_ENTRIES = 2**20
#: A large model is first compared on mini-batches that hold each of their samples so many times.
COPIES = 4


def check_passes(passes: Passes, graph: Callable[[int], None] | None = None, *, decay: float) -> str | None:
    """Compare the workers' engine with the plain loop on the first mini-batches of an epoch.

    Args:
        passes: The workers and their mini-batches.
        graph: The CUDA graph of ``passes.gradients``, if the run replays one.
        decay: The weight decay of the run.
    """
    workers, size = passes.workers, passes.samples.batches.batch
    arithmetic, precision = workers.arithmetic, workers.arithmetic.precision
    is_large = workers.device.type == "cpu" and workers.parameters.shape[1] >= LARGE_MODEL
    if passes.plan is None:
        passes.load(0)

    def batch(t: int, samples: slice | Tensor = slice(None)) -> tuple[Tensor, Tensor]:
        plan = passes.plan and passes.plan.each(lambda part: part[..., samples])
        return passes.fetch(plan, passes.position.fill_(t % passes.steps))

    def step(t: int) -> Tensor:
        passes.position.fill_(t % passes.steps)
        (graph or partial(passes.gradients, decay=decay))(t)
        return passes.losses

    def compare(samples: slice | Tensor, copies: Tensor | None = None) -> str | None:
        return compare_with_loop(workers, partial(batch, samples=samples), decay=decay, copies=copies).problem

    try:
        with _restored([passes.position, *(getattr(passes, name) for name in SUMS)], [arithmetic]):
            if precision in ("tf32", "bf16"):
                # Their rounding can change a gradient as much as a wrong sign does, so the engine is first compared in
                # float32, which may need smaller batches. The graph would keep that precision, and is left out.
                arithmetic.precision = "float32"
                if problem := with_batch_that_fits(lambda count: compare(slice(count)), size, smallest=2):
                    return problem
                arithmetic.precision = precision
            elif is_large and workers.deterministic and size % COPIES == 0 and size >= 4 * COPIES:
                # The engine gets whole batches, in an irregular order. A failure here may be due to the copies.
                generator = torch.Generator().manual_seed(torch_seed("self-check", FIXED_SEED))
                later = torch.randperm(size - size // COPIES, generator=generator)
                copies = torch.cat([torch.arange(size // COPIES), later % (size // COPIES)])
                with suppress(Exception):
                    if compare(copies, copies) is None:
                        return None
            return compare_with_loop(workers, batch, step, decay=decay, warm_up=WARM_UP + 1 if graph else 0).problem
    except Exception as error:  # an error of the model itself is raised again by the loop
        return f"it raised {type(error).__name__}: {one_line(error)}"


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
    tolerance = tolerance_of(precision)
    for tensor, old, actual in zip(tensors, before, replayed, strict=True):
        expected = _sample(tensor)
        rounding = torch.finfo(tensor.dtype).eps * expected.norm() if tensor.is_floating_point() else 0.0
        # Relative to the change, which late in training is tiny compared with the parameters.
        if (actual - expected).norm() > tolerance * (expected - old).norm() + rounding:
            return "the CUDA graph of the update gave other values than the same update without a graph"
    return None


def _sample(tensor: Tensor) -> Tensor:
    """Return evenly spaced entries of a tensor, in float64 on the CPU, with 0 for what is not finite."""
    entries = tensor.detach().flatten()[:: 1 + tensor.numel() // MOST_ENTRIES]
    return entries.cpu().double().nan_to_num(0.0, 0.0, 0.0)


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
