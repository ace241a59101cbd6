"""What programs written against released versions rely on, beside names: units, rates, numbers of stages, files."""

import subprocess
import sys
from argparse import Namespace
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from pathlib import Path

import numpy as np
import pytest
import torch
from aldsgd.algorithm import AVERAGE, Wrapper
from aldsgd.evaluation import Evaluator, mean_statistics
from aldsgd.iteration import advance, started
from torch import nn

import paper_tables
from aldsgd import ALDSGD, DPSGD, Algorithm, ConfigError, Settings, Trainer, load, train
from aldsgd.data.shards import Batches
from aldsgd.data.tasks import TASKS
from aldsgd.graphs import line, ring
from aldsgd.method.catalogue import OnCore, option
from aldsgd.network import LocalNetwork
from aldsgd.training.checkpoint import Checkpoints
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import Workers
from baselines.allreduce import AllReduce
from experiments import paper_grid, quickstart
from experiments.report.runs import Experiment
from experiments.running.configuration import RunConfig
from experiments.running.script import recorded
from figures import style
from figures.common import finish, script

RESULTS = Path(__file__).parents[2] / "results"


def test_variants_can_be_derived_from_and_read():
    class Mine(ALDSGD):
        def __init__(self, core, **options):
            super().__init__(core, judge="second", **options)

        def around(self, step, share=1.0):
            return super().around(step, share / 2)

    assert Mine(DPSGD(ring(4))).judge == "second" and ALDSGD(DPSGD(ring(4))).judge == "batch"
    assert Mine(DPSGD(ring(4))).step(0).after[0].rule.c1 == 0.15


def test_a_helper_may_have_the_name_of_an_old_hook():
    class Mine(DPSGD):
        def step(self, t):
            return self.before(t)

        def before(self, t):
            return super().step(t)

    class Later(Mine):
        def before(self, t):
            return super().before(t + 1)

    assert Later(ring(4)).step(0) == DPSGD(ring(4)).step(1)


class Half(DPSGD):
    def after(self, t, hood):
        return 0.5 * super().after(t, hood) + 0.5 * hood.itself


class Weighed(DPSGD):
    def gossip_rows(self, t, hood):
        return 0.5 * super().gossip_rows(t, hood) + 0.5 * hood.itself


class Late(ALDSGD):
    def __init__(self, core, start=3):
        super().__init__(core)
        self.start = start

    def needs_loss(self, t):
        return t >= self.start and super().needs_loss(t)


class Best(ALDSGD):
    def leaders(self, hood):
        best, _ = super().leaders(hood)
        return best, best


class Rarely(AllReduce):
    def after(self, t, hood):
        return super().after(t, hood) if t % 3 == 2 else None


class Decaying(ALDSGD):
    def after(self, t, hood):
        self.c1 = 0.3 / (1 + t)
        return super().after(t, hood)


class Around(Algorithm):
    """A method around another, as AL-DSGD was written."""

    def __init__(self, core):
        assert not core.mixes_first and core.kind(0) is None
        self.core, self.n, self.plain = core, core.n, "an attribute of its own"

    def matchings(self, t):
        return self.core.matchings(t)

    def after(self, t, hood):
        return 0.5 * self.core.after(t, hood) + 0.5 * hood.itself


class Halving(Trainer):
    def learning_rate(self, epoch):
        return super().learning_rate(epoch) / 2**epoch


def linear():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


@pytest.mark.parametrize(
    ("method", "loss", "distance", "sent"),
    [
        (Half(ring(4)), 1.56975901, 0.0169126759, 166400),
        (Weighed(ring(4)), 1.56975901, 0.0169126759, 166400),
        (Late(DPSGD(ring(4))), 1.56654584, 0.00865090916, 166560),
        (Best(DPSGD(ring(4)), order="printed"), 1.55158496, 0.00360824043, 333056),
        (Rarely(4), 1.5682, 0.042976, 31200),
        (Decaying(DPSGD(ring(4))), 1.5494, 0.0067505, 166656),
        (Around(DPSGD(ring(4))), 1.56975901, 0.0169126759, 166400),
    ],
    ids=["after", "gossip_rows", "needs_loss", "leaders", "all-reduce", "coefficient", "around"],
)
def test_a_part_of_a_method_can_be_overridden(method, loss, distance, sent):
    """Final numbers as of 0a09309."""
    final = train(method, linear, load("digits").subset(200, 50), epochs=2, lr=0.1).final
    found = final["averaged_loss"], final["consensus_distance"], final["logical_bytes"]
    assert found == pytest.approx((loss, distance, sent), rel=1e-4)


