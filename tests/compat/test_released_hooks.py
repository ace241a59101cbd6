"""Classes with the hooks of earlier versions, derived from methods that have one ``update`` today."""

import gzip
import json
import pickle
from importlib import import_module
from pathlib import Path

import pytest
import torch
from baselines.dsgd_ac import AdaptiveConsensus
from baselines.gasloc import GASLoC
from baselines.momentum_tracking import MomentumTracking
from baselines.quasi_global import QuasiGlobal

from aldsgd import ALDSGD, DPSGD, ConfigError, DiLoCo, Step, al_dsgd, load, train
from aldsgd.graphs import ring
from aldsgd.method.algorithm import Wrapper

GOSSIP = DPSGD(ring(4))
RELEASED = Path(__file__).parents[1] / "released"
#: Change -> method -> its trajectory under 3b9a5476 (``released/3b9a5476/derived.py``).
DERIVED = json.loads((RELEASED / "3b9a5476" / "derived.json").read_text())
DSGD_AC = {"dsgd_ac", "aldsgd on dsgd_ac"}
#: The methods whose numbers differ on purpose. docs/upgrading.md gives the reason for each.
CORRECTED = {
    "extends move": {"aldsgd, judge gradient"},
    "replaces move": {"aldsgd, judge gradient"},
    "inside local steps": {"aldsgd, judge gradient"},
    "extends the other hooks": DSGD_AC,
    "replaces settle": DSGD_AC,
    "set on the class later": DSGD_AC,
    "inside AL-DSGD": {"dsgd_ac"},
    "exchanges first": {*DSGD_AC, "dfedsam"},
    "exchanges twice": {"demuon"},
}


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


@pytest.fixture
def methods(monkeypatch):
    """The program ``released/methods.py``."""
    monkeypatch.syspath_prepend(RELEASED)
    monkeypatch.syspath_prepend(RELEASED / "3b9a5476")
    return import_module("methods")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("change", DERIVED)
def test_every_method_changed_in_every_way_computes_what_it_did(methods, change):
    apply, build = import_module("derived").CHANGES[change], methods.builders()
    differ = {
        name
        for name, expected in DERIVED[change].items()
        if methods.trajectory(apply(build[name]())) != pytest.approx(expected, rel=1e-7)
    }
    assert differ == CORRECTED.get(change, set())


@pytest.mark.filterwarnings("ignore")
def test_a_hook_that_changes_nothing_gives_the_numbers_of_update(methods):
    """This keeps ``aldsgd.compat.released_hooks`` equal to today's methods, also inside an outer step or a merge."""
    builders = methods.builders() | {
        f"{outer} around {inner}": lambda outer=outer, inner=inner: methods.configured(outer, inner=inner)
        for outer in ("diloco", "streaming_diloco", "sparseloco")
        for inner in ("qg", "decentlam", "dsgd_ac")
    }
    builders["merge"] = lambda: methods.configured("local_sgd", inner="decentlam", merge=True, epochs=1)
    for name, build in builders.items():
        method, steps = build(), []
        if not method.asynchronous:
            method.observe = lambda step, state, steps=steps, old=method.observe: (steps.append(step), old(step, state))
            assert methods.trajectory(method) == pytest.approx(methods.trajectory(build()), rel=1e-9), name
            assert len(steps) == methods.STEPS, name


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("commit", ["3b9a5476", "e85b3fcf", "fb9e31a8"])
def test_pickled_methods_and_optimizers_compute_what_they_did(methods, commit):
    stored = pickle.loads(gzip.decompress((RELEASED / commit / "methods.pickle.gz").read_bytes()))
    assert len(stored) > 50
    for name, (pickled, expected) in stored.items():
        method = pickle.loads(pickle.dumps(pickle.loads(pickled)))
        built = methods.builders()[name]()
        assert type(method) is type(built) and all(hasattr(method, attribute) for attribute in vars(built)), name
        assert expected is None or methods.trajectory(method) == pytest.approx(expected, rel=1e-7), name
    loaded = torch.load(RELEASED / commit / "model_and_optimizer.pt", weights_only=False)
    resumed, _ = methods.trained_in_own_loop(*loaded)
    whole, _ = methods.trained_in_own_loop(*methods.trained_in_own_loop(*methods.own_loop()))
    torch.testing.assert_close(resumed.weight, whole.weight)


