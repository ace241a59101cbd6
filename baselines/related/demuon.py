"""DeMuon (He et al. 2025, arXiv 2510.01377; follows its authors' code): decentralized Muon, with orthogonalized
updates.

    M <- beta M + (1 - beta) G,   V <- W (V + M - M_old),   X <- W (X - eta O(V))

V follows the mean momentum, as in gradient tracking. O(V) has the singular vectors of each matrix of V, and singular
values near one, by five steps of Newton and Schulz, A = Y Y^T, Y <- a Y + (b A + c A^2) Y, from Y = V / ||V||. Of a
vector it is V / ||V||; a tensor of more dimensions is a matrix with a row for each place of the first. V and X are sent
one after the other.
"""

import math
from dataclasses import replace
from typing import Any

from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.catalogue import Method
from aldsgd.method.step import Step

from ..arguments import MethodMomentum
from ..dpsgd import PositiveWeights

#: Steps of Newton and Schulz, and a, b, c.
STEPS, A, B, C = 5, 3.4445, -4.7750, 2.0315


class DeMuon(Wrapper):
    """DeMuon: decentralized Muon, with orthogonalized updates, on top of the gossip method ``core``."""

    own, moves, positive = {"m": "row", "v": "row"}, True, True
    follows_gradients = True

    def __init__(self, core: Algorithm, beta: MethodMomentum = 0.8):
        self.beta = beta
        super().__init__(core)

    def around(self, step: Step) -> Step:
        mixing = self.mixing(step)
        return Step(after=(replace(mixing, payload=("v",)), mixing))

    def update(self, step: Step, state: Any, gradients: Any, local: Any) -> Any:
        yield from step.before
        state.v.sub_(state.m)
        state.m.lerp_(gradients, 1 - self.beta)
        state.v.add_(state.m)
        tracked, mixed = step.after[:1], step.after[1:]  # none of both in a local step
        yield from tracked
        local(orthogonal(state.v, local.shapes))
        yield from mixed


def orthogonal(rows: Any, shapes: list) -> Any:
    """O of rows (w, P), tensor by tensor."""
    found = rows.clone()
    for part, shape in zip(found.split([math.prod(shape) for shape in shapes], dim=1), shapes, strict=True):
        norm = part.norm(dim=1, keepdim=True)
        sides = [side for side in shape if side > 1]
        if len(sides) < 2:
            part.div_(norm.clamp_min(1e-30))
            continue
        matrices = (part / (norm + 1e-7)).view(len(part), sides[0], -1)
        wide = matrices if matrices.shape[1] <= matrices.shape[2] else matrices.mT
        for _ in range(STEPS):
            square = wide @ wide.mT
            wide = A * wide + (B * square + C * square @ square) @ wide
        part.copy_((wide if wide.shape == matrices.shape else wide.mT).reshape(part.shape))
    return found


METHOD = Method.of("demuon", "DeMuon", DeMuon, PositiveWeights, place=136)
