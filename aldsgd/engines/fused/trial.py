"""Try a newly compiled library in another process, where a crash does no harm."""

import os
import signal
import subprocess
import sys
from contextlib import suppress

import torch
from torch import nn

from aldsgd.engines.check import BATCHES, compare_with_loop
from aldsgd.engines.fused.compiler import is_intact, library_path
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.pool import KILLED, describe_exit
from aldsgd.support.streams import FIXED_SEED, torch_seed
from aldsgd.tracking import source
from aldsgd.workers.models import BasicBlock, Bottleneck
from aldsgd.workers.virtual_workers import Workers

TIMEOUT_SECONDS = 600


def run_trial() -> None:
    """Build the engine, and check every kind of kernel. A success is cached beside the library.

    Raises:
        ConfigError: The engine cannot be built, crashes, or differs from torch.
    """
    library = library_path()
    passed = library.with_suffix(".passed")
    with suppress(OSError):
        if passed.stat().st_mtime >= library.stat().st_mtime and is_intact(library):
            return
    try:
        result = _run_in_new_process()
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ConfigError(f"the fused engine could not be tried ({one_line(error)}); use engine='loop'") from None
    if result.returncode == 0:
        with suppress(OSError):
            passed.touch()
        return
    message = result.stderr.decode(errors="replace").strip().rpartition("\n")[2]
    if result.returncode == 2 and message:
        raise ConfigError(message)
    if describe_exit(result.returncode) == KILLED:
        raise ConfigError(f"the trial of the fused engine {KILLED}; use engine='loop'")
    cause = signal.strsignal(-result.returncode) if result.returncode < 0 else message or result.returncode
    raise ConfigError(
        f"the fused engine crashed in a trial ({cause}); set CXX to another compiler, or use engine='loop'"
    )


def _run_in_new_process() -> subprocess.CompletedProcess[bytes]:
    with source.passed_on() as file:
        try:
            return subprocess.run(
                [sys.executable, "-P", "-m", str(__package__)],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                env=os.environ | {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))},
                timeout=TIMEOUT_SECONDS,
            )
        finally:
            if file is not None:
                file.unlink(missing_ok=True)


def _build_model() -> nn.Module:
    # These widths reach all sizes of tiles in csrc/matmul.h.
    blocks = Bottleneck(16, 16, 1), Bottleneck(64, 32, 2), BasicBlock(128, 48, 1), Bottleneck(48, 64, 1)
    return nn.Sequential(nn.Conv2d(3, 16, 3, padding=1), *blocks, nn.Conv2d(256, 96, 3), nn.Flatten())


def _try_kernels() -> None:
    workers = Workers(_build_model, range(1), 1, engine="fused")
    batches = [(torch.randn(1, 5, 3, 8, 8), torch.randint(96, (1, 5))) for _ in range(BATCHES)]
    difference = compare_with_loop(workers, batches.__getitem__)
    if difference.problem:
        raise ConfigError(f"the fused engine failed its self-check: {difference.problem}; use engine='loop'")


def main() -> None:
    """Try the kernels in this process, and exit with code 2 if they fail."""
    torch.manual_seed(torch_seed("fixed choice", FIXED_SEED))
    torch.set_num_threads(1)
    try:
        _try_kernels()
    except ConfigError as problem:
        print(problem, file=sys.stderr)
        sys.exit(2)
