"""Does elastic training continue when workers are killed, disconnected or slow, and at what cost?

    python -m experiments.tools.lost_workers                  print the recorded results
    python -m experiments.tools.lost_workers --results DIR    measure again

Each worker uses DecentralizedOptimizer(..., elastic=True) on its part of the digits dataset. There
are three kinds of runs:
- Random failures: five workers take 200 steps, each lasting 20 ms plus the time to compute the
  gradient. At random steps, three workers are killed and two new ones start.
- Emulated hosts on this machine, with links of 100 Mb/s: four workers take 400 steps of 50 ms. One
  worker is killed and replaced, two are killed at once, a link is down for ten seconds, or a worker
  runs at half speed. Each case is compared with an undisturbed run.
- A full restart: one worker is killed, and torchrun restarts all workers from the last checkpoint,
  which is written every 50 steps.

Pre-registered expectation: no run with random failures hangs, and each ends with the four remaining
workers still training together as one group. A killed worker costs the others less than ten
seconds, and a full restart costs more. The measured cost was higher than expected: the table shows
the seconds for each case.

This needs Linux, and root for the emulated hosts. On two CPU cores, the 20 runs with random
failures take up to half an hour and the others ten minutes.
"""

import argparse
import json
import math
import os
import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import rng
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.layouts import to_markdown
from experiments.running.command import Session, command
from experiments.running.options import Parser, positive
from experiments.tools.bench.hosts import Hosts, hosts

#: Seconds of a step beside its gradient, at random and on hosts, and after which a run counts as one that hangs.
FAST, PACE, HANG = 0.02, 0.05, 600
#: (step, what happens, to which rank)
Event = tuple[int, str, int]
RANDOM = "killed and joined at random"
#: Case -> (workers, steps, events, seconds to wait for a slow one with local steps).
CASES: dict[str, tuple[int, int, list[Event], float | None]] = {
    "undisturbed": (4, 400, [], None),
    "one killed and replaced": (4, 400, [(100, "kill", 1), (100, "join", 1)], None),
    "two killed and replaced": (4, 400, [(100, "kill", 1), (100, "kill", 2), (100, "join", 1), (100, "join", 2)], None),
    "a link down for ten seconds": (4, 400, [(100, "cut", 1), (100, "mend", 1)], None),
    "one at half speed": (4, 400, [(0, "slow", 1)], None),
    "one at half speed, local steps": (4, 400, [(0, "slow", 1)], math.inf),
    "the same, which leaves steps out": (4, 400, [(0, "slow", 1)], 0.2),
}
RESTARTED = "one killed, torchrun starts all again"
#: Steps from one state that is saved to the next, and from one meeting to the next with local steps.
SAVED, TAU = 50, 20
#: The recorded measurement, below a folder of results.
CSV = Path("bench", "lost_workers.csv")


def at_random(seed: int) -> tuple[int, int, list[Event], None]:
    """Three kills and two joins at random steps of five workers; whoever joins has the rank of one that is lost, or a
    new one."""
    draws, alive, events = rng("lost workers", seed), set(range(5)), []
    steps = sorted(int(step) for step in draws.integers(5, 180, 5))
    for step, what in zip(steps, draws.permutation(["kill"] * 3 + ["join"] * 2), strict=True):
        if what == "kill":
            alive.remove(rank := int(draws.choice(sorted(alive))))
        else:
            alive.add(rank := min(set(range(7)) - alive))
        events.append((step, str(what), rank))
    return 5, 200, events, None


