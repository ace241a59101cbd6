"""Time the paper's network as the commands train it by default, beside plain PyTorch and beside one process."""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import torch

from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.training.checkpoint import Checkpoints
from aldsgd.training.signals import StopRequest
from aldsgd.workers.fused.compiler import load_library
from experiments.running import estimate, placement
from experiments.running.configuration import RunConfig
from experiments.running.local_ranks import local_world
from experiments.running.one_run import prepare
from experiments.running.options import Execution
from experiments.tools.bench.common import Steps, batches, medians, model_of, place, save

SETTING = {"dataset": "cifar10", "model": "resnet50_narrow", "graph": "paper:100", "graphs": 3, "epochs": 1, "lr": 0.1}
CONFIG = RunConfig().but(**SETTING, augment=True)
#: The ways to train that are compared. The last one shows what the cores can do when no process waits for another.
PLAIN, ONE_PROCESS, DEFAULT, UNCOUPLED = "plain PyTorch", "one process", "default", "no exchange between processes"


def make_steps(engine: str, *, workers: int = CONFIG.workers, world: World | None = None) -> Steps:
    """Return whole AL-DSGD steps on a fixed batch for each worker."""
    config = CONFIG if workers == CONFIG.workers else CONFIG.but(workers=workers, graph="complete", graphs=1)
    network = ProcessNetwork(workers, world) if world else None
    images, labels = batches(len(network.workers) if network else workers)
    channels_last = images.movedim(2, -1).contiguous().movedim(-1, 2)  # as training provides them
    build, method = partial(model_of, config.model), config.algorithm(steps_per_epoch=100)
    return Steps(build, method, channels_last, labels, config.settings(), network, engine=engine)


def with_threads(threads: int, step: Callable[[], object]) -> None:
    before = torch.get_num_threads()
    torch.set_num_threads(threads)
    step()
    torch.set_num_threads(before)


def time_steps(world: World, *, engine: str, repeats: int) -> dict[str, float]:
    """Return the median seconds of a step for each way to train. Every process calls this."""
    ways: dict[str, Callable[[], object]] = {PLAIN: lambda: None, ONE_PROCESS: lambda: None}
    if world.rank == 0:
        ways = {PLAIN: partial(with_threads, estimate.cores(), make_steps("loop")), ONE_PROCESS: make_steps(engine)}
    ways[DEFAULT] = make_steps(engine, world=world)
    ways[UNCOUPLED] = make_steps(engine, workers=CONFIG.workers // world.size)
    return medians(ways, repeats, torch.distributed.barrier, calls=CONFIG.graphs)


def run_command(data: str, folder: str) -> tuple[float, float]:
    """Train one epoch with ``experiments.run``. Return its seconds, and the peak bytes of its largest process."""
    options = [f"--{name}={value}" for name, value in SETTING.items()]
    command = [sys.executable, "-m", "experiments.run", *options, "--augment", "--data", data, "--results", folder]
    environment = {name: value for name, value in os.environ.items() if not name.endswith("_NUM_THREADS")}
    started = time.perf_counter()
    with subprocess.Popen(command, env=environment) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise ConfigError("the epoch could not be trained; see the message above")
    return time.perf_counter() - started, usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)


def profile_epoch(data: str, execution: Execution, repeats: int) -> list[dict]:
    """Return the seconds of each part of an epoch. The log has no column for two small parts, which are timed here."""
    with tempfile.TemporaryDirectory() as folder:
        total, peak_bytes = run_command(data, folder)
        [run] = RunStore(folder).runs()
        trainer = prepare(CONFIG, replace(execution, data=data))
        passes, checkpoints = trainer.passes, Checkpoints(Path(folder, "checkpoint"), trainer.identity())
        passes.begin(0)
        fetch, write = partial(passes.fetch, passes.plan, passes.position), partial(trainer.save, checkpoints, 1, [])
        small = medians({"fetch": fetch, "write": write}, repeats)
    compute, mixing, evaluation = (run.final[f"seconds_{name}"] for name in ("compute", "mixing", "evaluation"))
    augmentation = small["fetch"] * trainer.steps / execution.processes
    parts = {
        "forward, backward and SGD": compute - augmentation,
        "batches and augmentation": augmentation,
        "mixing, with waiting for the other processes": mixing,
        "evaluation": evaluation,
        "checkpoint": small["write"],
        "start and end, once per run": total - compute - mixing - evaluation,
    }
    return [{"part": part, "seconds": seconds, "peak_bytes": peak_bytes} for part, seconds in parts.items()]


def run(options: argparse.Namespace) -> None:
    """Write ``bench/all_cores.csv``, and with ``--data`` also ``bench/epoch.csv``."""
    steps_path, epoch_path = (place(options.results, name, options.quick) for name in ("all_cores.csv", "epoch.csv"))
    job = placement.Job(CONFIG, estimate.tabulated_workload(CONFIG))
    execution = placement.place([job], Execution(all_cores=True)).of(CONFIG)
    if execution.processes == 1:
        raise ConfigError(
            "this machine has the cores or the memory for only one process, so there is nothing to compare"
        )
    load_library()
    torch.set_num_threads(execution.threads or 1)
    context = {"cores": estimate.cores(), "processes": execution.processes}
    if options.data:  # first, because the peak memory of a child process starts at that of its parent
        rows = profile_epoch(options.data, execution, options.repeats)
        print(*(f"{row['part']:45s} {row['seconds']:8.1f} s" for row in rows), sep="\n")
        save([row | context for row in rows], epoch_path)
    measure = partial(time_steps, engine=execution.engine, repeats=options.repeats)
    with local_world(measure, execution, StopRequest()) as world:
        if world.size == 1:
            raise ConfigError("the other processes did not start, so there is nothing to compare")
        seconds = measure(world)
    for way, each in seconds.items():
        print(f"{way:45s} {1e3 * each:8.1f} ms per step {seconds[PLAIN] / each:6.2f} x")
    save([{"way": way, "milliseconds": 1e3 * each} | context for way, each in seconds.items()], steps_path)
