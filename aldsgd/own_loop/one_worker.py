"""One worker a process, whose model lies in the tensors of a user's loop: what arrives is added to them directly.

Any other network would first gather a model, mix the copy, and write it back. Here only what is sent is gathered.
"""

import atexit
import sys
import warnings
from collections.abc import Collection, Iterator, Mapping
from typing import Any
from weakref import WeakKeyDictionary, finalize
from zlib import crc32

import torch
import torch.distributed as dist
from torch import Tensor

from aldsgd.graphs.links import Broadcast
from aldsgd.method.step import Codec
from aldsgd.network.nonfinite import all_finite, waits
from aldsgd.network.one_process import timed
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import TIMEOUT, World, complete, join
from aldsgd.own_loop.model_row import Gathered
from aldsgd.support.errors import ConfigError
from aldsgd.workers.flat_models import assign, check_sizes

GO_ON = "restart all processes from your saved states"
#: So many steps without an exchange come up by chance, where links are drawn.
FEW = 3
#: Process group -> device -> the job there. All its optimizers share one, so that rounds leave no threads behind.
JOBS: WeakKeyDictionary[Any, dict[torch.device, World]] = WeakKeyDictionary()


class Alone:
    """Warns once a ``model`` goes if its workers have never exchanged anything, which a loop would not see."""

    def __init__(self, model: Any):
        self.steps, self.has_exchanged = 0, False
        finalize(model, self.tell)

    def count(self, owner: Any) -> None:
        """Count a step of any of its optimizers, on rank 0, which speaks for all."""
        self.steps += owner.world.size > 1 and owner.world.rank == 0 and not owner.algorithm.meets_nobody
        self.has_exchanged |= owner.meter.bytes > 0

    def tell(self) -> None:
        has_failed = hasattr(sys, "last_value")  # an error ended the loop
        if self.steps > FEW and not self.has_exchanged and not has_failed:
            said = f"no model was exchanged in {self.steps} steps, so every worker trained alone; exchange more often"
            warnings.warn(said, stacklevel=1)


