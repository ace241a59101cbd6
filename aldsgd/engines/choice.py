"""Which engine "auto" takes. Importing this loads no torch, so that a command can ask before it starts a run.

The length of a run is estimated and never timed, so the load of a machine does not change a run's rounding.
"""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from typing import NamedTuple

#: The rate at which one core trains the paper's network with plain PyTorch, in operations per second.
OPERATIONS_PER_SECOND = 4e10
#: What the plain loop needs for the pass of one worker, however small the model is.
PASS_SECONDS = 3e-4
#: A run that the plain loop ends sooner than this on one core does not repay tracing its model.
SHORT_SECONDS = 2.0
#: From this length on, the fused engine repays even its first use on a machine, which compiles it.
FUSED_SECONDS = 20.0
#: One thread of the fused engine is expected to be as fast as plain PyTorch with this many.
FUSED_THREADS = 4
#: From this many steps on, a run on a GPU repays compiling the Triton kernels.
TRITON_STEPS = 1000
#: A convolution with fewer output channels leaves a part of every vector empty, unless workers lie side by side.
VECTOR_CHANNELS = 16
#: With more output channels than this, the activations of stacked workers no longer fit the cache.
STACKED_CHANNELS = 32
#: The unfolded engine gains nothing with more output channels, with more outputs of the first layer in a batch, or
#: with fewer samples in a batch.
UNFOLDED_CHANNELS, UNFOLDED_ACTIVATIONS, UNFOLDED_BATCH = 64, 2**20, 8
#: Its threads share the GIL, and more than this many have not been measured.
UNFOLDED_THREADS = 2


class Choice(NamedTuple):
    """An engine, and the reason that goes into the record of the run."""

    name: str
    reason: str


@dataclass(frozen=True)
class Situation:
    """What the choice depends on. ``aldsgd.workers.engines.situation_of`` reads it from a model.

    Attributes:
        seconds: How long the plain loop needs for the run on one core.
        replayed_steps: The number of steps that a GPU will replay as CUDA graphs.
        workers: The number of workers in this process.
        threads: The number of threads that the process has.
        usable_threads: How many of them could take one worker each.
        widths: The output channels of each convolution.
        images: The number of images in a batch; 0 for other inputs.
        pixels: The number of pixels of one.
        has_large_products: Whether a linear layer is large enough to repay a call of oneDNN.
        is_custom: Whether the model holds a class of the user's.
        instructions: The widest vector instructions of the processor, as torch names them.
        has_slow_products: Whether MKL, which multiplies torch's matrices, is slower than oneDNN on this processor.
        only_pools: Tells whether max pooling and at most a ReLU follow each convolution. It may trace the model.
        refusal: Returns why the named engine cannot be used, or None.
    """

    device: str = "cpu"
    precision: str = "float32"
    seconds: float = 0.0
    replayed_steps: int = 0
    workers: int = 1
    threads: int = 1
    usable_threads: int = 1
    widths: tuple[int, ...] = ()
    images: int = 0
    pixels: int = 0
    has_large_products: bool = False
    is_custom: bool = False
    instructions: str = ""
    has_slow_products: bool = False
    only_pools: Callable[[], bool] = lambda: False
    refusal: Callable[[str], str | None] = lambda name: None


def choose(situation: Situation, *, without: Collection[str] = ()) -> Choice:
    """Return the fastest engine that can be used. Its reason also says why the first choice was not, if it was not."""
    refusals: list[str] = []
    for name, reason in _on_gpu(situation) if situation.device == "cuda" else _on_cpu(situation):
        if name not in without:
            if (refusal := situation.refusal(name)) is None:
                return Choice(name, "; ".join([reason, *refusals[:1]]))
            refusals.append(refusal)
    return Choice("loop", refusals[0] if refusals else "no other engine is faster")


def _on_gpu(run: Situation) -> Iterator[Choice]:
    """Yield the engines that beat the loop on a GPU, the fastest first."""
    streams = Choice("streams", "a CUDA graph can replay every layer")
    if run.widths:  # stacked convolutions are grouped ones, which are slower
        if run.replayed_steps >= TRITON_STEPS:
            yield Choice("triton", "a long run on a GPU")
        yield streams
    yield Choice("stacked", "every layer can be stacked")
    yield streams
    yield Choice("vmap", "every layer can be stacked")


def _on_cpu(run: Situation) -> Iterator[Choice]:
    """Yield the engines that beat the loop on a CPU, the fastest first."""
    is_long = run.seconds > SHORT_SECONDS and run.precision == "float32"
    may_stack = is_long and run.workers > 1
    is_x86 = run.instructions in ("AVX2", "AVX512")  # "unfolded" and "products" were measured on no other processor
    if is_long and run.widths:
        if is_x86 and not run.has_slow_products and _suits_unfolding(run):
            yield Choice("unfolded", "the convolutions are narrow")
        if may_stack and min(run.widths) < VECTOR_CHANNELS and max(run.widths) <= STACKED_CHANNELS:
            yield Choice("stacked", "the convolutions are narrow")
        if run.seconds >= FUSED_SECONDS and run.threads <= FUSED_THREADS * run.usable_threads:
            yield Choice("fused", "a long run on a CPU")
    if is_long and run.has_large_products and run.has_slow_products:
        yield Choice("onednn", "the linear layers are large, and oneDNN multiplies faster on this processor")
    if may_stack or not run.is_custom:
        yield Choice("vmap", "every layer can be stacked")
    if may_stack and is_x86:
        yield Choice("products", "the model is a chain of linear layers")


def _suits_unfolding(run: Situation) -> bool:
    leaves_vectors_empty = any(width % VECTOR_CHANNELS for width in run.widths)
    is_small = max(run.widths) <= UNFOLDED_CHANNELS and run.widths[0] * run.images * run.pixels <= UNFOLDED_ACTIVATIONS
    if not is_small or run.images < UNFOLDED_BATCH or run.threads > UNFOLDED_THREADS:
        return False
    # Without BatchNorm, the fused engine has too little to fuse, and is no faster than torch on such narrow layers.
    return leaves_vectors_empty or (max(run.widths) <= 2 * VECTOR_CHANNELS and run.only_pools())
