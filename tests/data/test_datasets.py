"""A user's own data: arrays, subsets, wrong labels, and what is refused."""

import numpy as np
import pandas as pd
import pytest
import torch
from scipy.sparse import csr_matrix

from aldsgd.data.datasets import Data
from aldsgd.data.heterogeneity import label_noise
from aldsgd.support.errors import ConfigError
from tests.helpers.small_data import arrays


def test_from_arrays_takes_numpy_and_tensors_and_computes_channel_statistics():
    parts = arrays()
    data = Data.from_arrays(*parts)
    assert (data.outputs, data.shape, data.name) == (4, (3, 4, 5), "custom")
    assert data.train_inputs.dtype == torch.uint8 and data.train_targets.dtype == torch.int64
    pixels = parts[0] / 255
    np.testing.assert_allclose(data.mean, pixels.mean((0, 2, 3)), rtol=1e-6)
    np.testing.assert_allclose(data.std, pixels.std((0, 2, 3)), rtol=1e-6)
    same = Data.from_arrays(*map(torch.from_numpy, parts))
    assert torch.equal(same.train_inputs, data.train_inputs) and torch.equal(same.mean, data.mean)
    moved = data.to("meta")
    assert moved.train_inputs.device.type == moved.test_targets.device.type == moved.mean.device.type == "meta"
    assert data.train_inputs.device.type == "cpu" and moved.outputs == 4


@pytest.mark.parametrize("dtype", [np.float32, np.float64])
def test_from_arrays_keeps_float_features(dtype):
    x = np.random.default_rng(0).normal(size=(6, 5)).astype(dtype)
    x.flags.writeable = False
    data = Data.from_arrays(x, [0, 1, 2, 0, 1, 2], x[::-1], [0, 1, 2, 0, 1, 2], classes=9)
    assert data.mean is data.std is None
    assert (data.outputs, data.shape) == (9, (5,))
    np.testing.assert_array_equal(data.train_inputs.numpy(), x)
    np.testing.assert_array_equal(data.test_inputs.numpy(), x[::-1])


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (dict(train_inputs=np.zeros((40, 3, 4, 6), np.uint8)), "same shape"),
        (dict(train_inputs=np.zeros((40, 3, 4, 5), np.float32)), "same shape and type"),
        (dict(train_inputs=np.zeros((40, 3, 4, 5), np.int64)), "integers of shape"),
        (dict(train_inputs=np.zeros((40, 3, 4, 5), bool)), "uint8 pixels"),
        (dict(train_inputs=np.zeros((40, 5), complex)), "real numbers"),
        (dict(train_inputs=np.ma.masked_less(np.arange(200.0).reshape(40, 5), 9)), "train inputs have masked values"),
        (dict(train_inputs=torch.zeros(40, 5, dtype=torch.complex64)), "real numbers"),
        (dict(train_inputs=torch.zeros(40, 5).to_sparse()), "dense"),
        (dict(train_inputs=[[1.0, 2.0], [3.0]]), "samples of one shape"),
        (dict(train_inputs=7), "not a batch of samples"),
        (dict(train_inputs="images.npy"), "type <U10"),
        (dict(train_inputs=None), "type object"),
        (dict(train_inputs=np.zeros((40, 4, 5), np.uint8)), "N, C, H, W"),
        (dict(train_inputs=np.zeros((40, 32, 32, 3), np.uint8)), "channels last"),
        (dict(train_inputs=np.full((40, 3), np.nan)), "not finite"),
        (dict(train_inputs=np.zeros((0, 3, 4, 5), np.uint8)), "not a batch of samples"),
        (dict(train_targets=np.zeros(39, int)), "one per sample"),
        (dict(train_targets=np.zeros(40)), "float64 .* but test targets int64"),
        (dict(train_targets=np.full(40, np.nan), test_targets=np.zeros(20)), "not finite"),
        (dict(train_targets=np.zeros((40, 0)), test_targets=np.zeros((20, 0))), "one per sample"),
        (
            dict(train_targets=np.zeros(40), test_targets=np.zeros(20), classes=4),
            "floating-point numbers: give integers",
        ),
        (dict(train_targets=np.full(40, -1)), "integers"),
        (dict(train_targets=np.full(40, 2**63, np.uint64)), "integers"),
        (dict(train_targets=np.full(40, "cat")), "<U3"),
        (dict(train_targets=np.full(40, None)), "object"),
        (dict(train_targets=pd.Series(["cat"] * 40, dtype="category")), "object, with 'cat' among them"),
        (dict(train_targets=np.zeros((40, 3), int)), "one per sample, as argmax"),
        (dict(train_inputs=csr_matrix(np.eye(40))), r"sparse csr_matrix: give their toarray\(\)"),
        (dict(train_targets=3), "one per sample"),
        (dict(train_targets=np.full(40, 10**7), classes=10**8), "100,000,000 classes"),
        (dict(test_targets=np.full(20, 4)), "label 4 is seen in the test set only"),
        (dict(classes=2.5), "whole number"),
        (dict(mean="bright", std=[0.5] * 3), "mean"),
        (dict(test_targets=np.full(20, 4), classes=4), "label 4"),
        (dict(mean=[0.5] * 3), "both or neither"),
        (dict(mean=[0.5] * 2, std=[0.5] * 2), "per channel"),
        (dict(mean=[0.5] * 3, std=[0.5, 0.0, 0.5]), "above zero"),
    ],
)
def test_from_arrays_refuses_what_does_not_fit(change, words):
    parts = dict(zip(("train_inputs", "train_targets", "test_inputs", "test_targets"), arrays(), strict=True))
    with pytest.raises(ConfigError, match=words) as caught:
        Data.from_arrays(**(parts | change))
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize("dtype", ["u1", "u2", "u4", "u8", "i1", "i2", "i4", "i8", ">u2", ">i4", ">u8"])
def test_labels_of_any_integer_type_are_the_same_labels(dtype):
    parts = arrays()
    expected = Data.from_arrays(*parts)
    same = Data.from_arrays(parts[0], parts[1].astype(dtype), parts[2], parts[3].astype(dtype), classes=np.int16(4))
    assert torch.equal(same.train_targets, expected.train_targets) and same.train_targets.dtype == torch.int64
    assert same.outputs == expected.outputs == 4 and same.task == "classification"