def train(rank: int, size: int, steps: int, folder: Path, shared: Any, wait: float | None, pace: float) -> None:
    """What a worker does.

    shared: (the last step, how many have joined, how many will), None where all start again. pace: seconds of a step
    beside its gradient.
    """
    import torch
    from torch.nn import Flatten, Linear, ReLU, Sequential
    from torch.nn.functional import cross_entropy

    from aldsgd import ALDSGD, DPSGD, DecentralizedOptimizer, LocalSGD, load
    from aldsgd.graphs import line, ring

    def method(n: int) -> Any:
        return ALDSGD(DPSGD(ring(n) if n > 2 else line(n))) if wait is None else LocalSGD(n, TAU)

    torch.manual_seed(rank)
    digits = load("digits")
    inputs, targets = digits.train_inputs[rank % size :: size] / 255, digits.train_targets[rank % size :: size]
    model = Sequential(Flatten(), Linear(64, 32), ReLU(), Linear(32, 10))
    sgd, saved = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9), folder / f"{rank}.pt"
    if shared:
        optimizer = DecentralizedOptimizer(sgd, model, method, elastic=True, wait=wait, timeout=60)
        with shared[1]:
            shared[1].value += optimizer.taken > 0
    else:
        optimizer = DecentralizedOptimizer(sgd, model, method(size))
        if saved.exists():
            for part, state in zip((model, optimizer), torch.load(saved), strict=True):
                part.load_state_dict(state)
    began, pause = time.time(), 0.0
    if not (folder / "began").exists():
        (folder / "began").write_text(str(began))
    while optimizer.taken < steps:
        before = time.monotonic()
        batch = torch.randint(len(inputs), (16,))
        optimizer.zero_grad()
        loss = cross_entropy(model(inputs[batch]), targets[batch])
        loss.backward()
        time.sleep(pace)
        if not shared and optimizer.taken == 120 and rank == 1 and os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
            os.kill(os.getpid(), signal.SIGKILL)
        optimizer.step(loss=loss)
        pause = max(pause, time.monotonic() - before)
        if shared:
            shared[0].value = max(shared[0].value, optimizer.taken)
            if optimizer.taken > steps - 10 and shared[1].value < shared[2]:
                time.sleep(1)  # who has been started is waited for
        elif optimizer.taken % SAVED == 0:
            torch.save([model.state_dict(), optimizer.state_dict()], saved)
    ended = time.time()
    found = optimizer.evaluate(
        lambda m: (m(digits.test_inputs / 255).argmax(1) == digits.test_targets).float().mean().item()
    )
    told = {"taken": optimizer.taken, "workers": found.workers, "averaged": found.averaged, "pause": pause}
    seconds = ended - float((folder / "began").read_text())
    (folder / f"{rank}.json").write_text(json.dumps(told | {"seconds": seconds, "happened": found.happened}))


def run(case: tuple[int, int, list[Event], float | None], folder: Path, made: Hosts | None = None) -> dict[str, Any]:
    """Let a case happen; what came of it. made: a host for each worker and one where they meet; None: this machine."""
    from aldsgd import load
    from aldsgd.own_loop.launch import FORK, environment, meeting_place, work

    load("digits")
    size, steps, events, wait = case
    address = made.address(size) if made else "127.0.0.1"
    on: Callable[[int], Any] = made.on if made else lambda _: nullcontext()
    with on(size):
        place, port = meeting_place(address)
    joins = sum(what == "join" for _, what, _ in events)
    shared = FORK.Value("i"), FORK.Value("i"), joins
    slow = {rank for _, what, rank in events if what == "slow"}

    def started(rank: int) -> Any:
        known = environment(rank, max(size, rank + 1), address, port) | ({"GLOO_SOCKET_IFNAME": "eth0"} if made else {})
        arguments = rank, size, steps, folder, shared, wait, (PACE if made else FAST) * (1 + (rank in slow))
        process = FORK.Process(target=work, args=(known, train, *arguments))
        with on(rank):
            process.start()
        return process

    workers, left, begun = {rank: started(rank) for rank in range(size)}, list(events), time.monotonic()
    mended = 0.0
    while any(one.exitcode is None for one in workers.values()) and time.monotonic() - begun < HANG:
        time.sleep(0.02)
        if not left or shared[0].value < left[0][0] or time.monotonic() < mended:
            continue
        _, what, rank = left.pop(0)
        if what == "kill":
            workers.pop(rank).kill()
        elif what == "join":
            workers[rank] = started(rank)
        elif made and what in ("cut", "mend"):
            made.connect(rank, what == "mend")
            mended = time.monotonic() + 10 * (what == "cut")
    hung = sum(one.exitcode is None for one in workers.values())
    for process in (*workers.values(), place):
        process.kill()
        process.join()
    told = [json.loads(path.read_text()) for rank in workers if (path := folder / f"{rank}.json").exists()]
    one_run = len({json.dumps([each["taken"], each["workers"], each["averaged"]]) for each in told}) == 1
    return summary(told) | {
        "events": "; ".join(f"{what} {rank} at {step}" for step, what, rank in events),
        "hung": hung,
        "failed": sum(bool(one.exitcode) for one in workers.values()) - hung,
        "left": len(workers),
        "one_run": int(one_run and len(told[0]["workers"]) == len(workers) == len(told)),
    }


