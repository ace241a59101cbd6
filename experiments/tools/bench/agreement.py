"""Check that the stacked engine, which trains all workers in one batch, gives the same models as the plain loop.

    python -m experiments.tools.bench.agreement
    python -m experiments.tools.bench.agreement --models vgg16_bn

Both engines run AL-DSGD on a path graph with random images, for each network. The table shows the
largest difference between their parameters and buffers, and whether they chose the same leaders.
In bench/engines.csv, first_step and largest are that difference, moved is the largest change of a
parameter, and same_leaders counts steps.
There are two modes:
- "free": each engine continues from its own state, for 20 steps in float64 and 10 in float32, with
  learning rate 0.05.
- "from the plain state": both engines start each of 20 steps in float64 from the plain loop's
  state.

The second mode is the one to read for a network that amplifies rounding errors, because any change
in the order of summation makes its free runs drift apart. tests/workers/test_stacked.py shows this
for the narrow ResNet-50 with the plain loop alone.

Target: differences below 1e-9 in float64 and 1e-4 in float32, unless the network amplifies rounding
errors.

Cost: 10 minutes on one CPU core, mostly for WRN-28-10, and 5 GB of memory. Writes
bench/engines.csv.
"""

from collections.abc import Iterator

import torch
from torch import Tensor

from aldsgd.al_dsgd import ALDSGD, paper_leaders
from aldsgd.graphs import line
from aldsgd.training.settings import Settings
from aldsgd.workers import models
from aldsgd.workers.virtual_workers import Workers
from baselines.dpsgd import DPSGD
from experiments.running.command import command
from experiments.running.options import Parser
from experiments.tools.bench.common import Steps, place, save

#: model: workers, batch, shape of an image
SIZES = {
    "mlp": (4, 16, (1, 8, 8)),
    "logistic": (4, 16, (1, 8, 8)),
    "cnn": (4, 8, (3, 16, 16)),
    "resnet_small": (4, 8, (3, 16, 16)),
    "resnet50_narrow": (2, 8, (3, 16, 16)),
    "vgg16_bn": (2, 8, (3, 16, 16)),
    "wrn28_10": (2, 2, (3, 8, 8)),
}
LR, DECAY = 0.05, 5e-4
#: precision, whether each step starts from the plain path's state, steps, largest difference that is wanted
FORMS = (("float64", False, 20, 1e-9), ("float64", True, 20, 1e-9), ("float32", False, 10, 1e-4))


def random_batch(n: int, b: int, shape, seed: int, classes: int = 10, dtype=torch.float64) -> tuple[Tensor, Tensor]:
    """Random images (n, b, *shape) with a brightness of their own, and labels (n, b)."""
    draw = torch.Generator().manual_seed(seed)
    images = torch.randn(n, b, *shape, generator=draw, dtype=torch.float64)
    images += torch.randn(n, b, *[1] * len(shape), generator=draw, dtype=torch.float64)
    return images.to(dtype), torch.randint(classes, (n, b), generator=draw)


def difference(one: Workers, two: Workers) -> float:
    """Largest difference between parameters and buffers of two sets of workers."""
    found = [(one.parameters - two.parameters).abs().max()]
    for a, b in zip(one.modules, two.modules, strict=True):
        found += [(p.double() - q.double()).abs().max() for p, q in zip(a.buffers(), b.buffers(), strict=True)]
    return max(value.item() for value in found)


def take_step(steps: Steps, images: Tensor, labels: Tensor) -> tuple[list[int], list[int]]:
    """One step of AL-DSGD; returns the leaders (best, maximum-degree) that it followed."""
    steps.passes.images, steps.passes.labels = images, labels
    hood = steps.network.neighbourhood(steps.algorithm.step(steps.t).links)
    steps()
    losses = steps.passes.losses[hood.col]
    best, largest = paper_leaders(hood, losses)
    return best.tolist(), largest.tolist()


def equalise(target: Workers, source: Workers) -> None:
    """Give ``target`` the parameters and buffers of ``source``."""
    target.parameters.copy_(source.parameters)
    for one, two in zip(target.modules, source.modules, strict=True):
        for buffer, value in zip(one.buffers(), two.buffers(), strict=True):
            buffer.copy_(value)


def side_by_side(name, n, b, shape, steps, lr=LR, precision="float64", synced=False) -> Iterator[tuple]:
    """After each step: difference of the paths, whether they followed the same leaders, how far the plain one moved.

    synced: each step starts from the plain workers' state.
    """
    settings, algorithm = Settings(lr=lr, weight_decay=DECAY), ALDSGD(DPSGD(line(n)))
    paths = [
        Steps(lambda: models.build(name, 10, shape), algorithm, None, None, settings, engine=e, precision=precision)
        for e in ("loop", "stacked")
    ]
    plain, stacked = (path.workers for path in paths)
    start = plain.parameters.clone()
    for t in range(steps):
        images, labels = random_batch(n, b, shape, t, dtype=plain.dtype)
        if synced:
            equalise(stacked, plain)
        leaders = [take_step(path, images, labels) for path in paths]
        moved = (plain.parameters - start).abs().max().item()
        yield difference(plain, stacked), leaders[0] == leaders[1], moved


def measure(name: str) -> list[dict]:
    """One row per form of the comparison of a model."""
    n, b, shape = SIZES[name]
    rows = []
    for precision, synced, steps, wanted in FORMS:
        differences, same, moved = zip(*side_by_side(name, n, b, shape, steps, LR, precision, synced), strict=True)
        rows.append(
            {
                "model": name, "workers": n, "batch": b, "image": "x".join(map(str, shape)), "precision": precision,
                "steps": steps, "start": "from the plain state" if synced else "free",
                "first_step": differences[0], "largest": max(differences),
                "moved": moved[-1], "same_leaders": sum(same), "wanted": wanted, "met": max(differences) <= wanted,
            }
        )  # fmt: skip
    return rows


def main(_session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--models", nargs="+", choices=SIZES, default=list(SIZES), help="networks to check (default: all)")
    p.add_argument("--results", metavar="DIR", help="folder for the CSV (default: my_results)")
    options = p.parse_args()
    path, rows = place(options.results, "engines.csv"), []
    for name in dict.fromkeys(options.models):
        for row in measure(name):
            print(
                f"{name:16s} {row['precision']} {row['start']:20s} {row['steps']:2d} steps: first "
                f"{row['first_step']:.1e}, largest {row['largest']:.1e} of a way of {row['moved']:.2g} (wanted "
                f"{row['wanted']:g}: {'met' if row['met'] else 'MISSED'}), same leaders at {row['same_leaders']}",
                flush=True,
            )
            rows.append(row)
    save(rows, path)


if __name__ == "__main__":
    command(main)
