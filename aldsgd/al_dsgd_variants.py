"""Variants of AL-DSGD, this repository's own: who else may judge, whom workers follow, and when.

By default all is as in the paper. A variant takes the paper's step, and changes who is judged by what, the rows of its
averaging, or the share of its coefficients. At the end stands AL-DSGD on the command line and in comparisons.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from itertools import islice
from types import SimpleNamespace
from typing import TYPE_CHECKING, Annotated, Any

from aldsgd import al_dsgd
from aldsgd.al_dsgd import (
    C1,
    C2,
    P1,
    P2,
    Averaging,
    Candidates,
    Order,
    Period,
    Scale,
    check_coefficient,
    eligible,
    selections,
)
from aldsgd.compat.names import lost
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, OnCore, Option, Setting, Variant, option
from aldsgd.method.step import DRAWS, Exchange, Step
from aldsgd.support.errors import ConfigError, checked_choice, checked_counts
from aldsgd.support.streams import rng

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood

__getattr__ = lost(__name__)

JUDGES = ("batch", "second", "average", "shared", "gradient", "receiver", "random", "none")
SELECTIONS = ("argmin", "soft", "rank")
#: What judges that need it remember: name of a number each.
REMEMBERED = {"average": ("total", "weight", "average"), "gradient": ("gradient",)}
#: Weight of the past in the running average of losses.
MEMORY = 0.9


@dataclass(frozen=True)
class Following(Averaging):
    """The paper's rows with a selection of another kind in the place of S_N, and the leader as a translation."""

    selection: str = "argmin"
    sharpness: float = 0.0
    shift: float = 0.0

    def rows(self, hood: "Neighbourhood", losses: "Tensor", lr: "float | Tensor") -> "Tensor":
        W = self.W.rows(hood, losses, lr)
        best, largest = selections(hood, losses, self.candidates)
        if self.selection != "argmin":
            best = tilted(hood, losses, W, self.sharpness, self.candidates, self.selection == "rank")
        return self.led(W, best, largest) + self.shift * (best - hood.gossip(1 / (1 + hood.own_degree)))


def tilted(hood: "Neighbourhood", losses: "Tensor", W: "Tensor", a: float, candidates: str, ranked: bool) -> "Tensor":
    """Row coefficients (E,) of "soft", or of "rank" where ``ranked``; W: (E,), losses: (E,)."""
    positive = W.clamp(min=0)
    score = eligible(hood, losses, losses.double(), candidates).masked_fill(positive == 0, math.inf)
    if ranked:
        score = hood.ranks(score).masked_fill(score.isinf(), math.inf)
    least, largest = hood.extreme(score, "amin"), hood.extreme(score.masked_fill(score.isinf(), -math.inf), "amax")
    # exp(-a ...) - 1 up to a factor common to the row: exactly 0 at a = 0, and -1 for whoever must not lead.
    above = ((score - least) / (largest - least)).nan_to_num(0.0, posinf=0.0)
    tilt = (-a * above).expm1().masked_fill(score.isinf(), -1.0)
    mass = hood.sums(positive)
    total = 1 + hood.sums(positive * tilt) / mass
    followed = (positive * (1 + tilt) / total).where(total > 0, hood.itself * mass)
    return W + (followed - positive)


Judge = Annotated[str, Option("the score by which the best worker is chosen", choices=JUDGES, recorded=False)]
Selection = Annotated[str, Option("how the leader is selected from the scores", choices=SELECTIONS, recorded=False)]
Sharpness = Annotated[
    float,
    Option(
        "with --selection soft or rank, how strongly the best worker is preferred",
        check_coefficient,
        when=lambda o: o.selection != "argmin",
    ),
]
Shift = Annotated[
    float,
    Option("step size from the neighbourhood mean toward the best worker", check_coefficient, recorded=False),
]
Shared = Annotated[
    int,
    Option(
        "number of samples that all workers share, for --judge shared",
        checked_counts,
        when=lambda o: o.judge == "shared",
    ),
]


