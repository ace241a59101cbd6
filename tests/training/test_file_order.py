"""Indices name the samples of the files, our own splits follow the recorded order, and older runs still resume."""

import json
import pickle
from dataclasses import replace

import numpy as np
import pytest
import torch
from torch import nn

from aldsgd.data.datasets import content_hash, in_file_order, load
from aldsgd.data.heterogeneity import label_noise
from aldsgd.data.shards import shards_of
from aldsgd.graphs import parse
from aldsgd.records.listings import load_experiment
from aldsgd.records.same_data import data_hash
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train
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
    return label_noise(data, shards_of(data, 2, Settings()), 1, 0.5, seed=0)


def trainer_of(data):
    return Trainer(DPSGD(parse("ring", 4)), models.for_data("mlp", data), data, Settings(epochs=3, batch=5, lr=0.01))


def losses(result):
    return [row["train_loss"] for row in result.rows]


def with_batchnorm():
    return nn.Sequential(nn.AvgPool2d(7), nn.Flatten(), nn.BatchNorm1d(16), nn.Linear(16, 10))


@pytest.fixture(params=range(3))
def shuffled(request, tmp_path, monkeypatch):
    """The samples of shuffled files, and what ``load`` makes of files in the recorded order and of those."""
    arrays = sets.stand_in("fashionmnist", monkeypatch, tmp_path)
    files = {"recorded": arrays, "shuffled": sets.shuffled(arrays, request.param)}
    folders = [sets.write_python("fashionmnist", each, tmp_path / name) for name, each in files.items()]
    return files["shuffled"], *(load("fashionmnist", folder) for folder in folders)


def outcome(data, folder, **settings):
    """Return what a run stores: its key, its numbers and the identity of its checkpoints."""
    result = train(DPSGD(parse("ring", 4)), with_batchnorm, data, epochs=2, batch=3, lr=0.1, bn_images=9, **settings)
    numbers = [{name: value for name, value in row.items() if "seconds" not in name} for row in result.rows]
    return result.save_run(folder).name, numbers, result.trainer.identity(), data.origin.fingerprint


@pytest.mark.parametrize(
    "choose, settings",
    [
        (lambda data: data, {"augment": True, "interim_images": 5}),
        (lambda data: data.subset(30, 7), {"split": "contiguous", "fault": "flipped", "faulty": (1,)}),
        (lambda data: data.held_out(12).subset(30, 9, seed=1), {"split": "label"}),
        (lambda data: data.subset(40).held_out(10), {"dirichlet_alpha": 1.0, "personalised": True}),
        (lambda data: label_noise(data, shards_of(data, 4, Settings()), 2, 0.5, 0), {"split": "unequal"}),
    ],
)
def test_named_splits_give_the_same_run_from_shuffled_files(shuffled, tmp_path, choose, settings):
    _, recorded, data = shuffled
    assert outcome(choose(data), tmp_path / "a", **settings) == outcome(choose(recorded), tmp_path / "b", **settings)


@pytest.mark.parametrize("how", ["assigned", "in place", "replaced"])
def test_sorted_samples_are_cut_in_their_new_order(shuffled, how):
    data = shuffled[2].subset(40)
    order = data.train_targets.argsort(stable=True)
    inputs, targets = data.train_inputs[order], data.train_targets[order]
    if how == "assigned":
        data.train_inputs, data.train_targets = inputs, targets
    elif how == "in place":
        data.train_inputs[:], data.train_targets[:] = inputs, targets
    else:
        data = replace(data, train_inputs=inputs, train_targets=targets // 2)
    for each in (data, data.to("cpu"), data.subset(20), data.held_out(10)):
        shards = shards_of(each, 5, Settings(split="contiguous"))
        assert np.concatenate(shards).tolist() == [*range(len(each.train_targets))]


def test_new_labels_or_transformed_images_keep_the_recorded_order(shuffled):
    data = shuffled[2]
    changed = replace(data, train_targets=data.train_targets % 2), replace(data, train_inputs=data.train_inputs / 255)
    for each in (*changed, pickle.loads(pickle.dumps(data))):
        assert each.recorded_order().tolist() == data.recorded_order().tolist() != sorted(data.recorded_order())


def test_a_pickle_of_version_0_12_keeps_the_recorded_order(shuffled):
    data = shuffled[2]
    old = replace(data, origin=replace(data.origin, recorded=None))
    vars(old.origin)["orders"] = data.recorded_order(), data.recorded_order("test")
    for part in ("train", "test"):
        assert pickle.loads(pickle.dumps(old)).recorded_order(part).tolist() == data.recorded_order(part).tolist()


def test_indices_name_the_samples_of_the_files(shuffled):
    files, _, data = shuffled
    for part, array in zip(("train_inputs", "train_targets", "test_inputs", "test_targets"), files, strict=True):
        np.testing.assert_array_equal(getattr(data, part), array)
    partition, seen = [np.flatnonzero(files[1] // 2 == worker) for worker in range(5)], set()

    def loss(outputs, targets):
        seen.add(frozenset(targets.tolist()))
        return nn.functional.cross_entropy(outputs, targets)

    settings = Settings(epochs=1, batch=10, split=partition, engine="loop")
    trainer = Trainer(DPSGD(parse("ring", 5)), with_batchnorm, data, settings, loss)
    seen.clear()
    trainer.train_epoch(0)
    assert seen == {frozenset({2 * worker, 2 * worker + 1}) for worker in range(5)}
    assert torch.equal(trainer.data.train_inputs, data.train_inputs)
    np.testing.assert_array_equal(trainer.batches.shards, partition)


def test_lists_of_the_former_order_are_translated_by_the_recorded_order(shuffled, tmp_path):
    _, recorded, data = shuffled
    lists = np.array_split(np.random.default_rng(0).permutation(50), 4)
    translated = [data.recorded_order()[shard] for shard in lists]
    assert outcome(data, tmp_path / "a", split=translated) == outcome(recorded, tmp_path / "b", split=lists)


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
    def complete(results, seeds, **options):
        config = RunConfig(dataset="fashionmnist", method="dpsgd", graph="ring", workers=4, epochs=1, batch=5)
        entries = [("D-PSGD", seed, config.but(seed=seed, train_images=20)) for seed in seeds]
        execution = Execution(data=str(root), results=str(tmp_path / results), quiet=True, **options)
        training.train(Session(), "quickstart", entries, execution, lists=[RunList("quickstart", "cpu", entries)])
        return [data_hash(run) for _, _, run in load_experiment(tmp_path / results, "quickstart")]

    (earlier,) = complete("old", [0], file_order=True)
    for file in (tmp_path / "old" / "runs").glob("*.json"):  # as an earlier version wrote it
        record = json.loads(file.read_text())
        del record["extra"]["whole_data"]
        file.write_text(json.dumps(record))
    for seeds, count in (([0], 1), ([0, 1], 2), ([2], 3)):
        with pytest.warns(UserWarning, match="order of their files"):
            assert complete("old", seeds) == [earlier] * count
    assert complete("new", [0]) == [content_hash(load("fashionmnist", root).subset(20))] != [earlier]
