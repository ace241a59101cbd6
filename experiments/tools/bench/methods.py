"""Measure the cost of momentum, drift correction and compression, and check the sizes of compressed messages.

    python -m experiments.tools.bench.methods

Run it on two idle CPU cores. It takes about 4 minutes, writes results/bench/methods.csv, and
measures:
- a step of 8 narrow ResNet-50 with quasi-global momentum and with gradient tracking, compared with
  D-PSGD (target: at most 1.15 times as long);
- compressing 8 models of 11.2 M float32 parameters, compared with copying them (target: at most 6
  times as long for top-k with 1 %, and 4 times for signs);
- the bytes of a packed message, compared with the fewest bits that its values, indices and signs
  need (target: equal).
"""

import math
from collections.abc import Iterator
from functools import partial
from itertools import chain

import torch

from aldsgd.graphs import paper_graph
from aldsgd.method.codecs import QSGD, RandomSparse, Sign, Sparse, largest, only_, uniform
from aldsgd.training.settings import Settings
from baselines.dpsgd import DPSGD
from baselines.related.gradient_tracking import GradientTracking
from baselines.related.quasi_global import QuasiGlobal
from experiments.running.command import command
from experiments.running.options import Parser, positive
from experiments.tools.bench.common import Steps, batches, measure, medians, model_of, place, row

#: Rounds of the committed table.
REPEATS = 7
PARAMETERS = 11_200_000
PLACES = math.ceil(math.log2(PARAMETERS))
#: Name -> (codec, bits of a packed row counted by hand, bar on its copies).
CODECS = {
    "top-k, 1 %": (Sparse(0.01), PARAMETERS // 100 * (32 + PLACES), 6.0),
    "random-k, 1 %": (RandomSparse(0.01), PARAMETERS // 100 * (32 + PLACES), None),
    "sign": (Sign(), 32 + PARAMETERS, 4.0),
    "QSGD, 4 bits": (QSGD(4), 32 + 5 * PARAMETERS, None),
}
METHODS = {
    "QG-DSGDm": QuasiGlobal,
    "QG-DSGDm, Nesterov": partial(QuasiGlobal, form="nesterov"),
    "gradient tracking": GradientTracking,
    "gradient tracking, adapt then combine": partial(GradientTracking, form="adapt_then_combine"),
}


def training(repeats: int) -> Iterator[dict]:
    """A step of 8 workers with each method against D-PSGD's."""
    build = partial(model_of, "resnet50_narrow")
    for name, method in METHODS.items():
        steps = {
            side: Steps(build, algorithm, *batches(8), Settings(lr=0.1))
            for side, algorithm in (("plain", DPSGD(paper_graph(100))), ("own", method(DPSGD(paper_graph(100)))))
        }
        found = medians(steps, repeats)
        yield row(f"step of 8 narrow ResNet-50, {name} / D-PSGD", found["own"], found["plain"], 1.15)


def compression(repeats: int) -> Iterator[dict]:
    """Compressing 8 x 11.2 M float32 in place, draws included, against copying it."""
    torch.manual_seed(0)
    source = torch.randn(8, PARAMETERS)
    target, step = torch.empty_like(source), torch.tensor(3)
    for name, (codec, _, bar) in CODECS.items():

        def compress(codec=codec):
            target.copy_(source)
            for i, own in enumerate(target):
                codec.compress_(own, uniform(0, torch.tensor([i]), step, PARAMETERS) if codec.random else None)

        # What is compressed has to be brought there first; that copy is not the codec's.
        found = medians({"both": compress, "copy": lambda: target.copy_(source)}, repeats)
        yield row(f"{name} of 8 x 11.2 M / copying it", found["both"] - found["copy"], found["copy"], bar)


def parts_of_topk(repeats: int) -> Iterator[dict]:
    """What top-k spends on 8 x 11.2 M: finding the places, and zeros but there; beside a whole ``torch.topk``."""
    torch.manual_seed(0)
    source, count = torch.randn(8, PARAMETERS), PARAMETERS // 100
    target, places = torch.empty_like(source), [largest(own, count) for own in source]
    found = medians(
        {
            "copy": lambda: target.copy_(source),
            "find": lambda: [largest(own, count) for own in source],
            "keep": lambda: [only_(own, at) for own, at in zip(target, places, strict=True)],
            "whole": lambda: [own.abs().topk(count, sorted=False) for own in source],
        },
        repeats,
    )
    named = {"find": "finding the places", "keep": "zeros but there", "whole": "a whole torch.topk instead"}
    for part, name in named.items():
        yield row(f"top-k, 1 %: {name} / a copy", found[part], found["copy"])


def wire() -> Iterator[dict]:
    """Bytes of a packed row against a count by hand."""
    drawn = torch.randn(PARAMETERS, generator=torch.Generator().manual_seed(0))
    for name, (codec, bits, _) in CODECS.items():
        draw = uniform(0, torch.tensor([0]), torch.tensor([0]), PARAMETERS) if codec.random else None
        sent = len(codec.pack(codec(drawn, draw)))
        counted = math.ceil(bits / 8)
        yield row(f"bytes of a row of 11.2 M, {name} / by hand", sent, counted, 1.0, "MB")


def main(_session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--repeats", type=positive, default=REPEATS,
                   help=f"number of timings per median (default: {REPEATS})")  # fmt: skip
    p.add_argument(
        "--results", metavar="DIR", help="folder for the CSV (default: results; with other repeats: my_results)"
    )
    options = p.parse_args()
    path, repeats = place(options.results, "methods.csv", options.repeats != REPEATS), options.repeats
    measure(chain(wire(), compression(repeats), parts_of_topk(repeats), training(repeats)), path)


if __name__ == "__main__":
    command(main)
