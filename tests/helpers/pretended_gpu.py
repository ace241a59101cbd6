"""A GPU pretended on the CPU, for tests that need one where there is none: real values under CUDA's rules.

A function mode takes ``device="cuda"`` and says where a tensor lies. A dispatch mode marks memory as the GPU's, refuses
what CUDA refuses (operands on two devices; a host that waits while a graph is recorded, or where
``set_sync_debug_mode`` forbids it) and keeps the operations of a recording. A replay repeats them on the same memory,
refuses memory that was freed since, and then spoils what the graph itself allocated, which another graph may use.

It cannot show kernels, their rounding and their speed, the use of memory, random numbers drawn in a graph, streams that
race outside a recording, or NCCL. Any script runs on it, and simulated_machine.py adds further GPUs:

    python -m tests.helpers.pretended_gpu experiments.quickstart --device cuda --results my_results
"""

import contextlib
import runpy
import sys
import time
import weakref
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import torch
from torch import Tag, Tensor
from torch.overrides import TorchFunctionMode
from torch.utils._python_dispatch import TorchDispatchMode, _disable_current_modes

NAME = "pretended GPU"
GPU = pytest.mark.usefixtures("gpu")
#: For what the pretended one cannot show.
REAL_GPU = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs the kernels of a real GPU")

CUDA, HOST = torch.device("cuda", 0), torch.device("cpu")
#: place: where new tensors go, on the GPU (True) or not, None: where their operands lie. graph: being recorded.
#: device: the one GPU of this process. on_operation: called before each operation on it.
NOW = SimpleNamespace(place=None, graph=None, stream=None, waiting="default", device=CUDA, on_operation=lambda: None)


def on_gpu(tensor):
    with torch._C.DisableTorchFunction():
        while torch._C._functorch.is_functorch_wrapped_tensor(tensor):
            tensor = torch._C._functorch.get_unwrapped(tensor)
        return tensor.layout is torch.strided and hasattr(tensor.untyped_storage(), "graph")


def wait(why):
    """The host waits for the device."""
    if NOW.graph is not None:
        raise RuntimeError(f"CUDA error: operation not permitted when stream is capturing ({why})")
    if NOW.waiting == "error":
        raise RuntimeError(f"called a synchronizing CUDA operation ({why})")


@contextlib.contextmanager
def during(**values):
    """These values in ``NOW``."""
    before = {name: getattr(NOW, name) for name in values}
    vars(NOW).update(values)
    try:
        yield
    finally:
        vars(NOW).update(before)


def moved(tensor, device):
    """The tensor on ``device``, itself where it lies there."""
    to_gpu = torch.device(device).type == "cuda"
    if to_gpu == on_gpu(tensor):
        return tensor
    wait("a copy between host and device")
    with during(place=to_gpu):
        return tensor.clone(memory_format=torch.preserve_format)


WHERE = {
    Tensor.device.__get__: lambda here, real: NOW.device if here else real,
    Tensor.is_cuda.__get__: lambda here, real: here,
    Tensor.is_cpu.__get__: lambda here, real: real and not here,
}


class Functions(TorchFunctionMode):
    """Where tensors lie, and where they are asked to be."""

    def __torch_function__(self, func, types, args=(), kwargs=None):
        kwargs = dict(kwargs or {})
        if func in WHERE:
            return WHERE[func](on_gpu(args[0]), func(*args))
        if func in (Tensor.to, Tensor.cuda, Tensor.cpu):
            return self.to(func, *args, **kwargs)
        if func in (torch.tensor, torch.as_tensor, Tensor.new_tensor):
            device = kwargs.pop("device", CUDA if func is Tensor.new_tensor and on_gpu(args[0]) else None)
            made = func(*args, **kwargs)
            return made if device is None else moved(made, device)
        if func in (Tensor.numpy, Tensor.__array__) and on_gpu(args[0]):
            raise TypeError("can't convert cuda:0 device type tensor to numpy")
        if func is Tensor.tolist and on_gpu(args[0]):
            wait("tolist")
        if kwargs.get("device") is None or func is torch._C._nn._parse_to:
            return func(*args, **kwargs)
        to_gpu = torch.device(kwargs["device"]).type == "cuda"
        with during(place=to_gpu):
            return func(*args, **kwargs | ({"device": HOST} if to_gpu else {}))

    @staticmethod
    def to(func, tensor, *given, device=None, **options):
        if func is not Tensor.to:
            device, given = CUDA if func is Tensor.cuda else HOST, ()
        elif given and isinstance(given[0], Tensor):
            device, given = CUDA if on_gpu(given[0]) else HOST, (given[0].dtype, *given[1:])
        elif given and not isinstance(given[0], torch.dtype):
            device, *given = given
        options |= {name: v for name, v in zip(("dtype", "non_blocking", "copy"), given, strict=False) if v is not None}
        if device is not None and torch.device(device).type == "meta":
            return Tensor.to(tensor, device=device, **options)
        tensor = Tensor.to(tensor, **options) if options else tensor
        return tensor if device is None else moved(tensor, device)


