"""The runs of the study ``compression``, before ``field_rates`` has chosen their learning rates."""

from collections.abc import Iterator
from typing import Any

from experiments.running.configuration import RunConfig
from experiments.shared.modern_gossip import Row
from experiments.shared.scales import method

COMPRESSED: dict[str, dict[str, Any]] = {
    "top-k 1 %": {"compressor": "topk", "share": 0.01},
    "top-k 10 %": {"compressor": "topk", "share": 0.1},
    "random-k 1 %": {"compressor": "randomk", "share": 0.01},
    "random-k 10 %": {"compressor": "randomk", "share": 0.1},
    "sign": {"compressor": "sign"},
    "QSGD 4 bits": {"compressor": "qsgd", "bits": 4},
    "QSGD 8 bits": {"compressor": "qsgd", "bits": 8},
}
PLAIN = ("no exchange", "D-PSGD", "AL-DSGD on D-PSGD")


def rows(base: RunConfig) -> Iterator[Row]:
    """Methods that send models as they are, then CHOCO-SGD with each compressor."""
    base = base.but(start="same")
    for label in PLAIN:
        yield Row(label, method(base, label), "one graph", f"compression, {label}")
    for name, changes in COMPRESSED.items():
        yield Row(
            f"CHOCO-SGD, {name}",
            method(base, "CHOCO-SGD").but(weights="equal", **changes),
            "one graph",
            f"compression, CHOCO-SGD, {name}",
        )
