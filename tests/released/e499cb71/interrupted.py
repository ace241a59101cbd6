"""A program of e499cb71: a run that Ctrl-C stops in the middle of its fourth epoch, and that is then resumed.

``python interrupted.py``, run in the folder ``interrupted``, wrote the checkpoint, the rows and the saved models in it.
"""

import json
import shutil
import signal
import tempfile
from contextlib import suppress
from pathlib import Path

from torch import nn

from aldsgd import ALDSGD, DPSGD, Settings, Trainer, load
from aldsgd.graphs import ring


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def trainer():
    settings = Settings(epochs=5, batch=8, lr=0.05, momentum=0.5)
    return Trainer(ALDSGD(DPSGD(ring(4))), model, load("digits").subset(128, 32), settings)


def interrupt(step, losses):
    if step == 13:
        signal.raise_signal(signal.SIGINT)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        trainer().run(checkpoints="checkpoints", on_step=interrupt)
    with tempfile.TemporaryDirectory() as folder:
        result = trainer().run(checkpoints=shutil.copytree("checkpoints", Path(folder, "copy")))
    result.save("models")
    Path("rows.json").write_text(json.dumps(result.rows))
