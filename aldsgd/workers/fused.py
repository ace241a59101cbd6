"""The passes of ``resnet_small`` on a CPU as one function in C++ (``fused.cpp``), for the runs of 200 epochs.

It takes that network alone, with ten classes, batches of 16 images of 3 x 32 x 32, float32 and the cross entropy.
"""

import ctypes
import subprocess
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.support.errors import ConfigError
from aldsgd.workers.models import resnet_small

BATCH, IMAGE, CLASSES = 16, (3, 32, 32), 10
FLAGS = ("-std=c++17", "-O2", "-march=native", "-ffp-contract=fast", "-fno-strict-aliasing", "-shared", "-fPIC")


@cache
def library() -> ctypes.CDLL:
    """Built for this processor, once in a process."""
    with tempfile.TemporaryDirectory() as folder:
        built = Path(folder) / "fused.so"
        subprocess.run(["g++", *FLAGS, Path(__file__).with_suffix(".cpp"), "-o", built], check=True)
        loaded = ctypes.CDLL(str(built))
    loaded.train.argtypes, loaded.train.restype = [ctypes.c_void_p] * 5, ctypes.c_float
    loaded.test.argtypes = [*[ctypes.c_void_p] * 3, ctypes.c_long, ctypes.c_void_p]
    return loaded


def obstacle(model: nn.Module) -> str | None:
    with torch.device("meta"):
        return None if repr(model) == repr(resnet_small(CLASSES)) else "any other network than resnet_small"


class Passes:
    """Of the models of ``workers``, one after another."""

    def __init__(self, workers: Any):
        if workers.device.type != "cpu" or workers.arithmetic.precision != "float32":
            raise ConfigError("the fused engine runs in float32 on a CPU; use another")
        self.workers = workers
        self.norms = [[m for m in model.modules() if isinstance(m, nn.BatchNorm2d)] for model in workers.modules]

    def model(self, i: int) -> tuple[int, Any]:
        """Where the parameters and the running statistics of a worker lie; a test may have replaced the latter."""
        places = [norm._buffers[name].data_ptr() for norm in self.norms[i] for name in ("running_mean", "running_var")]  # type: ignore[union-attr]
        return self.workers.parameters[i].data_ptr(), (ctypes.c_void_p * len(places))(*places)

    def gradients(self, inputs: Tensor, targets: Tensor) -> Tensor:
        if inputs.shape[1:] != (BATCH, *IMAGE) or self.workers.loss is not F.cross_entropy:
            raise ConfigError("the fused engine takes batches of 16 images of 3 x 32 x 32, and the cross entropy")
        images = inputs.movedim(2, -1).contiguous()
        batches = zip(images, targets.long().contiguous(), self.workers.gradients, strict=True)
        losses = [library().train(*self.model(i), *(t.data_ptr() for t in own)) for i, own in enumerate(batches)]
        torch._foreach_add_([norm.num_batches_tracked for own in self.norms for norm in own], 1)  # type: ignore[misc]
        return torch.tensor(losses)

    def outputs(self, inputs: Tensor) -> Tensor:
        """With the running statistics."""
        batches = -(-len(inputs) // BATCH)
        padded = torch.zeros(batches * BATCH, *IMAGE[1:], IMAGE[0])
        padded[: len(inputs)] = inputs.movedim(1, -1)
        scores = torch.empty(len(self.norms), len(padded), CLASSES)
        for i, own in enumerate(scores):
            library().test(*self.model(i), padded.data_ptr(), batches, own.data_ptr())
        return scores[:, : len(inputs)]