class ALDSGD(al_dsgd.ALDSGD):
    """AL-DSGD: a base algorithm in which each worker is also pulled toward two leaders among its neighbours.

    One leader is the neighbour with the lowest loss, and the other is the neighbour with the highest degree. The module
    ``aldsgd.al_dsgd`` has the equations. The arguments up to ``candidates`` belong to the paper's method. The later
    ones select variants that this repository adds.

    Args:
        core: The base algorithm, such as ``DPSGD`` or ``MATCHA``.
        c1, c2: Averaging weights of the best and the highest-degree neighbour (w_N and w_tau in the paper).
        p1, p2: Strength of the pull toward these two leaders (lambda_N and lambda_tau). The defaults of all four are
            those recommended in the authors' README.
        order: "released" averages and then pulls, as the authors' code does. "printed" pulls first.
        force_scale: In the printed order, "lr" multiplies the pull by the learning rate, and "one" does not.
        period: Leaders act at every ``period``-th step. The other steps are those of the base algorithm.
        steps_per_epoch: If given, the period is counted within each epoch, as in the authors' code.
        candidates: "closed" lets a worker be its own leader, and "neighbours" does not.
        judge: The score that determines the best worker.
            "batch": the loss of the mini-batch whose gradient is taken, as in the paper.
            "second": the loss of a second mini-batch of the sender, independent of the gradient.
            "average": a running average of the mini-batch losses, with weight 0.9 on the past.
            "shared": the loss on ``shared`` samples that all workers have.
            "gradient": the gradient norm, as in SDTL's LSGD. In the printed order it is that of the previous step.
            "receiver": the loss of the received model on the receiver's next mini-batch.
            "random": a random number, determined by ``seed``.
            "none": all scores are equal, so every worker leads itself.
        selection: How the scores l_j become the selection matrix S_N.
            "argmin": weight one on the candidate with the lowest score, as in the paper.
            "soft": W reweighted toward low scores, S_ij ~ W_ij exp(-a (l_j - l_i) / s), where s is the spread of the
            candidates' scores.
            "rank": like "soft", with l_j replaced by the number of candidates that have a lower score.
        sharpness: The factor a. Zero gives exactly W, and a large value approaches argmin among the candidates with
            W_ij > 0. Negative entries of W stay as they are and select no leader; the positive entries keep their sum.
        shift: Adds shift * (S_N - U) to the mixing matrix, where U averages the closed neighbourhood. This moves the
            workers toward the leader while W still sets the speed of consensus. On the complete graph every worker
            moves by shift * (best - mean), as in LSGD+.
        share: A function of the step that multiplies all coefficients. None means 1.
    """

    # For instances that a subclass of the paper's method made before it was given a variant (aldsgd.compat.al_dsgd).
    share: Callable[[int], float] | None = None
    parts: dict[str, Any] = {}

    def __init__(
        self, core: Algorithm, c1: C1 = 0.3, c2: C2 = 0.1, p1: P1 = 0.2, p2: P2 = 0.2, order: Order = "released",
        force_scale: Scale = "one", period: Period = 1, steps_per_epoch: int | None = None,
        candidates: Candidates = "closed", judge: Judge = "batch", seed: int = 0, selection: Selection = "argmin",
        sharpness: Sharpness = 1.0, shift: Shift = 0.0, share: Callable[[int], float] | None = None,
        shared: Shared = 64,
    ):  # fmt: skip
        self.judge, self.seed, self.share, self.tells_time = judge, seed, share, share is not None
        self.parts = {}
        if selection != "argmin" or shift:
            self.parts = dict(selection=selection, sharpness=sharpness if selection != "argmin" else 0.0, shift=shift)
        if order == "printed" and (self.parts or share):
            raise ConfigError("selection, shift and timing need order='released'; leave out order='printed'")
        if judge in DRAWS:
            self.draw = judge
        if judge == "shared":
            self.shared = shared
        self.own = dict.fromkeys(REMEMBERED.get(judge, ()), "number")
        if judge in REMEMBERED:  # all others leave the step to the core
            self.update = self.remembering  # type: ignore[method-assign]
        super().__init__(core, c1, c2, p1, p2, order, force_scale, period, steps_per_epoch, candidates)

    def step(self, t: int) -> Step:
        share = self.share(t) if self.share else 1.0
        if share == 0 or not self.leads(t):
            return self.core.step(t)
        led = super().step(t) if share == 1 else self.around(self.core.step(t), share)
        if self.judge == "random":  # its numbers belong to the step, not to its value
            led = replace(led, judge=tuple(rng("random leader", self.seed, t).random(self.n).tolist()))
        return led

    def around(self, step: Step, share: float = 1.0) -> Step:
        """The paper's step with another judge, or with another selection and a share of the coefficients."""
        led = super().around(step)
        if self.parts or share != 1:  # of the released order, which has one exchange
            (exchange,) = led.exchanges
            rule: Any = replace(exchange.rule, **{name: share * value for name, value in self.given.items()})  # type: ignore[type-var]
            if self.parts:
                rule = Following(**vars(rule), **self.parts | dict(shift=share * self.parts["shift"]))
            led = replace(led, **{"before" if led.before else "after": replace(exchange, rule=rule)})
        return replace(led, judge={"random": "batch", "none": (0.0,) * self.n}.get(self.judge, self.judge))

    def remembering(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
        """The step of the core, around which a judge takes note of losses or gradients."""
        self._note_losses(state)
        own = type(self).update  # of a derived class, or that which leaves the step to the core
        exchanges = own(self, step, state, gradients, local)
        yield from islice(exchanges, len(step.before))  # judged by the gradient of the step before
        self._note_gradients(state, gradients)
        yield from exchanges

    def _note_losses(self, state: SimpleNamespace) -> None:
        if self.judge == "average":
            losses = state.losses
            total, weight, average = (getattr(state, name)[: len(losses), 0] for name in self.own)
            total.mul_(MEMORY).add_(losses, alpha=1 - MEMORY)
            weight.mul_(MEMORY).add_(1 - MEMORY)
            average.copy_(total / weight)

    def _note_gradients(self, state: SimpleNamespace, gradients: "Tensor") -> None:
        if self.judge == "gradient":
            state.gradient[: len(gradients)] = gradients.norm(dim=1, keepdim=True)

    def description(self) -> dict:
        if self.share is None:
            return super().description()
        # What tells apart runs whose first steps are equal.
        return super().description() | {"shares": [self.share(t) for t in (0, *(2**k for k in range(15)))]}


#: "constant"; "rate", all coefficients in proportion to the learning rate; "late", in the second half alone.
TIMINGS = ("constant", "rate", "late")


@dataclass(frozen=True)
class Timed(OnCore):
    """Options of AL-DSGD beside its arguments."""

    timing: str = option(
        "constant",
        "when leaders act: constant (at full strength throughout), rate (in proportion to the learning rate) or "
        "late (only in the second half of training)",
        TIMINGS,
        recorded=False,
    )

    def further(self, setting: Setting) -> dict[str, Any]:
        checked_choice("timing", self.timing, TIMINGS)
        half = setting.epochs * setting.steps_per_epoch // 2
        late = {"late": lambda t: float(t >= half)}.get(self.timing)
        return {"share": setting.rate() if self.timing == "rate" else late}


def _variant(look: Look | None, standard=False, **changes) -> Variant:
    return Variant({"method": "aldsgd", "core": "dpsgd", **changes}, look, standard)


#: Neither weights nor force; and the tilted W alone.
STILL = dict(c1=0.0, c2=0.0, p1=0.0, p2=0.0)
SOFT = STILL | dict(weights="metropolis", c1=1.0, selection="soft", sharpness=3.0)

METHOD = Method.of(
    "aldsgd",
    "AL-DSGD",
    ALDSGD,
    Timed,
    inner=True,
    place=60,
    variants={
        "AL-DSGD on released schedule": _variant(Look("#8C564B", "<", "-"), standard=True, core="dpsgd_released"),
        "AL-DSGD on D-PSGD": _variant(Look("#D55E00", "D", "-"), standard=True),
        "AL-DSGD on MATCHA": _variant(Look("#CC79A7", "^", "-"), standard=True, core="matcha"),
        "AL-DSGD, three graphs": _variant(Look("#E69F00", "*", "-", 7), standard=True, graphs=3),
        "AL-DSGD on MATCHA, three graphs": _variant(
            Look("#7B3294", "h", "-", 5.5), standard=True, core="matcha", graphs=3
        ),
        "AL-DSGD on DSGD-AC": _variant(None, core="dsgd_ac"),
        "AL-DSGD, printed order": _variant(Look("#A6761D", "8", ":", 5.5), order="printed", force_scale="one"),
        "AL-DSGD, second draw": _variant(Look("#17BECF", ">", "-"), judge="second"),
        "AL-DSGD, running average": _variant(Look("#9467BD", "d", "-"), judge="average"),
        "AL-DSGD, random leader": _variant(Look("#7F7F7F", "H", "-"), judge="random"),
        "AL-DSGD, itself": _variant(Look("#BDBDBD", (4, 1, 45), "-", 6), judge="none"),
        "AL-DSGD, receiver judges": _variant(Look("#D62728", (5, 1, 180), "-", 6), judge="receiver"),
        "AL-DSGD, soft": _variant(Look("#2CA02C", (4, 0, 20), "-", 6), selection="soft", sharpness=3.0),
        "AL-DSGD, translation": _variant(Look("#8C6BB1", (3, 0, 30), "-", 6), **STILL, shift=0.3),
        "AL-DSGD, fading": _variant(Look("#BCBD22", (3, 0, 75), "-", 6), timing="rate"),
        "AL-DSGD, receiver judges, fading": _variant(
            Look("#8B0000", (6, 1, 0), "-", 6), judge="receiver", timing="rate"
        ),
        "AL-DSGD, late": _variant(Look("#393B79", (3, 0, 105), "-", 6), timing="late"),
        "AL-DSGD, gradient judges": _variant(Look("#00798C", (3, 1, 0), "-", 6), judge="gradient"),
        "AL-DSGD, shared samples judge": _variant(Look("#B5651D", (4, 1, 0), "-", 6), judge="shared"),
        "AL-DSGD, rank": _variant(Look("#556B2F", (5, 0, 0), "-", 6), selection="rank", sharpness=3.0),
        "soft gossip": _variant(Look("#31A354", (7, 0, 0), "-", 6), **SOFT),
        "soft gossip, receiver judges": _variant(Look("#E7298A", (8, 1, 0), "-", 6), **SOFT, judge="receiver"),
    },
)
