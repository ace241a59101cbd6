"""The checker's verdict on edits and variants of the methods, against a simulation of the real training step."""

import csv
import io
import re
import sys

import numpy as np
import pytest
import torch
from scipy.optimize import brentq

from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError
from aldsgd.al_dsgd import Averaging
from aldsgd.graphs import paper_graph, ring
from aldsgd.method.step import Gossip
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support import progress
from aldsgd.theory import intervals, led_matrices
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.contraction import Contraction
from aldsgd.theory.description import as_columns, describe, method_title
from aldsgd.theory.orders import Leading
from aldsgd.theory.sequence import ProbeResult
from aldsgd.theory.setting import Setting
from experiments.check_assumptions import main
from experiments.shared import theory_common
from tests.helpers.stepping import rule, state_of, take

pytestmark = [pytest.mark.filterwarnings("ignore:assumed"), pytest.mark.filterwarnings("ignore:.*is more than 1")]
RING = {"graph": "ring", "workers": 5, "steps": 4096}


@pytest.fixture(autouse=True)
def small_samples(monkeypatch):
    monkeypatch.setattr(led_matrices, "RUNS", 512)


def pulling_by(factor):
    def C(self, W, S_N, S_tau):
        U = (1 - self.c1 - self.c2) * W + self.c1 * S_N + self.c2 * S_tau
        return U + factor * (self.p1 * (S_N - U) + self.p2 * (S_tau - U))

    return Averaging, "C", C


def worst_worker(table):
    return table.one_hot(table.losses.masked_fill(~table.is_candidate, -1).argmax(dim=1))


def any_worker(table):
    return table.one_hot(torch.multinomial(table.is_candidate.double(), 1))


class Overshooting(ALDSGD):
    def coefficients_at(self, t):
        return [8 * value for value in super().coefficients_at(t)]


def variant(**options):
    return {"method": "aldsgd", "method_options": options}


#: Name -> the setting, an edit of the code, whether the workers reach consensus, and whether the mean is preserved.
CASES = {
    "D-PSGD": ({}, None, True, True),
    "MATCHA": ({"method": "matcha"}, None, True, True),
    "AL-DSGD": (variant(), None, True, False),
    "printed order": (variant(order="printed"), None, True, False),
    "soft leaders": (variant(selection="soft"), None, True, False),
    "ranks on MATCHA": (variant(selection="rank", core="matcha"), None, True, False),
    "neighbours only": (variant(candidates="neighbours"), None, True, False),
    "every third step": (variant(period=3), None, True, False),
    "strong pulls": (variant(p1=2.0, p2=1.5), None, False, False),
    "large shift": (variant(shift=4.0), None, False, False),
    "subclass": ({"method": f"{__name__}:Overshooting"}, None, False, False),
    "C is W": (variant(), (Averaging, "C", lambda self, W, S_N, S_tau: W), True, True),
    "pull reversed": (variant(), pulling_by(-1), True, False),
    "strong push": (variant(), pulling_by(-10), False, False),
    "worst leads": (variant(), (ALDSGD, "loss_leader", staticmethod(worst_worker)), True, False),
    "anyone leads": (variant(), (ALDSGD, "loss_leader", staticmethod(any_worker)), True, False),
    "edges too heavy": ({}, (Gossip, "rows", lambda self, hood, losses, lr: hood.gossip(2 * self.weight)), False, True),
}


def simulate(method, steps=300):
    """Return the growth of the consensus distance per step, and the largest move of the mean, without gradients."""
    torch.manual_seed(0)
    x = torch.randn(method.n, 3, dtype=torch.float64)
    network, state, growth, moves = LocalNetwork(method.n), state_of(method, x), [], []
    local = rule(x, network, 0.4, weight_decay=0.0)
    for t in range(steps):
        x -= x.mean(dim=0)
        x /= x.norm()
        take(method, t, network, x, torch.zeros_like(x), 0.4, torch.rand(method.n, dtype=x.dtype), state, local)
        moves.append(float(x.mean(dim=0).norm()))
        growth.append(float((x - x.mean(dim=0)).square().sum()))
    return np.exp(np.log(growth[steps // 6 :]).mean()), max(moves)


@pytest.mark.parametrize("name", CASES)
def test_the_verdict_agrees_with_a_simulation_of_the_training_step(name, monkeypatch):
    options, edit, converges, keeps_mean = CASES[name]
    if edit:
        monkeypatch.setattr(*edit)
    setting = Setting(**RING, **options)
    checks = check_assumptions(setting, leaders=setting.has_leaders)
    rate, move = simulate(setting.algorithm)
    assert checks["consensus"].holds == (rate < 1) == converges
    assert checks["mean_preserved"].holds == (move < 1e-12) == keeps_mean
    # A single run is at most as slow as the mean square, which rare runs dominate.
    assert 0.6 * checks["consensus"].low < rate < 1.05 * checks["consensus"].high


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"graphs": 3, "order": "printed"},
        {"base": "matcha", "graphs": 3, "order": "printed", "force_scale": "lr"},
        {"graph": "paper:53.8", "base": "authors", "alpha": 0.2, "method": "aldsgd"},
        {"graphs": 3, "rotation": "released"},
        {"matrix": [[0.5, 0.5, 0], [0.25, 0.25, 0.5], [0, 0.25, 0.75]], "w_n": 0.2},
    ],
)
def test_the_closed_form_equals_the_unedited_code(options):
    setting = Setting(**options, steps=4096)
    assert setting.has_closed_form and (not setting.alphas) == ("matrix" in options)


