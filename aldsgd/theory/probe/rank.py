"""Run the user's averaging code as one rank of a probe, on the CPU."""

import inspect
import pickle
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import redirect_stdout
from types import FunctionType
from typing import Any
from unittest.mock import patch

import numpy as np
import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from aldsgd.support.errors import ConfigError, brief, one_line
from aldsgd.theory.probe.on_cpu import on_the_cpu
from aldsgd.theory.probe.supervision import Setup, Status, users_line
from aldsgd.theory.probe.vectors import Inputs
from aldsgd.tracking.users_modules import imported


class ProbedRank:
    """One rank. ``run`` calls the user's code, and another thread may ask for the ``status`` meanwhile.

    ``setup`` is the user's function, its name or its pickle. It is loaded only in ``run``, because code often asks for
    its rank on import.
    """

    def __init__(self, setup: Setup | str | bytes, rank: int, inputs: Inputs, steps: int) -> None:
        self._setup, self._rank, self._inputs, self._steps = setup, rank, inputs, steps
        self._status, self._thread = Status(), 0
        self._failure: Status | None = None

    def status(self) -> Status:
        status, frame = self._status, sys._current_frames().get(self._thread)
        if self._failure is not None:
            status = self._failure
        elif frame is not None:
            status = status._replace(place=_innermost_line(traceback.extract_stack(frame)))
        return status._replace(uses_mpi="mpi4py.MPI" in sys.modules)

    def run(self, on_step: Callable[[int], None] = lambda step: None) -> None:
        """Run setup and all steps. ``on_step`` is called before each step, and with their number at the end."""
        self._thread = threading.get_ident()
        try:
            with (
                on_the_cpu(),
                register_optimizer_step_pre_hook(_turn_off_weight_decay),
                patch.object(sys, "argv", sys.argv[:1]),  # a training script may parse its options on import
                redirect_stdout(sys.stderr),  # the standard output is for the verdict
                patch.object(threading, "excepthook", lambda raised: self._fail(raised.exc_value)),
            ):
                outputs = self._take_steps(on_step)
            on_step(self._steps)
            self._status = Status(self._steps, outputs=outputs)
        except BaseException as error:  # research code often calls exit()
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        """Keep the first error of any thread, from which later ones follow."""
        place = _innermost_line(traceback.extract_tb(error.__traceback__))
        text = str(error) if isinstance(error, ConfigError) else f"{type(error).__name__}: {one_line(error)}"
        self._failure = self._failure or Status(self._status.step, place, text)

    def _take_steps(self, on_step: Callable[[int], None]) -> np.ndarray:
        setup, inputs = _load(self._setup), self._inputs
        model = _model_without_gradients(inputs) if _takes_model(setup) else None
        average = setup(self._rank, inputs.workers, **({} if model is None else {"model": model}))
        if not _takes_two_arguments(average):
            form = "average(x, step)" if model is None else "average(model, step)"
            raise ConfigError(f"setup must return a function {form}, not {_describe(average)}")
        outputs = np.empty((self._steps, inputs.length), dtype=np.float32)
        for step in range(self._steps):
            self._status = Status(step)
            on_step(step)
            x, name = torch.tensor(inputs.at(step)[self._rank]), f"rank {self._rank} at step {step}"
            if model is None:
                outputs[step] = _renamed(_average_vector, name)(average, x, step)
            else:
                outputs[step] = _renamed(_average_model, name)(average, model, x, step)
        return outputs


def _model_without_gradients(inputs: Inputs) -> torch.nn.Linear:
    """Return a model whose gradients are zero, so that a whole training step only mixes it."""
    model = torch.nn.Linear(inputs.length // inputs.bias - 1, inputs.bias)
    for parameter in model.parameters():
        parameter.register_hook(torch.zeros_like)
    return model


def _turn_off_weight_decay(optimizer: torch.optim.Optimizer, *_: Any) -> None:
    """It belongs to the gradient, but would look like weights that sum to less than 1."""
    for group in optimizer.param_groups:
        if "weight_decay" in group:
            group["weight_decay"] = 0.0


def _renamed(function: Callable[..., np.ndarray], name: str) -> Callable[..., np.ndarray]:
    """Return a function whose frame has this name. Under mpirun, a traceback is all that a crashed rank leaves."""
    return FunctionType(function.__code__.replace(co_name=name), globals())


def _innermost_line(frames: list[traceback.FrameSummary]) -> str:
    return users_line((frame.filename, frame.lineno) for frame in reversed(frames))


def _load(setup: Setup | str | bytes) -> Setup:
    if isinstance(setup, str):
        return imported(setup)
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
        model.weight.copy_(x[: -model.out_features].view_as(model.weight))
        model.bias.copy_(x[-model.out_features :])
    average(model, step)
    return torch.cat([model.weight.reshape(-1), model.bias]).detach().float().numpy()