def test_rates_and_coefficients_can_change_as_a_run_goes_on():
    """Final numbers as of 0a09309."""
    data = load("digits").subset(200, 50)
    halving = Halving(DPSGD(ring(4)), linear, data, Settings(epochs=3, lr=0.1))
    assert halving.run().final["averaged_loss"] == pytest.approx(1.62417817, rel=1e-4)
    gossip = DPSGD(ring(4))
    gossip.alphas = [0.1]
    assert train(gossip, linear, data, epochs=2, lr=0.1).final["consensus_distance"] == pytest.approx(0.083895938)
    leaders = ALDSGD(DPSGD(ring(4)))
    trainer = Trainer(leaders, linear, data, Settings(epochs=2, lr=0.1))
    trainer.train_epoch(0)
    leaders.c1 = leaders.p1 = 0.0
    last = trainer.record(2, trainer.train_epoch(1))[-1]
    leaders.candidates = "neighbours"
    assert leaders.step(0).after[0].rule.candidates == "neighbours"
    assert leaders.c1 == 0 and last["consensus_distance"] == pytest.approx(0.0054725925, rel=1e-4)


def test_a_trainer_takes_mini_batches_of_ones_own_and_its_network_counts():
    """Final numbers as of 0a09309."""
    trainer = Trainer(DPSGD(ring(4)), linear, load("digits").subset(200, 50), Settings(epochs=2, lr=0.1))
    trainer.batches = Batches([np.arange(i, 200, 4)[:20] for i in range(4)], 16, trainer.steps, 0)
    final = trainer.run().final
    assert (final["averaged_loss"], final["consensus_distance"]) == pytest.approx((1.66793859, 0.00336074839), rel=1e-4)
    assert (trainer.network.bytes, trainer.network.rounds, trainer.meter.rounds) == (166400, 8, 8)


def test_neighbourhoods_are_made_of_matchings():
    network, models = LocalNetwork(4), torch.arange(12.0).view(4, 3)
    hood = network.neighbourhood(ring(4).matchings)
    network.mix(models, hood.gossip(0.25), hood)
    assert models[:, 0].tolist() == [3, 3, 6, 6] and hood.matchings == ring(4).matchings
    for rows in (None, AVERAGE, None):
        network.mix(models, rows, hood)
    assert models[:, 0].tolist() == [4.5] * 4


def test_a_figure_of_ones_own_is_written_into_its_folder(tmp_path, monkeypatch):
    runs = Experiment(RESULTS, "quickstart")
    fig, _ = style.grid(1, 1, 2.0)
    written = finish(fig, runs, ["D-PSGD"], tmp_path, "a note")
    assert written == [tmp_path / "quickstart.pdf", tmp_path / "quickstart.png"] and all(map(Path.exists, written))
    monkeypatch.setattr(style, "save", lambda fig, stem: stem)
    for given, named in (((), tmp_path), {"note": "a note"}), ((), {"labels": (), "out": tmp_path}):
        assert finish(fig, runs, *given, **named) == tmp_path / "quickstart"


def test_a_constructor_of_ones_own_gets_what_it_is_given():
    class Mine(Algorithm):
        def __init__(self, weight):
            self.n, self.weight = 2, weight

    assert isinstance(Mine(torch.tensor(0.5)).weight, torch.Tensor)


def test_second_losses_are_an_argument():
    method, x = ALDSGD(DPSGD(ring(4)), judge="second"), torch.randn(4, 6)
    local, state = LocalRule(x, range(4), Settings(), 5), started(method, x, (6,))
    losses = torch.tensor([3.0, 1.0, 2.0, 4.0])
    advance(method, method.step(0), LocalNetwork(4), state, x.clone(), local, torch.ones(4), second=losses)
    assert state.second is losses


@pytest.mark.parametrize(
    ("optimizer", "group"),
    [
        (lambda parameters, lr: torch.optim.Adam(parameters), {"lr": 0.3, "weight_decay": 0}),
        (lambda parameters, lr: torch.optim.Adam(parameters, lr=2 * lr), {"lr": 0.6, "weight_decay": 0}),
        (torch.optim.AdamW, {"lr": 0.3, "weight_decay": 0.01}),
        ("adamw", {"lr": 0.3, "weight_decay": 0.0005}),
    ],
)
def test_an_optimizer_has_the_rate_of_the_run_and_its_own_decay(optimizer, group):
    local = LocalRule(torch.zeros(2, 3), range(2), Settings(lr=0.3, optimizer=optimizer), 5)
    assert {name: local.own[0].optimizer.param_groups[0][name] for name in group} == group


