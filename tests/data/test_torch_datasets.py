"""A user's own Datasets of torch: read into memory as they are, or refused with the way out."""

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from aldsgd.data.datasets import Data
from aldsgd.support.errors import ConfigError


class Pairs(torch.utils.data.Dataset):
    def __init__(self, items):
        self.items = items

    def __len__(self):
        return len(self.items)

    def __getitem__(self, i):
        return self.items[i]


def test_torch_datasets_are_read_into_memory():
    draws, labels = np.random.default_rng(0), np.arange(60) % 4
    images = draws.integers(0, 256, (60, 3, 4, 5), dtype=np.uint8)
    parts = [images[:40], labels[:40], images[40:], labels[40:]]
    data = Data.from_dataset(
        *(Pairs([(torch.from_numpy(x), int(y)) for x, y in zip(*p, strict=True)]) for p in (parts[:2], parts[2:]))
    )
    expected = Data.from_arrays(*parts)
    for name in ("train_inputs", "train_targets", "test_inputs", "test_targets", "mean", "std"):
        assert torch.equal(getattr(data, name), getattr(expected, name))
    assert (data.task, data.outputs) == ("classification", 4)
    values = Data.from_dataset(*(Pairs([(torch.randn(3), torch.randn(2))] * 5) for _ in range(2)), name="two")
    assert (values.task, values.outputs, values.name) == ("regression", 2, "two")


class Failing(Pairs):
    def __getitem__(self, i):
        raise FileNotFoundError("no\nfile")


class Endless(torch.utils.data.IterableDataset):
    def __len__(self):
        return 10**6  # of an epoch

    def __iter__(self):
        yield from iter(lambda: (torch.zeros(2), 0), None)


class Sized(Pairs):
    """Of more samples than any machine can hold."""

    def __len__(self):
        return 10**15

    def __getitem__(self, i):
        assert i == 0
        return torch.zeros(2), 0


@pytest.mark.parametrize(
    ("broken", "words"),
    [
        (Pairs([]), "no samples"),
        (Pairs([(torch.zeros(2), 0), (torch.zeros(3), 1)]), r"\(2,\) in sample 0 and \(3,\) in sample 1: .* pad them"),
        (Pairs([(torch.zeros(2), 0), (torch.zeros(2).byte(), 1)]), "float32 in sample 0 and torch.uint8 in sample 1"),
        (Pairs([(torch.zeros(2), 0, "extra")]), "gives 3 parts for sample 0: give pairs"),
        (Pairs([torch.zeros(2)]), "not a batch of samples"),
        (Pairs([(torch.zeros(2), "cat")]), "the target of sample 0 as str .*: number the classes"),
        (Pairs([(Image.new("RGB", (4, 4)), 0)]), "the input of sample 0 as Image .*: add a transform"),
        (Pairs([{"image": torch.zeros(2), "label": 0}]), r"\[\(row\['image'\], row\['label'\]\) for row in dataset\]"),
        (Pairs([(torch.eye(2).to_sparse(), 0)]), "sparse tensor: give its to_dense"),
        (Failing([1]), "cannot read sample 0 .FileNotFoundError: no file"),
        (Pairs(pd.Series([1, 2], index=[3, 4])), r"KeyError: 0\): take rows by their places, in pandas by .iloc"),
        (iter([(torch.zeros(2), 0)]), "give list"),
        (Endless(), "type Endless, whose samples cannot be indexed: give list"),
        (torch.utils.data.DataLoader([(torch.zeros(2), 0)]), "is a DataLoader, .*: give its dataset"),
        (Sized([]), "GB of memory"),
        (None, "NoneType"),
    ],
)
def test_datasets_that_cannot_be_read_are_refused_in_one_sentence(broken, words):
    good = Pairs([(torch.zeros(2), 0), (torch.ones(2), 1)])
    for pair in ((good, broken), (broken, good)):
        with pytest.raises(ConfigError, match=words) as caught:
            Data.from_dataset(*pair)
        assert "\n" not in str(caught.value)


def test_a_dataset_that_changes_its_samples_in_place_is_refused():

    class Scaled(Pairs):
        def __getitem__(self, i):
            self.items[i].div_(4)
            return self.items[i], 0

    with pytest.raises(ConfigError, match="gives other samples each time"):
        Data.from_dataset(Scaled(torch.full((3, 2), 8.0)), Pairs([(torch.zeros(2), 0)]))


def test_samples_are_copied_before_the_next_is_read(recwarn):
    """From one buffer, flipped arrays, and targets of which only the second is no whole number."""

    class Buffered(Pairs):
        buffer = np.zeros(2)

        def __getitem__(self, i):
            self.buffer[:] = i, 2 * i
            return self.buffer[::-1], [1, 0.5, 2][i]

    data = Data.from_dataset(Buffered(range(3)), Pairs([(torch.zeros(2, dtype=torch.float64), 0.5)]))
    assert data.train_inputs.tolist() == [[0, 0], [2, 1], [4, 2]]
    assert data.train_targets.tolist() == [[1], [0.5], [2]] and not recwarn.list


def test_samples_for_both_training_and_test_are_refused(recwarn):
    subset, whole = torch.utils.data.Subset, Pairs([(torch.ones(2) * k, k % 2) for k in range(10)])
    Data.from_dataset(subset(whole, range(6)), subset(subset(whole, range(4, 10)), [2, 3]))
    assert not recwarn.list
    with pytest.raises(ConfigError, match="1 sample of the test Dataset is in the train Dataset"):
        Data.from_dataset(subset(whole, range(6)), subset(subset(whole, range(4, 10)), [1, 3]))
    folders = [Pairs(whole.items) for _ in range(2)]
    for folder in folders:  # as ImageFolder has them, of one folder with two transforms
        folder.samples = [(f"{k}.png", k % 2) for k in range(10)]
    with pytest.raises(ConfigError, match="2 samples of the test Dataset are in the train Dataset"):
        Data.from_dataset(subset(folders[0], range(6)), subset(folders[1], [4, 5, 6]))
    parts = Pairs(whole.items[:6]), Pairs(whole.items[6:])
    for part in parts:  # which choose among all files by themselves
        part.samples = folders[0].samples
    recwarn.clear()
    Data.from_dataset(*parts)
    assert not recwarn.list


class Named(Pairs):
    def __init__(self, classes):
        super().__init__([(torch.ones(2) * k, k) for k in range(len(classes))])
        self.classes = classes


def test_datasets_that_number_their_classes_apart_are_refused():
    whole, lacking = Named(["ant", "bee", "cat"]), Named(["bee", "cat"])
    for test in (lacking, torch.utils.data.Subset(lacking, [1, 0])):
        with pytest.raises(
            ConfigError, match="class 'bee' is number 1 of the train Dataset, and 0 of the test Dataset"
        ):
            Data.from_dataset(whole, test)
    assert Data.from_dataset(whole, Named(["ant", "bee"])).outputs == 3


def test_a_transform_that_rarely_does_anything_is_noticed():
    class Rarely(Pairs):
        reads = 0

        def __getitem__(self, i):
            self.reads += i == 40
            return torch.tensor([float(i), self.reads * (i == 40)]), 0

    with pytest.raises(ConfigError, match="gives other samples each time"):
        Data.from_dataset(Rarely(range(50)), Pairs([(torch.zeros(2), 0)]))
