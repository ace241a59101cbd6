"""Downloads from a server on the loopback address that works, fails, stalls or shows a login page."""

import hashlib
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from torchvision import datasets

from aldsgd import ConfigError, load
from aldsgd.data import downloads, shakespeare
from experiments import all as all_experiments
from experiments import download, main_result, paper_grid
from tests.helpers import public_sets as sets
from tests.helpers.calling import call
from tests.helpers.studies import run_study

FIRST_FILES = {
    "cifar10": "cifar-10-python.tar.gz",
    "cifar100": "cifar-100-python.tar.gz",
    "fashionmnist": "train-images-idx3-ubyte.gz",
    "mnist": "train-images-idx3-ubyte.gz",
    "svhn": "train_32x32.mat",
    "tinyshakespeare": "input.txt",
}


class Handler(BaseHTTPRequestHandler):
    def begin(self, length, code=200):
        self.send_response(code)
        self.send_header("Content-Length", length)
        if code == 429:
            self.send_header("Retry-After", 7)
        self.end_headers()

    def fail_once(self, fault, content):
        if fault == "cut":
            self.begin(len(content))
            self.wfile.write(content[: 2**17])
        elif fault != "closed":
            self.begin(0, fault)

    def do_GET(self):
        server, name = self.server, self.path.rpartition("/")[2]
        server.requests.append(self.path)
        content = b"<html>Please log in</html>" if server.fault == "login page" else server.files.get(name)
        server.tokens.append(self.headers["Authorization"])
        if server.passing:
            self.fail_once(server.passing.pop(0), content)
        elif server.fault == "ranges" and self.headers["Range"]:
            server.ranges.append(start := int(self.headers["Range"].removeprefix("bytes=")[:-1]))
            self.begin(len(content) - start, 206)
            self.wfile.write(content[start:])
        elif server.fault == "silent":
            server.closing.wait()
        elif server.fault == "redirect" and self.path != "/elsewhere":
            self.send_response(302)
            self.send_header("Location", f"http://localhost:{server.server_port}/elsewhere")
            self.end_headers()
        elif server.fault in ("stall", "cut"):
            self.begin(10_000)
            self.wfile.write(bytes(1000))
            server.closing.wait(None if server.fault == "stall" else 0)
        elif content is None or self.path.startswith("/broken/"):
            self.send_error(503)
        else:
            self.begin(len(content))
            self.wfile.write(content)

    def log_message(self, *_):
        pass


