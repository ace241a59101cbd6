"""Defaults that depend on the run or on the optimizer, and checkpoints that were trained with the former ones."""

import json
import pickle
from dataclasses import replace
from functools import partial

import numpy as np
import pytest
import torch
from torch import nn, optim

import aldsgd
from aldsgd import ALDSGD, DPSGD, MATCHA, ConfigError, Data, DecentralizedOptimizer, Settings, Trainer, train
from aldsgd.graphs import ring, star
from aldsgd.graphs.schedules import equidyn, random_matching
from aldsgd.method.algorithm import nested
from aldsgd.method.codecs import RandomSparse
from aldsgd.training.resuming.checkpoint import _digest
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig

_rng = np.random.default_rng(0)
_inputs, _labels = _rng.normal(size=(96, 4)).astype("float32"), _rng.integers(3, size=96)
DATA = Data.from_arrays(_inputs, _labels, _inputs[:16], _labels[:16])
MODEL = partial(nn.Linear, 4, 3)

RANDOM = {
    "MATCHA": lambda **seed: MATCHA(ring(4), **seed),
    "AL-DSGD on MATCHA": lambda **seed: ALDSGD(MATCHA(ring(4), **seed)),
    "random leaders": lambda **seed: ALDSGD(DPSGD(ring(4)), judge="random", **seed),
    "random matchings": lambda **seed: DPSGD(random_matching(4, **seed)),
    "EquiDyn": lambda **seed: DPSGD(equidyn(4, **seed)),
    "AD-PSGD": lambda **seed: aldsgd.ADPSGD(ring(4), **seed),
    "A2CiD2": lambda **seed: aldsgd.A2CiD2(ring(4), **seed),
    "CHOCO": lambda **seed: aldsgd.CHOCO(DPSGD(ring(4)), RandomSparse(0.5), **seed),
    "MoTEF": lambda **seed: aldsgd.MoTEF(DPSGD(ring(4)), RandomSparse(0.5), **seed),
    "epidemic": lambda **seed: aldsgd.EpidemicLearning(4, peers=1, **seed),
    "NoLoCo": lambda **seed: aldsgd.NoLoCo(4, tau=1, **seed),
    "Teleportation": lambda **seed: aldsgd.Teleportation(DPSGD(ring(3)), 4, **seed),
}


def trained(method, **settings):
    return train(method, MODEL, DATA, **{"epochs": 1, "batch": 4, "lr": 0.05} | settings).workers.parameters


@pytest.mark.parametrize("name", RANDOM)
def test_a_random_method_takes_the_seed_of_each_run_unless_it_has_its_own(name):
    make, shared = RANDOM[name], RANDOM[name]()
    trained(shared, seed=1)
    found = trained(shared, seed=2)
    assert torch.equal(found, trained(make(seed=2), seed=2)) and not torch.equal(found, trained(make(seed=0), seed=2))


def test_trainers_that_share_a_method_keep_their_seeds():
    method = MATCHA(ring(4))
    first, _ = (Trainer(method, MODEL, DATA, Settings(epochs=1, batch=4, lr=0.05, seed=seed)) for seed in (1, 2))
    assert torch.equal(first.run().workers.parameters, trained(MATCHA(ring(4), seed=1), seed=1))


@pytest.mark.filterwarnings("ignore:.*no model was exchanged")
@pytest.mark.parametrize(
    "wrap",
    [
        *(aldsgd.GradientTracking, aldsgd.MomentumTracking, aldsgd.KGT, aldsgd.D2, aldsgd.AdaptiveConsensus),
        *(aldsgd.ADSGD, partial(aldsgd.GASLoC, tau=2), partial(aldsgd.CHOCO, codec=None)),
    ],
)
def test_methods_that_diverge_with_negative_weights_get_metropolis_weights(wrap):
    core = DPSGD(star(4))
    assert torch.equal(trained(wrap(core)), trained(wrap(DPSGD(star(4), weights="metropolis"))))
    assert core.alphas == pytest.approx([0.4])  # the caller's own method is unchanged


def test_combine_while_adapt_gets_metropolis_weights_unless_others_are_named():
    make = partial(DPSGD, ring(6), form="combine_while_adapt")
    assert make().step(0) == make(weights="metropolis").step(0) != make(weights="equal").step(0)


def adagrad(parameters, lr):
    return optim.Adagrad(parameters, lr=lr)


@pytest.mark.parametrize(
    "optimizer, lr, weight_decay",
    [
        ("sgd", 0.4, 5e-4),
        ("adam", 1e-3, 0.0),
        ("adamw", 1e-3, 1e-2),
        ("muon", 1e-3, 0.1),
        (optim.SGD, 0.4, 0.0),
        (optim.Adam, 1e-3, 0.0),
        (optim.NAdam, 2e-3, 0.0),
        (partial(optim.RMSprop, lr=0.03), 0.03, 0.0),
        (adagrad, 1e-2, 0.0),
    ],
)
def test_each_optimizer_has_its_own_defaults(optimizer, lr, weight_decay):
    settings = Settings(optimizer=optimizer)
    for each in (settings, replace(pickle.loads(pickle.dumps(settings)), epochs=2)):
        assert (each.lr, each.weight_decay) == (lr, weight_decay)
    assert replace(Settings(optimizer="adamw"), optimizer=optimizer) == settings
    assert replace(settings, lr=0.4, weight_decay=5e-4).lr == 0.4


