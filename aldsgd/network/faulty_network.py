"""The network as a worker sees it that trusts nobody, or should not: false rows go out, a defence combines what comes.

It stands between a method and where the workers live, so that neither knows of it, and every method and any number of
processes have it. Rows are combined one after another as they were heard: the sums are the same for every R.
"""

from itertools import pairwise

import torch
from torch import Tensor

from aldsgd.graphs.links import AllReduce
from aldsgd.network.defences import Defence, barred
from aldsgd.network.faults import REMEMBERING, Fault, fault_of
from aldsgd.network.nonfinite import all_finite
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError

#: Steps of a method that are looked at before it starts: more than the period that any method has as published.
FIRST = 512


class FaultyNetwork:
    """``network`` (``aldsgd.network.one_process``) with faulty workers and a defence, for the training loop.

    Args:
        state: ``x`` and a method's own tensors, which stay where they are. names: of those that are rows, "x" first.
        fault, defence, seed: as in the settings.

    Attributes:
        led: (w, 3) float64, of each hosted worker: steps in which a faulty one led it, in which it heard a faulty one
            and followed someone, and in which it followed someone.
    """

    def __init__(self, network, state, names, fault: Fault | None, defence: Defence, seed: int):
        self.network, self.state, self.fault, self.defence, self.seed = network, state, fault, defence, seed
        hosted, workers = list(network.workers), fault.workers if fault else ()
        self.faulty = [i for i, worker in enumerate(hosted) if worker in workers]
        self.names = tuple(names)
        remembered = self.names if fault and fault.kind in REMEMBERING else ()
        # A hosted worker remembers a row of each tensor, and when it last did.
        self.kept = {name: getattr(state, name)[: len(hosted)].clone() for name in remembered}
        self.when = {name: torch.full((len(hosted),), -1.0, dtype=torch.float64) for name in remembered}
        self.led = torch.zeros(len(hosted), 3, dtype=torch.float64)
        self.who = torch.full((len(network.hosted),), -1, dtype=torch.int64, device=network.device)
        self.run = torch.zeros_like(self.who)
        self._seen, self._before = -1, None
        self._workers = torch.tensor(workers, dtype=torch.int64, device=network.device)

    def __getattr__(self, name):
        return getattr(self.network, name)

    def disturb(self, models: Tensor, gradients: Tensor) -> None:
        """What is wrong with the faulty workers themselves, before they move."""
        if self.fault:
            for name in self.kept:  # what a step without an exchange left
                self._remember(name, getattr(self.state, name), self.network.step - 1)
            self.fault.disturb(models, gradients, self.faulty, self.network.step)

    def post(self, models, hood) -> None:
        """Nothing is sent ahead, since what is sent is made when it is needed."""

    packs_losses = LocalNetwork.packs_losses

    def exchange_losses(self, losses: Tensor, hood) -> Tensor:
        return self.network.exchange_losses(self._told(losses), hood)

    def all_losses(self, losses: Tensor) -> Tensor:
        return self.network.all_losses(self._told(losses))

    def _told(self, losses: Tensor) -> Tensor:
        """Losses (w,) as the hosted workers tell them."""
        if self.fault and self.fault.lies and self.faulty and self.network.step >= self.fault.start:
            losses = losses.clone()
            losses[self.faulty] = 0.0
        return losses

    def coefficients(self, exchange, hood, losses, lr, tensors):
        """As the rule gives them where those who have led too long are barred; who leads is counted once a step."""
        candidates = getattr(exchange.rule, "candidates", None)
        if not exchange.fixed:
            root = torch.tensor(hood.links.roots, device=hood.row.device)
            group = [k for worker in self.network.workers for k, g in enumerate(hood.links.groups) if worker in g]
            self._count(root[group], torch.ones(len(group), dtype=torch.bool))
        elif hasattr(exchange.rule, "leaders") and candidates and losses is not None:
            if first := self._seen != self.network.step:
                self._seen, self._before = self.network.step, (self.who, self.run)
            if self.defence.cap:
                losses = barred(losses, hood, *self._before, self.defence.cap)
            if first:
                S_N, _ = exchange.rule.leaders(hood, losses, exchange.rule.W.rows(hood, losses, lr), candidates)
                leader = hood.heaviest(S_N)
                self.run = torch.where(leader == self.who, self.run + 1, 1)
                self.who = leader
                near = torch.zeros(len(leader), dtype=torch.bool, device=leader.device)
                near[hood.row[torch.isin(hood.col, self._workers)]] = True
                self._count(leader, near)
        return self.network.coefficients(exchange, hood, losses, lr, tensors)

    def _count(self, leader: Tensor, near: Tensor) -> None:
        w = len(self.led)
        led, near = torch.isin(leader[:w], self._workers).cpu(), near[:w].cpu()
        self.led += torch.stack([led, near, torch.ones_like(led)], dim=1)

    def heard(self, models: Tensor, hood) -> list[Tensor]:
        """The row (P,) of each entry: false ones of faulty workers, but each worker's own as it is. Those of others
        are copies, which stay as they are while models are mixed."""
        found = self.network.heard(self._falsified(models.clone(), models), hood)
        entries = zip(found, hood.row.tolist(), hood.itself.tolist(), strict=True)
        return [models[i] if itself else row for row, i, itself in entries]

    def _falsified(self, sent: Tensor, models: Tensor) -> Tensor:
        """``sent``, which is ``models`` or a copy, with the rows of the hosted faulty workers as others hear them."""
        step, name = self.network.step, next((name for name in self.names if getattr(self.state, name) is models), None)
        if name in self.kept:
            self._remember(name, models, step)
        for i in self.faulty:
            kept = self.kept[name][i] if name in self.kept else None
            sent[i] = self.fault.message(models[i], kept, self.network.workers[i], step, self.seed)
        return sent

    def _remember(self, name: str, models: Tensor, step: int) -> None:
        """Keep the rows of the faulty workers where the first step of a period of their fault gave them."""
        for i in self.faulty:
            if self.when[name][i] != self.fault.period(step):
                self.kept[name][i] = models[i]
                self.when[name][i] = self.fault.period(step)

    def mix(self, models, rows, hood, codec=None) -> None:
        """Combine, for each hosted row, what is heard; a row that is not finite counts as the worker's own."""
        table, weights = self.heard(models, hood), rows.to(models.dtype)
        self.network.sound(models)
        for own, (start, end) in zip(models, pairwise(hood.pointer.tolist()), strict=True):
            others = [row if all_finite(row) else own for row in table[start + 1 : end]]
            heard = torch.stack(others) if others else own.new_zeros(0, len(own))
            if self.defence.kind == "none":  # also where coefficients do not sum to one
                own.copy_(weights[start] * own + weights[start + 1 : end] @ heard)
            else:
                own.copy_(self.defence.combine(own, heard, weights[start + 1 : end]))
        self.network.forget()

    def average(self, models) -> None:
        """The mean of what all send, which nobody can defend against."""
        self.network.average(self._falsified(models, models))

    def saved(self, worker: int) -> dict[str, Tensor]:
        """What a checkpoint keeps of a worker, wherever it lives, in place; empty for a centre."""
        hosted = self.network.workers
        if worker >= self.network.n:
            return {}
        i = worker - hosted.start if worker in hosted else 0
        found = {"led": self.led[i], "who": self.who[i : i + 1], "run": self.run[i : i + 1]}
        for name in self.kept:
            found |= {f"kept.{name}": self.kept[name][i], f"when.{name}": self.when[name][i : i + 1]}
        return found


