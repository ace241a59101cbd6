"""Let code that was written for GPUs and NCCL run on the CPU and gloo."""

import inspect
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Any
from unittest.mock import patch

import torch
import torch.distributed as dist
from torch.overrides import TorchFunctionMode


class _CudaAsCpu(TorchFunctionMode):
    """Replace a GPU by the CPU in ``tensor.to(device)`` and in ``device=...``."""

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = dict(kwargs or {})
        if "device" in kwargs:
            kwargs["device"] = _as_cpu(kwargs["device"])
        if kwargs.get("pin_memory"):
            kwargs["pin_memory"] = False
        if func is torch.Tensor.to and len(args) > 1:
            args = (args[0], _as_cpu(args[1]), *args[2:])
        return func(*args, **kwargs)


def _as_cpu(device: Any) -> Any:
    is_gpu = type(device) is int or isinstance(device, str | torch.device) and str(device).startswith("cuda")
    return torch.device("cpu") if is_gpu else device


class _NoStream(nullcontext[None]):
    """Stands for a CUDA stream or event. The CPU computes in order, so there is nothing to wait for."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__()

    def __getattr__(self, name: str) -> Callable[..., "_NoStream"]:
        return _NoStream


@contextmanager
def on_the_cpu() -> Iterator[None]:
    """Make the usual moves to a GPU do nothing, in all threads, and keep torch.distributed on gloo."""
    start_thread, new_group = threading.Thread.start, getattr(dist, "new_group", None)

    def start_on_the_cpu(thread: threading.Thread) -> None:
        run = thread.run

        def run_on_the_cpu() -> None:
            with _CudaAsCpu():  # which holds only in the thread that enters it
                run()

        vars(thread)["run"] = run_on_the_cpu
        start_thread(thread)

    def new_gloo_group(*args: Any, **kwargs: Any) -> Any:
        assert new_group is not None
        arguments = inspect.signature(new_group).bind(*args, **kwargs).arguments
        for name in ("backend", "pg_options", "device_id"):
            arguments.pop(name, None)
        return new_group(**arguments)

    replacements: list[tuple[Any, tuple[str, ...], Any]] = [
        (torch.Tensor, ("cuda", "pin_memory"), lambda tensor, *args, **kwargs: tensor),
        (torch.Tensor, ("record_stream",), lambda *args, **kwargs: None),
        (torch.cuda, ("set_device", "synchronize"), lambda *args, **kwargs: None),
        (torch.cuda, ("current_device",), lambda: 0),
        (torch.cuda, ("Event", "Stream", "stream", "current_stream", "default_stream"), _NoStream),
        (threading.Thread, ("start",), start_on_the_cpu),
    ]
    if dist.is_available() and dist.is_initialized():
        for module in (dist, dist.distributed_c10d):
            replacements.append((module, ("init_process_group",), lambda *args, **kwargs: None))
            replacements.append((module, ("new_group",), new_gloo_group))
    with ExitStack() as stack:
        for owner, names, replacement in replacements:
            for name in names:
                stack.enter_context(patch.object(owner, name, replacement))
        stack.enter_context(_CudaAsCpu())
        yield
