"""The presets of the paper's six experiments, with every hyperparameter. A script changes only the method and graphs.

All methods use the learning rate that is best for D-PSGD, as in the authors' code. For the smaller presets we tuned it
with a seed that no experiment uses (``experiments/searches/``).
"""

from experiments.running.configuration import RunConfig

#: The sparsest single graph of the paper that connects all workers: a tree with degrees 1, 2 and 3.
GRAPH = "paper:53.8"
#: The authors' names of their five sparsity levels, with 12, 10, 9, 7 and 5 edges.
LEVELS = ("100", "84.6", "69.2", "53.8", "38.5")

# fmt: off
#: What all presets share. Each of the 8 workers has a batch of 16.
COMMON = RunConfig(
    workers=8, graph=GRAPH, split="iid", start="different",
    optimizer="sgd", batch=16, momentum=0.0, weight_decay=5e-4, precision="float32",
)
#: The setting of the authors' code. The learning rate drops by a factor of 10 after epochs 100 and 150.
PAPER = COMMON.but(
    dataset="cifar10", model="resnet50_narrow", augment=True, batchnorm="augmented",
    epochs=200, lr=0.4, lr_drops=((100, 0.1), (150, 0.1)), eval_every=5,
)
#: A small network for CPU hours. Only the last epoch is evaluated on all test images.
MID = COMMON.but(
    dataset="cifar10", model="resnet_small", augment=True, batchnorm="augmented", also=("own", "fresh"),
    epochs=20, lr=0.4, lr_drops=((10, 0.1), (15, 0.1)), eval_every=1, interim_images=2000,
)
LONG = MID.but(epochs=200, lr_drops=((100, 0.1), (150, 0.1)), eval_every=5)
#: A subset of the images, for minutes on two CPU cores.
CPU = COMMON.but(
    dataset="cifar10", model="cnn", augment=True, batchnorm="reestimated", bn_images=1024,
    train_images=6000, test_images=2000, epochs=8, lr=0.8, lr_drops=((4, 0.1), (6, 0.1)), eval_every=2,
)
#: The bundled digits, for seconds.
SMOKE = COMMON.but(
    dataset="digits", model="mlp", batchnorm="reestimated", train_images=256, test_images=64, epochs=2, lr=0.1,
)
# fmt: on
# AL-DSGD has the defaults of aldsgd/al_dsgd.py: the weights c1 = 0.3 and c2 = 0.1, and the pulls p1 = p2 = 0.2.
# MATCHA has the communication budget 0.5.

CIFAR10 = {"smoke": SMOKE, "cpu": CPU, "mid": MID, "long": LONG, "paper": PAPER}
CIFAR100 = {
    "smoke": SMOKE.but(model="logistic"),
    "cpu": CPU.but(dataset="cifar100"),
    "paper": PAPER.but(dataset="cifar100", model="wrn28_10_authors"),
}

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2, 3, 4), "paper": (0, 1, 2, 3, 4)}
#: Those of the experiments that also have a preset mid.
MID_SEEDS = SEEDS | {"mid": (0, 1, 2, 3, 4)}
