"""Train eight methods on the bundled digit images and compare them. Takes about a minute on two CPU cores.

    python -m experiments.quickstart

The methods are: no communication, D-PSGD, D-PSGD with the schedule of the authors' code, MATCHA,
all-reduce, AL-DSGD on D-PSGD, AL-DSGD on MATCHA, and AL-DSGD with three rotating graphs. Each
trains 8 workers on the paper's 53.8 % graph (7 edges), with five seeds.

You should see that the workers reach consensus under D-PSGD but not under the authors' schedule,
and that MATCHA sends about half the bytes. The task is too easy to rank the methods by accuracy:
their confidence intervals overlap.
"""

from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import GRAPH, PLAIN, SEEDS, Entry, method

#: Not one of ``experiments.all``.
APART = True
EPOCHS = {"smoke": 2, "cpu": 30, "paper": 30}
COMPARED = (
    "no exchange", "D-PSGD (released schedule)", "D-PSGD", "MATCHA", "all-reduce",
    "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs",
)  # fmt: skip


def configurations(preset: str, seed: int) -> list[Entry]:
    """The runs of one seed, labelled; digits are digits in every preset, only ``smoke`` is shorter."""
    base = RunConfig(dataset="digits", model="mlp", graph=GRAPH, lr=0.1, epochs=EPOCHS[preset], seed=seed, **PLAIN)
    return [(label, method(base, label)) for label in COMPARED]


if __name__ == "__main__":
    # So small a network is faster on one thread, and gives the same digits on every machine of a kind.
    script(__file__, __doc__, configurations, SEEDS | {"smoke": SEEDS["cpu"]}, threads="1")
