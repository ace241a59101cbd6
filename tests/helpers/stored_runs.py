"""Record runs with made-up rows, and look at a results folder."""

import math
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

ROOT = Path(__file__).resolve().parents[2]
CONFIG = {"dataset": "digits", "method": "dpsgd", "lr": 0.4, "lr_drops": [[100, 0.1]], "augment": False,
          "graph": "paper:53.8", "budget": None, "seed": 0}  # fmt: skip
ENVIRONMENT = {"commit": "abc", "clean": True}


def epoch_rows(epoch, workers=2):
    rows = [
        {
            "epoch": epoch,
            "step": 7 * epoch,
            "worker": i,
            "train_loss": 1 / 3 + i,
            "test_accuracy": 0.1 * epoch,
        }
        for i in range(workers)
    ]
    network = {"epoch": epoch, "step": 7 * epoch, "train_loss": 0.5, "worst_accuracy": 0.1 * epoch,
               "consensus_distance": 1e-17 * math.pi, "logical_bytes": 2**40 * epoch, "rounds": 3 * epoch,
               "seconds_compute": 0.25 * epoch}  # fmt: skip
    return [*rows, network]


def record(store, config=CONFIG, epochs=2):
    with store.writer(config, ENVIRONMENT) as writer:
        for epoch in range(1, epochs + 1):
            writer.append(epoch_rows(epoch))
        return writer.finish({"note": "done"})


def snapshot(folder):
    return {path.name: path.read_bytes() for path in Path(folder).glob("*")}


def python(code):
    root = ROOT
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, cwd=root)


def select(folder, text):
    """Return the label, the configuration and the runs by seed that a text selects in the command ``compare``."""
    from experiments.cli.comparing import find_log

    runs = find_log([text], Path(folder)).drop_duplicates("key")
    by_seed = dict(zip(runs["seed"], runs["run"], strict=True))
    return SimpleNamespace(label=runs["method"].iloc[0], record=runs["run"].iloc[0].config, runs=by_seed)
