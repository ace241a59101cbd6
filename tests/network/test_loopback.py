"""A job on one machine cannot be reached from another."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import json, psutil
from aldsgd.network.world import join

for _ in range(2):  # a script may train several runs
    with join(timeout=120) as world:
        own = [each.laddr.ip for each in psutil.Process().net_connections() if each.status == "LISTEN"]
        found = world.everyone(own)
print(json.dumps(found))
"""


@pytest.mark.long
def test_the_store_and_gloo_listen_on_the_loopback_address_only():
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    job = {name: value for name, value in os.environ.items() if not name.endswith("_SOCKET_IFNAME")}
    job |= {"OMPI_COMM_WORLD_SIZE": "2", "OMPI_COMM_WORLD_LOCAL_SIZE": "2"}
    job |= {"MASTER_ADDR": socket.gethostname(), "MASTER_PORT": str(port)}  # as many batch files export it
    ranks = [
        subprocess.Popen(
            [sys.executable, "-c", PROGRAM],
            cwd=Path(__file__).parents[2],
            env=job | {"OMPI_COMM_WORLD_RANK": rank, "OMPI_COMM_WORLD_LOCAL_RANK": rank},
            stdout=subprocess.PIPE,
        )
        for rank in "01"
    ]
    printed = [rank.communicate()[0] for rank in ranks]
    first, second = json.loads(printed[0])
    assert len(first) > len(second) > 0 and {*first, *second} == {"127.0.0.1"}  # rank 0 also has the store
