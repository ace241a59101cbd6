"""A program of fc6a743c. ``python stored.py FOLDER`` wrote the checkpoints, rows, models and settings beside it."""

import json
import pickle
import shutil
import sys
from pathlib import Path

from torch import nn

from aldsgd import ALDSGD, DPSGD, MATCHA, GradientTracking, Settings, Trainer, load
from aldsgd.graphs import ring

#: Name -> method and settings. They rely on the defaults of fc6a743c wherever they can.
RUNS = {
    "aldsgd": (lambda: ALDSGD(DPSGD(ring(4)), selection="soft", judge="average"), {"lr": 0.1, "momentum": 0.9}),
    "matcha": (lambda: MATCHA(ring(4)), {"lr": 0.1, "seed": 3}),
    "tracking": (lambda: GradientTracking(DPSGD(ring(4), weights="metropolis")), {"lr": 0.05}),
}


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def trainer(name):
    method, settings = RUNS[name]
    return Trainer(method(), model, load("digits").subset(128, 32), Settings(epochs=5, batch=8, **settings))


if __name__ == "__main__":
    from aldsgd.asynchronous.clocks import Clock

    for name in RUNS:
        folder = Path(sys.argv[1], name)
        live = folder / "live"

        def keep(rows, folder=folder, live=live):
            if rows[-1]["epoch"] == 4:
                shutil.copytree(live, folder / "checkpoints")

        result = trainer(name).run(keep, checkpoints=live, checkpoint_every=3)
        shutil.rmtree(live, ignore_errors=True)
        (folder / "rows.json").write_text(json.dumps(result.rows))
    result.save(folder / "models")
    Path(sys.argv[1], "settings.pickle").write_bytes(pickle.dumps(Settings(epochs=2, clock=Clock())))
