"""``save_run`` joins the seeds of one configuration, and nothing else."""

import numpy as np
import pytest
from torch import nn, optim

from aldsgd import ALDSGD, DPSGD, load, read_results, train
from aldsgd.graphs import ring
from aldsgd.support.errors import ConfigError


def trained(seed, build="logistic", **settings):
    data = load("digits").subset(64, 16)
    return train(ALDSGD(DPSGD(ring(4))), build, data, epochs=1, lr=0.1, seed=seed, **settings)


def network(activation):
    return lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10), activation())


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
        ("loss", [nn.CrossEntropyLoss(), nn.CrossEntropyLoss(label_smoothing=0.1)]),
        ("split", [shards(0), shards(1)]),
        ("optimizer", [lambda p, lr: optim.RMSprop(p, lr), lambda p, lr: optim.RMSprop(p, lr, alpha=0.5)]),
        (
            "schedule",
            [lambda o: optim.lr_scheduler.StepLR(o, 1, 0.5), lambda o: optim.lr_scheduler.StepLR(o, 1, 0.1)],
        ),
    ],
)
def test_what_no_field_names_is_not_averaged(tmp_path, name, values):
    trained(0, **{name: values[0]}).save_run(tmp_path)
    trained(1, **{name: values[0]}).save_run(tmp_path)
    with pytest.raises(ConfigError, match=f"another {name.replace('build', 'model')}"):
        trained(2, **{name: values[1]}).save_run(tmp_path)