def test_a_hook_is_called_wherever_and_whenever_it_was_attached(monkeypatch):
    class Updated(DPSGD):
        def update(self, step, state, gradients, local):
            yield from super().update(step, state, gradients, local)

    class Around(Wrapper):
        def update(self, step, state, gradients, local):
            yield from self.core.update(step, state, gradients, local)

    def called(method, owner, hook):
        calls = []
        with monkeypatch.context() as patch:
            patch.setattr(owner, hook, lambda *arguments: calls.append(hook))
            end(method)
        return bool(calls)

    core, updated = DPSGD(ring(4)), Updated(ring(4))
    assert called(core, DPSGD, "settle")
    assert called(updated, DPSGD, "settle") and called(updated, Updated, "observe") and called(updated, updated, "move")
    assert called(Around(core), core, "before_sending") and called(QuasiGlobal(core), core, "observe")
    assert end(core) == end(GOSSIP)


def test_a_hook_that_cannot_be_called_is_reported():
    with pytest.warns(UserWarning, match="Both defines both update and the old hook settle, which is not called"):

        class Both(DPSGD):
            def update(self, step, state, gradients, local):
                yield from step.after

            def settle(self, step, state, local):
                pass

    for wrap, hook in ((QuasiGlobal, "move"), (GASLoC, "observe")):
        method = wrap(DPSGD(ring(4), weights="metropolis"))
        setattr(method.core, hook, lambda *arguments: None)
        with pytest.raises(ConfigError, match="DPSGD has its own update rule"):
            end(method)
    first_release = DPSGD(ring(4))
    first_release.after = lambda t, hood: None
    with pytest.warns(UserWarning, match="DPSGD.after is not called"):
        end(first_release)


@pytest.mark.filterwarnings("error")
def test_helpers_may_be_called_update_or_have_the_name_of_a_hook():
    class OldStyle(Wrapper):
        def update(self, gradients):
            return gradients / 2

        def move(self, step, state, gradients, local):
            local(self.update(gradients))

    class NewStyle(Wrapper):
        def update(self, step, state, gradients, local):
            self.move(step, state, gradients, local)
            yield from step.after

        def move(self, step, state, gradients, local):
            local(gradients / 2)

    assert end(OldStyle(GOSSIP)) == end(NewStyle(GOSSIP)) != end(GOSSIP)
    with pytest.warns(UserWarning, match="Typo.update does not take"):

        class Typo(DPSGD):
            def update(self, step, state):
                pass


def test_dsgd_ac_rejects_a_rebuilt_step_that_no_longer_says_whether_it_has_started():
    class Rebuilt(AdaptiveConsensus):
        def step(self, t):
            return Step(before=super().step(t).before)

    with pytest.raises(ConfigError, match="dataclasses.replace"):
        end(Rebuilt(DPSGD(ring(4), weights="metropolis"), start=2))


def test_the_class_of_the_papers_module_takes_the_variants():
    class Judged(al_dsgd.ALDSGD):
        def __init__(self, core):
            super().__init__(core, c1=0.2, judge="average")

    class Shared(al_dsgd.ALDSGD):
        def around(self, step, share=1.0):
            return super().around(step, share / 2)

    expected = end(ALDSGD(GOSSIP, c1=0.2, judge="average"))
    assert end(al_dsgd.ALDSGD(GOSSIP, c1=0.2, judge="average")) == end(Judged(GOSSIP)) == expected
    assert Shared(GOSSIP).step(0).after[0].rule.c1 == 0.15
    assert type(al_dsgd.ALDSGD(GOSSIP)) is al_dsgd.ALDSGD


def test_writing_to_given_changes_the_coefficients():
    method = ALDSGD(GOSSIP)
    method.given["c1"] = 0.8
    method.given.update(p1=0.1)
    assert method.step(0) == ALDSGD(GOSSIP, c1=0.8, p1=0.1).step(0)
    method.given = dict(c1=0.0, c2=0.0, p1=0.5, p2=0.0)
    assert method.step(0) == ALDSGD(GOSSIP, 0.0, 0.0, 0.5, 0.0).step(0)
    with pytest.raises(KeyError, match="not a coefficient"):
        method.given["c3"] = 0.1
