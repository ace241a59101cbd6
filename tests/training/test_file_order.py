"""Runs and checkpoints of earlier versions, which kept the order of the data files, still open and resume."""

import json
import pickle

import pytest

from aldsgd.data.datasets import content_hash, in_file_order, load
from aldsgd.data.heterogeneity import label_noise
from aldsgd.graphs import parse
from aldsgd.records.listings import load_experiment
from aldsgd.records.same_data import data_hash
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from aldsgd.workers import models
from baselines.dpsgd import DPSGD
from experiments.cli import training
from experiments.cli.run_lists import RunList
from experiments.running.command import Session
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from tests.helpers import public_sets as sets


@pytest.fixture
def root(tmp_path, monkeypatch):
    arrays = sets.stand_in("fashionmnist", monkeypatch, tmp_path)
    sets.write_python("fashionmnist", sets.shuffled(arrays), tmp_path / "data")
    return tmp_path / "data"


def selected(root, **options):
    data = load("fashionmnist", root, **options).held_out(10).subset(20, seed=3)
    return label_noise(data, [range(10), range(10, 20)], 1, 0.5, seed=0)


def trainer_of(data):
    return Trainer(DPSGD(parse("ring", 4)), models.for_data("mlp", data), data, Settings(epochs=3, batch=5, lr=0.01))


def losses(result):
    return [row["train_loss"] for row in result.rows]


def test_the_same_selection_is_made_in_the_order_of_the_files(root):
    earlier = content_hash(selected(root, file_order=True))
    data = pickle.loads(pickle.dumps(selected(root)))
    assert content_hash(data) != earlier == content_hash(in_file_order(data))
    data.train_targets[0] = (data.train_targets[0] + 1) % 10
    assert in_file_order(data) is None  # the user's change would be lost


def test_a_checkpoint_in_the_order_of_the_files_resumes(root, tmp_path):
    whole = trainer_of(selected(root, file_order=True)).run(checkpoints=tmp_path / "kept", checkpoint_every=2)
    trainer = trainer_of(selected(root))
    with pytest.warns(UserWarning, match="order of the files"):
        resumed = trainer.run(checkpoints=tmp_path / "kept", checkpoint_every=2)
    assert trainer.begun == 2 and losses(resumed) == losses(whole)
    assert losses(trainer_of(selected(root)).run()) != losses(whole)
    with pytest.raises(ConfigError, match="other data"):
        trainer_of(load("fashionmnist", root).subset(20)).run(checkpoints=tmp_path / "kept")


def test_an_experiment_that_was_started_in_the_order_of_the_files_is_completed_in_it(root, tmp_path):
    def train(results, seeds, **options):
        config = RunConfig(dataset="fashionmnist", method="dpsgd", graph="ring", workers=4, epochs=1, batch=5)
        entries = [("D-PSGD", seed, config.but(seed=seed, train_images=20)) for seed in seeds]
        execution = Execution(data=str(root), results=str(tmp_path / results), quiet=True, **options)
        training.train(Session(), "quickstart", entries, execution, lists=[RunList("quickstart", "cpu", entries)])
        return [data_hash(run) for _, _, run in load_experiment(tmp_path / results, "quickstart")]

    (earlier,) = train("old", [0], file_order=True)
    for file in (tmp_path / "old" / "runs").glob("*.json"):  # as an earlier version wrote it
        record = json.loads(file.read_text())
        del record["extra"]["whole_data"]
        file.write_text(json.dumps(record))
    for seeds, count in (([0], 1), ([0, 1], 2), ([2], 3)):
        with pytest.warns(UserWarning, match="order of their files"):
            assert train("old", seeds) == [earlier] * count
    assert train("new", [0]) == [content_hash(load("fashionmnist", root).subset(20))] != [earlier]
