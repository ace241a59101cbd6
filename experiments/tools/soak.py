"""Stress test: kill many short runs at random, and check that no record is lost, duplicated or wrong.

    python -m experiments.tools.soak --runs 120 --results DIR

The runs have a random method, graph, number of workers, optimizer and faults. Each is started as
from the command line: in one process, in two of a launcher, or in two that the command starts by
itself. It gets one or two signals (SIGKILL, SIGTERM, SIGINT or SIGHUP), during its start-up or soon
after a checkpoint, and is restarted until it finishes.

Each record must then exist exactly once, with the rows of all its epochs and workers, a correct
checksum, and no leftover checkpoint. Its rows must equal those of an uninterrupted run bit for bit.

Target: no lost, duplicated or wrong record, and no run that hangs.

Cost: two CPU cores. Each run trains on 64 digit images, and takes about a second without its start-up.
"""

import json
import os
import runpy
import signal
import sys
import tempfile
import time
import warnings
from collections import Counter
from contextlib import suppress
from importlib import import_module
from itertools import product
from multiprocessing import get_context
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.records.provenance import environment
from aldsgd.records.store import RunStore, check_folder
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.support.cache import replace_file
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import rng
from experiments.report.cells import Table
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import Parser, positive
from experiments.running.run_options import configuration, run_parser
from experiments.tools.bench.ranks import meeting

if TYPE_CHECKING:
    from torch import nn