def test_the_values_of_a_recorded_run_are_never_taken_for_defaults():
    settings = replace(RunConfig(optimizer="adamw", lr=Settings.lr, weight_decay=Settings.weight_decay).settings())
    assert (settings.lr, settings.weight_decay) == (0.4, 5e-4)


def test_settings_that_were_pickled_with_the_former_defaults_keep_them():
    loaded = Settings.__new__(Settings)
    loaded.__setstate__(vars(Settings(optimizer="adam", lr=0.4, weight_decay=5e-4)) | {"_given": ["optimizer"]})
    assert (replace(loaded, epochs=2).lr, replace(loaded, epochs=2).weight_decay) == (0.4, 5e-4)
    loaded.__setstate__(vars(Settings()) | {"optimizer": adagrad, "_given": ["optimizer"]})
    assert Trainer(DPSGD(ring(4)), MODEL, DATA, loaded).run().trainer.local.lr == 0.4


@pytest.mark.parametrize(
    "settings, cause",
    [
        ({"optimizer": "adam", "momentum": 0.9}, "momentum"),
        ({"betas": [0.5, 0.9]}, "betas"),
        ({"schedule": "cosine", "lr_drops": [(1, 0.1)]}, "lr_drops"),
        ({"schedule_per": "step"}, "schedule_per"),
        ({"radius": 2.0}, "radius"),
        ({"optimizer": partial(optim.AdamW, eps=1e-6), "weight_decay": 0.3}, "weight_decay"),
        ({"optimizer": lambda p, lr: optim.Adam([{"params": p[1]}, {"params": p[0]}], lr=lr)}, "give lr"),
        ({"schedule": partial(optim.lr_scheduler.CosineAnnealingLR, T_max=12)}, "schedule_per='step'"),
    ],
)
def test_a_setting_that_would_be_dropped_is_rejected(settings, cause):
    with pytest.raises(ConfigError, match=cause):
        train(DPSGD(ring(4)), MODEL, DATA, epochs=2, batch=4, **settings)


@pytest.mark.parametrize("options", [{"weights": "metropolis"}, {"alpha_rule": "released"}])
def test_weights_beside_a_matrix_are_rejected(options):
    with pytest.raises(ConfigError, match=next(iter(options))):
        DPSGD(ring(3), matrix=np.full((3, 3), 1 / 3), **options)


def run_until(epoch, method, folder, **settings):
    """Run with checkpoints, and interrupt it after an epoch. Return the models if it ends before."""

    def stop(rows):
        if rows[-1]["epoch"] == epoch:
            raise KeyboardInterrupt

    trainer = Trainer(method, MODEL, DATA, Settings(epochs=4, batch=8, seed=3, **settings))
    try:
        return trainer.run(stop, checkpoints=folder, checkpoint_every=1).workers.parameters
    except KeyboardInterrupt:
        return None


def as_version_0_8(folder, **identity):
    for path in folder.glob("*/state.json"):
        record = json.loads(path.read_text())
        del record["sha256"], record["state"]["former_defaults"]
        record["identity"] |= identity
        path.write_text(json.dumps(record | {"sha256": _digest(record)}))


@pytest.mark.parametrize("optimizer", ["adam", optim.SGD, adagrad])
def test_an_earlier_checkpoint_resumes_with_its_learning_rate_and_weight_decay(optimizer, tmp_path):
    former = {"optimizer": optimizer, "lr": 0.4} | ({} if optimizer is adagrad else {"weight_decay": 5e-4})
    run_until(2, MATCHA(ring(4), seed=0), tmp_path, **former)
    with pytest.raises(ConfigError, match="another run"):  # in this version, the user has chosen these values
        run_until(None, MATCHA(ring(4)), tmp_path, optimizer=optimizer)
    as_version_0_8(tmp_path, weight_decay=5e-4, radius=2.0)
    method = MATCHA(ring(4))
    run_until(3, method, tmp_path, optimizer=optimizer)
    resumed = run_until(None, method, tmp_path, optimizer=optimizer)
    assert torch.equal(resumed, run_until(None, MATCHA(ring(4), seed=0), None, **former))
    assert torch.equal(trained(method, seed=5), trained(MATCHA(ring(4), seed=5), seed=5))


@pytest.mark.parametrize("weights", ["equal", None])
def test_the_state_of_a_training_loop_keeps_the_weights_that_it_was_saved_with(weights):
    def wrapped(weights):
        core = DPSGD(aldsgd.Topology.from_edges(1, []), form="combine_while_adapt", weights=weights)
        model = MODEL()
        return DecentralizedOptimizer(optim.SGD(model.parameters(), lr=0.1), model, core)

    saved, loaded = wrapped(weights), wrapped(None)
    loaded.load_state_dict(saved.state_dict())
    assert loaded.algorithm.step(0) == saved.algorithm.step(0)


@pytest.mark.filterwarnings("ignore:.*may diverge")
@pytest.mark.parametrize("name", METHODS)
def test_a_configuration_leaves_neither_seed_nor_weights_to_the_library(name):
    """Its key names both, so a default of the library must not decide them."""
    options = {"judge": "random", "compressor": "randomk"}
    config = RunConfig(
        method=name, seed=3, options={key: options[key] for key in options.keys() & METHODS[name].defaults}
    )
    for method in nested(config.algorithm(10)):
        assert method.run_seed is None and getattr(method, "default_weights", None) is None
