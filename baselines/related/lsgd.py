"""Leader SGD, LSGD (Teng et al. 2019, arXiv 1905.10395): every worker is pulled toward the one with the lowest loss.

After each local step, toward the leaders as they were when they were last sent (snapshots s; proximal form):

    x_i <- (1 - p2/tau) x_i + (p2/tau) s_all,    x_i <- (1 - p1/tau_local) x_i + (p1/tau_local) s_group

When the n workers together have taken n tau_local steps, b is the worker of each group with the smallest mean loss over
its last tau_local batches, and x_i <- (1 - c1) x_i + c1 x_b; at every (tau/tau_local)-th time then
x_i <- (1 - c2) x_i + c2 x_b with the best of all. With one group only the latter is left, every tau steps, by the mean
loss over the last tau batches (released: the last tau/4). Rules, order and defaults: released code (yunfei-teng/LSGD),
which trains with Nesterov momentum 0.9 and weight decay 1e-4 from one common model, and calls "asynchronous" that
workers take unequal numbers of steps between two exchanges, which stay collective: here ``speeds``, in virtual time.

Traffic: the leader's broadcast, (n - 1) P; an all-reduce is twice that.
"""

import math
from dataclasses import dataclass
from typing import Annotated, Any

from aldsgd.graphs.links import Broadcast
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, Option, Options, Variant, option
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.support.errors import ConfigError, checked_counts

from ..arguments import Period, Prox, Pull, share


def apart(o: Any) -> bool:
    """Whether groups exchange more often than all do."""
    return o.groups > 1 and o.tau > o.tau_local


Groups = Annotated[int, Option("number of groups of workers, each with its own leader", checked_counts, when=apart)]
LocalPeriod = Annotated[int, Option("steps between exchanges within a group", checked_counts, when=apart)]
LocalPull = Annotated[
    float,
    Option("strength of the pull toward the group's leader at each exchange", share, name="pull_local", when=apart),
]
LocalProx = Annotated[
    float,
    Option(
        "strength of the pull, between exchanges, toward the last model of the group's leader",
        share,
        name="prox_local",
        when=apart,
    ),
]


class LSGD(Algorithm):
    """LSGD: every worker is pulled toward the one with the lowest loss, and with ``groups`` also toward a group leader.

    Args:
        c1, p1: The pull toward the group's leader, at an exchange and between exchanges.
        c2, p2: The same for the global leader. Until the first exchange, p1 and p2 pull toward the worker's own
            initial model.
        speeds: The relative speeds of the workers, all positive. By default they are equal.
    """

    described: tuple[str, ...] = ("pulls", "period", "ratio", "rates")

    def __init__(
        self, n: int, groups: Groups = 1, tau: Period = 16, tau_local: LocalPeriod = 4, c1: LocalPull = 0.1,
        c2: Pull = 0.1, p1: LocalProx = 0.1, p2: Prox = 0.1, speeds: tuple[float, ...] = (),
    ):  # fmt: skip
        if len(speeds) not in (0, n) or not all(0 < speed < math.inf for speed in speeds):
            raise ConfigError(f"speeds = {tuple(speeds)} for {n} workers; give each one above 0, or none")
        if groups > n:
            raise ConfigError(f"groups = {groups} for {n} workers; give at most one group per worker")
        local = groups > 1 and tau > tau_local
        if local and tau % tau_local:
            raise ConfigError(f"tau = {tau} must be a multiple of tau_local = {tau_local}")
        self.n, self.period, self.ratio = n, tau_local if local else tau, tau // tau_local if local else 1
        self.rates = [speed / max(speeds) for speed in speeds] or [1.0] * n
        parts = groups if local else 1
        self.parts = tuple(tuple(range(k * n // parts, (k + 1) * n // parts)) for k in range(parts))
        self.group = (Exchange(Broadcast(self.parts), Gossip(1.0), ("group_leader",)),) if local else ()
        self.all = (Exchange(Broadcast((tuple(range(n)),)), Gossip(1.0), ("leader",)),)
        #: Snapshot -> (pull at an exchange, pull after a step), in the order of the proximal pulls.
        self.pulls = {"leader": (c2, p2 / tau)} | ({"group_leader": (c1, p1 / tau_local)} if local else {})
        self.state = dict.fromkeys(self.pulls, "row") | {"window": self.period, "seen": "number", "loss": "number"}

    def steps(self, t: int) -> list[int]:
        """How many local steps each worker has taken before step t."""
        return [math.floor(t * rate) for rate in self.rates]

    def exchanges(self, t: int) -> int:
        """How many exchanges there were before step t."""
        return sum(self.steps(t)) // (self.n * self.period)

    def step(self, t):
        before, after, count = self.steps(t), self.steps(t + 1), self.exchanges(t + 1)
        acting = None if min(self.rates) == 1 else tuple(i for i in range(self.n) if after[i] > before[i])
        if count == self.exchanges(t):
            return Step(acting=acting)
        led = self.group + (self.all if count % self.ratio == 0 else ())
        return Step(after=led, losses="all", judge="loss", acting=acting)

    def begin(self, state):
        for name in self.pulls:
            getattr(state, name).copy_(state.x)

    def update(self, step, state, gradients, local):
        yield from step.before
        local(gradients)
        who = slice(None) if local.acting is None else local.acting
        for name, (_, prox) in self.pulls.items():
            state.x[who] = state.x[who].lerp(getattr(state, name)[who], prox)
        state.window[who] = state.window[who].roll(-1, dims=1)
        state.window[who, -1] = state.losses[who]
        state.seen[who] += 1
        mean = state.window.sum(dim=1, keepdim=True) / self.batches(state.seen)
        state.loss.copy_(mean.masked_fill(state.seen == 0, math.inf))
        for exchange in step.after:
            getattr(state, exchange.payload[0]).copy_(state.x)
        yield from step.after
        self.follow(step.after, state)

    def batches(self, seen):
        """Of how many batches the running loss is the mean, (w, 1)."""
        return seen.clamp(max=self.period)

    def follow(self, exchanges, state):
        """Go toward each leader that was heard."""
        for exchange in exchanges:
            (name,) = exchange.payload
            state.x.lerp_(getattr(state, name), self.pulls[name][0])


@dataclass(frozen=True)
class Speeds(Options):
    """Options of LSGD beside its arguments."""

    slow_workers: int = option(0, "number of workers that run at half speed; these are the last ones")

    def further(self, setting):
        slow = self.slow_workers
        return {"speeds": (1.0,) * (setting.workers - slow) + (0.5,) * slow if slow else ()}


METHOD = Method.of(
    "lsgd",
    "LSGD",
    LSGD,
    Speeds,
    variants={
        "LSGD": Variant({"method": "lsgd"}, None),
        "LSGD, 2 groups of 4": Variant({"method": "lsgd", "groups": 2}, Look("#9E9AC8", (4, 0, 0), "-.", 5)),
        "LSGD, 4 groups of 2": Variant({"method": "lsgd", "groups": 4}, Look("#54278F", (3, 0, 60), "-.", 5)),
    },
)
