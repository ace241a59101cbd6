"""A public data set is the same in every layout, order and place; an incomplete or swapped copy is an error."""

import os
import pickle
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest
from torchvision import datasets as torchvision_datasets

from aldsgd.data import hub
from aldsgd.data.catalogue import DATASETS
from aldsgd.data.datasets import content_hash, load
from aldsgd.data.sample_order import reference_of
from aldsgd.support.errors import ConfigError
from tests.helpers import public_sets as sets
from tests.helpers.permissions import as_ordinary_user

NAMES = ("cifar10", "cifar100", "fashionmnist")


@pytest.fixture(autouse=True)
def own_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path / "cache"))


@pytest.fixture
def cifar(tmp_path, monkeypatch):
    return sets.stand_in("cifar10", monkeypatch, tmp_path)


@pytest.fixture
def root(tmp_path_factory):
    """A data folder whose path does not name a data set."""
    return tmp_path_factory.mktemp("folder") / "data"


def assert_equal(data, arrays):
    """The arrays are the samples in their recorded order."""
    for part, inputs, targets in zip(("train", "test"), arrays[::2], arrays[1::2], strict=True):
        np.testing.assert_array_equal(getattr(data, f"{part}_inputs")[data.recorded_order(part)], inputs)
        np.testing.assert_array_equal(getattr(data, f"{part}_targets")[data.recorded_order(part)], targets)


def error_of(name, root, **options):
    with pytest.raises(ConfigError) as caught:
        load(name, root, **options)
    assert "\n" not in str(caught.value)
    return str(caught.value)


@pytest.mark.long
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("write", sets.WRITERS)
@pytest.mark.parametrize("name", NAMES)
def test_every_layout_in_every_place_gives_the_standard_order(name, write, root, tmp_path, monkeypatch):
    arrays = sets.stand_in(name, monkeypatch, tmp_path)
    path = write(name, sets.shuffled(arrays), root / "downloads" / "vision")
    for given in (root, root / "downloads" / "vision", path):
        data = load(name, given)
        assert_equal(data, arrays)
        assert data.class_names == tuple(sets.class_names(name))


@pytest.mark.parametrize("name", NAMES)
def test_the_shipped_orders_are_permutations(name):
    reference, source = reference_of(name), DATASETS[name]
    assert len(reference.class_names) == source.classes
    for permutation, size in zip(reference.permutations, source.sizes, strict=True):
        np.testing.assert_array_equal(np.sort(permutation), np.arange(size))


@pytest.mark.long
@pytest.mark.skipif(not os.environ.get("ALDSGD_DATA"), reason="needs the real data sets in $ALDSGD_DATA")
@pytest.mark.parametrize(
    ("name", "recorded"),
    [("cifar10", "42bcd10c3bee5bd0"), ("cifar100", "618503cf26d0d6a0"), ("fashionmnist", "023af56f2df4044c")],
)
def test_real_data_has_the_order_of_the_recorded_runs(name, recorded, root):
    try:
        data = load(name)
    except ConfigError as error:
        pytest.skip(str(error))
    arrays = [part.numpy() for part in (data.train_inputs, data.train_targets, data.test_inputs, data.test_targets)]
    sets.write_python(name, sets.shuffled(arrays), root)
    assert content_hash(data) == content_hash(load(name, root)) == recorded


@pytest.mark.parametrize("names", [[*"jihgfedcba"], [str(i) for i in range(1, 11)], [str(i) for i in range(10)]])
def test_class_folders_are_numbered_by_their_images(cifar, root, names):
    sets.write_folders("cifar10", cifar, root, names, splits=("Training", "val"))
    assert_equal(load("cifar10", root), cifar)


def test_file_order_makes_the_order_of_the_files_the_recorded_one(cifar, root):
    sets.write_python("cifar10", sets.shuffled(cifar), root)
    assert_equal(load("cifar10", root, file_order=True), sets.shuffled(cifar))


def test_the_right_set_is_found_among_others(root, tmp_path, monkeypatch):
    arrays = {name: sets.stand_in(name, monkeypatch, tmp_path) for name in NAMES}
    for name in NAMES:
        repository = DATASETS[name].repository
        snapshot = root / ".cache/huggingface/hub" / f"datasets--{repository[0].replace('/', '--')}/snapshots/0b27"
        sets.write_parquet(name, sets.shuffled(arrays[name]), snapshot)
    other = [255 - array if array.ndim > 1 else array for array in arrays["cifar10"]]
    sets.write_folders("cifar10", other, root).rename(root / "cifar10_inverted")
    (root / "circle").symlink_to(root)
    for name in NAMES:
        assert_equal(load(name, root), arrays[name])
    assert "no mnist data" in error_of("mnist", root)


