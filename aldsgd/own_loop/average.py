"""The average of the models in users' loops, one a process, in the place of the worker's own for a while.

Parameters are averaged. Of what a model keeps beside them, running statistics, as those of BatchNorm, become those of
all workers' samples. Anything else, such as a count, a codebook or a queue, has no mean, and is the first worker's.
"""

import re
import warnings
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from aldsgd.own_loop.model_row import Gathered, bit_sum
from aldsgd.own_loop.one_worker import checksum, look
from aldsgd.support.errors import ConfigError
from aldsgd.workers.evaluation import calibrate, renew_directions
from aldsgd.workers.flat_models import assign, lent_out

#: How buffers are called that have a mean, and those of them that are the spread around another.
RUNNING = re.compile(r"(?<![^._])(mean|var|std|running|avg|average|ema)(_[^.]*)?$")
SPREAD = re.compile(r"(?<![^._])(var|std)(?=(_[^.]*)?$)")
#: Directions of spectral norms, which are found anew.
DIRECTION = re.compile("_[uv]$")


def apart(world: Any, tensors: Mapping[str, Tensor]) -> tuple[list[str], list[str]]:
    """Names of the tensors whose shapes differ between workers, and of those whose numbers alone do: what is the same
    in all need not travel, and a table that grows with the longest batch cannot."""

    def mark(tensor: Tensor) -> int:  # a frozen body is large, and is added up where it lies
        return bit_sum(tensor) if isinstance(tensor, nn.Parameter) else checksum(tensor)

    told = world.level(own={name: [look(t), t.layout == torch.strided and mark(t)] for name, t in tensors.items()})
    differ = sorted({name for each in told for name in {*each, *told[0]} if each.get(name) != told[0].get(name)})
    shaped = [name for name in differ if any(name not in each or each[name][0] != told[0][name][0] for each in told)]
    return shaped, [name for name in differ if name not in shaped]


def running(real: Mapping[str, Tensor]) -> list[str]:
    """Names of the running statistics among buffers: they are called so, and have a number for each feature. Beside a
    codebook nothing is, since its running counts belong to its own codes."""
    fitting = [name for name, b in real.items() if RUNNING.search(name) and b.squeeze().dim() < 2]
    others = {name.rpartition(".")[0] for name, b in real.items() if name not in fitting and b.numel() > 1}
    return [name for name in fitting if name.rpartition(".")[0] not in others]


def pooled(network: Any, buffers: Mapping[str, Tensor], names: list[str]) -> dict[str, Tensor]:
    """These statistics, of the samples of all workers: a variance over them is that of the workers' means, too."""
    powers, moments = [], []
    for name in names:
        value, spread = buffers[name].double(), SPREAD.search(name)
        mean = buffers.get(SPREAD.sub("mean", name)) if spread else None
        mean = torch.zeros_like(value) if mean is None else mean.double()
        powers.append(2 if spread and spread[0] == "std" else 1)
        moments.append([torch.stack([value ** powers[-1] + mean.square(), mean])])
    found = zip(names, powers, network.mean_of(moments), strict=True)
    return {name: (total - mean.square()) ** (1 / power) for name, power, (total, mean) in found}


def uncalibrated(model: nn.Module, statistics: list[str]) -> list[str]:
    """Those of the statistics that look like a BatchNorm's and belong to none of torch's, as in a scripted model or a
    layer of one's own; all of them where calibration reaches none."""
    parts = dict(model.named_modules())
    beyond = [name for name in statistics if not isinstance(parts[name.rpartition(".")[0]], _BatchNorm)]
    return beyond if beyond == statistics else [name for name in beyond if name.endswith("running_mean")]


@contextmanager
def in_place(owner: Any, calibration: Iterable | None) -> Iterator[nn.Module]:
    """``DecentralizedOptimizer.averaged`` of ``owner``, which then knows the consensus ``distance``."""
    known = {*owner.exchanged.parameters}
    others = {name: p for name, p in owner.model.named_parameters() if p not in known and p.is_floating_point()}
    buffers = dict(owner.model.named_buffers())
    while True:
        network = owner.network
        shaped, valued = apart(owner.world, others | buffers)
        model = Gathered([*owner.exchanged.parameters, *(others[name] for name in valued if name in others)])
        model.gather()
        mean, owner.distance = network.mean_and_distance(model.buffer)
        real = {name: buffers[name] for name in valued if name in buffers and buffers[name].is_floating_point()}
        kept = pooled(network, buffers, statistics := running(real))
        kept |= {name: network.of_first(buffers[name]) for name in valued if name in buffers and name not in kept}
        numbers = len(mean) + sum(value.numel() for value in kept.values())
        owner.evaluating += 2 * (owner.world.size - 1) * numbers * torch.float64.itemsize
        if owner.members is None or not owner.members.again(owner):
            break
    taken = [name for name in real if name not in statistics and not DIRECTION.search(name)]
    if calibration is None and any(name.endswith("running_mean") for name in real):
        raise ConfigError(
            "the BatchNorm statistics do not fit the averaged weights; pass your training loader as calibration"
        )
    passed = [] if calibration is None else uncalibrated(owner.model, statistics)
    for names, said in (
        (shaped, "has another shape or pattern in each process; the average keeps the local value"),
        (taken, "differs between workers, and may have no mean; the average holds that of rank 0"),
        (passed, "stays as pooled from the workers; calibration reaches torch's BatchNorm alone, and no scripted one"),
    ):
        if names:
            warnings.warn(f"{', '.join(names)} of the model {said}", stacklevel=4)
    try:
        model.write(mean[None])
        with lent_out(owner.model), torch.no_grad():
            for name, value in kept.items():
                assign(buffers[name], value)
            renew_directions(owner.model)
            if calibration is not None:
                calibrate(owner.model, calibration, network)
            yield owner.model
    finally:
        model.write(model.buffer)
