"""Steps that a sample or a first look would miss still decide the checker's verdict."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from aldsgd import ALDSGD, DPSGD, MATCHA, Pairs, Step
from aldsgd.graphs import ring
from aldsgd.network.one_process import LocalNetwork
from aldsgd.theory import led_matrices, timeline
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.samples import looks_shuffled
from aldsgd.theory.setting import Setting

CONSTANTS = {"smoothness": 1, "sigma": 0, "zeta": 1, "gap": 0, "lr": 0.001}
EYE, MEAN = np.eye(4), np.full((4, 4), 0.25)
DRAWS = np.random.default_rng(0).integers(21, size=10_000)
#: More events than a run can have phases. All lie between the windows of a sample of 10,000 steps.
RARE = {t for t in (300 + 6 * k * k for k in range(40)) if t % 1410 > 130}


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    monkeypatch.setattr(led_matrices, "RUNS", 512)
    monkeypatch.setattr(timeline, "LEAST_STEPS", 300)


def averaging(*pairs, n=4):
    matrix = np.eye(n)
    for pair in pairs:
        matrix[np.ix_(pair, pair)] = 0.5
    return matrix


MATCHINGS = [averaging((0, 1), (2, 3)), averaging((0, 3), (1, 2)), averaging((0, 2), (1, 3))]


def check(steps=10_000, **options):
    setting = Setting(steps=steps, **options, **CONSTANTS)
    return check_assumptions(setting, leaders=setting.is_judged_by_c)


def test_rare_steps_that_move_the_mean_are_found():
    checks = check(matrix=lambda t: EYE[[0, 0, 2, 3]] if t in RARE else MEAN)
    assert checks["mean_preserved"].holds is checks["bound"].holds is False


def test_rare_pauses_forbid_the_bound_of_the_other_steps():
    assert check(matrix=lambda t: EYE if t in RARE else MEAN)["bound"].holds is None


@pytest.mark.parametrize("stuck, holds", [(range(0), True), (range(300, 400), None)])
def test_a_random_schedule_that_gets_stuck_has_no_bound(stuck, holds):
    assert check(matrix=lambda t: MATCHINGS[0 if t in stuck else DRAWS[t] % 3])["bound"].holds is holds


def test_matcha_with_a_pause_is_not_taken_for_its_closed_form():
    class Pausing(MATCHA):
        def step(self, t):
            step = super().step(t)
            return replace(step, after=replace(step.after[0], links=Pairs(()))) if 1500 <= t < 1600 else step

    assert check(method=Pausing(ring(4)), steps=4096)["bound"].holds is None


@pytest.mark.parametrize("chances", [[0.5, 0.5], [0.999, 0.001], [0.01] * 100])
def test_independent_draws_look_shuffled(chances):
    rng = np.random.default_rng(0)
    assert all(looks_shuffled(rng.choice(len(chances), 4096, p=chances).tolist(), 1) for _ in range(8))


@pytest.mark.parametrize(
    "matrix",
    [
        lambda t: MATCHINGS[t // 3000 % 2],
        lambda t: averaging((k := t // 300 * 3 % 7, k + 1), n=8) if t % 3100 else np.eye(8),
        lambda t: MATCHINGS[DRAWS[t // 235] % 3],
    ],
)
def test_graphs_that_take_turns_slowly_are_no_split(matrix):
    checks = check(matrix=matrix)
    assert False not in (checks["connected"].holds, checks["consensus"].holds)


def test_a_growing_pull_is_judged_by_its_last_steps():
    """On this ring, a pull toward random leaders hardly changes the mean of C."""
    setting = Setting(method=ALDSGD(DPSGD(ring(4)), c2=0, p2=0, p1=lambda t: 4.5 * t / 4096), steps=4096)
    assert check_assumptions(setting)["consensus"].holds is False
    assert "The weights keep changing in steps 0 to 4095, so 8 windows stand for them." in setting.notes


def test_an_overshoot_among_the_steps_that_were_not_read_is_found(monkeypatch):
    monkeypatch.setattr(timeline, "READING_BUDGETS", (2**22, 2**22))
    method = ALDSGD(DPSGD(ring(4)), p1=lambda t: 0.2 * 0.9999**t + 9 * (8000 <= t < 8100))
    assert check(method=method)["consensus"].holds is None


def test_steps_that_a_method_keeps_are_all_read_whatever_their_size():
    steps = Step(), Step(acting=(0,))
    found = timeline.read_timeline(lambda t: steps[t == 7000], 10_000, form_of=type, size=2**20)
    assert [phase.steps.start for phase in found.phases] == [0, 7000, 7001] and not found.notes


class MixingFirst(DPSGD):
    def update(self, step, state, gradients, local):
        if 100 <= state.t < 200:
            step = Step(before=step.after)
        yield from super().update(step, state, gradients, local)


class Clipping(DPSGD):
    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        if 100 <= state.t < 200:
            state.x.clamp_(-1, 1)


class Counting(DPSGD):
    state = {"count": "number"}

    def update(self, step, state, gradients, local):
        state.count += 1
        yield from super().update(step, state, gradients, local)
        if 200 <= state.count[0] < 250:
            state.x[0] = state.x[1]


class Copying(DPSGD):
    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        if torch.rand(()) < 0.02:
            state.x[0] = state.x[1]


@pytest.mark.parametrize(
    "kind, holds, reason",
    [
        (MixingFirst, False, "it needs the update"),
        (Clipping, None, "not linear"),
        (Counting, None, "a counter in its state"),
        (Copying, False, "that the update draws"),
    ],
)
def test_an_update_that_differs_only_for_a_while_gets_no_bound(kind, holds, reason):
    bound = check(method=kind(ring(4)), steps=300)["method_bound"]
    assert bound.holds is holds and reason in bound.value


def test_an_edit_of_the_network_that_looks_at_the_time_has_phases(monkeypatch):
    mix = LocalNetwork.mix
    monkeypatch.setattr(LocalNetwork, "mix", lambda self, *arguments: self.step < 200 and mix(self, *arguments))
    checks = check(graph="ring", workers=4, steps=300)
    assert checks["steady"].value == "steps 0 to 199: r = 0.111; steps 200 to 299: 4 groups"


def test_leaders_that_are_rarely_random_get_no_exact_rate():
    class Exploring(ALDSGD):
        def loss_leader(self, table):
            return table.one_hot(table.losses.argmin(dim=1).where(torch.rand(len(table.losses)) > 0.02, 0))

    checks = check(method=Exploring(DPSGD(ring(4))), steps=4096)
    assert checks["consensus"].method == "estimate" and checks["worst_rate"].holds is None


@pytest.mark.parametrize("second, outside", [((0, 1), []), ((0, 3), [(0, 3)])])
def test_two_exchanges_in_one_step_use_only_their_own_edges(second, outside):
    class Twice(DPSGD):
        def step(self, t):
            (exchange,) = super().step(t).after
            return Step(after=(exchange, replace(exchange, links=Pairs([[second]]))))

    assert Setting(method=Twice(ring(6)), steps=300).outside_edges == outside
