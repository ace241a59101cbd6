"""Data of one's own from the command line: image folders, tables, and torchvision's MNIST and SVHN."""

import gzip
import hashlib
import re
import struct

import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from aldsgd.data.datasets import load
from aldsgd.files import images as folders
from aldsgd.files.data_names import files_hash
from aldsgd.files.holdout import held_out
from aldsgd.files.pixels import size_of
from aldsgd.support.errors import ConfigError
from experiments import run
from experiments.running.configuration import RunConfig
from tests.helpers.calling import SHORT, call
from tests.helpers.public_sets import accept_any_images

OPTIONS = ("--workers", "2", "--graph", "complete", "--quiet", "--epochs", "1", "--threads", "1", "--batch", "4")


def images(root, counts, size=(6, 5), mode="RGB", seed=0):
    draws = np.random.default_rng(seed)
    for name, count in counts.items():
        (root / name).mkdir(parents=True)
        for k in range(count):
            shape = (size[1], size[0], 3) if mode == "RGB" else (size[1], size[0])
            Image.fromarray(draws.integers(0, 256, shape).astype(np.uint8), mode).save(root / name / f"{k}.png")


def table(path, rows=60, **columns):
    draws = np.random.default_rng(1)
    frame = pd.DataFrame({"a": draws.normal(3, 2, rows), "b": draws.integers(0, 5, rows), **columns})
    frame.to_csv(path, index=False)
    return frame


def test_a_folder_per_class_is_cut_into_a_fixed_fifth(tmp_path):
    images(tmp_path / "mine", {"cat": 20, "dog": 10, "owl": 5})
    data = load(f"folder:{tmp_path / 'mine'}")
    assert data.shape == (3, 5, 6) and data.outputs == 3 and data.name == f"folder:{tmp_path / 'mine'}"
    assert np.bincount(data.train_targets).tolist() == [16, 8, 4] and np.bincount(data.test_targets).tolist() == [
        4,
        2,
        1,
    ]
    again = load(f"folder:{tmp_path / 'mine'}")
    assert (again.test_inputs == data.test_inputs).all()
    both = {x.numpy().tobytes() for x in (*data.train_inputs, *data.test_inputs)}
    assert len(both) == 35


def test_a_class_is_listed_once_however_many_images_it_has(tmp_path, monkeypatch):
    listed, images_in = [], folders.images_in
    monkeypatch.setattr(folders, "images_in", lambda folder: listed.append(folder) or images_in(folder))
    images(tmp_path, {"a": 10, "b": 10})
    assert len(load(f"folder:{tmp_path}").train_inputs) == 16
    assert listed == [tmp_path / "a", tmp_path / "b"]


def test_a_folder_with_both_parts_keeps_them(tmp_path):
    images(tmp_path / "train", {"a": 6, "b": 4}, mode="L")
    images(tmp_path / "test", {"a": 2, "b": 3}, mode="L", seed=1)
    data = load(f"folder:{tmp_path}")
    assert data.shape == (1, 5, 6) and len(data.train_targets) == 10
    assert np.bincount(data.test_targets).tolist() == [2, 3]
    ended = call(run, *OPTIONS, "--model", "logistic", "--data", f"folder:{tmp_path}", "--results", tmp_path / "runs")
    assert ended.code == 0, ended.err


def drawn(root, image, others="L", **how):
    """A folder of two classes of grey or other images, and one that is ``image``; its path."""
    images(root, {"a": 2, "b": 3}, (4, 4), others)
    suffix = how.pop("suffix", "png")
    image.save(root / "b" / f"z.{suffix}", **how)
    return f"folder:{root}"


DEEP = np.arange(16, dtype=np.uint16).reshape(4, 4) * 4000
GREY = Image.fromarray((DEEP >> 8).astype(np.uint8))


@pytest.mark.parametrize("others", ["L", "RGB"])
def test_sixteen_bits_of_grey_are_scaled_and_eight_in_any_mode_are_kept(others, tmp_path):
    for k, (image, how) in enumerate(
        [
            (Image.fromarray(DEEP), {}),
            (Image.fromarray(DEEP), dict(suffix="pgm")),
            (Image.fromarray(DEEP), dict(suffix="tif")),
            *((GREY.convert(mode), {}) for mode in ("L", "LA", "RGB", "RGBA", "P")),
            (GREY, dict(transparency=1)),  # a value that no pixel has
            (GREY.convert("CMYK"), dict(suffix="tif")),
        ]
    ):
        data = load(drawn(tmp_path / str(k), image, others, **how))
        found = [x for x in (*data.train_inputs, *data.test_inputs) if (x.numpy() == np.asarray(GREY)).all()]
        assert len(found) == 1, (image.mode, how)
    first = tmp_path / "0" / "a" / "0.png"
    Image.fromarray(DEEP).save(first)
    assert size_of(Image.open(first)) == (1, 4, 4)


