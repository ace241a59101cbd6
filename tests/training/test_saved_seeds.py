"""``save_run`` joins the seeds of one configuration, and nothing else."""

from functools import partial

import numpy as np
import pytest
import torch
from torch import nn, optim

from aldsgd import ALDSGD, DPSGD, MATCHA, Step, load, read_results, train
from aldsgd.graphs import ring


def trained(seed, build="logistic", method=DPSGD, **settings):
    data = load("digits").subset(64, 16)
    return train(ALDSGD(method(ring(4))), build, data, epochs=1, lr=0.1, seed=seed, **settings)


def network(activation):
    return lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10), activation())


class Net(nn.Linear):
    def __init__(self, activation):
        super().__init__(64, 10)
        self.activation = activation

    def forward(self, x):
        return self.activation(super().forward(x.flatten(1)))


def every_step(graph):
    class Mine(DPSGD):
        def step(self, t):
            return super().step(t)

    return Mine(graph)


def even_steps(graph):
    class Mine(DPSGD):
        def step(self, t):
            return Step() if t % 2 else super().step(t)

    return Mine(graph)


def shards(seed):
    return np.array_split(np.random.default_rng(seed).permutation(64), 4)


def test_seeds_are_one_configuration_and_a_name_allows_a_split_for_each(tmp_path):
    for seed in range(3):
        trained(seed, network(nn.ReLU), split=shards(seed)).save_run(tmp_path, name="mine")
    rows = read_results(tmp_path)
    assert rows["label"].nunique() == 1 and rows["seed"].nunique() == 3


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("build", [network(nn.ReLU), network(nn.Tanh)]),
        ("build", [partial(Net, torch.relu), partial(Net, torch.tanh)]),
        ("method", [every_step, even_steps]),
        ("loss", [nn.CrossEntropyLoss(), nn.CrossEntropyLoss(label_smoothing=0.1)]),
        ("split", [shards(0), shards(1)]),
        ("optimizer", [lambda p, lr: optim.RMSprop(p, lr), lambda p, lr: optim.RMSprop(p, lr, alpha=0.5)]),
        (
            "schedule",
            [lambda o: optim.lr_scheduler.StepLR(o, 1, 0.5), lambda o: optim.lr_scheduler.StepLR(o, 1, 0.1)],
        ),
    ],
)
def test_what_no_field_names_gets_its_own_key_in_every_folder(tmp_path, name, values):
    results = [trained(seed, **{name: values[seed // 2]}) for seed in range(3)]
    together = [result.save_run(tmp_path / "all").name for result in results]
    assert results[2].save_run(tmp_path / "alone").name == together[2]
    assert sorted(read_results(tmp_path / "all").groupby("label")["seed"].unique().map(list)) == [[0, 1], [2]]


def test_a_builder_may_seed_itself(tmp_path):
    def build(seed):
        torch.manual_seed(seed)
        return nn.Sequential(nn.Flatten(), nn.Linear(64, 8), nn.BatchNorm1d(8), nn.Dropout(), nn.Linear(8, 10))

    for seed in range(2):
        trained(seed, partial(build, seed)).save_run(tmp_path)
    assert read_results(tmp_path)["label"].nunique() == 1


def test_a_run_of_built_in_parts_has_no_hash_of_code():
    assert not [name for name in trained(0).as_run().config if name.endswith("_source")]


def test_the_seeds_of_a_variant_on_a_random_base_algorithm_are_one_configuration(tmp_path):
    class Soft(ALDSGD):
        def loss_leader(self, table):
            return (-table.losses).softmax(dim=1)

    method = Soft(MATCHA(ring(4), 0.5))
    for seed in range(3):
        train(method, "logistic", load("digits").subset(64, 16), epochs=1, batch=2, seed=seed).save_run(tmp_path)
    assert read_results(tmp_path)["label"].nunique() == 1


def test_new_seeds_join_those_from_before_an_argument_was_added(tmp_path):
    data = load("digits").subset(64, 16)
    for seed, options in enumerate([{}, {}, {"form": "combine_while_adapt"}]):
        method = DPSGD(ring(4), **options)
        if seed == 0:
            del method.made_with["form"]
        train(method, "logistic", data, epochs=1, seed=seed).save_run(tmp_path)
    assert sorted(read_results(tmp_path).groupby("label")["seed"].unique().map(list)) == [[0, 1], [2]]