@pytest.mark.parametrize("dtype", [torch.uint16, torch.uint32, torch.uint64, torch.int8, torch.int32])
def test_labels_of_torchs_newer_types(dtype):
    parts = arrays()
    labels = [torch.from_numpy(parts[i]).to(dtype) for i in (1, 3)]
    data = Data.from_arrays(parts[0], labels[0], parts[2], labels[1])
    assert data.train_targets.tolist() == parts[1].tolist() and data.train_targets.dtype == torch.int64


@pytest.mark.parametrize("dtype", [">f4", ">f8", "f2", "longdouble"])
def test_floats_of_any_kind_keep_their_values(dtype):
    x = (np.arange(40) / 8).reshape(10, 4).astype(dtype)
    data = Data.from_arrays(x, np.arange(10) % 3, x, np.arange(10) % 3)
    np.testing.assert_array_equal(data.train_inputs.double(), x.astype(float))


def test_tokens_that_would_fill_the_memory_are_refused():
    with pytest.raises(ConfigError, match="number them from 0"):
        Data.from_arrays(np.full((4, 3), 10**9), np.arange(4) % 2, np.zeros((4, 3), int), np.arange(4) % 2)


def test_frames_with_other_columns_are_refused():
    """As pandas.get_dummies makes them of each part alone."""
    names, labels = ["age", "city_Oslo", "city_Rome"], np.arange(4) % 2
    train = pd.DataFrame(np.random.default_rng(0).normal(size=(4, 3)), columns=names)
    assert Data.from_arrays(train, labels, train, labels).shape == (3,)
    for test in (train.rename(columns={"city_Oslo": "city_Bonn"}), train[["age", "city_Rome", "city_Oslo"]]):
        with pytest.raises(ConfigError, match="train inputs have column city_Oslo where the test inputs have city_"):
            Data.from_arrays(train, labels, test, labels)


def test_frames_of_several_types_are_floats():
    """As pandas.get_dummies makes them, whose new columns are truths, or convert_dtypes."""
    frame = pd.get_dummies(pd.DataFrame({"age": [30, 41, 52, 63], "city": ["Oslo", "Rome"] * 2}))
    for inputs in (frame, frame.convert_dtypes(), frame.astype({"age": "float32"})):
        data = Data.from_arrays(inputs, [0, 1, 0, 1], inputs, [0, 1, 0, 1])
        assert data.train_inputs.tolist() == [[30, 1, 0], [41, 0, 1], [52, 1, 0], [63, 0, 1]]
        assert data.train_inputs.is_floating_point()
    tokens = pd.DataFrame(np.arange(8).reshape(4, 2)).convert_dtypes()
    assert Data.from_arrays(tokens, [0, 1, 0, 1], tokens, [0, 1, 0, 1]).vocabulary == 8


