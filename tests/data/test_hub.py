"""Downloads from a local server that answers as the hub does."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from aldsgd import ConfigError
from aldsgd.data import hub

CONTENT = bytes(range(256)) * 40


class Handler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_response(200)
        for header in {"Content-Length": len(CONTENT), "ETag": '"1"', "X-Repo-Commit": "0" * 40}.items():
            self.send_header(*header)
        self.end_headers()

    def do_GET(self):
        part = self.path.rpartition("/")[2].partition("-")[0]
        self.server.requests.append(part)
        self.server.token = self.headers["Authorization"]
        if part == self.server.forbidden:
            return self.send_error(403)
        self.do_HEAD()
        self.wfile.write(CONTENT)

    def log_message(self, *_):
        pass


@pytest.fixture
def server(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.forbidden = [], None
        monkeypatch.setenv("HF_ENDPOINT", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setenv("HF_TOKEN", "made-up")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        monkeypatch.setattr("huggingface_hub.constants.HF_HUB_DISABLE_TELEMETRY", True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def download(root):
    folder = hub.download("cifar10", root, lambda _: None)
    assert [path.read_bytes() for path in folder.iterdir()] == [CONTENT] * 2 and list(root.iterdir()) == [folder]


def test_a_download_sends_the_token_and_leaves_only_the_files(server, tmp_path):
    download(tmp_path)
    assert server.requests == ["train", "test"] and server.token == "Bearer made-up"


def test_the_next_call_keeps_the_complete_file_of_a_failed_download(server, tmp_path):
    server.forbidden = "test"
    with pytest.raises(ConfigError, match="403"):
        download(tmp_path)
    server.requests, server.forbidden = [], None
    download(tmp_path)
    assert server.requests == ["test"]
