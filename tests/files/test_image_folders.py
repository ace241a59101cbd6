"""Folders of images that were once misread without a word: each reads right, or a sentence says why not."""

import struct
import zlib

import numpy as np
import pytest
from PIL import Image, TiffImagePlugin, TiffTags

from aldsgd import ConfigError, load
from aldsgd.files.images import pictures as decoded


def pictures(folder, classes, largest=255, count=3):
    for k, name in enumerate(classes):
        (folder / name).mkdir(parents=True)
        for i in range(count):
            pixels = np.linspace(0, largest, 64).reshape(8, 8) / (1 + k + i)
            Image.fromarray(pixels.astype(np.uint16 if largest > 255 else np.uint8)).save(folder / name / f"{i}.png")


@pytest.mark.parametrize("bits", [10, 12, 16])
def test_images_by_the_bits_that_they_use(bits, tmp_path):
    pictures(tmp_path / "p", ("day", "night"), 2**bits - 1)
    data = load(f"folder:{tmp_path / 'p'}")
    assert data.bits == bits and max(data.train_inputs.max(), data.test_inputs.max()) == 255
    assert decoded(tmp_path / "p" / "day" / "2.png", (1, 8, 8), bits).max() == 85


def png(pixels):
    """A PNG in colour with 16 bits, which Pillow does not write."""

    def chunk(name, content):
        return struct.pack(">I", len(content)) + name + content + struct.pack(">I", zlib.crc32(name + content))

    rows = b"".join(b"\0" + row.astype(">u2").tobytes() for row in pixels)
    head = struct.pack(">IIBBBBB", *pixels.shape[1::-1], 16, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


def tiff(pixels):
    """A TIFF in colour with 16 bits and one strip per row, which Pillow reads as several tiles."""
    height, width, _ = pixels.shape
    row_bytes = 6 * width
    rows = pixels.astype("<u2").tobytes()
    strips = np.array([8 + row_bytes * np.arange(height), [row_bytes] * height], dtype="<u4").tobytes()
    strips_start = 8 + len(rows)
    tags = [  # (tag, number of values, the value or the offset of the values)
        (TiffImagePlugin.IMAGEWIDTH, 1, width),
        (TiffImagePlugin.IMAGELENGTH, 1, height),
        (TiffImagePlugin.BITSPERSAMPLE, 1, 16),
        (TiffImagePlugin.PHOTOMETRIC_INTERPRETATION, 1, 2),
        (TiffImagePlugin.STRIPOFFSETS, height, strips_start),
        (TiffImagePlugin.SAMPLESPERPIXEL, 1, 3),
        (TiffImagePlugin.ROWSPERSTRIP, 1, 1),
        (TiffImagePlugin.STRIPBYTECOUNTS, height, strips_start + 4 * height),
    ]
    head = b"II" + struct.pack("<HI", 42, strips_start + len(strips))
    entries = b"".join(struct.pack("<HHII", tag, TiffTags.LONG, count, value) for tag, count, value in tags)
    return head + rows + strips + struct.pack("<H", len(tags)) + entries + struct.pack("<I", 0)


@pytest.mark.parametrize(("suffix", "encode"), [("png", png), ("tif", tiff)], ids=["png", "tiff"])
@pytest.mark.parametrize("bits", [12, 16])
def test_colour_by_the_bits_that_it_uses(bits, suffix, encode, tmp_path):
    values = np.arange(8 * 8 * 3).reshape(8, 8, 3) * (2**bits // 192)
    for name in ("day", "night"):
        (tmp_path / name).mkdir()
        for i in range(3):
            (tmp_path / name / f"{i}.{suffix}").write_bytes(encode(values // (1 + i)))
    data = load(f"folder:{tmp_path}")
    assert data.bits == bits and data.shape == (3, 8, 8)
    np.testing.assert_array_equal(
        decoded(tmp_path / "day" / f"1.{suffix}", (3, 8, 8), bits)[0].transpose(1, 2, 0), values // 2 >> bits - 8
    )


@pytest.mark.parametrize("names", [("training_set", "test_set"), ("seg_train/seg_train", "seg_test/seg_test")])
def test_usual_names_of_parts(names, tmp_path):
    for name, count in zip(names, (6, 2), strict=True):
        pictures(tmp_path / name, ("cats", "dogs"), count=count)
    data = load(f"folder:{tmp_path}")
    assert data.class_names == ("cats", "dogs") and (len(data.train_inputs), len(data.test_inputs)) == (12, 4)


def test_no_class_is_left_out_for_its_name(tmp_path):
    pictures(tmp_path, ("train", "test", "bus", "_other"))
    assert load(f"folder:{tmp_path}").class_names == ("_other", "bus", "test", "train")


def test_parts_without_classes_are_refused(tmp_path):
    pictures(tmp_path, ("train", "test"))
    with pytest.raises(ConfigError, match="test and train in .* hold images without a class"):
        load(f"folder:{tmp_path}")


def test_masks_are_no_images_of_a_class(tmp_path):
    pictures(tmp_path / "parts", ("images", "masks"))
    with pytest.raises(ConfigError, match="images and masks in .* hold images without a class"):
        load(f"folder:{tmp_path / 'parts'}")
    pictures(tmp_path / "faces", ("mask", "no_mask"))
    assert load(f"folder:{tmp_path / 'faces'}").class_names == ("mask", "no_mask")
    image = next((tmp_path / "faces" / "mask").iterdir())
    image.with_stem(f"{image.stem}_mask_1").write_bytes(image.read_bytes())
    with pytest.raises(ConfigError, match="_mask_1.* is a mask of the image beside it"):
        load(f"folder:{tmp_path / 'faces'}")


def test_an_image_of_several_pages_gives_its_first(tmp_path):
    pictures(tmp_path, ("day", "night"))
    pages = [Image.new("L", (8, 8), light) for light in (40, 80, 120)]
    pages[0].save(tmp_path / "day" / "stack.tif", save_all=True, append_images=pages[1:])
    assert (decoded(tmp_path / "day" / "stack.tif", (1, 8, 8)) == 40).all()


def test_a_folder_of_later_images_is_read_as_one_of_training(tmp_path):
    pictures(tmp_path, ("new", "new/.hidden"))
    (tmp_path / "new" / "._0.png").write_bytes(b"of a Mac")
    assert len(decoded(tmp_path / "new", (1, 8, 8))) == 3
    (tmp_path / "new" / "3.heic").write_bytes(b"")
    with pytest.raises(ConfigError, match="3.heic is an image of a kind that is not read"):
        decoded(tmp_path / "new", (1, 8, 8))


def test_copies_of_an_image_stay_on_one_side(tmp_path):
    draws = np.random.default_rng(0)
    for name in ("day", "night"):
        (tmp_path / name).mkdir()
        for i, pixels in enumerate([*draws.integers(0, 256, (5, 4, 4), dtype=np.uint8)] * 3):
            Image.fromarray(pixels).save(tmp_path / name / f"{i}.png")
    data = load(f"folder:{tmp_path}")
    trained, tested = ({part.numpy().tobytes() for part in parts} for parts in (data.train_inputs, data.test_inputs))
    assert (len(trained), len(tested), len(trained | tested), len(data.test_inputs)) == (8, 2, 10, 6)