@pytest.fixture
def server(monkeypatch):
    """Serve every address from which the project downloads."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.files, server.fault, server.closing = [], {}, None, threading.Event()
        server.tokens, server.passing, server.ranges = [], [], []
        monkeypatch.setattr(downloads, "BACKOFF_SECONDS", 0)
        server.url = url = f"http://127.0.0.1:{server.server_port}"
        for name, value in {"no_proxy": "127.0.0.1,localhost", "HF_ENDPOINT": url, "HF_HUB_OFFLINE": "1"}.items():
            monkeypatch.setenv(name, value)
        for kind in (datasets.CIFAR10, datasets.CIFAR100):
            monkeypatch.setattr(kind, "url", f"{url}/{kind.filename}")
        for kind in (datasets.MNIST, datasets.FashionMNIST):
            monkeypatch.setattr(kind, "mirrors", [f"{url}/broken/", f"{url}/"])
        splits = {split: [f"{url}/{file}", file, md5] for split, (_, file, md5) in datasets.SVHN.split_list.items()}
        monkeypatch.setattr(datasets.SVHN, "split_list", splits)
        monkeypatch.setattr(shakespeare, "URL", f"{url}/input.txt")
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.closing.set()
        server.shutdown()


@pytest.fixture
def fashion(server, monkeypatch, tmp_path):
    """Offer a tiny Fashion-MNIST in the files that torchvision lists."""
    folder = sets.write_binary(
        "fashionmnist", sets.stand_in("fashionmnist", monkeypatch, tmp_path), tmp_path / "served"
    )
    server.files = {path.name: path.read_bytes() for path in folder.iterdir()}
    checksums = [(name, hashlib.md5(content).hexdigest()) for name, content in server.files.items()]
    monkeypatch.setattr(datasets.FashionMNIST, "resources", checksums)


@pytest.mark.parametrize("fault", [None, "stall", "cut", "login page"])
@pytest.mark.parametrize("name", FIRST_FILES)
def test_a_failed_download_names_its_address_and_leaves_no_file(server, monkeypatch, tmp_path, name, fault):
    server.fault = fault
    monkeypatch.setattr(downloads, "STALL_SECONDS", 0.05 if fault == "stall" else 60)
    ended = call(download, "--dataset", name, "--data", tmp_path)
    error = ended.err.splitlines()[-1]
    cause = {None: "503", "stall": "no data for 0.05 s", "cut": "was cut 5 times"}.get(fault, "another file")
    assert ended.code == 2 and f"{server.url}/{FIRST_FILES[name]}" in error and cause in error
    assert f"put it into {tmp_path}" in error and not [path for path in tmp_path.rglob("*") if path.is_file()]


@pytest.mark.parametrize("fault", ["silent", "stall"])
def test_a_stalled_hub_is_named_and_left_for_the_other_source(server, monkeypatch, tmp_path, fault):
    server.fault = fault
    monkeypatch.delenv("HF_HUB_OFFLINE")
    monkeypatch.setattr(downloads, "STALL_SECONDS", 0.05)
    address = f"{server.url}/datasets/uoft-cs/cifar10/resolve/main/plain_text/train-00000-of-00001.parquet"
    with pytest.warns(UserWarning, match=address), pytest.raises(ConfigError, match="cifar-10-python.tar.gz"):
        load("cifar10", tmp_path, download=True)
    assert len(server.requests) == 2


@pytest.mark.parametrize("faults", [[429], [503], ["cut"], ["closed"], ["cut", 502, "closed", 503]], ids=str)
@pytest.mark.parametrize("kind", ["ranges", None])
def test_a_download_survives_passing_faults(server, monkeypatch, faults, kind):
    server.files["file"] = content = random.Random(0).randbytes(300_000)
    server.fault, server.passing, pauses = kind, list(faults), []
    monkeypatch.setattr("urllib3.util.retry.time.sleep", pauses.append)
    assert downloads.receive(f"{server.url}/file") == content
    assert len(server.requests) == len(faults) + 1 and pauses == [7] * (429 in faults)
    assert not (kind and "cut" in faults) or server.ranges == [2**17]


def test_only_the_hub_gets_its_token(server, monkeypatch, tmp_path):
    server.fault = "redirect"
    monkeypatch.delenv("HF_HUB_OFFLINE")
    monkeypatch.setenv("HF_TOKEN", "made-up\n")
    with pytest.warns(UserWarning, match="503"), pytest.raises(ConfigError):
        load("cifar10", tmp_path, download=True)
    assert server.tokens[0] == "Bearer made-up" and set(server.tokens[1:]) == {None}


def test_no_file_exists_during_a_transfer_that_a_kill_would_leave(server, monkeypatch, tmp_path):
    files = []
    monkeypatch.setattr(Handler, "end_headers", lambda self: files.extend(filter(Path.is_file, tmp_path.rglob("*"))))
    monkeypatch.delenv("HF_HUB_OFFLINE")
    with pytest.warns(UserWarning), pytest.raises(ConfigError):
        load("cifar10", tmp_path, download=True)
    assert len(set(server.requests)) == 2 and files == []


def test_the_command_fetches_each_dataset_once_and_goes_on_after_a_failure(server, fashion, monkeypatch, tmp_path):
    server.files["input.txt"] = text = b"to be or not to be\n" * 200
    monkeypatch.setattr(shakespeare, "SHA256", hashlib.sha256(text).hexdigest())
    words = "--data", tmp_path / "data", "--dataset", "fashionmnist", "tinyshakespeare"
    ended = call(download, *words[:3], "svhn", *words[3:])
    assert ended.code == 2 and "train_32x32.mat" in ended.err.splitlines()[-1]
    assert "fashionmnist is ready: 50 training and 10 test samples" in ended.out and ended.out.count("is ready") == 2
    server.requests.clear()
    assert call(download, *words).code == 0 and server.requests == []


def test_jobs_that_start_together_download_once(server, fashion, tmp_path):
    with ThreadPoolExecutor(3) as jobs:
        found = list(jobs.map(lambda _: load("fashionmnist", tmp_path / "data", download=True), range(3)))
    assert [len(data.train_targets) for data in found] == [50] * 3
    assert len([path for path in server.requests if "broken" not in path]) == len(server.files)


def test_files_that_were_brought_by_hand_need_no_network(server, fashion, tmp_path):
    assert call(download, "--data", tmp_path / "served", "--dataset", "fashionmnist").code == 0 and not server.requests


@pytest.mark.parametrize(
    ("start", "script", "options"),
    [
        (run_study, main_result, "--list"),
        (run_study, main_result, "--show"),
        (run_study, main_result, ""),
        (call, paper_grid, "--list --only main_result"),
        (call, all_experiments, "--list --only paper_convergence"),
    ],
)
@pytest.mark.long
def test_a_command_that_trains_nothing_names_the_one_that_downloads(
    server, monkeypatch, tmp_path, start, script, options
):
    monkeypatch.chdir(tmp_path)
    ended = start(script, "--preset", "mid", "--seeds", "0", "--download", "--data", "my data", *options.split())
    assert "python -m experiments.download --dataset cifar10 --data 'my data'" in ended.out, ended.err
    assert ended.code == 0 and "nothing is downloaded" in ended.out and not server.requests
