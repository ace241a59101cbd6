"""An argument that would have no effect is rejected."""

import pytest
from torch import nn, optim

from aldsgd import ALDSGD, DPSGD, LSGD, AsynchronousALDSGD, ConfigError, DecentralizedOptimizer, Settings, load, train
from aldsgd.graphs import ring
from aldsgd.network.clocks import Clock

MODEL = nn.Linear(2, 2)


class Scored(ALDSGD):
    own, scores = {"smooth": "number"}, "smooth"


def trained(*arguments, **settings):
    return train(DPSGD(ring(3)), "logistic", load("digits").subset(30, 10), *arguments, epochs=1, **settings)


CASES = {
    "takes no function": lambda: Settings(augment=lambda images: images),
    "augment = 'mixup' must be True or False": lambda: Settings(augment="mixup"),
    "personalised = 0.5 must be": lambda: Settings(personalised=0.5),
    "progress = MSELoss.. must be": lambda: trained(nn.MSELoss()),
    "download = 'no' must be": lambda: load("digits", download="no"),
    "allow_disconnected = 'no' must be": lambda: DPSGD(ring(3), allow_disconnected="no"),
    "Dirichlet alpha 0.1 has no meaning": lambda: trained(split=[[0], [1], [2]], dirichlet_alpha=0.1),
    "for the iid split: use the dirichlet split": lambda: trained(split="iid", dirichlet_alpha=0.1),
    "split_seed has no effect": lambda: Settings(split=[[0], [1]], split_seed=1),
    "below the minimum of 2": lambda: trained(split=[[0], [1], [2]], min_shard=2),
    "sharpness has no effect": lambda: ALDSGD(DPSGD(ring(3)), sharpness=3.0),
    "force_scale has no effect": lambda: ALDSGD(DPSGD(ring(3)), force_scale="lr"),
    "shared has no effect": lambda: ALDSGD(DPSGD(ring(3)), shared=10),
    "share = 0 must be a function": lambda: ALDSGD(DPSGD(ring(3)), share=0),
    "has its own scores": lambda: Scored(DPSGD(ring(3)), judge="second"),
    "c1 has no effect": lambda: LSGD(4, c1=0.5),
    "age_limit has no effect": lambda: AsynchronousALDSGD(DPSGD(ring(3)), age="none", age_limit=1.0),
    "slowdown has no effect": lambda: Clock(slowdown=5.0),
    "wait has no effect": lambda: DecentralizedOptimizer(optim.SGD(MODEL.parameters()), MODEL, DPSGD(ring(3)), wait=1),
}


@pytest.mark.parametrize("message", CASES)
def test_an_argument_without_effect_is_rejected(message):
    with pytest.raises(ConfigError, match=message):
        CASES[message]()


def test_a_dirichlet_alpha_implies_its_split():
    assert Settings(dirichlet_alpha=0.3) == Settings(split="dirichlet", dirichlet_alpha=0.3)
