"""The engines, which are ways to compute the gradients of all workers of a process. Importing this loads no torch.

All compute what the plain loop does, up to rounding. ``choice`` picks one, ``layers`` reads a model for them, and
``check`` compares one with the loop.
"""

from typing import NamedTuple

from aldsgd.support.choices import PRECISIONS


class Engine(NamedTuple):
    """A row of ``ENGINES``. Its functions are named as "MODULE:NAME" in this package, and imported when needed.

    Attributes:
        start: Takes the ``Workers``, and returns the ``Loop`` that runs their passes.
        read: Takes a model, and raises ``Unsupported`` unless the engine can run it. Empty if any model will do.
        reads_chains: Whether a custom class will do if its forward method only chains layers that ``read`` accepts.
        takes_any_loss: Whether the loss may be a custom function.
    """

    start: str
    read: str = ""
    devices: tuple[str, ...] = ("cpu", "cuda")
    precisions: tuple[str, ...] = PRECISIONS
    reads_chains: bool = False
    takes_any_loss: bool = False


_CPU, _FULL = ("cpu",), ("float32", "float64")
ENGINES = {
    "loop": Engine("loop:Loop", takes_any_loss=True),
    "vmap": Engine("products:start_vmap", "vmap:require_plain_layers", reads_chains=True),
    "stacked": Engine("stacked:Stacked", "stacked_layers:require_stackable", reads_chains=True),
    "compiled": Engine("stacked:start_compiled", "stacked:require_compilable"),
    "streams": Engine("streams:Streams", "streams:require_replayable"),
    "fused": Engine("fused.engine:Fused", "fused.structure:require_stretches", _CPU, ("float32",), takes_any_loss=True),
    "onednn": Engine("loop:OneDNN", "", _CPU, takes_any_loss=True),
    "unfolded": Engine(
        "unfolded.engine:Unfolded", "unfolded.structure:read_steps", _CPU, _FULL, reads_chains=True, takes_any_loss=True
    ),
    "products": Engine("products:Products", "products:require_chain", _CPU, _FULL, reads_chains=True),
    # On a CPU it runs in Triton's interpreter, for the tests.
    "triton": Engine("gpu.engine:Triton", "gpu.layout:units_of", precisions=("float32", "tf32", "bf16")),
}
#: What a user may ask for.
ENGINE_CHOICES = ("auto", *ENGINES)