def test_labels_in_a_column_and_truths_are_classes():
    inputs, labels = np.random.default_rng(0).normal(size=(6, 3)), np.arange(6) % 2
    for given in (labels[:, None], pd.DataFrame({"y": labels}), labels == 1, (labels == 1)[:, None]):
        data = Data.from_arrays(inputs, given, inputs, given)
        assert data.train_targets.tolist() == labels.tolist() and data.outputs == 2


def test_integer_targets_far_from_0_are_classes_only_if_their_count_is_given():
    inputs, labels = np.random.default_rng(0).normal(size=(6, 3)), np.arange(6) % 3 + 1
    assert Data.from_arrays(inputs, labels, inputs, labels).outputs == 4
    assert Data.from_arrays(inputs, labels + 20, inputs, labels + 20, classes=24).outputs == 24
    with pytest.raises(ConfigError, match="classes=24"):
        Data.from_arrays(inputs, labels + 20, inputs, labels + 20)


@pytest.mark.parametrize("as_frame", [False, True])
def test_targets_follow_the_index_of_a_frame(as_frame):
    inputs = pd.DataFrame({"a": [3.0, 1.0, 2.0, 4.0, 6.0, 5.0]})
    targets = 10 * (inputs if as_frame else inputs["a"])
    data = Data.from_arrays(inputs[:4].sort_values("a"), targets[:4], inputs[4:], targets[4:][::-1])
    assert data.train_targets.tolist() == [[10], [20], [30], [40]] and data.test_targets.tolist() == [[60], [50]]
    inputs.index = targets.index = [0, 1, 0, 1, 2, 3]
    with pytest.raises(ConfigError, match="index"):
        Data.from_arrays(inputs[:4].sort_values("a"), targets[:4], inputs[4:], targets[4:])


def test_copies_of_validation_samples_leave_the_training_set():
    inputs = np.tile(np.random.default_rng(0).normal(size=(30, 2)), (3, 1))
    labels = np.arange(90) % 2
    data = Data.from_arrays(inputs, labels, inputs[:2] + 1, labels[:2]).held_out(10)
    held, trained = ({*map(tuple, part.tolist())} for part in (data.test_inputs, data.train_inputs))
    assert len(data.test_inputs) == 10 and held.isdisjoint(trained) and len(held | trained) == 30


@pytest.mark.parametrize("sizes", [(960, 40), (700, 200, 90, 10), (999, 1), (500, 500)])
def test_validation_samples_of_own_data_keep_the_class_proportions(sizes):
    labels = np.random.default_rng(0).permutation(np.repeat(np.arange(len(sizes)), sizes))
    inputs = np.random.default_rng(1).normal(size=(1000, 2))
    data = Data.from_arrays(inputs, labels, inputs[:2] + 9, labels[:2]).held_out(100)
    held = np.bincount(data.test_targets, minlength=len(sizes))
    assert held.tolist() == [round(size / 10) for size in sizes]
    assert (np.bincount(data.train_targets) + held).tolist() == list(sizes)


def test_rows_for_both_training_and_test_are_refused(recwarn):
    whole, labels = pd.DataFrame({"a": np.arange(10) / 8}), np.arange(10) % 2
    for test in (whole[6:], whole[6:].reset_index(drop=True)):
        Data.from_arrays(whole[:6], labels[:6], test, labels[6:])
    assert not recwarn.list
    with pytest.raises(ConfigError, match="2 of 4 rows"):
        Data.from_arrays(whole[:8], labels[:8], whole[6:], labels[6:])


def test_pixels_of_two_scales_are_refused():
    train, labels, test, known = arrays()
    bytes_of, parts = (train.astype("f4"), test.astype("f4")), (train / 255, test / 255)
    for inputs in (bytes_of, parts, (parts[0], np.zeros_like(parts[1])), (bytes_of[0], bytes_of[1] % 2)):
        Data.from_arrays(inputs[0].astype("f4"), labels, inputs[1].astype("f4"), known)
    for (one, other), said in (((parts[0], bytes_of[1]), "0 to 255, .* 0 to 1"),
                               ((bytes_of[0], parts[1]), "0 to 1, .* 0 to 255")):  # fmt: skip
        with pytest.raises(ConfigError, match=f"test inputs are floats from {said}: use the same scale for both"):
            Data.from_arrays(one.astype("f4"), labels, other.astype("f4"), known)