@pytest.mark.parametrize(
    ("image", "how", "said"),
    [
        (Image.fromarray(DEEP.astype(np.int32)), dict(suffix="tif"), "has 32 bits per pixel"),
        (Image.fromarray(DEEP.astype(np.float32)), dict(suffix="tif"), "has 32 bits per pixel"),
        (Image.fromarray(np.dstack([DEEP] * 4).astype(np.uint8)), {}, "is transparent in places"),
        (Image.merge("LA", (GREY, GREY)), {}, "is transparent in places"),
        (GREY.convert("P"), dict(transparency=15), "is transparent in places"),
        (GREY, dict(transparency=15), "is transparent in places"),
    ],
)
def test_images_that_would_lose_what_they_show_are_refused(image, how, said, tmp_path):
    with pytest.raises(ConfigError, match=f"z.{how.get('suffix', 'png')} {said}"):
        load(drawn(tmp_path / "mine", image, **how))


def test_colour_among_grey_images_makes_all_coloured(tmp_path):
    data = load(drawn(tmp_path / "one", Image.merge("RGB", (GREY, GREY, GREY.rotate(90)))))
    assert data.shape == (3, 4, 4)
    plain = [image for image in (*data.train_inputs, *data.test_inputs) if (image == image[:1]).all()]
    assert len(plain) == 5