def test_a_loss_and_the_models_of_a_table_are_in_the_units_of_its_target(tmp_path):
    a = np.random.default_rng(3).normal(50, 10, 200).round(2)
    (tmp_path / "t.csv").write_text("a,price\n" + "".join(f"{x},{100 + 2 * x:.3f}\n" for x in a))
    data, seen = load(f"table:{tmp_path / 't.csv'}"), []

    def loss(outputs, targets):
        seen.append(targets.max().item())
        return ((outputs - targets) ** 2).mean()

    for own in (None, loss):
        result = train(
            DPSGD(ring(4)), lambda: nn.Linear(1, 1), data, epochs=12, batch=8, lr=0.05, engine="loop", loss=own
        )
        outputs = result.workers.modules[0].eval()(data.test_inputs)
        assert (outputs - data.test_targets).abs().max() < 5 and result.final["mean_rmse"] < 5
    assert max(seen) == data.train_targets.max()
    torch.save(data.train_inputs, tmp_path / "x.pt")
    assert type(torch.load(tmp_path / "x.pt")) is torch.Tensor


def test_a_run_that_is_trained_again_is_trained_in_the_same_units(tmp_path):
    (tmp_path / "t.csv").write_text("a,price\n" + "".join(f"{x},{1000.5 + x}\n" for x in range(60)))
    trainer = Trainer(
        DPSGD(ring(4)), lambda: nn.Linear(1, 1), load(f"table:{tmp_path / 't.csv'}"), Settings(epochs=2, lr=0.1)
    )
    first, second = trainer.run().final, trainer.run().final
    assert second["mean_rmse"] < first["mean_rmse"]


def test_a_figure_that_was_a_module_of_its_own_draws_itself_alone():
    from figures import equal_time

    assert isinstance(equal_time.draw, partial) and equal_time.draw.keywords["name"] == "equal_time"


def test_the_panels_of_the_worst_worker_and_the_averaged_model_keep_their_name():
    with pytest.warns(DeprecationWarning, match="under_conditions"):
        from figures.common import under_conditions, worst_and_averaged
    assert worst_and_averaged is under_conditions


def test_stages_of_the_grid_keep_their_numbers():
    first = paper_grid.grid("paper", stages=[1])
    assert [config.graph for _, _, config in first] == ["paper:53.8"] * 4 and "D-PSGD" in first[0][1]
    assert sorted(stage.number for stage in paper_grid.STAGES) == list(range(1, len(paper_grid.STAGES) + 1))


def test_numbers_in_old_texts_are_renewed_or_stay(capsys):
    text = "a <!-- = gain under momentum -->+2.03<!-- / --> b <!-- = C7 -->?<!-- / -->"
    renewed = paper_tables.renew(text)
    assert "-->+2.03<!-- / --> b" in renewed and "gain under momentum" in capsys.readouterr().err
    assert paper_tables.renew("<!-- = C7: AL-DSGD, three graphs, less D-PSGD -->?<!-- / -->").split("-->")[1] in renewed


def test_a_study_that_was_edited_is_trained_and_not_shown_as_it_was():
    options = Namespace(results=None, seeds=None, link=None, save_models=None, tensorboard=None)
    assert recorded("quickstart", options, quickstart.configurations) == "cpu"

    def edited(preset, seed):
        return [(label, config.but(lr=0.123)) for label, config in quickstart.configurations(preset, seed)]

    assert recorded("quickstart", options, edited) is None


def test_what_a_method_a_run_and_a_trainer_were_made_with_can_be_read():
    gossip = DPSGD(ring(4), form="combine_while_adapt", weights="metropolis")
    assert (gossip.mixes_first, gossip.weights, DPSGD(ring(4)).weights) == (True, "metropolis", "equal")
    assert ALDSGD(DPSGD(ring(4)), order="printed", force_scale="lr").force_scale == "lr"
    config = RunConfig(method="aldsgd", core="matcha", p1=0.5)
    assert (config.core, config.budget, config.p1, config.c1) == ("matcha", 0.5, 0.5, 0.3)
    assert RunConfig(method="dpsgd").core == "dpsgd"
    trainer = Trainer(gossip, linear, load("digits").subset(40, 10), Settings(epochs=1))
    trainer.workers.train(False)
    assert trainer.evaluator.policy == "augmented" and not any(m.training for m in trainer.workers.modules)