#: Options of ``experiments.run``: those of every run, and those of which one is drawn.
BASE = (
    "--model logistic --train-images 64 --test-images 16 --batch 4 --lr 0.05 --epochs 12 --precision float64 "
    "--bn-images 16 --quiet --checkpoint-every 1 --threads 1"
)
METHODS = (
    "dpsgd", "matcha", "allreduce", "single", "aldsgd", "aldsgd --core matcha", "aldsgd --order printed", "gt",
    "aldsgd --judge average", "lsgd --tau 2", "easgd --tau 2", "qg", "choco --compressor qsgd", "sgp",
)  # fmt: skip
GRAPHS = ("ring", "line", "complete", "star")
WORKERS = (4, 6, 8)
OPTIMIZERS = ("", "--momentum 0.9 --nesterov", "--optimizer adam --lr 0.005", "--schedule cosine")
FAULTS = ("", "", "", "--fault nan --faulty 0", "--fault noise --faulty 1 --lies")
SIGNALS = tuple(getattr(signal, name) for name in ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP") if hasattr(signal, name))
#: Seconds after which a run counts as one that hangs.
HANG = 300
#: Latest seconds at which a start is killed, counted from its beginning or from a checkpoint.
LATEST, _LATEST_AFTER_CHECKPOINT = 0.7, 0.05
#: What is counted beside the records that are wrong.
COUNTED = ("R = 1", "R = 2", "spread", "interrupted", "resumed", "starts", "kills", "failed", "hangs", "compared")


def _seemingly_costly_model() -> "nn.Module":
    """Return a tiny model that a command takes for a large one, so that it spreads the run over processes."""
    import torch
    from torch import nn

    def count_operations(_model: nn.Module, inputs: tuple[torch.Tensor]) -> None:
        torch.empty(len(inputs[0]), 10**5, device="meta") @ torch.empty(10**5, 10**5, device="meta")

    model = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    model.register_forward_pre_hook(count_operations)
    return model


def drawn(seed: int, number: int) -> tuple[list[str], int]:
    """(options, number of processes R) of a run; its seed is its number, so that all differ.

    Without --threads among the options, the command starts these processes by itself.
    """
    draws = rng("soak", seed, number)
    pick = lambda among: among[int(draws.integers(len(among)))]  # noqa: E731
    text = f"{BASE} --workers {pick(WORKERS)} --method {pick(METHODS)} {pick(OPTIMIZERS)} {pick(FAULTS)}"
    if configured([*text.split(), "--seeds", "0"]).uses_graph:
        text += f" --graph {pick(GRAPHS)}"
    kind = pick(("alone", "alone", "alone", "launched", "spread"))
    if kind == "spread":
        text = text.replace("--model logistic", "--model experiments.tools.soak:_seemingly_costly_model")
        text = text.replace("--threads 1", "--engine loop")
    return [*text.split(), "--seeds", str(number)], 1 if kind == "alone" else 2


def configured(words: list[str]) -> RunConfig:
    """The run that these options make."""
    options = run_parser("", words).parse_args(words)
    with warnings.catch_warnings(action="ignore"):  # each start gives them itself
        return configuration(options).but(seed=options.seeds[0])


class Start:
    """A run begun as the command line would, in processes forked from this one, which has all modules."""

    def __init__(self, words: list[str], processes: int):
        self.said = tempfile.TemporaryFile("w+")
        processes = processes if "--threads" in words else 1
        given = words, meeting(processes) if processes > 1 else {}
        self.ranks = [get_context("fork").Process(target=self._work, args=(rank, *given)) for rank in range(processes)]
        for process in self.ranks:
            process.start()

    def _work(self, rank: int, words: list[str], launcher: dict[str, str]) -> None:
        os.dup2(self.said.fileno(), 1)
        os.dup2(self.said.fileno(), 2)
        if launcher:
            os.environ |= launcher | {"RANK": str(rank), "LOCAL_RANK": str(rank)}
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal.signal(signal.SIGHUP, signal.SIG_DFL)  # which nohup has turned off
        os.setpgid(0, 0)
        # As in a batch job with two cores, whose user has said nothing about threads.
        os.environ["SLURM_CPUS_PER_TASK"] = "2"
        for name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS"):
            os.environ.pop(name, None)
        sys.argv = ["experiments.run", *words]
        runpy.run_module("experiments.run", run_name="__main__")

    def wait(self, seconds: float) -> bool:
        """Whether all its processes have ended within so many seconds."""
        until = time.monotonic() + seconds
        for process in self.ranks:
            process.join(max(0.0, until - time.monotonic()))
        return not any(process.is_alive() for process in self.ranks)

    def wait_for_checkpoint(self, folder: Path) -> None:
        """Return when a new checkpoint is in the folder, or all processes have ended."""
        before, until = set(folder.glob("epoch-*")), time.monotonic() + HANG
        while not self.wait(0.005) and time.monotonic() < until:
            with suppress(OSError):  # the folder is removed at the end of the run
                if set(folder.glob("epoch-*")) - before:
                    return

    def kill(self, sign: int) -> None:
        """Send a signal to all its processes that are left. A terminal's signals also reach those that they started."""
        for process in self.ranks:
            with suppress(ProcessLookupError):
                if process.is_alive():
                    (os.killpg if sign in (signal.SIGINT, signal.SIGHUP) else os.kill)(process.pid, sign)

    def text(self) -> str:
        """What it has said."""
        self.said.seek(0)
        return self.said.read()


def trained(
    words: list[str],
    processes: int,
    results: Path,
    kills: list[tuple[float, int]],
    counts: Counter,
    *,
    after_checkpoint: bool = False,
) -> None:
    """Start a run until one start ends by itself; each of ``kills``, (seconds, signal), ends a start if it comes in
    time. One killed after its record was complete is started again too: that clears away what it had no time to.

    With ``after_checkpoint``, the seconds count from the first checkpoint that a start writes.
    """
    config = configured(words)
    checkpoints = RunStore(results).checkpoint_folder(config.record())
    for delay, sign in [*kills, (None, None)]:
        start = Start([*words, "--results", str(results)], processes)
        counts["starts"] += 1
        if after_checkpoint and delay is not None:
            start.wait_for_checkpoint(checkpoints)
        ended = start.wait(HANG if delay is None else delay)
        if not ended:
            counts["hangs" if delay is None else "kills"] += 1
            start.kill(signal.SIGKILL if delay is None else sign)
            if not start.wait(HANG):
                counts["hangs"] += 1
                start.kill(signal.SIGKILL)
                start.wait(HANG)
        elif any(codes := [process.exitcode for process in start.ranks]):
            counts["failed"] += 1
            print(f"run {config.seed}: exit codes {codes}: {start.text()[-300:]}", flush=True)
        counts["resumed"] += "resuming from the checkpoint" in start.text()
        start.said.close()
        if ended and RunStore(results).load(config.record()) is not None:
            return


def wrong(config: RunConfig, results: Path) -> str | None:
    """What is wrong with the record of a run, None where it is as it should be."""
    run = RunStore(results).load(config.record())
    if run is None:
        return "lost"
    if len(list((results / "runs").glob(f"*{config.key}.json"))) != 1:
        return "doubled"
    expected = product(range(1, config.epochs + 1), range(config.workers))
    if sorted(zip(run.workers["epoch"], run.workers["worker"], strict=True)) != list(expected):
        return "rows"
    return "left over" if list(results.glob(f"checkpoints/*{config.key}*")) else None


def differs(config: RunConfig, results: Path, again: Path) -> bool:
    """Return whether the rows of a run differ between two results folders, apart from the measured times."""
    runs = [RunStore(root).load(config.record()) for root in (results, again)]
    one, other = (run.rows.drop(columns=list(CLOCK_COLUMNS)).astype(float) for run in runs)
    return not one.equals(other)


#: What is counted -> how a reader calls it.
SAID = {
    "runs": "runs",
    "R = 2": "of them on two processes",
    "spread": "of these, spread over processes by the command",
    "interrupted": "runs that were interrupted",
    "starts": "starts",
    "kills": "starts killed",
    "resumed": "starts that resumed from a checkpoint",
    "failed": "starts that failed by themselves",
    "hangs": "starts that hung",
    "compared": "runs made once more without a kill, and compared bit for bit",
    "wrong": "records lost, doubled or wrong",
}


def soak(root: Path) -> Table:
    """One row a count. Raises ConfigError where nothing is recorded."""
    path = root / "bench" / "soak.json"
    try:
        found = json.loads(path.read_text(encoding="utf-8"))
        counts = {"wrong": sum(found["wrong"].values())} | {name: found[name] for name in found if name != "wrong"}
        rows = [{"what": said, "count": str(counts[name])} for name, said in SAID.items() if name in counts]
        minutes, hardware = found["minutes"], found["environment"]["hardware"]
        machine = f"{hardware['cores']} cores of {hardware['cpu']}"
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError(f"{path} cannot be read ({error!r}); {call('soak')} writes such a file") from None
    caption = f"Short runs of every kind, killed at random: {minutes:g} minutes on {machine}."
    return Table.of(caption, rows)


#: Further tables by name.
TABLES = {"soak": soak}


def _interrupt_and_check(
    words: list[str], processes: int, root: Path, counts: Counter, draws: np.random.Generator
) -> str | None:
    """Train one run with interruptions and once without, and return what is wrong with it."""
    config, after_checkpoint, kills_before = configured(words), draws.random() < 0.75, counts["kills"]
    latest = _LATEST_AFTER_CHECKPOINT if after_checkpoint else LATEST
    kills = [(draws.uniform(0, latest), SIGNALS[draws.integers(len(SIGNALS))]) for _ in range(draws.integers(1, 3))]
    trained(words, processes, root, kills, counts, after_checkpoint=after_checkpoint)
    counts["interrupted"] += counts["kills"] > kills_before
    if fault := wrong(config, root):
        counts[f"R = {processes}"] += 1
        return fault
    trained(words, processes, root / "again", [], Counter())
    processes = RunStore(root / "again").load(config.record()).meta["extra"]["processes"]  # 1 on a single core
    counts.update([f"R = {processes}", "compared"])
    counts["spread"] += processes > 1 and "--threads" not in words
    return "differs" if differs(config, root, root / "again") else None


def main(_session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--runs", type=positive, default=120, help="number of runs (default: 120)")
    p.add_argument("--seed", type=int, default=0, help="seed of all random choices (default: 0)")
    p.add_argument("--results", required=True, metavar="DIR", help="an empty folder for the runs and soak.json")
    options = p.parse_args()
    if not hasattr(os, "fork"):
        raise ConfigError("this test forks and kills processes, which Windows cannot do; run it under WSL")
    root = Path(options.results)
    check_folder(root / "runs", root)
    if any((root / "runs").iterdir()):
        raise ConfigError(f"{root} holds runs already; name an empty folder")
    # What every run would load, before anything is forked; torch's first optimizer loads torch's compiler.
    for name in ("experiments.running.runner", "experiments.running.one_run", "sklearn.datasets", "torch._dynamo"):
        import_module(name)
    made_with = environment()
    counts, bad, began = Counter(dict.fromkeys(COUNTED, 0)), Counter(), time.perf_counter()
    for number in range(options.runs):
        words, processes = drawn(options.seed, number)
        fault = _interrupt_and_check(words, processes, root, counts, rng("soak", options.seed, number, 1))
        if fault:
            bad[fault] += 1
            print(f"run {number}: {fault}: {' '.join(words)} --results {root}", flush=True)
        if (number + 1) % 25 == 0 or number + 1 == options.runs:
            found = {"runs": number + 1, "seed": options.seed, **counts, "wrong": dict(bad)}
            found |= {"minutes": round((time.perf_counter() - began) / 60, 1), "environment": made_with}
            text = json.dumps(found, indent=1) + "\n"
            replace_file(root / "soak.json", lambda path, text=text: path.write_text(text, encoding="utf-8"))
            print(json.dumps({k: v for k, v in found.items() if k != "environment"}), flush=True)
    if bad or counts["hangs"]:
        raise ConfigError(f"{sum(bad.values())} records are wrong, {counts['hangs']} starts hung; see the lines above")


if __name__ == "__main__":
    command(main)