def halves(size, mode="RGB", turned=0):
    """A picture that is white above and black below, and turned by as many quarters as its tag says."""
    pixels = np.zeros((size[1], size[0], 3), np.uint8)
    pixels[: size[1] // 2] = 255
    tags = Image.Exif()
    tags[0x0112] = {0: 1, 1: 6, 2: 3, 3: 8}[turned]
    return Image.fromarray(np.rot90(pixels, turned)).convert(mode), {"exif": tags}


def test_photographs_of_any_size_kind_and_orientation(tmp_path):
    for c, folder in enumerate(("cat", "dog/more/2024")):
        (tmp_path / folder).mkdir(parents=True)
        for k, suffix in enumerate(("jpg", "JPEG", "png", "gif", "webp", "bmp", "tif", "jfif")):
            image, tags = halves((40 + 10 * k, 30 + c), ("RGB", "L", "P")[k % 3] if suffix != "jfif" else "RGB", k % 4)
            image.save(tmp_path / folder / f"{k}.{suffix}", **({"quality": 95} if k < 2 else {}),
                       **(tags if suffix not in ("gif", "bmp") else {}))  # fmt: skip
            if suffix in ("gif", "bmp"):  # which hold no tag
                halves((40, 30))[0].save(tmp_path / folder / f"{k}.{suffix}")
    (tmp_path / "cat" / "Thumbs.db").write_bytes(b"no image")
    for size, expected in ((None, 30), (8, 8)):
        data = load(f"folder:{tmp_path}", image_size=size)
        assert data.shape == (3, expected, expected) and data.class_names == ("cat", "dog")
        assert f"scaled and cut to {expected}x{expected} (--image-size)" in repr(data)
        assert "1 other file left out, such as cat" in repr(data)
        every = torch.cat([data.train_inputs, data.test_inputs]).float()
        assert len(every) == 16
        assert every[:, :, : expected // 2 - 1].min() > 200 and every[:, :, expected // 2 + 1 :].max() < 50
    with pytest.raises(ConfigError, match="must be from 1 to 4096"):
        load(f"folder:{tmp_path}", image_size=0)


@pytest.mark.parametrize(
    ("parts", "tested", "said"),
    [
        (("train", "test"), "test", ""),
        (("train", "val"), "val", ""),
        (("Training", "Testing", "Validation"), "Testing", "Validation left out"),
        (("train",), None, ""),
    ],
)
def test_parts_of_a_folder(parts, tested, said, tmp_path):
    for k, part in enumerate(parts):
        images(tmp_path / part, {"a": 10 + k, "b": 20 + k}, seed=k)
    if tested == "val":
        (tmp_path / "test").mkdir()  # images without classes, as competitions have them
        halves((6, 5))[0].save(tmp_path / "test" / "1.png")
        said = "test left out"
    data = load(f"folder:{tmp_path}")
    k = parts.index(tested) if tested else None
    assert np.bincount(data.test_targets).tolist() == ([10 + k, 20 + k] if tested else [2, 4])
    assert said in repr(data) and data.class_names == ("a", "b")


def test_a_table_of_classes_and_text_features(tmp_path):
    kinds = np.array(["red", "blue", "red"] * 20)
    frame = table(tmp_path / "t.csv", colour=kinds, label=np.array(["x", "y", "z"] * 20))
    data = load(f"table:{tmp_path / 't.csv'}")
    assert data.task == "classification" and data.outputs == 3 and data.shape == (4,)  # a, b, and two colours
    assert len(data.test_targets) == 12 and np.bincount(data.test_targets).tolist() == [4, 4, 4]
    np.testing.assert_allclose(data.train_inputs.mean(dim=0), 0, atol=1e-5)
    np.testing.assert_allclose(data.train_inputs.std(dim=0, correction=0), 1, atol=1e-5)
    test = held_out(pd.factorize(frame["label"], sort=True)[0])
    own = frame["a"].to_numpy(dtype=np.float32)
    expected = (own[test] - own[~test].mean()) / own[~test].std()
    np.testing.assert_allclose(data.test_inputs[:, 0], expected, rtol=1e-4, atol=1e-5)
    other = load(f"table:{tmp_path / 't.csv'},b")
    assert other.outputs == 5


def test_a_table_of_numbers_to_regress_on(tmp_path):
    frame = table(tmp_path / "t.csv", y=np.linspace(-1, 1, 60))
    data = load(f"table:{tmp_path / 't.csv'}")
    assert data.task == "regression" and data.outputs == 1
    assert sorted(data.train_targets.flatten().tolist() + data.test_targets.flatten().tolist()) == pytest.approx(
        sorted(frame["y"])
    )
    ended = call(run, *OPTIONS, "--model", "mlp", "--data", f"table:{tmp_path / 't.csv'}", "--results", tmp_path / "r")
    assert ended.code == 0 and "averaged_r2" in ended.out


def test_a_table_whose_name_has_a_comma(tmp_path):
    table(tmp_path / "a,b.csv", label=np.array(["x", "y", "z"] * 20))
    for name, columns in ((f"table:{tmp_path / 'a,b.csv'}", 3), (f"table:{tmp_path / 'a,b.csv'},b", 5)):
        assert load(name).outputs == columns
        ended = call(run, *OPTIONS, "--model", "logistic", "--data", name, "--results", tmp_path / "runs")
        assert ended.code == 0, ended.err


def test_a_run_of_a_version_that_read_a_table_in_another_way_stays_and_is_not_reused(tmp_path):
    table(tmp_path / "t.csv", y=np.linspace(-1, 1, 60))
    words = (*OPTIONS, "--model", "mlp", "--data", f"table:{tmp_path / 't.csv'}", "--results", tmp_path / "r")
    first = call(run, *words)
    [path] = (tmp_path / "r" / "runs").glob("*.json")
    path.write_text(re.sub(r'("data": ")[0-9a-f]{16}"', r'\g<1>0123456789abcdef"', path.read_text()))
    again = call(run, *words)
    assert first.code == 0 and again.refused and "differently" in again.err and path.exists()


def test_other_files_are_another_run(tmp_path):
    table(tmp_path / "t.csv", y=np.linspace(-1, 1, 60))
    config = RunConfig(dataset=f"table:{tmp_path / 't.csv'}")
    key = config.key
    assert RunConfig(dataset=f"table:{tmp_path / 't.csv'},a").key != key
    table(tmp_path / "t.csv", y=np.linspace(-1, 2, 60))
    assert config.key != key
    images(tmp_path / "mine", {"a": 3, "b": 3})
    before = files_hash(f"folder:{tmp_path / 'mine'}")
    images(tmp_path / "mine" / "more", {"c": 1})
    assert files_hash(f"folder:{tmp_path / 'mine'}") != before


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("folder:{}/none", "is not a folder"),
        ("folder:{}/one", "has images of 1 classes"),
        ("folder:{}/phone", "IMG_1.HEIC is an image of a kind that is not read"),
        ("table:{}/none.csv", "cannot be read"),
        ("table:{}/t.csv,zzz", "has no column 'zzz'"),
        ("table:{}/short.csv", "has 3 rows"),
        ("table:{}/ids.csv", "has a class for nearly every row"),
        ("table:{}/t.parquet", "t.parquet has 1 row of 1 column"),
        ("folder:", "is not a folder"),
        ("table:", "cannot be read"),
    ],
)
def test_files_that_make_no_data_are_one_sentence(name, message, tmp_path):
    images(tmp_path / "one", {"a": 3})
    images(tmp_path / "phone", {"a": 2, "b": 2})
    (tmp_path / "phone" / "b" / "IMG_1.HEIC").write_bytes(b"")
    frame = table(tmp_path / "t.csv", label=["x", "y"] * 30)
    frame.head(3).to_csv(tmp_path / "short.csv", index=False)
    frame.assign(label=[f"id {i}" for i in range(60)]).to_csv(tmp_path / "ids.csv", index=False)
    (tmp_path / "t.parquet").write_bytes(b"none")
    with pytest.raises(ConfigError, match=message) as caught:
        load(name.format(tmp_path))
    assert "\n" not in str(caught.value)
    ended = call(run, *SHORT, "--data", name.format(tmp_path), "--results", tmp_path / "runs")
    assert ended.refused