@pytest.mark.parametrize("write", sets.WRITERS)
def test_incomplete_and_swapped_splits_are_errors_with_counts(cifar, root, write):
    write("cifar10", [cifar[0][:40], cifar[1][:40], *cifar[2:]], root / "short")
    assert "40 training and 10 test images instead of 50 and 10" in error_of("cifar10", root / "short")
    write("cifar10", [*cifar[2:], *cifar[:2]], root / "swapped")
    message = error_of("cifar10", root / "swapped")
    assert "10 training and 50 test images" in message and "sets are swapped" in message


def test_a_missing_batch_is_named_with_the_counts(cifar, root):
    (sets.write_python("cifar10", cifar, root) / "data_batch_3").unlink()
    assert "data_batch_3 is missing, which leaves 40 training and 10 test images" in error_of("cifar10", root)


def test_swapped_classes_and_altered_images_are_errors(cifar, root):
    names = sets.class_names("cifar10")
    sets.write_folders("cifar10", cifar, root / "renamed", [names[1], names[0], *names[2:]])
    assert "2 of the 10 classes of its train set" in error_of("cifar10", root / "renamed")
    sets.write_binary("cifar10", [cifar[0], np.sort(cifar[1]), cifar[2], cifar[3][::-1]], root / "mixed")
    assert "10 of the 10 classes" in error_of("cifar10", root / "mixed")
    sets.write_binary("cifar10", [cifar[0], np.where(np.arange(50) == 0, 1, cifar[1]), *cifar[2:]], root / "uneven")
    assert "4 to 6 images per class" in error_of("cifar10", root / "uneven")
    cifar[2][3, 0, 0, 0] ^= 1
    sets.write_python("cifar10", cifar, root / "altered")
    assert "1 of the 10 classes of its test set" in error_of("cifar10", root / "altered")


def test_fashion_mnist_does_not_pass_for_mnist(root, tmp_path, monkeypatch):
    arrays = sets.stand_in("fashionmnist", monkeypatch, tmp_path)
    monkeypatch.setitem(DATASETS, "mnist", DATASETS["fashionmnist"])
    sets.write_python("fashionmnist", arrays, root)
    assert "contains Fashion-MNIST" in error_of("mnist", root)


def test_other_images_under_the_name_are_used_with_a_warning(cifar, root):
    other = [255 - array if array.ndim > 1 else array for array in cifar]
    sets.write_python("cifar10", other, root)
    with pytest.warns(UserWarning, match="not the original images"):
        assert_equal(load("cifar10", root), other)


@pytest.mark.parametrize("write", sets.WRITERS[:-1])
def test_a_truncated_file_is_named(cifar, root, write):
    path = write("cifar10", cifar, root)
    file = path if path.is_file() else max(path.iterdir())
    file.write_bytes(file.read_bytes()[: file.stat().st_size // 2 + 1])
    if file.name == "archive.zip":  # only a zip's name can still say what it was
        file = file.rename(root / "cifar10.zip")
    assert str(file) in error_of("cifar10", root)


def test_a_whole_archive_replaces_a_half_unpacked_folder(cifar, root):
    sets.write_tar("cifar10", cifar, root)
    (sets.write_python("cifar10", cifar, root) / "test_batch").unlink()
    with pytest.warns(UserWarning, match="test_batch is missing"):
        assert_equal(load("cifar10", root), cifar)


def python2_pickle(images, labels):
    """Pickle a batch as Python 2 wrote the original files: byte strings throughout, and NumPy's old module names."""

    def string(value):
        return b"T" + len(value).to_bytes(4, "little") + value

    def integer(value):
        return b"J" + int(value).to_bytes(4, "little", signed=True)

    dtype = b"cnumpy\ndtype\n" + string(b"u1") + integer(0) + integer(1) + b"\x87R"
    dtype += b"(" + integer(3) + string(b"|") + b"NNN" + integer(-1) + integer(-1) + integer(0) + b"tb"
    array = b"cnumpy.core.multiarray\n_reconstruct\ncnumpy\nndarray\n" + integer(0) + b"\x85" + string(b"b") + b"\x87R"
    array += b"(" + integer(1) + integer(len(images)) + integer(3072) + b"\x86" + dtype + b"\x89"
    array += string(images.tobytes()) + b"tb"
    return b"\x80\x02}(" + string(b"data") + array + string(b"labels") + b"](" + b"".join(map(integer, labels)) + b"eu."


def test_batches_of_python_2_are_read(cifar, root):
    (sets.write_python("cifar10", cifar, root) / "test_batch").write_bytes(python2_pickle(*cifar[2:]))
    assert_equal(load("cifar10", root), cifar)


def test_a_batch_file_cannot_run_code(cifar, root):
    class Touch:
        def __reduce__(self):
            return Path.touch, (root / "touched",)

    (sets.write_python("cifar10", cifar, root) / "test_batch").write_bytes(pickle.dumps(Touch()))
    assert "not part of an array" in error_of("cifar10", root)
    assert not (root / "touched").exists()


@pytest.mark.parametrize("hidden", ["", "cifar10/train", "cifar10/train/class_03"])
def test_a_folder_that_may_not_be_read_is_reported_as_such(cifar, root, hidden):
    sets.write_folders("cifar10", cifar, root)
    (root / hidden).chmod(0)
    with as_ordinary_user():
        assert "Permission denied" in error_of("cifar10", root)
        if hidden:
            assert "Permission denied" in error_of(f"folder:{root / 'cifar10'}", None)
    (root / hidden).chmod(0o755)


class Server:
    """A local stand-in for both the Hugging Face hub and torchvision's source."""

    def __init__(self, folder):
        self.folder, self.requests = folder, []
        server = self

        class Handler(SimpleHTTPRequestHandler):
            def log_request(self, *_):
                server.requests += [self.path] * (self.command == "GET")

            def log_message(self, *_):
                pass

        self.http = ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=folder))
        self.url = f"http://127.0.0.1:{self.http.server_port}"

    def offer_on_hub(self, arrays):
        return sets.write_parquet("cifar10", arrays, self.folder / "datasets/uoft-cs/cifar10/resolve/main")

    def offer_archive(self, arrays, monkeypatch):
        """Serve the archive, and make torchvision expect the checksums of its files."""
        from torchvision.datasets.utils import calculate_md5

        cifar10 = torchvision_datasets.CIFAR10
        folder = sets.write_python("cifar10", arrays, self.folder)
        (folder / "batches.meta").write_bytes(pickle.dumps({"label_names": sets.class_names("cifar10")}))
        archive = shutil.make_archive(self.folder / "cifar-10-python", "gztar", self.folder, folder.name)
        monkeypatch.setattr(cifar10, "tgz_md5", calculate_md5(archive))
        monkeypatch.setattr(cifar10, "meta", cifar10.meta | {"md5": calculate_md5(folder / "batches.meta")})
        for files in ("train_list", "test_list"):
            checksums = [[file, calculate_md5(folder / file)] for file, _ in getattr(cifar10, files)]
            monkeypatch.setattr(cifar10, files, checksums)


