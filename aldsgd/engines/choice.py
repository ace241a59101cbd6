"""Move a run to the fastest engine for its model and its length, if the user has named none."""

import warnings
from contextlib import ExitStack, suppress

import torch
from torch import Tensor, nn

from aldsgd.engines import long_runs
from aldsgd.engines.faster_layers import LARGE_PRODUCT, onednn_is_faster
from aldsgd.engines.gpu.requirements import unmet_requirement
from aldsgd.engines.loop import Loop, known
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.choices import ENGINES
from aldsgd.support.errors import ConfigError, amount
from aldsgd.workers.engines import engine_class, obstacle_to
from aldsgd.workers.flat_models import lent
from aldsgd.workers.virtual_workers import Workers, forked

#: A convolution with fewer output channels leaves a part of every vector empty, unless workers lie side by side.
VECTOR_CHANNELS = 16
#: With more output channels than this, the activations of stacked workers no longer fit the cache.
STACKED_CHANNELS = 32
#: The unfolded engine gains nothing with more output channels, with more outputs of the first layer in a batch, or
#: with fewer samples in a batch.
UNFOLDED_CHANNELS, UNFOLDED_ACTIVATIONS, UNFOLDED_BATCH = 64, 2**20, 8
#: Its threads share the GIL, and more than this many have not been measured.
UNFOLDED_THREADS = 2
#: From this many steps on, a run on a GPU repays compiling the Triton kernels.
TRITON_STEPS = 1000
#: The largest relative difference between an engine's outputs and those of the plain loop. Rounding gives about 1e-6.
TOLERANCE = 5e-3


def count_operations(model: nn.Module, inputs: Tensor) -> float:
    """Return the floating-point operations of a forward and backward pass, per sample."""
    from torch.utils.flop_counter import FlopCounterMode

    with FlopCounterMode(display=False) as counter:
        model(inputs)
    return 3 * counter.get_total_flops() / len(inputs)


def estimate_seconds(workers: Workers, inputs: Tensor, passes: int) -> float:
    """Return how long the plain loop needs on one core for so many passes over batches like ``inputs``."""
    # A parameter is hardly ever used more than once for each number of the input. That spares tiny runs the counting.
    operations = 6.0 * workers.parameters.shape[1] * inputs.numel()

    def seconds() -> float:
        return passes * (long_runs.PASS_SECONDS + operations / long_runs.OPERATIONS_PER_SECOND)

    if seconds() >= long_runs.SHORT_SECONDS:
        operations = 0.0
        with suppress(Exception), forked(), lent(workers.modules[0]) as model:  # not every operation can be counted
            operations = len(inputs) * count_operations(model, inputs[:2].clone(memory_format=workers.layout))
    return seconds()


def has_avx2_only() -> bool:
    """Tell whether this is the one kind of processor on which the engines "unfolded" and "products" were measured."""
    return torch.backends.cpu.get_cpu_capability() == "AVX2"


def suits_unfolding(widths: list[int], inputs: Tensor, threads: int) -> bool:
    """Tell whether the unfolded engine is the fastest for convolutions with these output channels on such a batch."""
    if inputs.ndim != 4 or threads > UNFOLDED_THREADS:
        return False
    leaves_vectors_empty = any(width % VECTOR_CHANNELS for width in widths)
    is_small = max(widths) <= UNFOLDED_CHANNELS and widths[0] * inputs[:, 0].numel() <= UNFOLDED_ACTIVATIONS
    return leaves_vectors_empty and is_small and len(inputs) >= UNFOLDED_BATCH


def narrow_engine(model: nn.Module, inputs: Tensor, *, threads: int, may_stack: bool) -> str | None:
    """Return the engine that beats the fused one if the model's convolutions are narrow, or else None."""
    if widths := [layer.out_channels for layer in model.modules() if isinstance(layer, nn.Conv2d)]:
        if has_avx2_only() and suits_unfolding(widths, inputs, threads) and not obstacle_to("unfolded", model):
            return "unfolded"
        is_narrow = min(widths) < VECTOR_CHANNELS and max(widths) <= STACKED_CHANNELS
        if is_narrow and may_stack and not obstacle_to("stacked", model):
            return "stacked"
    return None