def report(faulty_network: FaultyNetwork | None, rows: list[dict], metric: str) -> dict:
    """What a record says of faults: who is faulty, how the honest workers end, and how often a faulty one led.

    rows: of the run, on rank 0 alone. led: share of the steps with leaders in which an honest worker followed a faulty
    one; led_near: the same among honest workers that heard one. None where nobody leads. Every process takes part.
    """
    if faulty_network is None or faulty_network.fault is None:
        return {}
    network, faulty = faulty_network.network, set(faulty_network.fault.workers)
    counts = torch.stack([network.gather(column.contiguous()) for column in faulty_network.led.T])
    honest = [i for i in range(network.n) if i not in faulty]
    led, near, followed = counts[:, honest].sum(dim=1).tolist()
    ends = [row[f"test_{metric}"] for row in rows[-1 - network.n - network.centres :] if row["worker"] in honest]
    return {
        "faulty": sorted(faulty),
        "honest_worst": min(ends, default=None),
        "honest_mean": sum(ends) / len(ends) if ends else None,
        "led": led / followed if followed else None,
        "led_near": led / near if near else None,
    }


def checked(algorithm, settings) -> tuple[Fault | None, Defence]:
    """The fault and the defence that an ``aldsgd.Settings`` names.

    Raises ConfigError where these do not fit the method or the number of its workers.
    """
    fault = fault_of(settings)
    defence = Defence(settings.defence, settings.radius, settings.trim, settings.lead_cap)
    if fault:
        fault.check(algorithm.n)
    if defence.kind != "none":
        exchanges = [exchange for t in range(FIRST) for exchange in algorithm.step(t).exchanges]
        if any(isinstance(exchange.links, AllReduce) for exchange in exchanges):
            raise ConfigError(f"defence '{defence.kind}' protects against neighbours, and an all-reduce has none")
        if not all(exchange.stochastic for exchange in exchanges):
            raise ConfigError(f"defence '{defence.kind}' needs coefficients that sum to one; choose another method")
    return fault, defence


def with_faults(network, algorithm, state, settings) -> FaultyNetwork | None:
    """The network of a run whose settings name a fault or a defence, None for all others.

    Raises ConfigError as ``checked``.
    """
    fault, defence = checked(algorithm, settings)
    if fault is None and defence.kind == "none" and defence.cap is None:
        return None
    names = ["x", *(name for name, shape in algorithm.state.items() if shape == "row")]
    return FaultyNetwork(network, state, names, fault, defence, settings.seed)
