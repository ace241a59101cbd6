"""Does compressed gossip reach the accuracy of D-PSGD and AL-DSGD with a fraction of the bits?

    python -m experiments.studies.other_methods.compression --data DIR

CHOCO-SGD runs with top-k and random-k (1 % and 10 % of the entries), sign compression, and QSGD (4
or 8 bits plus the sign). It is compared with uncompressed D-PSGD and AL-DSGD, and with no
communication. Bits are counted on the packed messages. There are 8 workers on the paper's 53.8 %
graph, with five seeds. All workers start from the same model, which CHOCO-SGD would otherwise have
to send first.

Each method's learning rate is tuned. For CHOCO-SGD, gamma is also tuned, at the middle learning
rate of the grid. Preset cpu trains a narrow MLP on Fashion-MNIST for 8 epochs, with 4,096 training
images drawn per seed and 2,000 test images. Preset paper trains the narrow ResNet-50 on CIFAR-10
for 200 epochs.

Pre-registered rule: a compressor has no measurable cost if the confidence interval of its mean
worker accuracy minus D-PSGD's, paired by seed, contains zero.

Cost: one CPU core; 50 runs of about 3 s.
"""

from collections.abc import Iterator
from typing import Any

from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import Entry, method
from experiments.studies.common.modern_gossip import Row, at_rates
from experiments.studies.common.modern_gossip_table import table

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


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: row.config.options.get("compressor") in (None, "sign"))


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
