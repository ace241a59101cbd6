"""Claim under test: compressed gossip reaches at a fraction of the bits what plain gossip and AL-DSGD reach.

What:     CHOCO-SGD with top-k and random-k (1 % and 10 % of the entries), sign, and QSGD (4 and 8 bits beside the
          sign), against D-PSGD and AL-DSGD uncompressed and no exchange; 8 workers on the paper's 53.8 % graph, a
          common start, since CHOCO-SGD would first have to send it; five seeds. Bits are those of the packed rows.
          cpu: Fashion-MNIST, 4,096 training images of its own for each seed, 2,000 test images, a narrow MLP, 8 epochs.
          paper: CIFAR-10, narrow ResNet-50, 200 epochs.
Rates:    a search for each row; for CHOCO-SGD over gamma as well, each at the rate in the middle of the grid.
Command:  python -m experiments.studies.other_methods.compression --data DIR
Hardware: one CPU core; 50 runs of about 3 s.
Expect:   written before the runs. A compressor costs nothing that can be seen where the interval of its mean worker
          less D-PSGD's, paired by seed, holds zero.
"""

from experiments.running.script import script
from experiments.shared.modern_gossip import at_rates, table
from experiments.shared.scales import Entry
from experiments.shared.setups.compression import rows


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: row.config.options.get("compressor") in (None, "sign"))


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
