"""A program of e85b3fcf: a method with an ``update`` inside DiLoCo's outer step, and a run that resumes.

``python updated.py``, run in the folder ``updated``, wrote the checkpoint, the rows, the saved models and the pickled
settings in it.
"""

import json
import pickle
from functools import partial
from pathlib import Path

import torch
from torch import nn

from aldsgd import DPSGD, OuterStep, Settings, Trainer, load
from aldsgd.graphs import ring
from aldsgd.method.algorithm import Wrapper


class Relaxed(Wrapper):
    own, moves = {"y": "row"}, True

    def __init__(self, core, gamma=0.5):
        self.gamma = gamma
        super().__init__(core)

    def update(self, step, state, gradients, local):
        local(gradients)
        state.y.copy_(state.x)
        yield from step.after
        state.x.lerp_(state.y, 1 - self.gamma)


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


SETTINGS = Settings(epochs=5, batch=8, lr=0.05, optimizer=partial(torch.optim.SGD, momentum=0.5))


def run(folder, settings=SETTINGS):
    method = OuterStep(Relaxed(DPSGD(ring(4))), tau=5, mu=0.5)
    return Trainer(method, model, load("digits").subset(128, 32), settings).run(checkpoints=folder, checkpoint_every=3)


if __name__ == "__main__":
    result = run("checkpoints")
    result.save("models")
    Path("rows.json").write_text(json.dumps(result.rows))
    Path("settings.pickle").write_bytes(pickle.dumps(SETTINGS))