@pytest.mark.parametrize(("folder", "name"), [("MNIST/raw", "mnist"), ("mnist", "mnist"), ("mine", "folder:{}/mine")])
@pytest.mark.parametrize("form", ["{}-{}-ubyte", "{}-{}-ubyte.gz", "{}-{}.ubyte"])
def test_mnists_files_packed_or_not(folder, name, form, tmp_path, monkeypatch):
    accept_any_images(monkeypatch, tmp_path)
    (tmp_path / folder).mkdir(parents=True)
    draws = np.random.default_rng(0)
    for part, count in (("train", 30), ("t10k", 20)):
        pixels, labels = draws.integers(0, 256, (count, 28, 28)), np.arange(count) % 10
        for what, array in (("images-idx3", pixels), ("labels-idx1", labels)):
            head = bytes([0, 0, 8, array.ndim]) + struct.pack(f">{array.ndim}I", *array.shape)
            content = head + array.astype(np.uint8).tobytes()
            file = f"{part}-{what}-ubyte" if "-ubyte" in form else f"{part}-{what.replace('-idx', '.idx')}-ubyte"
            packed = form.endswith(".gz")
            (tmp_path / folder / (file + ".gz" * packed)).write_bytes(gzip.compress(content) if packed else content)
    data = load(name.format(tmp_path), tmp_path)
    assert data.shape == (1, 28, 28) and len(data.train_targets) == 30 and data.outputs == 10
    assert data.train_targets.tolist() == [*range(10)] * 3
    if folder == "mine":
        assert "whose images are not scaled" in repr(load(name.format(tmp_path), image_size=14))


def test_svhn_in_torchvisions_layout(tmp_path, monkeypatch):
    from scipy.io import savemat
    from torchvision.datasets import SVHN

    accept_any_images(monkeypatch, tmp_path)
    draws, folder, known = np.random.default_rng(0), tmp_path / "SVHN", {}
    folder.mkdir()
    for part, count in (("train", 20), ("test", 10)):
        labels = (np.arange(count) % 10 + 1).astype(np.uint8)[:, None]  # the file numbers the digit 0 as 10
        savemat(folder / f"{part}_32x32.mat", {"X": draws.integers(0, 256, (32, 32, 3, count), np.uint8), "y": labels})
        known[part] = ["", f"{part}_32x32.mat", hashlib.md5((folder / f"{part}_32x32.mat").read_bytes()).hexdigest()]
    monkeypatch.setattr(SVHN, "split_list", known)
    data = load("svhn", tmp_path)
    assert data.shape == (3, 32, 32) and np.bincount(data.train_targets).tolist() == [2] * 10
    (folder / "test_32x32.mat").write_bytes(b"cut")
    with pytest.raises(ConfigError, match="is missing or damaged"):
        load("svhn", tmp_path)
