"""Hosts of this machine's own have links of the speed that was set, and the table holds what was measured beside the
model."""

import os
import shutil
import socket
import subprocess
import sys

import pandas as pd
import pytest

from aldsgd.support.errors import ConfigError
from experiments.report.tables import real_links as real_links_tables
from experiments.shared.setups import real_links as real_links_setup
from experiments.tools.bench.hosts import hosts

#: Sends two megabytes from host 0 to host 1, which prints how long they took.
TALK = """
import socket, sys, time
if len(sys.argv) == 2:
    server = socket.create_server((sys.argv[1], 29500))
    print("ready", flush=True)
    peer, started, left = server.accept()[0], time.perf_counter(), 2_000_000
    while left:
        left -= len(peer.recv(65536))
    print(time.perf_counter() - started)
else:
    socket.create_connection((sys.argv[1], 29500)).sendall(bytes(2_000_000))
"""


def test_a_link_is_as_fast_as_it_was_set():
    if sys.platform != "linux" or os.geteuid() != 0 or not (shutil.which("ip") and shutil.which("tc")):
        with pytest.raises(ConfigError, match="need Linux, root and the commands ip and tc"), hosts(2):
            pass
        return
    with hosts(2) as made:
        made.limit(0, 100)
        words = ["ip", "netns", "exec", made.names[1], sys.executable, "-c", TALK, made.address(1)]
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as hearing:
            assert hearing.stdout.readline() == "ready\n"
            with made.on(0):
                subprocess.run([sys.executable, "-c", TALK, made.address(1), "send"], check=True)
            assert 0.1 < float(hearing.stdout.read()) < 2  # 0.16 s by arithmetic
        with made.on(1):
            server = socket.create_server((made.address(1), 29501))
        with made.on(0), server:
            made.connect(1, False)
            with pytest.raises(OSError):
                socket.create_connection((made.address(1), 29501), timeout=0.2)
            made.connect(1, True)
            socket.create_connection((made.address(1), 29501), timeout=20).close()
    listed = subprocess.run(["ip", "netns", "list"], capture_output=True, text=True).stdout
    assert not any(name in listed for name in made.names)


def test_the_table_holds_measured_seconds_beside_modelled_ones(tmp_path):
    size, step = 250_000, 0.05  # a megabyte, which a link of 10 Mb/s carries in 0.8 s
    rows = [
        {"links": "10 Mb/s", "part": 0, "method": method, "seconds": seconds + k / 100, "parameters": size}
        for method, seconds in {"no exchange": step, "D-PSGD": 1.8}.items()
        for k in (-1, 0, 1)
    ]
    (tmp_path / "bench").mkdir()
    pd.DataFrame(rows).to_csv(tmp_path / real_links_setup.CSV, index=False)
    _, found = real_links_tables.table(tmp_path).rows.iloc
    modelled = step + 2 * (0.8 + real_links_setup.LATENCY)  # to one neighbour of the ring after the other
    assert found["modelled"].value == pytest.approx(modelled)
    assert found["measured / modelled"].value == pytest.approx(1.8 / modelled)
    with pytest.raises(ConfigError, match="measure with python -m experiments.tools.real_links"):
        real_links_tables.table(tmp_path / "other")
