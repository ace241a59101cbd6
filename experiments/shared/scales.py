"""The settings and the lists of methods that our own studies share. The presets are in ``experiments/settings.py``."""

from collections.abc import Iterable
from typing import Any

from baselines.discovery import VARIANTS
from experiments.running.configuration import RunConfig
from experiments.settings import CIFAR10, GRAPH, MID, MID_SEEDS, PAPER, SMOKE  # noqa: F401 - users' studies import the presets here

#: One run of an experiment: the label of its curve or table row, and its configuration; third, the name of the
#: condition under which methods are compared, where that does not follow from the configurations.
Entry = tuple[str, RunConfig] | tuple[str, RunConfig, str]
TUNING_SEED = 100
#: The labels of the methods that most studies compare.
DPSGD, RELEASED, CONTROL = "D-PSGD", "D-PSGD (released schedule)", "D-PSGD, three graphs"
ONE, THREE, ON_MATCHA = "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "AL-DSGD on MATCHA"
ON_RELEASED = "AL-DSGD on released schedule"
#: What ``--method fading_leaders`` is, under the name that it was chosen by.
PROPOSED = "AL-DSGD, receiver judges, fading"

#: Runs recorded before statistics were re-estimated from images augmented as in training.
PLAIN: dict[str, Any] = {"batchnorm": "reestimated"}

# Only tested at the end: its experiments ask where methods end, and there are many.
CPU_FASHION = RunConfig(
    dataset="fashionmnist", model="mlp", train_images=10000, test_images=2000, **PLAIN,
    graph=GRAPH, lr=0.2, lr_drops=((4, 0.1), (6, 0.1)), epochs=8, eval_every=8,
)  # fmt: skip
#: A tenth of an hour where the others take one; which images it has follows from the seed.
MID_FASHION = RunConfig(
    dataset="fashionmnist", model="mlp", train_images=10000, resample=True,
    graph=GRAPH, lr=0.2, lr_drops=((4, 0.1), (6, 0.1)), epochs=8, eval_every=8,
)  # fmt: skip
#: For many rules of who leads: a quarter of that.
LEADING = MID_FASHION.but(train_images=2500, test_images=2000)
#: For breadth: fewer epochs, tested at the end alone.
MID_BREADTH = MID.but(epochs=12, lr_drops=((6, 0.1), (9, 0.1)), eval_every=12, interim_images=None)
MID_CNN = MID_BREADTH.but(model="cnn")
#: No statistics of BatchNorm, so that no policy of theirs is mixed into the averaged model.
GROUPS = MID_BREADTH.but(model="resnet_small_gn", also=())
#: Today's practice.
MOMENTUM = MID_BREADTH.but(momentum=0.9, nesterov=True, schedule="cosine", lr=0.08, lr_drops=())
#: AL-DSGD in the printed order, and with leaders as weak as the defaults of the released code.
OTHERWISE: dict[str, dict[str, Any]] = {
    "printed order": {"order": "printed", "force_scale": "lr"},
    "weak leaders": {"p1": 0.1, "p2": 0.1, "period": 40},
}
#: Experiments that need many runs: small images and an MLP at cpu scale, the paper's setting otherwise.
SMALL = {"smoke": SMOKE, "cpu": CPU_FASHION, "mid": MID_FASHION, "paper": PAPER}


def method(base: RunConfig, label: str) -> RunConfig:
    """``base`` with the method of that label; KeyError for a label that no method has."""
    return base.but(**VARIANTS[label].changes)


#: Condition of what ``twice`` gives, or the end of its name.
TWICE = "twice the epochs"


def twice(config: RunConfig) -> RunConfig:
    """The same run at twice the epochs, with the drops of the rate where they were."""
    drops = tuple((2 * epoch, factor) for epoch, factor in config.lr_drops)
    return config.but(epochs=2 * config.epochs, lr_drops=drops)


#: D-PSGD and AL-DSGD, each on one graph and on three.
GOSSIP = (DPSGD, CONTROL, ONE, THREE)
#: What the main comparison of preset mid trains.
MAIN = ("no exchange", RELEASED, DPSGD, CONTROL, "MATCHA", "all-reduce", ONE, THREE, ON_MATCHA)
#: What a comparison of all methods trains.
EVERY = (
    "no exchange", RELEASED, DPSGD, "MATCHA", "all-reduce",
    ON_RELEASED, ONE, ON_MATCHA, THREE, "AL-DSGD on MATCHA, three graphs",
)  # fmt: skip


def side_by_side(base: RunConfig, labels: Iterable[str] = EVERY, suffix: str = "") -> list[Entry]:
    """Return some methods on one configuration. ``suffix`` ends their labels."""
    return [(label + suffix, method(base, label)) for label in labels]