def summary(told: list[dict[str, Any]]) -> dict[str, Any]:
    """What the workers of a run say together."""
    if not told:
        return {}
    return {
        "seconds": round(max(each["seconds"] for each in told), 2),
        "pause": round(max(each["pause"] for each in told), 2),
        "averaged": round(told[0]["averaged"], 4),
        "worst": round(min(told[0]["workers"]), 4),
    }


def restarted(folder: Path) -> dict[str, Any]:
    """A worker is killed, and torchrun starts all again."""
    import subprocess

    words = ["-m", "torch.distributed.run", "--standalone", "--nproc_per_node", "4", "--max-restarts", "1"]
    words += ["-m", "experiments.tools.lost_workers", "--work", str(folder)]
    ended = subprocess.run([sys.executable, *words], env={**os.environ, "OMP_NUM_THREADS": "1"})
    told = [json.loads(path.read_text()) for path in folder.glob("*.json")]
    # No step is long: all are started again between two.
    return summary(told) | {"pause": None, "events": "kill 1 at 120", "failed": ended.returncode, "left": len(told)}


def measured(runs: int, links: bool) -> Iterator[dict[str, Any]]:
    """A row for each run: so many at random, and where ``links`` those on hosts of this machine's own."""

    def row(name: str, number: int, made: Callable[[Path], dict[str, Any]]) -> dict[str, Any]:
        folder = Path(mkdtemp())  # no TemporaryDirectory, which each forked process would remove as it ends
        try:
            found = {"case": name, "run": number} | made(folder)
        finally:
            shutil.rmtree(folder)
        print(found, flush=True)
        return found

    for number in range(runs):
        yield row(RANDOM, number, partial(run, at_random(number)))
    if links:
        for name, case in CASES.items():
            with hosts(case[0] + 1) as made:
                for i in range(case[0] + 1):
                    made.limit(i, 100)
                yield row(name, 0, partial(run, case, made=made))
        yield row(RESTARTED, 0, restarted)


#: The recorded name of a case -> its name in the table, if that is another.
SPOKEN = {
    "the same, which leaves steps out": "one at half speed, local steps, skipping steps",
    RESTARTED: "one killed, torchrun restarts all workers",
}


def table(root: Path) -> Table:
    """A row for each case. Raises ConfigError where nothing is recorded."""
    import pandas as pd

    if not (root / CSV).exists():
        raise ConfigError(f"{root / CSV} is not there: measure with {call('lost_workers', results=root)}")
    rows = []
    for name, own in pd.read_csv(root / CSV).groupby("case", sort=False):
        bad = own["hung"].fillna(0) + own["failed"] > 0
        rows.append(
            {
                "case": SPOKEN.get(name, name),
                "runs": str(len(own)),
                "hung, failed or split": str(int((bad | (own["one_run"] == 0)).sum())),
                "seconds": Cell(own["seconds"].median(), "{:.1f}".format),
                "longest step (s)": Cell(own["pause"].max(), "{:.1f}".format) if own["pause"].any() else "",
                "averaged model": Cell(100 * own["averaged"].median(), "{:.1f}".format),
                "worst worker": Cell(100 * own["worst"].min(), "{:.1f}".format),
            }
        )
    return Table.of(
        "Training on digits while workers fail: the total time, the longest step of any worker, and the accuracy in "
        "percent. For a case with several runs, the table gives the longest step and the worst worker of all runs, "
        "and the median of the other values. 'Split' means that the remaining workers did not end as one group.",
        rows,
    )


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help="measure again, and store the results in this folder")
    p.add_argument("--runs", type=positive, default=20, help="number of runs with random failures (default: 20)")
    p.add_argument("--random-only", action="store_true", help="skip the emulated hosts, which need root")
    p.add_argument("--work", type=Path, help=argparse.SUPPRESS)
    options = p.parse_args()
    if options.results and not hasattr(os, "fork"):
        raise ConfigError("this measurement forks and kills processes, which Windows cannot do; run it under WSL")
    if options.work:
        return train(int(os.environ["RANK"]), 4, 400, options.work, None, None, PACE)
    if options.results:
        import pandas as pd

        (options.results / CSV).parent.mkdir(parents=True, exist_ok=True)
        rows = []
        for row in measured(options.runs, not options.random_only):
            rows.append(row)
            pd.DataFrame(rows).to_csv(options.results / CSV, index=False)
    print(to_markdown(table(options.results or Path("results"))))


if __name__ == "__main__":
    command(main)