def each(function, value):
    """``function`` of every value in nested arguments of an operation."""
    return tuple([each(function, part) for part in value]) if isinstance(value, (list, tuple)) else function(value)


def tensors(values):
    """The tensors in nested arguments or results."""
    found = []
    for value in values:
        if isinstance(value, Tensor):
            found.append(value)
        elif isinstance(value, (list, tuple)):
            found += tensors(value)
    return found


class Operations(TorchDispatchMode):
    """What the device does, and refuses."""

    @classmethod
    def _should_skip_dynamo(cls):
        return False  # else torch loads its compiler, and wraps each operation for it

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        with torch._C.DisableTorchFunction():
            operands = tensors((*args, *kwargs.values()))
            there = [tensor for tensor in operands if on_gpu(tensor)]
            if there and NOW.place is None:
                self.check(func, args, [tensor for tensor in operands if not on_gpu(tensor)])
            if not (there if NOW.place is None else NOW.place):
                return func(*args, **kwargs)
            NOW.on_operation()
            recorded = NOW.graph and NOW.graph.operation(func, args, kwargs, there)
            result = func(*args, **kwargs)
            made = {
                k: tensor
                for k, tensor in enumerate(tensors([result]))
                if not on_gpu(tensor) and not any(tensor is operand for operand in operands)
            }
            for tensor in made.values():
                tensor.untyped_storage().graph = NOW.graph
            if recorded:
                NOW.graph.tape.append((*recorded, {k: tensor.detach() for k, tensor in made.items()}))
            return result

    @staticmethod
    def check(func, args, of_host):
        name, tags = func.overloadpacket.__name__, func.tags
        if name.strip("_") in ("index", "unsafe_index", "index_put", "index_put_impl"):
            indices = tensors(args[1])
            if any(i.dtype in (torch.bool, torch.uint8) for i in indices):
                wait("a mask")
            if any(not on_gpu(i) for i in indices):
                wait("indices of the host")
            of_host = [tensor for tensor in of_host if not any(tensor is i for i in indices)]
        elif Tag.dynamic_output_shape in tags or Tag.data_dependent_output in tags:
            wait(name)
        if name == "copy_" and of_host:
            wait("a copy between host and device")
        elif any(tensor.ndim or tensor is args[0] and name.endswith("_") for tensor in of_host):
            raise RuntimeError(f"Expected all tensors to be on the same device, but found cuda:0 and cpu ({func})")


class Place:
    """A tensor from before a recording, by its place in memory: a graph does not keep it."""

    def __init__(self, tensor):
        self.memory, self.dtype = weakref.ref(tensor.untyped_storage()), tensor.dtype
        self.view = tensor.storage_offset(), tensor.size(), tensor.stride()

    def tensor(self):
        if (memory := self.memory()) is None:
            raise RuntimeError("a graph reads memory that was freed since it was recorded")
        return torch.empty(0, dtype=self.dtype).set_(memory, *self.view)


class Graph:
    """In the place of ``torch.cuda.CUDAGraph``."""

    def __init__(self, keep_graph=False):
        self.tape, self.before, self.main, self.streams, self.open = [], {}, None, set(), set()

    def operation(self, func, args, kwargs, there):
        """What a replay needs to repeat it."""
        if NOW.stream is not self.main:
            if NOW.stream not in self.streams:
                raise RuntimeError(f"work on a stream that is not part of the recording ({func})")
            self.open.add(NOW.stream)
        for memory in (tensor.untyped_storage() for tensor in there):
            if memory.graph is not self and memory._cdata not in self.before:
                self.before[memory._cdata] = memory, memory.clone()

        def kept(value):
            if not isinstance(value, Tensor):
                return value
            if not on_gpu(value):
                return value.clone()  # a number that is handed to a kernel
            return value.detach() if value.untyped_storage().graph is self else Place(value)

        return func, each(kept, args), {name: each(kept, value) for name, value in kwargs.items()}

    def end(self):
        """A recording executes nothing: what it changed is as before."""
        with _disable_current_modes():
            for memory, values in self.before.values():
                memory.copy_(values)
        self.before.clear()

    def replay(self):
        found = lambda value: value.tensor() if isinstance(value, Place) else value  # noqa: E731
        with torch._C.DisableTorchFunction(), torch.no_grad(), _disable_current_modes():
            for func, args, kwargs, made in self.tape:
                out = func(*each(found, args), **{name: each(found, value) for name, value in kwargs.items()})
                for k, place in made.items():
                    place.copy_(tensors([out])[k])
            for place in (place for *_, made in self.tape for place in made.values()):
                place.fill_(torch.nan if place.is_floating_point() else 1)


