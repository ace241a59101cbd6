"""Run the user's averaging code as one rank of a probe, on the CPU."""

import inspect
import pickle
import sys
import sysconfig
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import torch
import torch.distributed as dist
from torch.overrides import TorchFunctionMode

from aldsgd.baselines import discovery
from aldsgd.support.errors import ConfigError, brief, one_line
from aldsgd.support.installation import PACKAGE
from aldsgd.theory.probe.supervision import Setup, Status
from aldsgd.theory.probe.vectors import WIDTH, input_vectors, vector_length

_LIBRARIES = [PACKAGE, *(Path(sysconfig.get_path(name)) for name in ("stdlib", "purelib", "platlib"))]


class ProbedRank:
    """One rank. ``run`` calls the user's code, and another thread may ask for the ``status`` meanwhile.

    ``setup`` is the user's function, its name or its pickle. It is loaded only in ``run``, because code often asks for
    its rank on import.
    """

    def __init__(self, setup: Setup | str | bytes, rank: int, workers: int, steps: int) -> None:
        self._setup, self._rank, self._workers, self._steps = setup, rank, workers, steps
        self._status, self._thread = Status(), 0

    def status(self) -> Status:
        status, frame = self._status, sys._current_frames().get(self._thread)
        if frame is not None and not status.error:
            status = status._replace(place=_users_line(traceback.extract_stack(frame)))
        return status._replace(uses_mpi="mpi4py.MPI" in sys.modules)

    def run(self) -> None:
        self._thread = threading.get_ident()
        try:
            with _on_the_cpu(), redirect_stdout(sys.stderr):  # the standard output is for the verdict
                outputs = self._take_steps()
            self._status = Status(self._steps, outputs=outputs)
        except ConfigError as error:
            self._status = self._status._replace(error=str(error))
        except BaseException as error:  # research code often calls exit()
            place = _users_line(traceback.extract_tb(error.__traceback__))
            self._status = self._status._replace(place=place, error=f"{type(error).__name__}: {one_line(error)}")

    def _take_steps(self) -> np.ndarray:
        setup, length = _load(self._setup), vector_length(self._workers)
        model = torch.nn.Linear(length // WIDTH - 1, WIDTH) if _takes_model(setup) else None
        average = setup(self._rank, self._workers, **({} if model is None else {"model": model}))
        if not _takes_two_arguments(average):
            form = "average(x, step)" if model is None else "average(model, step)"
            raise ConfigError(f"setup must return a function {form}, not {_describe(average)}")
        outputs = np.empty((self._steps, length), dtype=np.float32)
        for step in range(self._steps):
            self._status = Status(step)
            x = torch.tensor(input_vectors(self._workers, step)[self._rank])
            if model is None:
                outputs[step] = _average_vector(average, x, step)
            else:
                outputs[step] = _average_model(average, model, x, step)
        return outputs


def _load(setup: Setup | str | bytes) -> Setup:
    if isinstance(setup, str):
        return discovery.imported(setup)
    return pickle.loads(setup) if isinstance(setup, bytes) else setup


def _takes_model(setup: Setup) -> bool:
    if not callable(setup):
        raise ConfigError(f"{brief(setup)} is not a function setup(rank, workers)")
    return "model" in inspect.signature(setup).parameters


def _takes_two_arguments(function: Any) -> bool:
    try:
        inspect.signature(function).bind(None, 0)
    except TypeError:
        return False
    except ValueError:  # a compiled function does not show its signature
        pass
    return True


def _describe(value: Any) -> str:
    if inspect.isroutine(value):
        return f"{value.__name__}{inspect.signature(value)}"
    if hasattr(value, "shape"):
        return f"an array of shape {tuple(value.shape)}"
    return "None" if value is None else f"a {type(value).__name__}"


def _average_vector(average: Callable[..., Any], x: torch.Tensor, step: int) -> np.ndarray:
    length, result = len(x), average(x, step)
    if result is None:  # it has changed x in place
        result = x
    if not isinstance(result, torch.Tensor | np.ndarray) or np.prod(result.shape) != length:
        raise ConfigError(f"average must return a vector like x, or None if it changes x, not {_describe(result)}")
    return torch.as_tensor(result).detach().float().reshape(-1).numpy()


def _average_model(average: Callable[..., Any], model: torch.nn.Linear, x: torch.Tensor, step: int) -> np.ndarray:
    with torch.no_grad():
        model.weight.copy_(x[:-WIDTH].view_as(model.weight))
        model.bias.copy_(x[-WIDTH:])
        average(model, step)
        return torch.cat([model.weight.reshape(-1), model.bias]).float().numpy()


def _users_line(frames: list[traceback.FrameSummary]) -> str:
    """Name the innermost line that belongs neither to an installed library nor to this package."""
    for frame in reversed(frames):
        if frame.filename == __file__:
            break
        if frame.filename.endswith(".py") and not any(map(Path(frame.filename).is_relative_to, _LIBRARIES)):
            return f"{frame.filename}, line {frame.lineno}"
    return ""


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


@contextmanager
def _on_the_cpu() -> Iterator[None]:
    """Make the usual moves to a GPU do nothing, and likewise a second initialisation of torch.distributed."""
    with ExitStack() as stack:
        for name in ("cuda", "pin_memory"):
            stack.enter_context(patch.object(torch.Tensor, name, lambda tensor, *args, **kwargs: tensor))
        for name in ("set_device", "synchronize"):
            stack.enter_context(patch.object(torch.cuda, name, lambda *args, **kwargs: None))
        if dist.is_available() and dist.is_initialized():
            stack.enter_context(patch.object(dist, "init_process_group", lambda *args, **kwargs: None))
        stack.enter_context(_CudaAsCpu())
        yield
