"""A program of fb9e31a8: a method that extends one of the related methods, and a builder with an optional parameter.

``python own_code.py``, run in the folder ``own_code``, wrote the checkpoint, the rows and the saved models in it.
``python -m experiments.run`` with the options of ``COMMAND`` wrote the run in ``own_code/results``.
"""

import json
import shutil
import tempfile
from pathlib import Path

from aldsgd.baselines.gradient_tracking import GradientTracking
from torch import nn

from aldsgd import DPSGD, Settings, Trainer, load
from aldsgd.graphs import ring

COMMAND = "--model own_code:build --graph ring --workers 4 --train-images 128 --test-images 32 --epochs 1 --seeds 0"


class Tracking(GradientTracking):
    """The checkpoint has to recognise the library's class behind this one."""


def build(info=None):
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def trainer():
    settings = Settings(epochs=5, batch=8, lr=0.05)
    return Trainer(Tracking(DPSGD(ring(4), weights="metropolis")), build, load("digits").subset(128, 32), settings)


def keep_checkpoint(rows):
    if rows[-1]["epoch"] == 5:
        shutil.copytree(scratch, "checkpoints")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        result = trainer().run(keep_checkpoint, checkpoints=scratch, checkpoint_every=3)
    result.save("models")
    Path("rows.json").write_text(json.dumps(result.rows))
