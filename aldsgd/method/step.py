"""A step as a value: what the workers exchange before and after they move, with which coefficients.

Equal values are equal steps: a GPU records one graph for each, and one meter reads bytes, rounds and modelled time from
them. torch is never imported.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, ClassVar, Protocol

from aldsgd.graphs.links import AllReduce, Arcs, Link, Links, Pairs
from aldsgd.support.as_python import python
from aldsgd.support.errors import ConfigError

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood

LOSS_BYTES = 4
#: Losses by which a step can judge without a state of its own: of the mini-batch, of a second one, of a small set that
#: all workers share, or of what a worker hears on its own next mini-batch.
DRAWS = ("batch", "second", "shared", "receiver")
#: A variant that declares one of these numbers finds there the weight that each worker got from the others in a step.
REPLIES = ("as_loss_leader", "as_degree_leader")
#: A forward pass as a share of a step's computation: the backward pass takes about as long as two of them.
FORWARD = 1 / 3


class Rule(Protocol):
    """Which coefficients the rows of an exchange get. A rule is a frozen dataclass, so that steps can be compared."""

    def rows(self, hood: "Neighbourhood", losses: "Tensor | None", lr: "float | Tensor") -> "Tensor":
        """Row coefficients (E,) over the entries of the neighbourhood.

        losses: (E,) mini-batch losses of the entries' workers, None where the step does not send them. lr: the rate of
        the hosted workers, as ``by_entry`` takes it.
        """


def by_entry(lr: "float | Tensor", hood: "Neighbourhood") -> "float | Tensor":
    """The rate as it scales coefficients (E,). Raises ConfigError where groups of parameters have their own."""
    if isinstance(lr, float):
        return lr
    if lr.ndim == 2:
        raise ConfigError("this method scales its weights by the learning rate; give all parameter groups the same one")
    return lr.double()[hood.row]


class Codec(Protocol):
    """How a row travels: packed to a fixed size, and exactly restored where the method sends what the codec can
    hold."""

    def size(self, length: int, itemsize: int) -> int:
        """Bytes of a packed row of so many numbers of so many bytes."""

    def pack(self, row: "Tensor") -> "Tensor":
        """A row (P,) as bytes, uint8 (size,)."""

    def unpack(self, packed: "Tensor", like: "Tensor") -> "Tensor":
        """The row (P,) again, with the length, type and device of ``like``."""


@dataclass(frozen=True)
class Gossip:
    """Equal mixing weights: ``weight`` on each neighbour, and one minus their sum on the worker itself."""

    weight: float

    def rows(self, hood, losses, lr):
        return hood.gossip(self.weight)


@dataclass(frozen=True)
class Metropolis:
    """Metropolis mixing weights, W_ij = 1 / (1 + max(d_i, d_j)), where d counts a worker's edges in this exchange."""

    def rows(self, hood, losses, lr):
        return hood.kept(self, lambda hood: hood.gossip(1 / (1 + hood.degree.maximum(hood.own_degree))).tolist())


@dataclass(frozen=True)
class Uniform:
    """Uniform mixing weights: each worker takes the mean of its own model and all that it receives."""

    def rows(self, hood, losses, lr):
        return hood.gossip(1 / (1 + hood.own_degree))


@dataclass(frozen=True)
class Given:
    """A given mixing matrix, with one row per worker that is nonzero only for the worker and its neighbours."""

    matrix: tuple[tuple[float, ...], ...]

    def __post_init__(self):
        if not isinstance(self.matrix, tuple):  # an array, or lists
            object.__setattr__(self, "matrix", tuple(tuple(map(float, row)) for row in self.matrix))

    def rows(self, hood, losses, lr):
        return hood.kept(self, lambda hood: hood.entries_of(self.matrix).tolist())


@dataclass(frozen=True)
class EdgeWeights:
    """W with a weight of its own for each edge, the rest of one on the worker itself.

    weights: as the matchings of the links, which are ``Pairs``.
    """

    weights: tuple[tuple[float, ...], ...]

    def rows(self, hood, losses, lr):
        return hood.gossip(hood.kept(self, self.entries))

    def entries(self, hood) -> list[float]:
        """(E,): the weight of each entry's edge, 0 for the workers themselves."""
        edges = [edge for matching in hood.links.matchings for edge in matching]
        known = dict(zip(edges, (w for weights in self.weights for w in weights), strict=True))
        known |= {(b, a): w for (a, b), w in known.items()}
        ends = zip(hood.row.tolist(), hood.col.tolist(), strict=True)
        return [known.get((hood.workers[i], j), 0.0) for i, j in ends]