def test_what_looks_like_something_else_is_said():
    images, labels = np.zeros((6, 8, 8, 3), "f4"), np.arange(6) % 2
    with pytest.warns(UserWarning, match="images with channels last"):
        Data.from_arrays(images, labels, images, labels)
    with pytest.warns(UserWarning, match="look like classes"):
        assert Data.from_arrays(*[np.ones((6, 2), "f4"), np.eye(2)[labels]] * 2).task == "regression"


# ---- the kinds of task ----


def test_kinds_of_targets_are_kinds_of_task():
    tokens, features = np.arange(24).reshape(6, 4) % 5, np.random.default_rng(0).normal(size=(6, 3))
    for inputs, targets, task, outputs, vocabulary, shape in (
        (features, np.arange(6) % 3, "classification", 3, None, (6,)),
        (features, np.arange(6) / 3, "regression", 1, None, (6, 1)),
        (features, features, "regression", 3, None, (6, 3)),
        (tokens, np.arange(6) % 2, "classification", 2, 5, (6,)),
        (tokens, tokens, "tokens", 5, 5, (6, 4)),
        (tokens.astype("i1"), features[:, 0], "regression", 1, 5, (6, 1)),
    ):
        data = Data.from_arrays(inputs, targets, inputs, targets)
        assert (data.task, data.outputs, data.vocabulary) == (task, outputs, vocabulary)
        assert data.train_targets.shape == shape
    with pytest.raises(ConfigError, match="one per sample"):
        Data.from_arrays(tokens, tokens[:, :3], tokens, tokens[:, :3])


def test_subsets_of_values_and_texts_are_fixed_ordered_and_nested():
    x = np.arange(90.0)[:, None]
    for targets in (x / 7, np.arange(90)[:, None] % 4):
        inputs = x if targets.dtype.kind == "f" else np.arange(90)[:, None]
        data = Data.from_arrays(inputs, targets, inputs, targets)
        chosen = {limit: data.subset(limit, 5).train_inputs.flatten().tolist() for limit in (3, 20, 89)}
        assert all(len(c) == limit and c == sorted(c) for limit, c in chosen.items())
        assert set(chosen[3]) < set(chosen[20]) < set(chosen[89])
        assert torch.equal(data.subset(20).train_targets[:, 0], data.train_targets[[int(i) for i in chosen[20]], 0])
        assert len(data.subset(20, 5).test_targets) == 5


def test_subset_is_balanced_fixed_ordered_and_nested():
    parts = arrays(train=90, test=30, classes=9)
    parts[1] = np.sort(parts[1])
    parts[0][:, 0, 0, 0] = np.arange(90)
    data = Data.from_arrays(*parts)
    chosen = {}
    for limit in (4, 18, 31, 89):
        small = data.subset(limit, 10)
        assert len(small.train_inputs) == len(small.train_targets) == limit and len(small.test_targets) == 10
        counts = np.bincount(small.train_targets, minlength=9)
        assert counts.max() - counts.min() <= 1
        where = small.train_inputs[:, 0, 0, 0].tolist()
        assert where == sorted(where) and small.train_targets.tolist() == (np.array(where) // 10).tolist()
        chosen[limit] = set(where)
        assert torch.equal(small.train_inputs, data.subset(limit).train_inputs)
    assert chosen[4] < chosen[18] < chosen[31] < chosen[89]
    assert torch.equal(data.subset(90, None).train_inputs, data.train_inputs)
    assert len(data.subset(1000, 3).train_targets) == 90
    assert torch.equal(data.subset(4).mean, data.mean)
    with pytest.raises(ConfigError, match="leaves nothing"):
        data.subset(0)
    for limit in (2.5, "10", float("nan")):
        with pytest.raises(ConfigError, match="limit of test samples must be a whole number"):
            data.subset(None, limit)


@pytest.mark.parametrize(
    ("noisy", "share", "words"),
    [
        (1.5, 0.5, "whole number"),
        (3, 0.5, "noisy_workers = 3 of 2"),
        (-1, 0.5, "noisy_workers = -1"),
        (1, 1.1, "label_noise = 1.1"),
        (1, float("nan"), "label_noise = nan"),
        (1, "half", "label_noise = half"),
    ],
)
def test_label_noise_that_makes_no_sense(noisy, share, words):
    with pytest.raises(ConfigError, match=words):
        label_noise(Data.from_arrays(*arrays()), [np.arange(20), np.arange(20, 40)], noisy, share, 0)
