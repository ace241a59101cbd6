"""One step of any synchronous method, X <- C_t (B_t X - eta G), where X holds the models as rows.

``advance`` takes the optimizer's step, and ``carry_out`` has the network multiply X by the matrix of each exchange.
Every synchronous training loop calls ``advance``, in one process or in many. This module does not import torch.
"""

import math
from collections.abc import Sequence
from fractions import Fraction
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, NamedTuple

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import DRAWS, REPLIES, Exchange, Step
from aldsgd.support.errors import ConfigError

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood


class Selection(NamedTuple):
    """The leaders of a step, as the entries (E,) of the two selection matrices on a neighbourhood."""

    hood: "Neighbourhood"
    S_N: "Tensor"
    S_tau: "Tensor"


def advance(
    algorithm: Algorithm,
    step: Step,
    network: Any,
    state: SimpleNamespace,
    gradients: "Tensor",
    local: Any,
    losses: "Tensor",
) -> Selection | None:
    """Take one step in place, and return its leaders if it has any.

    ``algorithm.update`` is a generator that moves the models and yields each exchange when it is due. For AL-DSGD,
    D-PSGD and MATCHA, it yields ``step.before``, calls ``local(gradients)``, and yields ``step.after``.

    Args:
        step: ``algorithm.step(t)``.
        network: Where the workers live: a ``LocalNetwork``, or a ``ProcessNetwork`` for several processes. Its ``step``
            must be t.
        state: ``x`` (w + c, P), the models of the hosted workers and centres, and the method's own tensors. If the step
            judges by them, it also has ``second`` (w,), the losses of the second mini-batches or the shared samples, or
            ``receiver``: (positions of hosted workers, models) -> losses (E,) on each worker's next mini-batch.
        gradients: G, of shape (w, P).
        local: The optimizer (``aldsgd/workers/optimizer.py``). For plain SGD, ``local(gradients)`` is X <- X - eta G.
        losses: The mini-batch losses (w,).
    """
    state.losses = losses
    if "t" not in algorithm.state:
        state.t = network.step
    scores = LeaderScores(network, step, state)
    held = algorithm.follows_gradients and getattr(local, "lost", False)
    if (exchanges := step.exchanges if held else algorithm.update(step, state, gradients, local)) is None:
        name = type(algorithm).__name__
        raise ConfigError(f"{name}.update must yield its exchanges, as in: yield from super().update(...)")
    selection = None
    for exchange in exchanges:
        selection = carry_out(exchange, network, state, scores, local.lr) or selection
    return selection


def carry_out(
    exchange: Exchange, network: Any, state: SimpleNamespace, scores: "LeaderScores", lr: Any
) -> Selection | None:
    """Multiply each tensor of the payload, usually only X, by the matrix C of the exchange, in place."""
    tensors = [getattr(state, name) for name in exchange.payload]
    if isinstance(exchange.links, AllReduce):
        for tensor in tensors:
            network.average(tensor)
        return None
    links: Any = exchange.links
    if not exchange.fixed:
        links = links.led_by(scores.of_all().tolist())
    hood = network.neighbourhood(links)
    hood.step, hosted = network.step, len(network.workers)
    if exchange.numbers:
        hood.numbers = {
            name: network.exchange_numbers(getattr(state, name)[:hosted, 0], hood) for name in exchange.numbers
        }
    is_one_row = exchange.codec is None and len(tensors) == 1
    # This calls ``exchange.rule.rows``, which for AL-DSGD is ``Averaging.rows`` in aldsgd/al_dsgd.py.
    C = network.coefficients(exchange, hood, scores.over(hood, tensors[0] if is_one_row else None), lr, tensors)
    for tensor in tensors:
        network.mix(tensor, C, hood, exchange.codec)  # X <- C X: see ``mix_rows`` in aldsgd/network/one_process.py
    if (selections := vars(hood).pop("selections", None)) is None:
        return None
    for name in exchange.replies:
        number = getattr(state, name)
        number[:hosted, 0] = network.sum_replies(selections[REPLIES.index(name)].to(number.dtype), hood)
    return Selection(hood, *selections)