@contextlib.contextmanager
def recording(graph, pool=None, stream=None, **_):
    """In the place of ``torch.cuda.graph``. Stricter than that: graphs on several streams share no memory of a pool,
    which costs as much memory as all of them need together."""
    graph.main = stream or Stream()
    if pool is not None and pool.setdefault("stream", graph.main) is not graph.main:
        raise RuntimeError("recordings that share a pool must share a stream")
    with during(graph=graph, stream=graph.main):
        try:
            yield
        finally:
            graph.end()
    if graph.open:
        raise RuntimeError("CUDA error: capturing stream has unjoined work")


class Stream:
    def __init__(self, device=None, priority=0):
        self.device = NOW.device

    def is_capturing(self):
        return NOW.graph is not None

    def wait_stream(self, other):
        if NOW.graph is None:
            return
        if other is not NOW.graph.main and other not in NOW.graph.streams:
            raise RuntimeError("CUDA error: dependency created on uncaptured work in another stream")
        if self is NOW.graph.main:
            NOW.graph.open.discard(other)
        else:
            NOW.graph.streams.add(self)


class Event:
    def __init__(self, enable_timing=False):
        self.time = 0.0

    def record(self, stream=None):
        self.time = time.perf_counter()

    def synchronize(self):
        wait("an event")

    def elapsed_time(self, end):
        return 1e3 * (end.time - self.time)


def seed(number):
    if NOW.graph is not None:
        raise RuntimeError("a seed cannot be set while a graph is recorded")


def exchange_device(number):
    if number < 0:
        return -1
    before = torch.cuda.current_device()
    torch.cuda.set_device(number)
    return before


IN_PLACE = {
    "is_available": lambda: True,
    "device_count": lambda: 1,
    "current_device": lambda: 0,
    "get_device_name": lambda device=None: NAME,
    "get_device_properties": lambda device=None: SimpleNamespace(name=NAME, total_memory=12 * 2**30, major=7, minor=5),
    "set_device": lambda device: None,
    "_exchange_device": exchange_device,
    "_maybe_exchange_device": lambda number: None,
    "Stream": Stream,
    "stream": lambda stream: during(stream=stream or NOW.stream),
    "current_stream": lambda device=None: NOW.stream,
    "is_current_stream_capturing": lambda: NOW.graph is not None,
    "Event": Event,
    "CUDAGraph": Graph,
    "graph": recording,
    "graph_pool_handle": dict,
    "synchronize": lambda device=None: wait("synchronize"),
    "set_sync_debug_mode": lambda mode: vars(NOW).update(waiting=mode),
    "manual_seed": seed,
    "empty_cache": lambda: None,
    "reset_peak_memory_stats": lambda device=None: None,
    "max_memory_allocated": lambda device=None: 0,
}


@contextlib.contextmanager
def aside():
    """Work of the CPU, which the pretended GPU only slows down."""
    with torch._C.DisableTorchFunction(), _disable_current_modes():
        yield


@contextlib.contextmanager
def pretended():
    """A GPU for torch in this process."""
    autocast = torch.autocast
    with contextlib.ExitStack() as stack:
        for name, value in IN_PLACE.items():
            stack.enter_context(patch.object(torch.cuda, name, value))
        stack.enter_context(patch.object(torch.accelerator, "current_stream", IN_PLACE["current_stream"]))
        stack.enter_context(patch.object(torch, "autocast", lambda device, *a, **k: autocast("cpu", *a, **k)))
        stack.enter_context(during(stream=Stream()))
        stack.enter_context(Functions())
        stack.enter_context(Operations())
        yield


if __name__ == "__main__":
    from tests.helpers.simulated_machine import simulated_machine

    sys.argv = sys.argv[1:]
    if not sys.argv or sys.argv[0].startswith("-"):
        sys.exit("usage: python -m tests.helpers.pretended_gpu MODULE [OPTION ...]; see docs/running.md")
    with simulated_machine():
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
