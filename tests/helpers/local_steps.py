"""Tolerances and counts for the tests of methods that communicate rarely."""

import numpy as np
import torch

from aldsgd.graphs.links import Link
from aldsgd.method.iteration import started
from aldsgd.method.step import Meter

CLOSE = dict(rtol=0, atol=1e-12)
SLOWLY = dict(schedule="cosine", warmup=3)


def same(problem):
    """A common start."""
    return np.tile(problem.start[:1], (len(problem.start), 1))


def spent(algorithm, steps, numbers=100):
    meter = Meter({name: (numbers, 4) for name in ("x", *algorithm.state)}, algorithm.n, Link())
    for t in range(steps):
        meter.count(algorithm.step(t))
    return meter.bytes


def bytes_a_step(algorithm, steps, numbers=100):
    """Bytes that all workers have sent after each step."""
    state = started(algorithm, torch.zeros(algorithm.n, numbers), (numbers,))
    lengths = {name: (getattr(state, name).shape[1], 4) for name in ("x", *algorithm.state)}
    meter, found = Meter(lengths, algorithm.n, Link()), []
    for t in range(steps):
        meter.count(algorithm.step(t))
        found.append(meter.bytes)
    return np.diff(found, prepend=0).tolist()
