"""Let code that was written for GPUs and NCCL run on the CPU and gloo."""

import inspect
import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from functools import wraps
from typing import Any
from unittest.mock import patch

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel, comm
from torch.overrides import TorchFunctionMode, redispatch_function

from aldsgd.theory.probe.supervision import is_users_file


class _ProbeMode(TorchFunctionMode):
    """Replace a GPU by the CPU in ``tensor.to(device)`` and in ``device=...``, and let parameters change in place."""

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = dict(kwargs or {})
        if "device" in kwargs:
            kwargs["device"] = _as_cpu(kwargs["device"])
        if kwargs.get("pin_memory"):
            kwargs["pin_memory"] = False
        if func is torch.Tensor.to and len(args) > 1:
            args = (args[0], _as_cpu(args[1]), *args[2:])
        elif func is torch._C._nn._parse_to and args:
            args = (_as_cpu(args[0]), *args[1:])
        elif func is torch.device and args and _as_cpu(args[0]) == "cpu" and not _is_called_by_torch():
            args, kwargs = ("cpu",), {}  # since code compares it with the device of a tensor
        elif func in (torch.Tensor.backward, torch.autograd.backward):
            with self:  # which would otherwise be off in the hooks that communicate during the backward pass
                return redispatch_function(func, types, args, kwargs)
        try:
            return func(*args, **kwargs)
        except RuntimeError as error:
            if "requires grad" not in str(error) and "modified inplace" not in str(error):
                raise
        with torch.no_grad():  # averaging that is taken from an optimizer's step expects this context
            return func(*args, **kwargs)


def _is_called_by_torch() -> bool:
    """Return whether torch has called the function that asks. It must see the real machine."""
    return sys._getframe(2).f_globals.get("__name__", "").partition(".")[0] == "torch"


def _as_cpu(device: Any) -> Any:
    is_gpu = type(device) is int or isinstance(device, str | torch.device) and str(device).startswith("cuda")
    return "cpu" if is_gpu else device


class _NoStream(nullcontext[None]):
    """Stands for a CUDA stream, event or device. The CPU computes in order, so there is nothing to wait for."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__()

    def __getattr__(self, name: str) -> Callable[..., Any]:
        return _returning(0.0) if name == "elapsed_time" else _NoStream


def _returning(value: Any) -> Callable[..., Any]:
    return lambda *args, **kwargs: value


def _without(function: Callable[..., Any], *names: str) -> Callable[..., Any]:
    """Return a function that calls this one with the defaults of these arguments."""

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        given = inspect.signature(function).bind(*args, **kwargs).arguments
        return function(**{name: value for name, value in given.items() if name not in names})

    return call


def _outside_torch(original: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    """Return a new function for each original, because torch's compiler rejects two names of the same one."""

    @wraps(original, updated=())
    def call(*args: Any, **kwargs: Any) -> Any:
        return (original if _is_called_by_torch() else simulated)(*args, **kwargs)

    return call


def _one_gpu() -> dict[str, Any]:
    """Return what replaces the names of ``torch.cuda``."""
    results = dict.fromkeys(("set_device", "synchronize", "reset_peak_memory_stats"))
    results |= {"current_device": 0, "device_count": 1, "get_device_name": "CPU"}
    functions = {name: _returning(result) for name, result in results.items()}
    functions |= dict.fromkeys(("stream", "current_stream", "default_stream"), _NoStream)
    is_available = torch.cuda.is_available
    return {
        **{name: _outside_torch(getattr(torch.cuda, name), function) for name, function in functions.items()},
        **{name: type(name, (_NoStream,), {}) for name in ("Event", "Stream", "device")},
        **{f"{kind}Tensor": getattr(torch, f"{kind}Tensor") for kind in ("Float", "Double", "Half", "Long", "Byte")},
        # Training scripts insist on a GPU, but an installed library that finds one loads its kernels.
        "is_available": lambda: is_users_file(sys._getframe(1).f_code.co_filename) or is_available(),
    }


@contextmanager
def on_the_cpu() -> Iterator[None]:
    """Simulate one GPU, in all threads, and keep torch.distributed on gloo."""
    start_thread = threading.Thread.start

    def start_on_the_cpu(thread: threading.Thread) -> None:
        run = thread.run

        def run_on_the_cpu() -> None:
            with _ProbeMode():  # which holds only in the thread that enters it
                run()

        vars(thread)["run"] = run_on_the_cpu
        start_thread(thread)

    replacements: dict[Any, dict[str, Any]] = {
        torch: {"set_default_device": _returning(None)},
        torch.cuda: _one_gpu(),
        torch.Tensor: {
            "cuda": lambda tensor, *args, **kwargs: tensor,
            "pin_memory": lambda tensor, *args, **kwargs: tensor,
            "record_stream": _returning(None),
        },
        comm: {"scatter": lambda tensor, *args, **kwargs: (tensor,)},
        DistributedDataParallel: {
            "__init__": _without(DistributedDataParallel.__init__, "device_ids", "output_device")
        },
        threading.Thread: {"start": start_on_the_cpu},
    }
    if dist.is_available() and dist.is_initialized():
        replacements[dist] = replacements[dist.distributed_c10d] = {
            "init_process_group": _returning(None),
            "new_group": _without(dist.new_group, "backend", "pg_options", "device_id"),
            "barrier": _without(dist.barrier, "device_ids"),
        }
    with ExitStack() as stack:
        for owner, names in replacements.items():
            stack.enter_context(patch.multiple(owner, **names))
        stack.enter_context(patch.dict(os.environ, TORCHDYNAMO_DISABLE="1"))  # compiling would count as a hang
        stack.enter_context(_ProbeMode())
        yield
