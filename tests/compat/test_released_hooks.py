"""Classes with the hooks of earlier versions, derived from methods that have one ``update`` today."""

import pytest
import torch

from aldsgd import ALDSGD, DPSGD, DiLoCo, load, train
from aldsgd.graphs import ring
from baselines.dsgd_ac import AdaptiveConsensus
from baselines.momentum_tracking import MomentumTracking
from baselines.quasi_global import QuasiGlobal

GOSSIP = DPSGD(ring(4))


class Clipping:
    def move(self, step, state, gradients, local):
        super().move(step, state, gradients.clamp(-0.05, 0.05), local)


def clipped(kind):
    return type("Clipped", (Clipping, kind), {})


class Signs(QuasiGlobal):
    def move(self, step, state, gradients, local):
        state.old.copy_(state.x)
        local(0.1 * (gradients + self.beta * state.m).sign())


class Halved(DiLoCo):
    def move(self, step, state, gradients, local):
        local(gradients / 2)


METHODS = {
    "mixed in": lambda: clipped(DPSGD)(ring(4)),
    "looks ahead of the exchange": lambda: clipped(AdaptiveConsensus)(GOSSIP),
    "takes gradients ahead of it": lambda: clipped(MomentumTracking)(GOSSIP),
    "an update of the instance": lambda: clipped(ALDSGD)(GOSSIP, order="printed", judge="average"),
    "its own move, the old end": lambda: Signs(GOSSIP),
    "its own move, an outer step": lambda: Halved(4, tau=3),
}
#: Averaged loss and consensus distance, as of 3b9a5476.
ENDS = {
    "mixed in": (2.209361, 6.38614e-05),
    "looks ahead of the exchange": (2.209146, 0.00366057),
    "takes gradients ahead of it": (1.976785, 0.000729747),
    "an update of the instance": (2.203922, 8.99317e-05),
    "its own move, the old end": (2.105508, 0.000433607),
    "its own move, an outer step": (2.027773, 0.00148387),
}


def end(method, **more):
    data = load("digits").subset(128, 32)
    final = train(method, "logistic", data, epochs=2, batch=8, lr=0.05, lr_drops=[(1, 0.5)], **more).final
    return final["averaged_loss"], final["consensus_distance"]


@pytest.mark.parametrize("name", METHODS)
def test_hooks_train_as_they_did(name):
    assert end(METHODS[name]()) == pytest.approx(ENDS[name], rel=1e-4)


def test_a_function_may_make_an_optimizer_of_groups():
    """Which the second release gave it."""

    def of_groups(groups, lr):
        return torch.optim.SGD([{**group, "momentum": 0.5} for group in groups], lr=lr)

    assert end(GOSSIP, optimizer=of_groups) == pytest.approx(end(GOSSIP, momentum=0.5, weight_decay=0), rel=1e-5)
