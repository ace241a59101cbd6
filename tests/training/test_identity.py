"""What tells two runs apart, and values of other libraries, which are what Python's own would be."""

import sys
from collections import deque
from functools import partial, wraps

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy

from aldsgd import Algorithm, Exchange, Gossip, Pairs, Step
from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Rotation, line
from aldsgd.method.codecs import Sign
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, difference
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.identity import common_of, method_of
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from baselines.dpsgd import DPSGD, ReleasedDPSGD
from baselines.matcha import MATCHA
from baselines.related.choco import CHOCO
from baselines.related.local_sgd import LocalSteps
from baselines.related.quasi_global import QuasiGlobal
from baselines.single import Single
from tests.helpers.small_data import small_digits

DATA = small_digits()


def shared_by(run):
    return common_of(run.algorithm, run.settings, run.samples, run.local)


def net():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


def identity(algorithm=None, build=net, loss=None, **settings):
    settings = dict(epochs=2, lr=0.1, batch=4) | settings
    return Trainer(algorithm or DPSGD(line(4)), build, DATA, Settings(**settings), loss).identity()


@pytest.mark.parametrize(
    "theirs, own",
    [
        (dict(lr=np.float32(0.1)), dict(lr=0.1)),
        (dict(lr=torch.tensor(0.1)), dict(lr=0.1)),
        (dict(lr=torch.full((4,), 0.1)), dict(lr=[0.1] * 4)),
        (dict(lr=deque([np.float16(0.1)] * 4)), dict(lr=[0.1] * 4)),
        (dict(epochs=np.int64(2), batch=torch.tensor(4), seed=np.uint8(1)), dict(seed=1)),
        (dict(lr_drops=np.array([[1, 0.5]]), momentum=np.float32(0.9)), dict(lr_drops=[(1, 0.5)], momentum=0.9)),
        (dict(optimizer="adam", betas=np.array([0.8, 0.9])), dict(optimizer=torch.optim.Adam, betas=(0.8, 0.9))),
        (dict(device=torch.device("cpu"), precision=torch.float64), dict(precision="float64")),
        (dict(split=torch.arange(320).view(4, 80)), dict(split=[range(i, i + 80) for i in range(0, 320, 80)])),
        (dict(build=lambda: torch.compile(net())), {}),
        (dict(build=lambda: nn.DataParallel(net())), {}),
        (dict(loss=torch.compile(nn.CrossEntropyLoss())), dict(loss=nn.CrossEntropyLoss())),
        (dict(algorithm=Single(np.int64(4))), dict(algorithm=Single(4))),
        (dict(algorithm=ALDSGD(DPSGD(line(4)), c1=np.float32(0.3))), dict(algorithm=ALDSGD(DPSGD(line(4)), c1=0.3))),
        (dict(algorithm=MATCHA(line(4), torch.tensor(0.5))), dict(algorithm=MATCHA(line(4), 0.5))),
    ],
)
def test_values_of_other_libraries_are_what_pythons_own_would_be(theirs, own):
    assert identity(**theirs) == identity(**own)


def test_rows_of_records_take_them_too(tmp_path):
    with RunStore(tmp_path).writer({"dataset": "digits", "method": "mine"}, {}) as writer:
        writer.append([{"epoch": np.int64(1), "step": torch.tensor(3), "train_loss": np.float64(0.5)}])
        run = writer.finish()
    assert run.network[["step", "train_loss"]].values.tolist() == [[3, 0.5]]


def smoothed(by):
    return lambda outputs, targets: cross_entropy(outputs, targets, label_smoothing=by)


class Focal:
    """A loss that is an object, whose ``repr`` says where it lies."""

    def __init__(self, gamma):
        self.gamma = gamma

    def __call__(self, outputs, targets):
        return (cross_entropy(outputs, targets, reduction="none") ** self.gamma).mean()