def test_options_of_ones_own_extend_those_that_there_were():
    from aldsgd.leaders import Coefficients
    from baselines.beer import BeerOptions

    @dataclass(frozen=True)
    class Aged(OnCore, Coefficients):
        age: int = option(3, "steps")

    @dataclass(frozen=True)
    class Motef(BeerOptions):
        beta: float = option(0.9, "momentum")

    assert Aged(p1=0.5).used() == {"c1": 0.3, "c2": 0.1, "p1": 0.5, "p2": 0.2, "core": "dpsgd", "age": 3}
    assert Motef().gamma == 0.1 and Motef().used()["beta"] == 0.9


def test_a_script_trains_what_is_missing(tmp_path):
    from experiments.common import parser, prepare, train_into, train_missing
    from experiments.scales import METHODS

    options = parser("My own.", seeds=(0,)).parse_args(["--results", str(tmp_path), "--quiet"])
    config = RunConfig(train_images=40, test_images=10, epochs=1, model="logistic", **METHODS["D-PSGD"])
    store = train_missing("mine", [("D-PSGD", 0, config)], options)
    assert store.load(config.record()).config["method"] == "dpsgd"
    few = Namespace(device="cpu", data=None, download=False, quiet=True, checkpoint_every=0)  # as in a notebook
    assert prepare(config, few).steps == 1 and train_into(store, config.but(seed=1), few).config["seed"] == 1


def test_a_loop_of_ones_own_keeps_and_resumes_a_run(tmp_path):
    """With checkpoints that were made of their folder alone."""
    data, kept = load("digits").subset(40, 10), Checkpoints(tmp_path)
    made = [Trainer(DPSGD(ring(4)), linear, data, Settings(epochs=2, lr=lr)) for lr in (0.1, 0.1, 0.1, 0.2)]
    rows = made[0].record(1, made[0].train_epoch(0))
    made[0].save(kept, 1, rows)
    assert made[1].resume(Checkpoints(tmp_path)) == (1, rows)
    assert made[2].run(checkpoints=kept).rows[: len(rows)] == rows and made[2].begun == 1
    with pytest.raises(ConfigError, match="another run"):
        made[3].resume(Checkpoints(tmp_path))


def test_a_coefficient_that_a_constructor_notes_first_is_then_that_of_the_method():
    class Noted(ALDSGD):
        def __init__(self, core, c1):
            self.c1 = c1
            super().__init__(core, self.c1 / 2)

    method = Noted(DPSGD(ring(4)), 0.6)
    assert method.c1 == method.given["c1"] == 0.3


def test_a_wrapper_over_fixed_links_refuses_others():
    class Fixed(Wrapper):
        def around(self, step):
            if self._known:
                raise ConfigError("links change")
            return step

    assert Fixed(DPSGD(ring(4))).step(1).after
    with pytest.raises(ConfigError, match="links change"):
        Fixed(DPSGD([ring(4), line(4)])).step(1)


def test_an_evaluator_gives_losses_and_accuracies():
    data, network = load("digits").subset(40, 10), LocalNetwork(4)
    workers, evaluator = Workers(linear, range(4), 4), Evaluator(data, "own", 64)
    statistics = mean_statistics(workers.modules)
    losses, accuracies = evaluator.workers(workers, statistics)
    loss, accuracy = evaluator.averaged(workers, network.mean_row(workers.parameters), statistics)
    assert losses.shape == accuracies.shape == (4,) and loss > 0 and 0 <= accuracy <= 1
    assert Evaluator(data, TASKS["classification"]).policy == "augmented"


@pytest.mark.parametrize("name", ["primary", "flat"])
def test_a_figure_command_of_3b9a5476_draws_its_figure(tmp_path, name):
    draw = import_module(f"figures.{name}").draw
    assert script(name, draw, ["--results", str(RESULTS), "--out", str(tmp_path)]) == 0
    assert (tmp_path / f"{name}.png").stat().st_size > 0


@pytest.mark.long
def test_the_launcher_runs_under_its_old_name():
    """In a new process, where importing torch formats a traceback that passes through the forwarding code."""
    command = [sys.executable, "-m", "aldsgd.launch", "--help"]
    done = subprocess.run(command, cwd=RESULTS.parent, capture_output=True, text=True)
    assert done.returncode == 0 and "--nproc_per_node" in done.stdout, done.stderr
