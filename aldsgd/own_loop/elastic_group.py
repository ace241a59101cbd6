"""The process group of workers any of whom may be lost: an exchange that fails changes nothing, and nobody is waited
for."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from aldsgd.network.launcher import first_line
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.world import PeerError, World
from aldsgd.own_loop.one_worker import OneWorkerNetwork
from aldsgd.support.errors import ConfigError


class Group(World):
    """Workers any of whom may be lost.

    Attributes:
        lost: whether somebody was. waiting: (step, since when) of an exchange that is not over.
    """

    lost = False
    waiting: tuple[int, float] | None = None

    @staticmethod
    @contextmanager
    def names(*_: Any) -> Iterator[None]:  # type: ignore[override]
        """Turn whatever torch says of a failed exchange into a PeerError."""
        try:
            yield
        except RuntimeError as error:
            raise PeerError(first_line(error)) from None

    def level(self, *said: Any, **named: Any) -> list:
        try:
            return super().level(*said, **named)
        except (ConfigError, PeerError):  # others have gone on
            self.lost = True
            return [named.get("own")]

    def rest(self) -> None:
        self._left.set()


def alone(name: str, own: Callable[..., Any] | None = None) -> Any:
    """A method of the network that answers by this worker's ``own`` where another is lost; without that it changes the
    models, which then stay as they are."""
    shared = getattr(OneWorkerNetwork, name)

    def answer(self: Any, *arguments: Any) -> Any:
        if not self.world.lost:
            before = arguments[0].clone() if own is None else None
            self.world.waiting = self.step, time.monotonic()
            try:
                return shared(self, *arguments)
            except PeerError:
                self.world.lost = True
                if own is None:
                    arguments[0].copy_(before)
            finally:
                self.world.waiting = None
        return None if own is None else own(self, *arguments)

    return answer


def unheard(self: Any, losses: Tensor) -> Tensor:
    """Losses (n,) of which only this worker's is known; the others never lead."""
    known = losses.new_full((self.n,), torch.nan)
    known[self.rank] = losses[0]
    return known


class ElasticNetwork(OneWorkerNetwork):
    """The same among workers any of whom may be lost: an exchange that fails changes nothing."""

    world: Group
    post, forget, mean_of, mean_and_distance, gather = (
        alone(name, getattr(LocalNetwork, name))
        for name in ("post", "forget", "mean_of", "mean_and_distance", "gather")
    )
    mix, average, all_losses = alone("mix"), alone("average"), alone("all_losses", unheard)
    exchange_numbers = alone("exchange_numbers", lambda self, values, hood: unheard(self, values)[hood.col])
    sum_replies = alone("sum_replies", lambda self, weights, hood: weights.new_zeros(1))
    packs_losses = LocalNetwork.packs_losses
    of_first = alone("of_first", lambda self, tensor: tensor)


def close_connections() -> None:
    """Let every exchange that waits here or at a neighbour fail: gloo closes all connections of a group once a receive
    has timed out."""
    with suppress(RuntimeError, ValueError):
        for other in set(range(dist.get_world_size())) - {dist.get_rank()}:
            with suppress(RuntimeError):
                dist.irecv(torch.empty(1), other, tag=1).wait(timedelta(milliseconds=1))


def leave() -> None:
    """Leave the process group, if there is one."""
    if dist.is_initialized():
        close_connections()
        dist.destroy_process_group()
