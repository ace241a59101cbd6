"""Count the GPU memory that code needs, without a GPU and without computing anything.

Inside ``counting()`` the device "cuda" stands for torch's meta device, whose tensors have shapes but no values, and the
bytes of all live tensors are added up. What a CUDA graph needs while it is captured stays reserved, as on a real GPU.
Whatever is read back to the host is zero. The count leaves out the CUDA context, cuDNN's workspaces and fragmentation.
"""

import contextlib
import weakref
from unittest.mock import patch

import torch
from torch import Tensor
from torch.overrides import TorchFunctionMode
from torch.utils._python_dispatch import TorchDispatchMode

from tests.helpers.pretended_gpu import CUDA, IN_PLACE, Stream, during, tensors

aten = torch.ops.aten


def to_meta(value):
    is_cuda = isinstance(value, str | torch.device) and str(value).startswith("cuda")
    return "meta" if is_cuda else value


class CudaIsMeta(TorchFunctionMode):
    def __torch_function__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        if func == Tensor.device.__get__ and args[0].is_meta:
            return CUDA
        if func == Tensor.is_cuda.__get__:
            return args[0].is_meta
        if func is Tensor.tolist:
            return args[0].cpu().tolist()
        if func is Tensor.data_ptr and args[0].is_meta:
            return args[0].untyped_storage()._cdata + args[0].storage_offset() * args[0].element_size()
        if func is torch.device:
            return func(*args, **kwargs)
        return func(*map(to_meta, args), **{name: to_meta(value) for name, value in kwargs.items()})


class Memory(TorchDispatchMode):
    """live: bytes of all tensors. peak: its largest value outside of captures. pool: bytes reserved for graphs."""

    def __init__(self):
        super().__init__()
        self.live = self.pool = self.peak = 0
        self.before_capture = None
        self.storages = weakref.WeakSet()

    @classmethod
    def _should_skip_dynamo(cls):
        return False

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        with torch._C.DisableTorchFunction():
            if args and isinstance(args[0], Tensor) and args[0].is_meta:
                if func is aten._local_scalar_dense.default:
                    return torch.zeros((), dtype=args[0].dtype).item()
                if func is aten._to_copy.default and kwargs.get("device") == torch.device("cpu"):
                    return torch.zeros(args[0].shape, dtype=kwargs.get("dtype") or args[0].dtype)
            result = func(*args, **kwargs)
            for tensor in tensors([result]):
                if tensor.is_meta:
                    self.add(tensor.untyped_storage())
            return result

    def add(self, storage):
        if storage in self.storages:
            return
        self.storages.add(storage)
        self.live += storage.nbytes()
        weakref.finalize(storage, self.free, storage.nbytes())
        if self.before_capture is None:
            self.peak = max(self.peak, self.live)
        else:
            self.pool = max(self.pool, self.live - self.before_capture)

    def free(self, size):
        self.live -= size

    @contextlib.contextmanager
    def capture(self, graph, **options):
        self.before_capture = self.live
        try:
            yield
        finally:
            self.before_capture = None


@contextlib.contextmanager
def counting():
    """Yield the ``Memory`` of a GPU that only counts."""
    memory = Memory()
    with contextlib.ExitStack() as stack:
        for name, value in (IN_PLACE | {"graph": memory.capture}).items():
            stack.enter_context(patch.object(torch.cuda, name, value))
        stack.enter_context(patch.object(torch.accelerator, "current_stream", IN_PLACE["current_stream"]))
        stack.enter_context(during(stream=Stream()))
        stack.enter_context(CudaIsMeta())
        stack.enter_context(memory)
        yield memory
