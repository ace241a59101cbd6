"""Downloads from a local server that fails in the ways in which the hub does."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from aldsgd import ConfigError
from aldsgd.data import hub

CONTENT = bytes(range(256)) * 40


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        part = self.path.rpartition("/")[2].partition("-")[0]
        start = int(self.headers.get("Range", "bytes=0-")[6:-1])
        self.server.requests.append((part, start))
        self.server.token = self.headers["Authorization"]
        fault = self.server.faults.pop(0) if part == "test" and self.server.faults else None
        if isinstance(fault, int):
            return self.send_error(fault)
        start = 0 if fault == "no ranges" else start
        self.send_response(206 if start else 200)
        self.send_header("Content-Length", len(CONTENT) - start)
        if start:
            self.send_header("Content-Range", f"bytes {start}-{len(CONTENT) - 1}/{len(CONTENT)}")
        self.end_headers()
        self.wfile.write(CONTENT[start : start + 2000 if fault == "drop" else None])

    def log_message(self, *_):
        pass


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.DOWNLOAD_CHUNK_SIZE", 1000)
    monkeypatch.setattr("time.sleep", lambda _: None)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.faults = [], []
        monkeypatch.setenv("HF_ENDPOINT", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setenv("HF_TOKEN", "made-up")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def download(root):
    folder = hub.download("cifar10", root, lambda _: None)
    assert [path.read_bytes() for path in folder.iterdir()] == [CONTENT] * 2 and list(root.iterdir()) == [folder]


@pytest.mark.parametrize("faults", [["drop", 429], [429, 503, "drop"], ["drop", "no ranges"], ["drop", 416]])
def test_a_download_survives_without_fetching_a_finished_file_again(server, tmp_path, faults):
    server.faults += faults
    download(tmp_path)
    assert server.requests.count(("train", 0)) == 1 and ("test", 2000) in server.requests
    assert not server.faults and server.token == "Bearer made-up"


def test_the_next_call_continues_a_failed_download(server, tmp_path):
    server.faults += ["drop", 403]
    with pytest.raises(ConfigError, match="403"):
        download(tmp_path)
    server.requests.clear()
    download(tmp_path)
    assert server.requests == [("test", 2000)]


def test_an_oversized_file_is_rejected(server, tmp_path, monkeypatch):
    monkeypatch.setattr(hub, "MAX_FILE_BYTES", 5000)
    with pytest.raises(ConfigError, match="larger than any"):
        download(tmp_path)
    assert not list(tmp_path.iterdir())


def test_a_library_without_the_unexported_function_is_an_ordinary_failure(server, tmp_path, monkeypatch):
    """After a ConfigError, the data set comes from torchvision's source."""
    monkeypatch.delattr("huggingface_hub.file_download.http_get")
    with pytest.raises(ConfigError, match="http_get"):
        download(tmp_path)
    assert not list(tmp_path.iterdir())
