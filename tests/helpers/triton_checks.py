"""Checks of the Triton engine that need a process of their own, because Triton chooses its mode when it is imported.

TRITON_INTERPRET=1 python -m tests.helpers.triton_checks errors NETWORK ...
python -m tests.helpers.triton_checks compile CAPABILITY PRECISION
"""

import json
import sys

import torch
from torch import nn

from aldsgd.workers import models
from aldsgd.workers.flat_models import running_statistics
from aldsgd.workers.models import BasicBlock, Bottleneck
from aldsgd.workers.virtual_workers import Workers


def network(*blocks, width, stride=1):
    stem = nn.Conv2d(3, 16, 3, stride, padding=1), nn.BatchNorm2d(16), nn.ReLU()
    return nn.Sequential(*stem, *blocks, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(width, 10))


NETWORKS = {
    "bottlenecks": lambda: network(Bottleneck(16, 16, 1), Bottleneck(64, 16, 1), Bottleneck(64, 32, 2), width=128),
    "basic blocks": lambda: network(BasicBlock(16, 16, 1), BasicBlock(16, 48, 2), width=48, stride=2),
    "no padding": lambda: network(nn.Conv2d(16, 32, 2, bias=False), nn.BatchNorm2d(32), nn.ReLU(), width=32, stride=2),
}


def results(build, images, labels, engine, precision):
    """Return everything that an engine computes in a step and in an evaluation."""
    n = len(images)
    workers = Workers(build, range(n), n, device=images.device, precision=precision, engine=engine)
    # With BatchNorm's initial ones and zeros, a wrong gamma or beta would not show.
    noise = torch.randn(workers.parameters.shape, generator=torch.Generator().manual_seed(1))
    workers.parameters.add_(0.02 * noise.to(workers.parameters))
    workers.gradients.fill_(torch.nan)
    images = images.to(workers.dtype)
    found = {"losses": workers.compute_gradients(images, labels, 0), "gradients": workers.gradients.clone()}
    found["statistics"] = torch.cat([part for module in workers.modules for part in running_statistics(module)])
    found["counts"] = torch.stack([b for module in workers.modules for b in module.buffers() if not b.ndim])
    workers.train(False)
    found["outputs"] = workers.outputs(images[0])
    found["outputs of another size"] = workers.outputs(images[0, :1, :, 1:])
    with torch.no_grad(), workers.arithmetic.flags():
        found["averaged"] = workers.active_engine.averaged_output(images[0])
    return found


def errors(build, shape, cases, device="cpu"):
    """Return the relative errors against the loop in float64, for each case (engine, precision)."""
    generator = torch.Generator().manual_seed(0)
    images = torch.randn(shape, generator=generator).to(device)
    labels = torch.randint(10, shape[:2], generator=generator).to(device)
    exact = {name: value.double() for name, value in results(build, images, labels, "loop", "float64").items()}
    found = {case: results(build, images, labels, *case) for case in cases}
    return {
        case: {name: ((values[name] - value).norm() / value.norm()).item() for name, value in exact.items()}
        for case, values in found.items()
    }


def shared_memory(capability, precision):
    """Compile the kernels of the paper's network, and return the bytes of shared memory that each needs."""
    import triton
    from triton.backends.compiler import GPUTarget

    from aldsgd.engines.gpu.layout import Layout
    from aldsgd.engines.gpu.trunk import Pass

    class NoGpu:
        get_current_target = staticmethod(lambda: GPUTarget("cuda", capability, 32))
        get_current_device = staticmethod(lambda: 0)
        get_current_stream = staticmethod(lambda device: 0)

    calls = {}

    class Listed(Pass):
        def _run(self, kernel, programs, *arguments, **constants):
            calls[kernel.fn.__name__, str(constants)] = kernel, arguments, constants

    triton.runtime.driver.set_active(NoGpu())
    layout = Layout(models.resnet50_narrow(10), (32, 32), torch.device("cpu"))
    trunk = Listed(layout, torch.empty(1, len(layout.gradient_index)), torch.empty(1, 16, 3, 32, 32), precision)
    trunk.hopper = capability == 90
    trunk.backward(trunk.forward(), torch.empty(1, 16 * layout.packed), torch.no_grad)
    # Each takes half a second, so only the largest tile of each way to read is compiled.
    tiles = sorted(
        calls.values(), key=lambda call: (call[2].get("BM", 0) + call[2].get("BN", 0)) * call[2].get("BK", 0)
    )
    kinds = {(call[0].fn.__name__, *(str(v) for k, v in call[2].items() if "READ" in k)): call for call in tiles}
    return {
        " ".join(kind): kernel.warmup(*arguments, **constants, grid=(1,), enable_fp_fusion=True).metadata.shared
        for kind, (kernel, arguments, constants) in kinds.items()
    }


if __name__ == "__main__":
    what, *words = sys.argv[1:]
    if what == "errors":
        case = "triton", "float32"
        print(json.dumps({name: errors(NETWORKS[name], (2, 3, 3, 7, 5), [case])[case] for name in words}))
    else:
        print(json.dumps(shared_memory(int(words[0]), words[1])))
