"""A program of eec7ec2f: a run with each CPU engine, which Ctrl-C stops in the middle of its fourth epoch.

``python engines.py``, run in this folder, wrote ``engines/ENGINE``: the checkpoint, and the pickled result of the run
that resumed from it.
"""

import gzip
import pickle
import shutil
import signal
import tempfile
from contextlib import suppress
from copy import deepcopy
from functools import partial
from pathlib import Path

import torch
from baselines.related.adsgd import ADSGD
from torch import nn

from aldsgd import ALDSGD, DPSGD, Settings, load
from aldsgd.graphs import line
from aldsgd.training.start_run import trainer_for

ENGINES = ("vmap", "products", "unfolded", "stacked", "fused")


def model(engine):
    if engine == "vmap":
        return nn.Sequential(nn.Flatten(), nn.Linear(64, 2), nn.Tanh(), nn.Linear(2, 10))
    if engine == "products":
        return nn.Sequential(nn.Flatten(), nn.Linear(64, 2), nn.BatchNorm1d(2), nn.Dropout(0.2), nn.Linear(2, 10))
    features = nn.Conv2d(1, 16, 3), nn.BatchNorm2d(16), nn.Tanh(), nn.AdaptiveAvgPool2d(1)
    return nn.Sequential(*features, nn.Flatten(), nn.Linear(16, 10))


def trainer(name, engine):
    """The run of "vmap" is asynchronous, so its checkpoint holds gradients that are under way."""
    with torch.random.fork_rng():
        torch.manual_seed(0)
        build = partial(deepcopy, model(name))  # which can be pickled without this program
    method = ADSGD(DPSGD(line(2), weights="metropolis")) if name == "vmap" else ALDSGD(DPSGD(line(2)))
    settings = Settings(epochs=5, batch=8, lr=0.05, engine=engine)
    return trainer_for(method, build, load("digits").subset(64, 32), settings)


def interrupt(step, losses):
    if step == 13:
        signal.raise_signal(signal.SIGINT)


if __name__ == "__main__":
    for name in ENGINES:
        checkpoints = Path("engines", name, "checkpoints")
        with suppress(KeyboardInterrupt):
            trainer(name, name).run(checkpoints=checkpoints, on_step=interrupt)
        with tempfile.TemporaryDirectory() as folder:
            result = trainer(name, name).run(checkpoints=shutil.copytree(checkpoints, Path(folder, "copy")))
        checkpoints.with_name("result.pickle.gz").write_bytes(gzip.compress(pickle.dumps(result), mtime=0))
