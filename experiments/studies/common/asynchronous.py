"""Base configurations and methods of the studies on asynchronous training."""

from experiments.running.configuration import RunConfig
from experiments.shared.scales import CPU_FASHION, FORMS, PAPER_CIFAR10, SMOKE, method
from experiments.studies.common.modern_gossip import heavy

CPU = CPU_FASHION.but(
    train_images=3000, test_images=1000, epochs=4, lr_drops=((2, 0.1), (3, 0.1)), eval_every=1, interim_images=200
)
BASES = {"smoke": SMOKE, "cpu": CPU, "paper": PAPER_CIFAR10}
METHODS = (*dict.fromkeys(FORMS.values()), *FORMS)
#: Left out where seconds count.
FURTHER = (
    "SWIFT", "asynchronous AL-DSGD", "A2CiD2", "DOWNPOUR", "LSGD", "LSGD, unequal steps", "EASGD",
    "asynchronous EASGD", "EAMSGD", "asynchronous EAMSGD",
)  # fmt: skip


def timed(base: RunConfig, label: str) -> RunConfig:
    """A method in virtual time."""
    made = method(base, label)
    weights = {"weights": "metropolis"} if made.uses_graph and label != "AD-PSGD" else {}
    return made.but(virtual=label not in FORMS, lr=base.lr / (10 if heavy(made) else 1), **weights)


FADING = "asynchronous AL-DSGD, fading"
BOUNDED = "asynchronous AL-DSGD"
