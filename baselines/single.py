"""No exchange: every worker trains alone on its own shard. It is the minimal baseline in every comparison."""

from typing import Any

from aldsgd.asynchronous import Asynchronous
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method


class Single(Algorithm):
    """Independent training: n workers that never communicate."""

    def __init__(self, n: int):
        self.n = n

    @property
    def meets_nobody(self) -> bool:  # type: ignore[override]
        return type(self).step is Algorithm.step  # one's own may exchange something

    def in_virtual_time(self) -> Algorithm:
        return Apart(self.n) if type(self) is Single else self  # one's own may exchange something


class Apart(Asynchronous):
    """Independent training in virtual time, in which no worker waits for a slower one."""

    meets_nobody = True

    def __init__(self, n: int):
        self.n = n

    def finished(self, i: int, gradient: Any, net: Any) -> None:
        net.move(i, gradient)
        net.compute(i)

    def helpers(self, i: int) -> tuple[int, ...]:
        return ()


METHOD = Method.of("single", "no exchange", Single, look=Look("#888888", "X", ":", 5), inner=True, place=10)
