"""Estimate the time of a run from the recorded runs of the same size."""

import numpy as np

from aldsgd.records.store import RunStore
from experiments.running.configuration import RunConfig
from experiments.running.estimate import run_seconds
from experiments.running.options import Execution


class Clock:
    """Seconds that a run will take: the median of complete runs of its kind, or an estimate if there is none."""

    def __init__(self, store: RunStore, how: Execution | None = None):
        self.known: dict[tuple, list[float]] = {}
        self.how = how or Execution()
        # The recorded times say nothing about another device or engine.
        for run in store.runs() if (self.how.device, self.how.engine) == ("cpu", "auto") else ():
            if seconds := run.meta.get("extra", {}).get("seconds_total"):
                self.add(run.config, seconds)

    @staticmethod
    def kind(config: dict) -> tuple:
        names = ("dataset", "model", "train_images", "test_images", "epochs", "eval_every", "workers", "batch")
        return tuple(config.get(name) for name in names)

    def add(self, config: dict, seconds: float) -> None:
        self.known.setdefault(self.kind(config), []).append(seconds)

    def __call__(self, config: RunConfig) -> float:
        if known := self.known.get(self.kind(config.record())):
            return float(np.median(known))
        return run_seconds(config, self.how)