@pytest.mark.parametrize("order", ["released", "printed"])
def test_listing_the_orders_gives_the_rate_of_the_closed_form(order, monkeypatch):
    expected = check_assumptions(**RING, order=order)
    monkeypatch.setattr(Setting, "has_closed_form", False)
    found = check_assumptions(**RING, order=order)
    for key in ("consensus", "mean_preserved"):
        assert found[key].method == "exact" and found[key].low == pytest.approx(expected[key].low, abs=1e-9)


@pytest.mark.parametrize("options", [{"graph": "ring", "workers": 8}, {"graph": "paper:100", "base": "matcha"}])
def test_the_interval_of_a_sample_holds_the_exact_rate(options, monkeypatch):
    options = options | {"steps": 4096}
    exact = check_assumptions(method="aldsgd", **options)["consensus"].low
    monkeypatch.setattr(Setting, "has_closed_form", False)
    found = check_assumptions(method="aldsgd", **options)["consensus"]
    assert found.method == "estimate" and exact - 0.1 < found.low < exact < found.high < exact + 0.1


def test_the_iteration_for_many_workers_gives_the_rate_of_the_written_map(monkeypatch):
    (found,) = Setting(graph="line", workers=5, graphs=2, steps=4096, **variant(candidates="neighbours")).led_phases
    expected = intervals.rate_of_choices(found.choices, found.period)
    monkeypatch.setattr(intervals, "_LARGEST_DENSE", 0)
    assert intervals.rate_of_choices(found.choices, found.period) == pytest.approx(expected, rel=1e-4)


def test_a_rate_of_one_inside_the_interval_is_unknown():
    options = {"graph": "ring", "workers": 4, "steps": 4096}
    closed = Setting(**options, method="aldsgd").schedule
    p1 = brentq(lambda p1: Contraction(closed).rate(Leading.released(0.3, 0.1, p1, 0.2).weights) - 1, 0.5, 3.0)
    found = check_assumptions(**options, **variant(p1=p1, judge="random"))["random_rate"]
    assert found.holds is None and found.low < 1 < found.high


class Clipped(ALDSGD):
    def update(self, step, state, gradients, local):
        before = state.x.clone()
        yield from super().update(step, state, gradients, local)
        state.x = before + (state.x - before).clamp(-5, 5)


class Cautious(ALDSGD):
    """A memory that chooses the leaders, and also how far a worker moves."""

    own, scores = {"smooth": "number"}, "smooth"

    def update(self, step, state, gradients, local):
        state.smooth[:, 0].lerp_(state.losses, 0.1)
        before = state.x.clone()
        yield from super().update(step, state, gradients, local)
        state.x.lerp_(before, state.smooth)


class ByNumbers(ALDSGD):
    own = {"smooth": "number"}

    def loss_leader(self, table):
        return (-table.losses - table.numbers["smooth"]).softmax(dim=1)

    def update(self, step, state, gradients, local):
        state.smooth[:, 0].lerp_(state.losses, 0.1)
        yield from super().update(step, state, gradients, local)


class CautiousByNumbers(ByNumbers):
    def update(self, step, state, gradients, local):
        before = state.x.clone()
        yield from super().update(step, state, gradients, local)
        state.x.lerp_(before, state.smooth)


class PausingByNumbers(ByNumbers):
    """Its leaders could read the counter, but it stops the mixing in the middle of the run."""

    own = {"smooth": "number", "calls": "number"}

    def update(self, step, state, gradients, local):
        state.calls += 1
        before = state.x.clone()
        yield from super().update(step, state, gradients, local)
        state.x = before.where((state.calls - 2000).abs() < 100, state.x)


class Extrapolating(ByNumbers):
    def loss_leader(self, table):
        return 2 * super().loss_leader(table) - table.one_hot(table.losses.argmin(dim=1))


class Counting(ALDSGD):
    calls = 0

    def update(self, step, state, gradients, local):
        self.calls += 1
        yield from super().update(step, state, gradients, local)