class OneWorkerNetwork(ProcessNetwork):
    """A ``ProcessNetwork`` with one worker for each process of ``world``; ``model`` is the one that lives here."""

    def __init__(self, world: World, model: Gathered):
        super().__init__(world.size, world)
        self.model = model

    def _pack(self, models: Tensor, losses: Tensor) -> Tensor:
        if models is not self.model.buffer:
            return super()._pack(models, losses)
        self.model.message[-1:] = losses
        return self.model.message

    @timed
    def mix(self, models: Tensor, rows: Tensor, hood: Any, codec: Codec | None = None) -> None:
        model = self.model
        if models is not model.buffer or not model.direct or codec is not None or isinstance(hood.links, Broadcast):
            super().mix(models, rows, hood, codec)
            return
        weights = rows.to(models.dtype) if models.is_cuda else rows.tolist()
        flights, self._posted = self._posted or self._in_turn(models, hood), None
        pair = len(weights) == 2 and not models.is_cuda and sum(weights) == 1  # which takes one pass, not two
        model.update()
        self.sound(models)
        with torch.no_grad():
            if not pair:
                torch._foreach_mul_(model.parameters, weights[0])
            for crossing, slots, flight in flights:
                self._wait(flight)
                self._own_for_unsound(crossing, slots, hood, models)
                for (entry, _), slot in zip(crossing.receives, slots, strict=True):
                    if pair:
                        torch._foreach_lerp_(model.parameters, model.parts(slot[None]), weights[entry])
                    elif slot.is_cuda:  # the weight stays on the device: reading it would stop the host
                        torch._foreach_add_(model.parameters, model.parts(slot[None] * weights[entry]))
                    else:
                        torch._foreach_add_(model.parameters, model.parts(slot[None]), alpha=weights[entry])
        model.lent = model.sent = False

    def _in_turn(self, models: Tensor, hood: Any) -> Iterator[tuple]:
        """Round after round, so that one received row at a time is enough."""
        for crossing in hood.crossings:
            slots = self._buffer("receive", len(crossing.receives), models)
            yield crossing, slots, self._send(crossing, models, slots)

    @timed
    def average(self, models: Tensor) -> None:
        model = self.model
        if models is not model.buffer or not model.direct or waits(models):
            super().average(models)
            return
        model.update()
        if all_finite(self._all_reduce(models[0])):
            with torch.no_grad():
                for p, part in zip(model.parameters, model.places, strict=True):
                    torch.div(part, self.n, out=p)
            model.lent = False
        else:  # somebody's model is not, which takes a second round; all see it, since all have the same sum
            model.gather()
            super().average(models)

    def of_first(self, tensor: Tensor) -> Tensor:
        """What rank 0 has in the place of a tensor."""
        value = as_bytes(tensor).to(self.device)  # gloo does not know every kind of number
        with self.world.sending(self.world.silent, self.step):
            complete(dist.broadcast, value, 0)
        return value.view(tensor.dtype).view(tensor.shape)

    @torch.no_grad()
    def take_from_first(self, tensors: Mapping[str, Tensor], old: Collection[Tensor]) -> None:
        """Give these, by name, the values that they have on rank 0, but for the ``old`` ones; elsewhere others may be.
        Raises ConfigError where the processes hold others."""
        new = [name for name, tensor in tensors.items() if tensor not in old]
        # Sorted: a model that is built from a set has another order in each process.
        asked = {name: tensors[name] for name in sorted(tensors.keys() & set().union(*self.world.everyone(new)))}
        check_sizes(asked.values())
        self.world.compare(
            {name: look(tensor) for name, tensor in asked.items()},
            "the processes hold different models: {}; give each the same",
        )
        for tensor in asked.values():
            if tensor.layout == torch.strided:
                value = self.of_first(tensor)
                if tensor not in old:
                    assign(tensor, value)


def as_bytes(tensor: Tensor) -> Tensor:
    """A copy of the numbers of a dense tensor, one after another, in bytes."""
    return tensor.new_empty(tensor.numel()).copy_(tensor.detach().reshape(-1)).view(torch.uint8)


def checksum(*tensors: Tensor) -> int:
    """Of the numbers of dense tensors, in their order."""
    return crc32(torch.cat([*map(as_bytes, tensors)]).cpu().numpy())


def look(tensor: Tensor) -> str:
    """What a tensor has to have in common with that of another process: shape and kind, and of a sparse one, which does
    not travel, the numbers as well."""
    found = f"{str(tensor.dtype).removeprefix('torch.')} {list(tensor.shape)}"
    if tensor.layout == torch.strided:
        return found
    entries = tensor.detach().to_sparse_coo().coalesce()
    return f"sparse {found} with the checksum {checksum(entries.indices(), entries.values())}"


def meet(device: torch.device, timeout: float | None) -> World:
    """The processes of the job: those of the process group that there is, or of the launcher."""
    there = dist.is_available() and dist.is_initialized()
    if not (world := there and JOBS.get(dist.group.WORLD, {}).get(device)):
        world = join(str(device) if there else device.type, TIMEOUT if timeout is None else timeout)
        world.ending = GO_ON
        if world.size > 1:
            atexit.register(world.leave_at_exit)
            JOBS.setdefault(dist.group.WORLD, {})[device] = world
    if timeout not in (None, world.timeout):
        world.wait_for(timeout)

    def check_place() -> None:
        if world.size > 1 and torch.device(world.device) != device:  # ``.cuda()`` alone is GPU 0 in each
            raise ConfigError(
                f"the model is on {device}, and this process has {world.device}; call "
                'torch.cuda.set_device(int(os.environ["LOCAL_RANK"])) before you move it'
            )

    world.together(check_place)
    return world