class Warm(nn.Module):
    def __init__(self, heat):
        super().__init__()
        self.layer, self.heat = nn.Linear(64, 10), heat

    def forward(self, x):
        return self.layer(x.flatten(1)) / self.heat


def decaying(gamma):
    return lambda optimizer: torch.optim.lr_scheduler.LambdaLR(optimizer, lambda k: gamma**k)


CHANGES = {
    "a number inside a loss": lambda x: dict(loss=smoothed(x)),
    "weights of classes": lambda x: dict(loss=nn.CrossEntropyLoss(torch.linspace(x, 1, 10))),
    "an argument set before": lambda x: dict(loss=partial(cross_entropy, label_smoothing=x)),
    "an object": lambda x: dict(loss=Focal(x)),
    "an object in an argument": lambda x: dict(loss=partial(Focal.__call__, Focal(x))),
    "a schedule": lambda x: dict(schedule=decaying(x)),
    "an optimizer": lambda x: dict(optimizer=lambda p, lr: torch.optim.SGD(p, lr=lr, momentum=x)),
    "a number of a model": lambda x: dict(build=lambda: Warm(x)),
    "a number of a method": lambda x: dict(algorithm=QuasiGlobal(DPSGD(line(4)), beta=x)),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_run_does_not_go_on_from_one_that_only_its_functions_tell_apart(name, tmp_path):
    one, same, other = (identity(**CHANGES[name](x)) for x in (0.25, 0.25, 0.75))
    assert one == same
    Checkpoints(tmp_path, one).save(1, {}, [(0, {})])
    assert Checkpoints(tmp_path, same).newest()
    with pytest.raises(ConfigError, match="another run"):
        Checkpoints(tmp_path, other).newest()


def test_processes_are_told_which_option_is_another():
    def common(by):
        return shared_by(Trainer(DPSGD(line(2), weights=by), net, DATA, Settings(epochs=2)))

    told = difference(common("metropolis"), common("equal"), ("here", "there"))
    assert told.startswith("method.weights 'metropolis' here, 'equal' there"), told
    method = [method_of(MATCHA(line(3), 0.5, seed=seed)) for seed in (7, 8)]
    assert "method.seed 7 there, 8 here" in difference(*method)
    codecs = [method_of(CHOCO(DPSGD(line(2)), Sign(), seed=seed)) for seed in (7, 8)]
    assert codecs[0] == codecs[1]


class Loud(DPSGD):
    def __init__(self, loud=False):
        super().__init__(line(2))
        self.loud = loud


@pytest.mark.parametrize("around", [lambda method: method, LocalSteps], ids=["alone", "in local steps"])
def test_a_method_of_ones_own_may_print_in_one_process_alone(around):
    methods = [around(Loud(loud)) for loud in (True, False)]
    assert method_of(methods[0]) == method_of(methods[1])
    first, second = (shared_by(Trainer(method, net, DATA, Settings(epochs=2))) for method in methods)
    assert first == second


class Trusts(Algorithm):
    n = 2

    def __init__(self, weight, every=1):
        self.weight, self.every = weight, every

    def step(self, t):
        return Step() if t % self.every else Step(after=Exchange(Pairs((((0, 1),),)), Gossip(self.weight)))


def test_each_process_may_weigh_what_it_hears_but_not_send_at_other_steps():
    assert method_of(Trusts(0.5)) == method_of(Trusts(0.3)) != method_of(Trusts(0.5, every=2))


def test_a_step_that_is_none_is_named_before_a_run_is_known_by_it(tmp_path):
    class Forgets(Trusts):
        def step(self, t):
            return None if t == 3 else super().step(t)

    with pytest.raises(ConfigError, match="Forgets.step gave NoneType; return an aldsgd.Step"):
        Trainer(Forgets(0.5), net, DATA, Settings(epochs=1, batch=4)).run(checkpoints=tmp_path)


def opens(tmp_path, there, here):
    Checkpoints(tmp_path, there).save(1, {}, [(0, {})])
    return Checkpoints(tmp_path, here).newest()


def test_a_version_with_further_attributes_and_options_goes_on(tmp_path, monkeypatch):
    """What a class of the library remembers, and what torch prints of a layer, says nothing of a run."""

    def build():
        return nn.Sequential(nn.Flatten(), nn.Linear(64, 10), nn.BatchNorm1d(10))

    before, made = identity(ALDSGD(DPSGD(line(4))), build), ALDSGD.__init__
    later = wraps(made)(lambda self, *core, **own: made(self, *core, **own) or vars(self).update(new=1))
    monkeypatch.setattr(ALDSGD, "__init__", later)
    monkeypatch.setattr(nn.BatchNorm1d, "extra_repr", lambda self: "printed otherwise")
    later = identity(ALDSGD(DPSGD(line(4))), build)
    assert later == before
    # An option that an earlier version lacks is no difference where it has its default.
    without = {name: value for name, value in later.items() if name not in ("method.period", "min_shard")}
    assert opens(tmp_path, without, later) and opens(tmp_path, later, without)
    for changes in (dict(algorithm=ALDSGD(DPSGD(line(4)), period=2)), dict(min_shard=2)):
        with pytest.raises(ConfigError, match="(method.period|min_shard) 'nothing' there, 2 here"):
            opens(tmp_path, without, identity(**dict(algorithm=ALDSGD(DPSGD(line(4)))) | changes, build=build))


def test_a_method_is_known_by_what_it_does(tmp_path):
    class Pulled(Trusts):
        state = {"start": "row"}

        def __init__(self, weight, pull=0.0):
            super().__init__(weight)
            self.pull = pull

        def begin(self, state):
            state.start.copy_(state.x)

        def update(self, step, state, gradients, local):
            yield from super().update(step, state, gradients, local)
            state.x.lerp_(state.start, self.pull)

    class Renamed(Pulled):
        def __init__(self, weight, pull=0.0, verbose=False):
            super().__init__(weight, pull)
            self.seen = []

    known = identity(Pulled(0.3))
    assert opens(tmp_path, known, identity(Renamed(0.3, verbose=True)))
    for other in (Pulled(0.4), Renamed(0.3, 0.1)):
        with pytest.raises(ConfigError, match="other exchanges"):
            opens(tmp_path, known, identity(other))


mean = 1.0


def centred(outputs, targets):
    return cross_entropy(outputs - outputs.mean(), targets)


def counted(outputs, targets, seen=[]):  # noqa: B006
    seen.append(len(targets))
    return cross_entropy(outputs, targets)


def test_what_a_function_only_fills_or_does_not_use_is_no_part_of_it(monkeypatch):
    before, empty = identity(loss=centred), identity(loss=counted)
    monkeypatch.setattr(sys.modules[__name__], "mean", 2.0)
    counted.__defaults__[0].append(8)
    assert identity(loss=centred) == before and identity(loss=counted) == empty


def test_a_function_is_known_by_what_it_computes(tmp_path):
    def one(outputs, targets):
        return cross_entropy(outputs, targets, label_smoothing=0.1)

    def renamed(outputs, targets):
        chosen = outputs.log_softmax(1)
        return -0.9 * chosen.gather(1, targets[:, None]).mean() - 0.1 * chosen.mean()

    assert opens(tmp_path, identity(loss=one), identity(loss=renamed))
    with pytest.raises(ConfigError, match=r"another run \(first loss \[2.169\d*, .* there, \[2.137"):
        opens(tmp_path, identity(loss=one), identity())


@pytest.mark.parametrize("method", [DPSGD, ReleasedDPSGD, partial(MATCHA, budget=0.5)])
@pytest.mark.parametrize("count", [1, 3])
def test_a_rotation_is_of_as_many_graphs_as_there_are(method, count):
    with pytest.raises(ConfigError, match=f"of {count} graphs, but 2 are given"):
        method([line(4), line(4)], rotation=Rotation(count))
