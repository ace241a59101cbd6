"""A program of 3b9a5476 whose loss, optimizer and schedule are functions, which its checkpoints knew by their code.

``python functions.py``, run in the folder ``functions``, wrote the checkpoint and the rows in it.

The model has no BatchNorm on purpose. In front of BatchNorm, the gradient of a bias, or of the weight of a pixel that
is constant in a batch, is pure rounding error. Adam scales that up to a full step, which differs between processors.
"""

import json
from functools import partial
from pathlib import Path

import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, Settings, Trainer, load
from aldsgd.graphs import ring


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 8), nn.Tanh(), nn.Linear(8, 10))


def smoothed(outputs, targets):
    return nn.functional.cross_entropy(outputs, targets, label_smoothing=0.1)


def run(folder, **changes):
    settings = {
        "epochs": 5,
        "batch": 8,
        "lr": 0.01,
        "optimizer": partial(torch.optim.AdamW, weight_decay=0.1),
        "schedule": partial(torch.optim.lr_scheduler.ExponentialLR, gamma=0.9),
    }
    data = load("digits").subset(128, 32)
    trainer = Trainer(ALDSGD(DPSGD(ring(4))), model, data, Settings(**settings | changes), smoothed)
    return trainer.run(checkpoints=folder, checkpoint_every=3)


if __name__ == "__main__":
    Path("rows.json").write_text(json.dumps(run("checkpoints").rows))