@pytest.fixture
def server(tmp_path, monkeypatch):
    (tmp_path / "served").mkdir()
    server = Server(tmp_path / "served")
    threading.Thread(target=partial(server.http.serve_forever, 0.01), daemon=True).start()
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.delenv("HF_HUB_OFFLINE", raising=False)
    monkeypatch.setenv("HF_ENDPOINT", server.url)
    monkeypatch.setattr(torchvision_datasets.CIFAR10, "url", f"{server.url}/cifar-10-python.tar.gz")
    yield server
    server.http.shutdown()
    server.http.server_close()


def test_several_jobs_download_once_from_the_hub(cifar, root, server):
    server.offer_on_hub(sets.shuffled(cifar))
    with ThreadPoolExecutor(3) as jobs:
        for data in jobs.map(lambda _: load("cifar10", root, download=True), range(3)):
            assert_equal(data, cifar)
    assert len(server.requests) == 2
    assert [path.name for path in root.iterdir() if path.is_dir()] == ["cifar10-parquet"]


@pytest.mark.parametrize("fault", ["absent", "other images", "incomplete", "an error page"])
def test_a_bad_download_is_discarded_for_the_original_source(cifar, root, server, monkeypatch, fault):
    if fault == "other images":
        server.offer_on_hub([255 - array if array.ndim > 1 else array for array in cifar])
    elif fault == "incomplete":
        server.offer_on_hub([cifar[0][:40], cifar[1][:40], *cifar[2:]])
    elif fault == "an error page":
        (server.offer_on_hub(cifar) / hub.FILES[1]).write_text("<html>Please log in</html>")
    with pytest.warns(UserWarning, match=f"{server.url}.*trying torchvision"):
        assert "could not fetch" in error_of("cifar10", root, download=True)
    assert not [path for path in root.iterdir() if path.is_dir()]

    server.offer_archive(sets.shuffled(cifar), monkeypatch)
    with pytest.warns(UserWarning, match="trying torchvision"):
        assert_equal(load("cifar10", root, download=True), cifar)


def test_another_users_lock_does_not_stop_a_download(cifar, root, server, monkeypatch):
    server.offer_on_hub(cifar)
    monkeypatch.setattr("aldsgd.records.sharing.STALE_SECONDS", 0.1)
    (root / ".CIFAR10.downloading").mkdir(0o555, parents=True)  # left by a job that was killed
    with as_ordinary_user():
        for _ in range(2):
            assert_equal(load("cifar10", root, download=True), cifar)
    assert len(server.requests) == 2