class CountingInState(ALDSGD):
    """Stops mixing after 3,000 steps."""

    own = {"calls": "number"}

    def update(self, step, state, gradients, local):
        state.calls += 1
        before = state.x.clone()
        yield from super().update(step, state, gradients, local)
        state.x = before.where(state.calls > 3000, state.x)


@pytest.mark.parametrize(
    "method, reason",
    [
        (lambda: Cautious(DPSGD(ring(4))), "memory that changes its weights"),
        (lambda: CautiousByNumbers(DPSGD(ring(4))), "could not trace to its leaders alone"),
        (lambda: PausingByNumbers(DPSGD(ring(4))), "could not trace to its leaders alone"),
        (lambda: Extrapolating(DPSGD(ring(4))), "negative weights"),
        (lambda: Counting(DPSGD(ring(4))), "its attribute calls"),
        (lambda: CountingInState(DPSGD(ring(4))), "a counter in its state"),
        (lambda: Clipped(DPSGD(ring(4))), "not linear"),
        (lambda: ALDSGD(DPSGD(ring(4)), judge="average", selection="soft", p1=3.0), "depend on earlier steps"),
    ],
)
def test_a_method_without_fixed_matrices_is_unknown_and_its_base_is_not(method, reason):
    checks = check_assumptions(method=method(), steps=4096)
    assert checks["consensus"].holds is None and reason in checks["consensus"].value and checks["base_rate"].holds


def test_leaders_on_matrices_that_describe_no_long_run_are_unknown():
    matrices = Setting(graph="ring", workers=4).matrices
    fading = [np.eye(4) + (matrices[0] - np.eye(4)) / (t + 1) ** 2 for t in range(20)]
    for source in (fading, ProbeResult(matrices, fault="the averaging has a memory")):
        assert check_assumptions(matrix=source, w_n=0.2)["consensus"].holds is None


def test_leaders_that_act_only_early_or_late_are_seen():
    early = check_assumptions(method=ALDSGD(DPSGD(ring(4)), share=lambda t: float(t < 500)), steps=4096)
    assert early["mean_preserved"].holds is False and early["consensus"].low == pytest.approx(1 / 9)
    late = check_assumptions(graph="ring", workers=4, steps=4096, **variant(timing="late", p1=3.0))
    assert late["consensus"].holds is False


