"""``experiments.run``, slowed down while the file "hold" exists, so that a test can stop it on any machine."""

import os
import time
from pathlib import Path

from aldsgd.workers.virtual_workers import Workers
from experiments.run import main
from experiments.running.command import command

compute_gradients = Workers.compute_gradients


def slowly(*arguments):
    Path(f"training-{os.environ.get('SLURM_RESTART_COUNT', 0)}").touch()
    if Path("hold").exists():
        time.sleep(1)
    return compute_gradients(*arguments)


if __name__ == "__main__":
    Workers.compute_gradients = slowly
    command(main)
