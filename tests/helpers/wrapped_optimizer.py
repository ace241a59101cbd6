"""Wrap a torch optimizer as a user's training loop does."""

from aldsgd import AllReduce, DecentralizedOptimizer


def wrapped(optimizer, model, algorithm=None):
    return DecentralizedOptimizer(optimizer, model, algorithm or AllReduce(1))