@pytest.mark.parametrize("clock, is_sample", [(lambda t: t % 3, False), (lambda t: t // 16, True)])
def test_an_edit_of_matchas_draws_is_seen(clock, is_sample, monkeypatch):
    step = MATCHA.step
    monkeypatch.setattr(MATCHA, "step", lambda self, t: step(self, clock(t)))
    setting = Setting(**RING, method="matcha")
    assert not setting.is_random and setting.sequence.is_sample == is_sample
    assert not setting.sequence.is_independent


@pytest.mark.parametrize("method", ["dpsgd", Overshooting, DPSGD(paper_graph("100"))])
def test_one_schedule_has_one_alpha_whichever_method_runs_on_it(method):
    assert describe(Setting(method=method, steps=100))[1].endswith("α = 0.2857")


def test_leaders_on_a_given_matrix_follow_only_the_models_that_they_receive():
    schedule = {"graph": "one_peer", "workers": 5, "steps": 100}
    named = check_assumptions(**schedule, w_n=0.3)
    given = check_assumptions(matrix=Setting(**schedule).matrices, w_n=0.3)
    for key in ("consensus", "mean_preserved"):
        assert given[key].low == pytest.approx(named[key].low)


def test_a_class_is_built_on_its_graph_as_in_compare():
    expected = check_assumptions(method=Overshooting(DPSGD(ring(4)), p1=0.1), steps=100)["consensus"]
    assert check_assumptions(Overshooting, graph=ring(4), lambda_n=0.1, steps=100)["consensus"] == expected
    assert check_assumptions(method=(Overshooting, {"p1": 0.1}), graph=ring(4), steps=100)["consensus"] == expected
    assert Setting(method=(ALDSGD, {"core": "matcha"}), graph=ring(4), alpha=0.3, steps=100).alphas == [0.3]
    assert check_assumptions(DPSGD, graph=ring(4), steps=100)["consensus"].low == pytest.approx(1 / 9)
    with pytest.raises(ConfigError, match="tua is not an option of Overshooting"):
        check_assumptions(method=(Overshooting, {"tua": 1}), graph=ring(4))


def test_the_defaults_are_those_of_the_method():
    setting = Setting(order="printed")
    assert setting.leading.force == (0.2, 0.2) and as_columns(setting)["force_scale"] == "one"
    assert as_columns(Setting(**RING, method=f"{__name__}:Overshooting", w_n=0.1))["w_n"] == 0.8


@pytest.mark.parametrize(
    "source", ["--method aldsgd --graph ring --workers 8", "--graph ring --workers 8", "--matrix ring.npy"]
)
def test_the_first_lines_and_the_exit_code_are_about_the_method(source, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    np.save("ring.npy", Setting(graph="ring", workers=8).matrices)
    with pytest.raises(SystemExit, match="1"):
        main(arguments=f"{source} --lambda-n 1.2 --lambda-tau 0.9".split())
    method, base = capsys.readouterr().out.split("\n\n")[:2]
    assert re.search(r"Mean preserved: NO.*\nConsensus: +NO, the differences grow \(r = 1\.[3-9]", method)
    assert base.startswith("Base algorithm:") and "r = 0.554" in base


class Halving(ALDSGD):
    def __init__(self, core, half_life=200.0, **others):
        super().__init__(core, **others)
        self.half_life = half_life


@pytest.mark.parametrize(
    "flags, expected",
    [
        (f"{__name__}:Halving --half-life 10 --period 2", "half_life=10.0; period=2"),
        (
            f"{__name__}:Halving --core authors --first-matching 1",
            "half_life=200.0; core=dpsgd_released; first_matching=1",
        ),
        ("local_sgd --tau 4 --inner matcha --budget 0.7", "inner=matcha; tau=4; budget=0.7"),
        ("local_sgd --method-option tau=4", "tau=4"),
    ],
)
def test_the_options_of_a_method_are_spelled_as_in_a_run(flags, expected, capsys):
    main(arguments=f"--graph ring --workers 4 --steps 100 --format csv --method {flags}".split())
    assert next(csv.DictReader(io.StringIO(capsys.readouterr().out)))["method_options"] == expected


def test_the_description_has_the_values_that_train():
    method = Halving(DPSGD(ring(4)), c1=lambda t: 0.525 * min(1, t / 4))
    method.p1 = 0.0
    setting = Setting(method=method, steps=40)
    assert method_title(setting) == "Halving with half_life = 200.0" and as_columns(setting)["w_n"] == "0 to 0.525"
    assert "w_N = 0 to 0.525, w_τ = 0.1, λ_N = 0, λ_τ = 0.2 over the run" in describe(setting)[2]
    assert describe(setting)[2].endswith("ω = 0.28 to 0.7")
    assert method_title(Setting(method=Overshooting)) == "Overshooting"


def test_a_changed_attribute_gives_the_checks_of_a_new_method():
    method = ALDSGD(DPSGD(ring(4)))
    method.step(0)
    method.p1 = 0.0
    new = ALDSGD(DPSGD(ring(4)), p1=0.0)
    assert repr(check_assumptions(method=method, steps=40)) == repr(check_assumptions(method=new, steps=40))


def test_a_terminal_shows_the_progress_of_a_slow_check(monkeypatch, capsys):
    monkeypatch.setattr(progress, "DELAY", 0)
    for is_terminal in (False, True):
        monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)  # noqa: B023
        check_assumptions(graph="ring", workers=4, steps=40, leaders=False)
        assert ("Reading the run" in capsys.readouterr().err) == is_terminal


def test_no_bound_has_a_value_without_the_constants_of_a_problem(capsys):
    def rows(options):
        main(arguments=f"--graph ring --workers 4 --lr 0.01 --format csv {options}".split())
        return {row["key"]: row for row in csv.DictReader(io.StringIO(capsys.readouterr().out))}

    for options, verdict in (("", "unknown"), ("--smoothness 2 --sigma 1 --zeta 1", "yes")):
        bound = rows(options)["bound"]
        assert (bound["low"], bound["holds"]) == ("", verdict) and "--gap" in bound["value"]
    assert float(rows("--smoothness 2 --sigma 1 --zeta 1 --gap 1")["bound"]["low"]) > 0


def test_a_script_with_the_closed_form_rejects_an_edited_method(monkeypatch):
    from experiments.theory import floor

    monkeypatch.setattr("sys.argv", ["floor", "--preset", "smoke"])
    monkeypatch.setattr(theory_common, "edits", lambda: ("aldsgd/data/shards.py:0", "aldsgd/al_dsgd.py:0"))
    with pytest.raises(ConfigError, match=r"but aldsgd/al_dsgd\.py has been edited"):
        theory_common.main(vars(floor))


def test_consensus_is_not_promised_where_only_random_losses_contract():
    """With these pulls, the workers drift apart on the digits, whose losses are not independent between steps."""
    checks = check_assumptions(method="aldsgd", lambda_n=1.2, lambda_tau=0.9)
    assert checks["random_rate"].holds and checks["worst_rate"].low > 1
    assert checks["consensus"].holds is None
