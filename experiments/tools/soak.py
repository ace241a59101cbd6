"""Stress test: kill many short runs at random, and check that no record is lost, duplicated or wrong.

    python -m experiments.tools.soak --runs 500 --results DIR

The runs have a random method, graph, number of workers, optimizer, faults, defences and number of
processes. Each is started as from the command line. Some are killed after a random time (SIGKILL,
SIGTERM or SIGINT) and restarted until they finish.

Each record must then exist exactly once, with the rows of all its epochs and workers, a correct
checksum, and no leftover checkpoint. Some runs are repeated in one process without interruption.
Their rows must be identical if the original used one process, and equal up to rounding otherwise.

Target: no lost, duplicated or wrong record, and no run that hangs.

Cost: two CPU cores. Each run trains on 64 digit images and takes at most a second.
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
from importlib import import_module
from itertools import product
from multiprocessing import get_context
from pathlib import Path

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

#: Options of ``experiments.run``: those of every run, and those of which one is drawn.
BASE = (
    "--model logistic --train-images 64 --test-images 16 --batch 4 --lr 0.05 --epochs 3 --precision float64 "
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
SIGNALS = tuple(getattr(signal, name) for name in ("SIGKILL", "SIGTERM", "SIGINT") if hasattr(signal, name))
#: Seconds after which a run counts as one that hangs.
HANG = 300
#: Latest seconds at which a start is killed.
LATEST = 0.7
#: One of so many runs is made once more without a kill.
AGAIN = 10
#: What is counted beside the records that are wrong.
COUNTED = ("R = 1", "R = 2", "starts", "kills", "failed", "hangs", "compared")


def drawn(seed: int, number: int) -> tuple[list[str], int]:
    """(options, number of processes R) of a run; its seed is its number, so that all differ."""
    draws = rng("soak", seed, number)
    pick = lambda among: among[int(draws.integers(len(among)))]  # noqa: E731
    text = f"{BASE} --workers {pick(WORKERS)} --method {pick(METHODS)} {pick(OPTIMIZERS)} {pick(FAULTS)}"
    words = [*text.split(), "--seeds", str(number)]
    if configured(words).uses_graph:
        words += ["--graph", pick(GRAPHS)]
    return words, 1 if draws.random() < 0.8 else 2


def configured(words: list[str]) -> RunConfig:
    """The run that these options make."""
    options = run_parser("", words).parse_args(words)
    with warnings.catch_warnings(action="ignore"):  # each start gives them itself
        return configuration(options).but(seed=options.seeds[0])


class Start:
    """A run begun as the command line would, in processes forked from this one, which has all modules."""

    def __init__(self, words: list[str], processes: int):
        self.said = tempfile.TemporaryFile("w+")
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
        sys.argv = ["experiments.run", *words]
        runpy.run_module("experiments.run", run_name="__main__")

    def wait(self, seconds: float) -> bool:
        """Whether all its processes have ended within so many seconds."""
        until = time.monotonic() + seconds
        for process in self.ranks:
            process.join(max(0.0, until - time.monotonic()))
        return not any(process.is_alive() for process in self.ranks)

    def kill(self, sign: int) -> None:
        """Send a signal to all its processes that are left."""
        for process in self.ranks:
            if process.is_alive():
                os.kill(process.pid, sign)

    def text(self) -> str:
        """What it has said."""
        self.said.seek(0)
        return self.said.read()


def trained(words: list[str], processes: int, results: Path, kills: list[tuple[float, int]], counts: Counter) -> None:
    """Start a run until one start ends by itself; each of ``kills``, (seconds, signal), ends a start if it comes in
    time. One killed after its record was complete is started again too: that clears away what it had no time to."""
    config = configured(words)
    for delay, sign in [*kills, (None, None)]:
        start = Start([*words, "--results", str(results)], processes)
        counts["starts"] += 1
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


def differs(config: RunConfig, processes: int, results: Path, again: Path) -> bool:
    """Whether a run that nobody killed, in one process, has other rows."""
    runs = (RunStore(root).load(config.record()) for root in (results, again))
    one, other = (run.rows.drop(columns=list(CLOCK_COLUMNS)).astype(float) for run in runs)
    if processes == 1 and "choco" != config.method:
        return not one.equals(other)
    return one.shape != other.shape or not np.allclose(one, other, rtol=1e-6, atol=1e-9, equal_nan=True)


#: What is counted -> how a reader calls it.
SAID = {
    "runs": "runs",
    "R = 2": "of them on two processes",
    "starts": "starts",
    "kills": "starts killed",
    "failed": "starts that failed by themselves",
    "hangs": "starts that hung",
    "compared": "runs made once more without a kill, and compared row by row",
    "wrong": "records lost, doubled or wrong",
}


def soak(root: Path) -> Table:
    """One row a count. Raises ConfigError where nothing is recorded."""
    path = root / "bench" / "soak.json"
    try:
        found = json.loads(path.read_text(encoding="utf-8"))
        counts = {"wrong": sum(found["wrong"].values())} | {name: found[name] for name in SAID if name != "wrong"}
        rows = [{"what": said, "count": str(counts[name])} for name, said in SAID.items()]
        minutes, hardware = found["minutes"], found["environment"]["hardware"]
        machine = f"{hardware['cores']} cores of {hardware['cpu']}"
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError(f"{path} cannot be read ({error!r}); {call('soak')} writes such a file") from None
    caption = f"Short runs of every kind, killed at random: {minutes:g} minutes on {machine}."
    return Table.of(caption, rows)


#: Further tables by name.
TABLES = {"soak": soak}


def main(_session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--runs", type=positive, default=500, help="number of runs (default: 500)")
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
        (words, processes), draws = drawn(options.seed, number), rng("soak", options.seed, number, 1)
        kills = [
            (float(draws.uniform(0.05, LATEST)), SIGNALS[int(draws.integers(3))]) for _ in range(draws.integers(0, 3))
        ]
        trained(words, processes, root, kills, counts)
        counts[f"R = {processes}"] += 1
        fault = wrong(config := configured(words), root)
        if fault is None and number % AGAIN == 0:
            trained(words, 1, root / "again", [], counts)
            counts["compared"] += 1
            fault = "differs" if differs(config, processes, root, root / "again") else None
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