@dataclass(frozen=True)
class Exchange:
    """One round of mixing: which workers communicate, with which weights, and which tensors they send.

    Attributes:
        links: The communication pattern: ``Pairs``, ``Arcs``, ``Broadcast``, ``Reduce`` or ``AllReduce``.
        rule: The mixing weights, such as ``Gossip``. It is None for an all-reduce, which takes the mean.
        payload: The names of the tensors that are mixed, all with the same weights. "x" stands for the models.
        codec: How a row is encoded, or None for no compression. The method must already have reduced the row to what
            the codec can represent.
        stochastic: Whether each worker's weights sum to one. This and the codec are checked at the first exchange.
        numbers: The "number"s of the state that each message also carries, for the rule's choice of leaders.
        replies: Which of ``REPLIES`` each receiver sends back, after it has chosen its leaders.
    """

    links: Links
    rule: Rule | None = None
    payload: tuple[str, ...] = ("x",)
    codec: Codec | None = None
    stochastic: bool = True
    numbers: tuple[str, ...] = field(default=(), repr=False, kw_only=True)
    replies: tuple[str, ...] = field(default=(), repr=False, kw_only=True)

    def __post_init__(self):
        if not isinstance(self.payload, tuple):
            object.__setattr__(
                self, "payload", (self.payload,) if isinstance(self.payload, str) else tuple(self.payload)
            )
        if (self.rule is None) != isinstance(self.links, AllReduce):
            raise ConfigError("an exchange needs a rule for its coefficients; only an all-reduce has none")
        if self.rule is None and self.codec is not None:
            raise ConfigError(
                "an all-reduce sums messages in transit, so it cannot use a codec; let each worker send to all: "
                "Exchange(Pairs(aldsgd.graphs.complete(n).matchings), Uniform(), payload, codec)"
            )

    @cached_property
    def fixed(self) -> bool:
        """Whether the links are known without the losses."""
        return getattr(self.links, "roots", ()) is not None


def in_order(exchanges: Exchange | tuple[Exchange, ...]) -> tuple[Exchange, ...]:
    """One exchange, or several, as a tuple."""
    return (exchanges,) if isinstance(exchanges, Exchange) else tuple(exchanges)


@dataclass(frozen=True)
class Step:
    """The communication of one step.

    If the ``update`` of a method needs to know more about a step, derive a class with further fields.

    Attributes:
        before, after: The exchanges before and after the local update, in order. A single one need not be in a tuple.
        losses: Where scores are sent ahead of the models: "links" over the edges of the first exchange (4 bytes per
            message), "all" to every worker, or None.
        judge: What these scores are.
            "batch": the mini-batch losses.
            "second": the losses before the update on a second mini-batch from each worker's shard.
            "shared": the losses before the update on samples that all workers share.
            "receiver": the loss of each model in the first exchange on its receiver's next mini-batch. Nothing is sent.
            The name of a "number" in the method's state: that number, read at the first exchange that needs it.
            A tuple with one number per worker: scores that follow from the schedule and need not be sent.
        acting: The workers that compute a gradient and take a step, or None for all.
    """

    #: Gradients of its mini-batch that a worker takes: 2 where the method asks ``local.again`` for another.
    gradients: ClassVar[int] = 1

    before: tuple[Exchange, ...] = ()
    after: tuple[Exchange, ...] = ()
    losses: str | None = None
    # Not in the text of a step, by which checkpoints made before there was a choice know their run.
    judge: str | tuple[float, ...] = field(default="batch", repr=False)
    acting: tuple[int, ...] | None = None
    #: The step of the method inside, where one around it has added exchanges of its own (``then``).
    inner: "Step | None" = field(default=None, repr=False, compare=False, kw_only=True)
    #: The exchanges that ``then`` added to it.
    appended: tuple[Exchange, ...] | None = field(default=None, repr=False, compare=False, kw_only=True)

    def __post_init__(self):
        object.__setattr__(self, "before", in_order(self.before))
        object.__setattr__(self, "after", in_order(self.after))
        if self.acting is not None:
            object.__setattr__(self, "acting", tuple(python(self.acting)))
            if any(isinstance(worker, bool) for worker in self.acting):
                raise ConfigError(
                    f"acting = {self.acting} must hold the numbers of the workers that act, such as (0, 2)"
                )
        if self.losses not in (None, "links", "all"):
            raise ConfigError(f"losses = {self.losses!r} of a step must be None, 'links' or 'all'")
        if self.judge != "batch" and self.losses is None:
            raise ConfigError(
                "the score by which a step chooses leaders is sent like a loss; also give losses='links' or 'all'"
            )
        if self.judge == "receiver" and not self.judged_where_heard:
            raise ConfigError(
                "a receiver can only evaluate whole models from its neighbours: this needs losses='links', and first "
                "an exchange of x between neighbours, without a codec"
            )
        if self.losses != "all" and not self.fixed:
            raise ConfigError("a broadcast from whoever has the smallest loss needs the losses of all: losses='all'")

    def then(self, *exchanges: Exchange) -> "Step":
        """This step, followed by exchanges of a method around the one that takes it."""
        return replace(self, after=(*self.after, *exchanges), inner=self, appended=exchanges)

    def split(self, is_added: Callable[[Exchange], bool]) -> tuple["Step", tuple[Exchange, ...]]:
        """Undo ``then``: return the step of the method inside, and the exchanges that the method around it added.

        A subclass or a wrapper may have changed or rebuilt the step since. The added exchanges are then the last ones
        for which ``is_added`` holds.
        """
        inner = self.inner
        appended = self.added if self.appended is None else self.appended
        if inner is not None and self.before == inner.before and self.after == (*inner.after, *appended):
            return inner, appended
        end = len(self.after)
        while end and is_added(self.after[end - 1]):
            end -= 1
        if inner is None and end == len(self.after):
            return self, ()
        return replace(self, after=self.after[:end], inner=None, appended=None), self.after[end:]

    @cached_property
    def added(self) -> tuple[Exchange, ...]:
        """The exchanges that follow those of ``inner``."""
        return self.after[len(self.inner.after) :] if self.inner else ()

    @cached_property
    def exchanges(self) -> tuple[Exchange, ...]:
        """All exchanges, in order."""
        return self.before + self.after

    @cached_property
    def fixed(self) -> bool:
        """Whether all links are known without the losses."""
        return all(exchange.fixed for exchange in self.exchanges)

    @property
    def judged_where_heard(self) -> bool:
        """Whether models come over links to those who hear them, so that they can judge them."""
        over_links = self.losses == "links" and isinstance(self.links, Arcs | Pairs)
        return over_links and self.exchanges[0].payload == ("x",) and self.exchanges[0].codec is None

    def passes(self, shared: float) -> float:
        """Forward passes of a mini-batch that the busiest worker takes beside its first gradient, to judge and for
        further ones; ``shared``: those of the shared set."""
        further = (self.gradients - 1) / FORWARD
        if self.judge == "receiver":
            heard = Counter(target for hop in self.links.rounds for _, target in hop)
            return further + 1 + max(heard.values(), default=0)
        judging = {"second": 1.0, "shared": shared}.get(self.judge, 0.0) if isinstance(self.judge, str) else 0.0
        return further + judging

    @cached_property
    def links(self) -> Links | None:
        """Links of the first exchange, None where there is none."""
        return self.exchanges[0].links if self.exchanges else None

    @cached_property
    def ahead(self) -> Exchange | None:
        """The exchange that can be under way while the gradient is computed: the first before it, if no loss goes
        ahead."""
        return self.before[0] if self.before and self.losses is None else None