def fastest_engine(workers: Workers, inputs: Tensor, seconds: float, *, threads: int) -> tuple[str, str]:
    """Return the name of the fastest engine and the reason, for a run of this length on batches like ``inputs``."""
    model, default = workers.modules[0], (workers.engine, workers.engine_reason)
    if seconds < long_runs.SHORT_SECONDS or workers.arithmetic.precision != "float32":
        return default
    may_stack = len(workers.modules) > 1 and known(workers.loss)
    if name := narrow_engine(model, inputs, threads=threads, may_stack=may_stack):
        return name, "the convolutions are narrow"
    if any(isinstance(layer, nn.Conv2d) for layer in model.modules()):
        usable = engine_class("fused").most_threads(workers)
        if long_runs.repays_fused(seconds, threads=threads, usable_threads=usable):
            if (obstacle := obstacle_to("fused", model)) is None:
                return "fused", "a long run on a CPU"
            default = workers.engine, f"the fused engine cannot run {obstacle}"
    # A layer sees one row for each sample, or for each token.
    rows = len(inputs) if inputs.is_floating_point() else inputs.numel()
    largest = max((layer.weight.numel() for layer in model.modules() if isinstance(layer, nn.Linear)), default=0)
    if rows * largest >= LARGE_PRODUCT and onednn_is_faster():
        return "onednn", "the linear layers are large, and oneDNN multiplies faster on this processor"
    if may_stack and not obstacle_to("vmap", model):
        return "vmap", "every layer can be stacked"
    if has_avx2_only() and may_stack and not obstacle_to("products", model):
        return "products", "the model is a chain of linear layers"
    return default


def fastest_gpu_engine(workers: Workers, steps: int) -> tuple[str, str]:
    """Return the name of the fastest engine and the reason, for a run of so many steps on a GPU."""
    if steps < TRITON_STEPS or obstacle_to("triton", workers.modules[0]):
        return workers.engine, workers.engine_reason
    if problem := unmet_requirement(workers):
        return workers.engine, f"the triton engine {problem}"
    return "triton", "a long run on a GPU"


def switch_engine(
    workers: Workers, network: LocalNetwork, choice: tuple[str, str], batch: tuple[Tensor, Tensor]
) -> None:
    """Let all processes take the engine that rank 0 chose, or the plain loop if it fails its check in any of them.

    Args:
        workers: The workers of this process.
        network: The processes of the run.
        choice: The name of the engine and the reason.
        batch: The inputs (1, batch, ...) and targets (1, batch, ...) of the first hosted worker.
    """
    name, reason = ENGINES[network.agree(ENGINES.index(choice[0]))], choice[1]
    if name == workers.engine != "fused":
        workers.engine_reason = reason
        return
    problem = ""
    try:
        if name == "fused":
            from aldsgd.engines.fused.trial import run_trial

            run_trial()
        if obstacle := obstacle_to(name, workers.modules[0]):
            raise ConfigError(f"the {name} engine cannot run {obstacle}")
        workers.use_engine(name, reason)
        if workers.device.type == "cpu":  # on a GPU, the self-check follows
            _check(workers, *batch)
    except ConfigError as error:
        problem = without_advice(error)
    if network.gather(torch.full((len(workers.hosted),), float(bool(problem)))).any():
        problem = problem or f"the {name} engine failed its check in another process"
        warnings.warn(f"using plain PyTorch: {problem}", stacklevel=2)
        workers.use_engine("loop", problem)


def _check(workers: Workers, inputs: Tensor, targets: Tensor) -> None:
    """Raise ConfigError unless the engine computes what the models do. This changes no model."""
    with forked(), ExitStack() as restored:
        for module in workers.modules:
            restored.enter_context(lent(module))
        if workers.engine == "fused":  # which compares its first pass with torch
            workers.compute_gradients(inputs, targets, 0, [0])
        workers.train(False)
        expected, actual = workers.outputs(inputs[0], Loop(workers)), workers.outputs(inputs[0])
    finite = expected.isfinite()  # a resumed run may have diverged
    if actual.shape != expected.shape or not (actual - expected)[finite].norm() <= TOLERANCE * expected[finite].norm():
        raise ConfigError(f"the {workers.engine} engine differs from torch in the outputs of the model")


def describe_engine(workers: Workers, network: LocalNetwork) -> str:
    """Return the line that says with which engine and where a run trains."""
    place = str(workers.device)
    if workers.device.type == "cpu":
        threads = torch.get_num_threads()
        used = min(threads, engine_class("fused").most_threads(workers)) if workers.engine == "fused" else threads
        place = amount(used, "thread")
    processes = f" in each of {network.size} processes" if network.size > 1 else ""
    return f"engine: {workers.engine} on {place}{processes} ({workers.engine_reason})"


def without_advice(error: ConfigError) -> str:
    """Return the cause in an error of an engine, without the advice that ends it."""
    return str(error).rsplit("; ", 1)[0]
