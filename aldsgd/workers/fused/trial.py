"""Try the fused engine on a model in another process, where a crash does no harm."""

import hashlib
import os
import pickle
import signal
import subprocess
import sys
from contextlib import suppress

import torch
from torch import Tensor, fx, nn

from aldsgd.support import source
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.pool import KILLED, describe_exit
from aldsgd.support.streams import FIXED_SEED, torch_seed
from aldsgd.workers.fused.compiler import is_intact, library_path
from aldsgd.workers.fused.runner import FusedRunner, WorkerModel, head_input_size
from aldsgd.workers.fused.structure import Unsupported, read_structure

TIMEOUT_SECONDS = 600


def require_support(model: nn.Module, images: Tensor) -> None:
    """Raise ConfigError unless the engine supports the model with images of this shape. Nothing is compiled."""
    try:
        structure = read_structure(model)
    except Unsupported as unsupported:
        raise ConfigError(f"the fused engine cannot run {unsupported}; use engine='loop'") from None
    head_input_size(WorkerModel(model, structure), structure, images)


def run_trial(model: nn.Module, images: Tensor) -> None:
    """Build the engine, and check one training step of a supported model. A success is cached beside the library.

    Raises:
        ConfigError: The engine cannot be built, crashes, or differs from torch.
    """
    traced = fx.symbolic_trace(model)  # it has only torch's classes, so the other process imports none of the user's
    library = library_path()
    case = hashlib.sha256(f"{traced} {images.shape} {torch.__version__}".encode()).hexdigest()[:16]
    passed = library.with_suffix(f".{case}.passed")
    with suppress(OSError):
        if passed.stat().st_mtime >= library.stat().st_mtime and is_intact(library):
            return
    try:
        result = _run_in_new_process(pickle.dumps((traced, images)))
    except Exception as error:  # a layer that cannot be pickled may raise anything
        raise ConfigError(f"the fused engine could not be tried ({one_line(error)}); use engine='loop'") from None
    if result.returncode == 0:
        with suppress(OSError):
            passed.touch()
        return
    message = result.stderr.decode(errors="replace").strip().rpartition("\n")[2]
    if result.returncode == 2 and message:
        raise ConfigError(message)
    if describe_exit(result.returncode) == KILLED:
        raise ConfigError(f"the trial of the fused engine {KILLED}; use a smaller batch, or engine='loop'")
    cause = signal.strsignal(-result.returncode) if result.returncode < 0 else message or result.returncode
    raise ConfigError(
        f"the fused engine crashed in a trial ({cause}); set CXX to another compiler, or use engine='loop'"
    )


def _run_in_new_process(case: bytes) -> subprocess.CompletedProcess[bytes]:
    with source.passed_on() as file:
        try:
            return subprocess.run(
                [sys.executable, "-P", "-m", __name__],
                input=case,
                capture_output=True,
                env=os.environ | {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))},
                timeout=TIMEOUT_SECONDS,
            )
        finally:
            if file is not None:
                file.unlink(missing_ok=True)


def _try_model(model: nn.Module, images: Tensor) -> None:
    for parameter in model.parameters():
        parameter.grad = torch.zeros_like(parameter)
    runner = FusedRunner([model.train()])
    runner.compute_gradients(0, images, torch.empty(0), lambda outputs, _: (outputs * torch.randn_like(outputs)).mean())
    model.eval()
    runner.compute_outputs(0, images)


if __name__ == "__main__":
    torch.manual_seed(torch_seed("fixed choice", FIXED_SEED))
    torch.set_num_threads(1)
    try:
        _try_model(*pickle.load(sys.stdin.buffer))
    except ConfigError as problem:
        print(problem, file=sys.stderr)
        sys.exit(2)