#: Nothing is exchanged.
ALONE = Step()


def costs(step: Step, row: dict[str, tuple[int, int]], n: int, link: Link) -> list[tuple[int, int, float]]:
    """(rounds, bytes sent by all workers, modelled seconds) of all that a step sends, in order; see
    ``aldsgd.graphs.links``.

    row: for each tensor that may travel, (numbers in a row, bytes of each). n: number of workers with data.
    """
    told = not isinstance(step.judge, tuple) and step.judge != "receiver"
    found, ahead = [], LOSS_BYTES if step.losses == "links" and told else 0
    if step.losses == "all" and told:  # an all-gather around a ring, no round of models
        found.append((0, n * (n - 1) * LOSS_BYTES, (n - 1) * link.seconds(LOSS_BYTES)))
    for exchange in step.exchanges:
        message = ahead  # losses travel once, also where models travel twice
        message += LOSS_BYTES * len(exchange.numbers + exchange.replies)
        for name in exchange.payload:
            length, size = row[name]
            message += exchange.codec.size(length, size) if exchange.codec else length * size
        sent, seconds = exchange.links.cost(message, link)
        found.append((int(sent > 0), sent, seconds))
        ahead = 0
    return found


class Meter:
    """Rounds, logical bytes and modelled seconds of the steps taken so far, and the forward passes beside gradients.

    Args:
        row: for each tensor that may travel, (numbers in a row, bytes of each). n: workers with data. link: the model.
        shared: size of the shared samples in mini-batches. check: of each new step, before it is counted.
    """

    def __init__(
        self,
        row: dict[str, tuple[int, int]],
        n: int,
        link: Link,
        shared: float = 0.0,
        check: Callable[[Step], None] = lambda step: None,
    ):
        self.row, self.shared = row, shared
        self.rounds = self.bytes = 0
        self.modelled = self.passes = 0.0
        #: (costs of a step, forward passes in it beside the gradient); a schedule may never repeat.
        self._costs = lru_cache(4096)(lambda step: check(step) or (costs(step, row, n, link), step.passes(shared)))

    def measure(self, row: dict[str, tuple[int, int]]) -> None:
        """Go on with rows of other lengths."""
        self.row.update(row)
        self._costs.cache_clear()

    def count(self, step: Step) -> None:
        """Count one more step of this value."""
        exchanged, passes = self._costs(step)
        for rounds, sent, seconds in exchanged:
            self.rounds += rounds
            self.bytes += sent
            self.modelled += seconds
        self.passes += passes

    def state(self) -> dict:
        """What a checkpoint keeps."""
        kept = {"rounds": self.rounds, "bytes": self.bytes, "modelled": self.modelled}
        return kept | ({"passes": self.passes} if self.passes else {})  # older checkpoints know of none

    def restore(self, state: dict) -> None:
        """Go on from what a checkpoint kept."""
        self.rounds, self.bytes, self.modelled = int(state["rounds"]), int(state["bytes"]), float(state["modelled"])
        self.passes = float(state.get("passes", 0.0))