class State(SimpleNamespace):
    """What a method works on: ``x``, the models, and what it declares. A tensor that is given anew (``state.x = ...``)
    goes where the one before lies, since models and checkpoints are there."""

    def __setattr__(self, name: str, value: Any) -> None:
        if name in vars(self).get("placed", ()):
            getattr(self, name).copy_(value)
        else:
            super().__setattr__(name, value)


def widths(algorithm: Algorithm, parameters: int, tensors: int = 1) -> dict[str, int]:
    """Numbers in a row of ``x`` and of each tensor that the method declares, for a model of so many parameters in so
    many tensors."""
    named: dict[Any, Any] = {"row": parameters, "number": 1, "tensors": tensors}
    return {"x": parameters} | {
        name: math.ceil(shape * parameters) if isinstance(shape, Fraction) else named.get(shape, shape)
        for name, shape in algorithm.state.items()
    }


def started(
    algorithm: Algorithm,
    rows: "Tensor",
    sizes: Sequence[int | Sequence[int]],
    state: SimpleNamespace | None = None,
) -> SimpleNamespace:
    """The state at the first step: ``x``, which is ``rows`` (w + c, P), and what the method declares beside it.

    sizes: of the tensors of the model, P in all, or better their shapes. state: one that has its ``x`` already.
    """
    width = widths(algorithm, rows.shape[1], len(sizes))
    numbers = tuple(size if isinstance(size, int) else math.prod(size) for size in sizes)
    state = state or State(x=rows)
    state.sizes, state.shapes = numbers, tuple(sizes)
    for name in algorithm.state:
        setattr(state, name, rows.new_zeros(len(rows), width[name]))
    state.placed = ("x", *algorithm.state)
    algorithm.begin(state)
    return state


def send_ahead(step: Step, network: Any, state: SimpleNamespace) -> None:
    """Start the exchange that may be under way while the gradient is computed, where the step has one."""
    ahead = step.ahead
    if ahead is not None and ahead.codec is None and len(ahead.payload) == 1:
        network.post(getattr(state, ahead.payload[0]), network.neighbourhood(ahead.links))


class LeaderScores:
    """What decides who leads in one step, as its exchanges need it: losses, or other numbers; each is sent once.

    Args: as of ``advance``.
    """

    def __init__(self, network: Any, step: Step, state: SimpleNamespace):
        self.network, self.mode, self.judge, self.state = network, step.losses, step.judge, state
        self._sent: dict[int | str, Tensor] = {}

    @property
    def losses(self) -> "Tensor":
        """(w,) of the hosted workers with data."""
        losses = self.state.losses
        if isinstance(self.judge, tuple):
            told = losses.new_empty(len(losses))
            for place, worker in zip(told, self.network.workers, strict=True):
                place.fill_(self.judge[worker])  # on the device: a recorded step can copy nothing from the host
            return told
        if self.judge in DRAWS:
            return losses if self.judge == "batch" else self.state.second
        return getattr(self.state, self.judge)[: len(losses), 0]

    def over(self, hood: "Neighbourhood", models: "Tensor | None" = None) -> "Tensor | None":
        """(E,) for a neighbourhood, None where the step sends none. ``models`` are mixed next, and may travel along."""
        if self.mode is None:
            return None
        if self.mode == "all":
            return self.of_all()[hood.col.clamp(max=len(self.of_all()) - 1)]
        if id(hood) not in self._sent:
            if self.judge == "receiver":
                self._sent[id(hood)] = self.state.receiver(hood.row.tolist(), self.network.heard(self.state.x, hood))
            elif models is not None and self.network.size > 1 and self.network.packs_losses(models, hood):
                self._sent[id(hood)] = self.network.exchange_packed(self.losses, models, hood)
            else:
                self._sent[id(hood)] = self.network.exchange_losses(self.losses, hood)
        return self._sent[id(hood)]

    def of_all(self) -> "Tensor":
        """(n,) of all workers with data."""
        if "all" not in self._sent:
            self._sent["all"] = self.network.all_losses(self.losses)
        return self._sent["all"]
