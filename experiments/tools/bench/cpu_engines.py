"""Time a training step with the default, the compiled and the fused CPU engine, in one run on one core."""

import argparse
import warnings
from collections.abc import Iterator
from functools import partial

import torch

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import paper_graph
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.fused.compiler import find_compiler
from baselines.dpsgd import DPSGD
from experiments.tools.bench.common import Steps, batches, medians, model_of, place, save

WORKERS = 8
#: The first engine is the default for convolutional networks on a CPU.
ENGINES = ("loop", "compiled", "fused")
#: Model -> steps per timing. Several steps in a row keep a small model in the cache, as in training.
STEPS_PER_TIMING = {"resnet50_narrow": 2, "resnet_small": 20}


def make_steps(model: str, engine: str) -> Steps:
    """Return whole AL-DSGD steps (forward, backward, SGD and averaging) on a fixed batch for each worker."""
    images, labels = batches(WORKERS)
    channels_last = images.movedim(2, -1).contiguous().movedim(-1, 2)  # as training provides them
    method, settings = ALDSGD(DPSGD(paper_graph(100))), Settings(lr=0.1, weight_decay=5e-4)
    return Steps(partial(model_of, model), method, channels_last, labels, settings, engine=engine)


def measure_engines(repeats: int) -> Iterator[dict[str, object]]:
    """Yield a row for each model and engine. The first round, which compiles, is not counted."""
    for model, steps in STEPS_PER_TIMING.items():
        seconds = medians({engine: make_steps(model, engine) for engine in ENGINES}, repeats, calls=steps)
        for engine in ENGINES:
            speedup = seconds[ENGINES[0]] / seconds[engine]
            print(f"{model:16s} {engine:9s} {1e3 * seconds[engine]:8.1f} ms per step {speedup:6.2f} x", flush=True)
            yield {
                "model": model,
                "engine": engine,
                "milliseconds": 1e3 * seconds[engine],
                "speedup": speedup,
                "instructions": torch.backends.cpu.get_cpu_capability(),
            }


def run(options: argparse.Namespace) -> None:
    """Print the timings and write ``bench/cpu_engines.csv``."""
    path = place(options.results, "cpu_engines.csv", options.quick)
    try:
        find_compiler()
    except ConfigError:
        if options.engines:
            raise
        warnings.warn("the compiled and the fused engine were not timed, since there is no C++ compiler", stacklevel=2)
        return
    threads = torch.get_num_threads()
    torch.set_num_threads(1)  # the fused engine uses one core, so the others get one too
    try:
        save(list(measure_engines(options.repeats)), path)
    finally:
        torch.set_num_threads(threads)
