"""Variants of AL-DSGD that are not in the paper. At their defaults they change nothing.

These arguments of ``ALDSGD`` select them:

    judge: The score that determines the best worker.
        "batch": the loss of the mini-batch whose gradient is taken, as in the paper.
        "second": the loss of a second mini-batch of the sender, independent of the gradient.
        "average": a running average of the mini-batch losses, with weight 0.9 on the past.
        "shared": the loss on ``shared`` samples that all workers have.
        "gradient": the gradient norm, as in SDTL's LSGD. In the printed order it is that of the previous step.
        "receiver": the loss of the received model on the receiver's next mini-batch.
        "random": a random number, determined by ``seed``, or else by the seed of the run.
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

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.cautions import warn_caller
from aldsgd.method.defaults import keep_seed
from aldsgd.method.leaders import CHOICES, Choice, Leaders, OwnLeaders, takes_step
from aldsgd.method.overrides import check_nothing_is_ignored, check_spelling, is_overridden, names_read_by
from aldsgd.method.step import DRAWS, REPLIES, Exchange, Rule, Step
from aldsgd.support.as_python import ours
from aldsgd.support.errors import ConfigError, brief, checked_numbers
from aldsgd.support.streams import rng
from aldsgd.tracking.certified import is_edited

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood, Neighbours

COEFFICIENTS = ("c1", "c2", "p1", "p2")
#: The weight of the past in the running average of the losses.
MEMORY = 0.9
_STATE_OF_JUDGE = {"average": ("total", "weight", "average"), "gradient": ("gradient",)}
_FUNCTIONS_OF_STEP = ("coefficients_at", "share_at", "vary")
#: An edit of these files is treated like a user's subclass.
_FILES = ("aldsgd/al_dsgd.py", "aldsgd/method/leader_variants.py")
#: The steps at which a record keeps the values of a function of the step.
_SAMPLED_STEPS = (0, *(2**k for k in range(15)))


def declared_numbers(method: Wrapper) -> tuple[str, ...]:
    """Return the "number"s that a user's class, or an edit of ``ALDSGD``, declares in ``own``."""
    if ours(type(method)) and not isinstance(method, Variants):
        return ()
    of_judge = _STATE_OF_JUDGE.get(method.judge, ()) if isinstance(method, Variants) else ()
    return tuple(
        name for name, shape in method.own.items() if shape == "number" and name not in of_judge and name.isidentifier()
    )


class Variants(Wrapper):
    """The part of ``ALDSGD`` that varies its coefficients, its scores and its selection of the leader."""

    order: str
    judge = "batch"
    share: Callable[[int], float] | None = None
    #: The further fields of ``Following``, or nothing if the leader is selected as in the paper.
    parts: dict[str, Any] = {}
    #: The arguments that are attributes too, which a subclass may change in its constructor.
    stored_arguments = (*COEFFICIENTS, "order", "period", "steps_per_epoch", "candidates", "judge", "share")
    fixed_arguments = (*Wrapper.fixed_arguments, "order", "judge", "shared")
    seed: int
    loss_leader: Choice
    degree_leader: Choice

    def choose_variant(
        self,
        judge: str,
        seed: int | None,
        selection: str,
        sharpness: float,
        shift: float,
        share: Callable[[int], float] | None,
        shared: int,
    ) -> None:
        kind: type = type(self)
        check_spelling(kind)
        if share is not None and not callable(share):
            raise ConfigError(f"share = {brief(share)} must be a function of the step")
        self.judge, self.share = judge, share
        keep_seed(self, seed, is_random=judge == "random" or self.has_own_leaders or "seed" in names_read_by(kind))
        if selection != "argmin" or shift:
            self.parts = dict(selection=selection, sharpness=sharpness if selection != "argmin" else 0.0, shift=shift)
        if self.order == "printed" and (self.parts or share):
            raise ConfigError("selection, shift and timing need order='released'; leave out order='printed'")
        if judge in DRAWS:
            self.draw = judge
        if judge == "shared":
            self.shared = shared
        if judge in _STATE_OF_JUDGE:  # on the instance, so that it also surrounds the update of a subclass
            self.own = {**self.own, **dict.fromkeys(_STATE_OF_JUDGE[judge], "number")}
            self.update = self.remembering  # type: ignore[method-assign]

    def finish_construction(self) -> None:
        check_nothing_is_ignored(self)
        self.tells_time = self.tells_time or self._has_schedule() or any(map(takes_step, self._choices()))
        c1, c2, p1, p2 = self.coefficients_at(0)
        totals = {"c1 + c2": c1 + c2, "p1 + p2": p1 + p2}
        self.coefficients = {**self.coefficients, **totals}
        for names, total in totals.items():
            if total > 1:
                warn_caller(f"{names} = {total:g} is more than 1: the rest of the row gets a negative weight")
        super().finish_construction()

    @property
    def has_own_leaders(self) -> bool:
        """Whether a user's code chooses one of the leaders."""
        return any(is_overridden(self, name) for name in CHOICES)

    def _has_schedule(self) -> bool:
        return bool(self.scheduled_arguments()) or any(is_overridden(self, name) for name in _FUNCTIONS_OF_STEP)

    def may_depend_on_step(self) -> bool:
        """Return whether ``around`` needs the step t, as any user's code may. Otherwise its results are cached."""
        if self._has_schedule() or self.has_own_leaders and any(map(takes_step, self._choices())):
            return True
        is_users_code = is_overridden(self, "around") or is_edited(*_FILES)
        return is_users_code and takes_step(self.around)

    def _choices(self) -> tuple[Choice, Choice]:
        if (selection := self.parts.get("selection", "argmin")) == "argmin":
            return self.loss_leader, self.degree_leader
        return SoftLeader(self.parts["sharpness"], by_rank=selection == "rank"), self.degree_leader

    def leaders_at(self, t: int) -> Leaders:
        """Return what chooses the leaders at step t."""
        choices = self._choices()
        is_own = tuple(is_overridden(self, name) or is_edited(*_FILES) for name in CHOICES)
        if not any(is_own):
            return Leaders(*choices)
        return OwnLeaders(*choices, is_own, tuple(t if takes_step(choice) else None for choice in choices), self.seed)

    def with_numbers(self, exchange: Exchange) -> Exchange:
        """Add the declared numbers to the exchange that chooses the leaders, if the user's code reads their table."""
        if not (numbers := declared_numbers(self)):
            return exchange
        kind: type = type(self)
        is_read = "numbers" in names_read_by(kind) or is_edited(*_FILES) or vars(self).keys() & CHOICES
        replies = tuple(name for name in REPLIES if name in numbers)
        return replace(exchange, numbers=numbers if is_read else (), replies=replies)

    def scheduled_arguments(self) -> dict[str, Callable[[int], float]]:
        """Return the arguments that are functions of the step, by name."""
        return {name: value for name in (*COEFFICIENTS, "share") if callable(value := getattr(self, name))}

    def share_at(self, t: int) -> float:
        """Return the factor of all coefficients at step t, which is 1 in the paper."""
        return self.share(t) if self.share else 1.0

    def coefficients_at(self, t: int) -> Sequence[float]:
        """Return c1, c2, p1 and p2 at step t."""
        given = {name: getattr(self, name) for name in COEFFICIENTS}
        values = {f"{name}({t})": float(value(t) if callable(value) else value) for name, value in given.items()}
        checked_numbers(values)
        return [self.share_at(t) * value for value in values.values()]

    def with_random_scores(self, step: Step, t: int) -> Step:
        """Return the step with a random score for each worker in place of its loss."""
        return replace(step, judge=tuple(rng("random leader", self.seed, t).random(self.n).tolist()))

    @property
    def scores(self) -> str | tuple[float, ...]:
        """What a step compares to find the best worker."""
        return (0.0,) * self.n if self.judge == "none" else "batch" if self.judge == "random" else self.judge

    def vary(self, paper: Rule, t: int) -> Rule:
        """Return the paper's matrix C, or its variant with another selection or a shift."""
        if not self.parts:
            return paper
        return Following(paper, **self.parts | {"shift": self.share_at(t) * self.parts["shift"]})

    def update(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
        for name in REPLIES:
            if name in self.own and not any(exchange.replies for exchange in step.exchanges):
                getattr(state, name).zero_()  # nobody leads in this step
        yield from super().update(step, state, gradients, local)

    def remembering(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
        """Take a step, and update the running average of the losses or the gradient norm. Pickles hold this name."""
        n = len(gradients)
        if self.judge == "average":
            state.total[:n, 0].mul_(MEMORY).add_(state.losses, alpha=1 - MEMORY)
            state.weight[:n].mul_(MEMORY).add_(1 - MEMORY)
            state.average[:n] = state.total[:n] / state.weight[:n]
        exchanges = type(self).update(self, step, state, gradients, local)
        yield from islice(exchanges, len(step.before))  # these use the gradient of the previous step
        if self.judge == "gradient":
            state.gradient[:n] = gradients.norm(dim=1, keepdim=True)
        yield from exchanges

    def description(self) -> dict[str, Any]:
        scheduled = self.scheduled_arguments()
        sampled = {f"{name}s": [float(at(t)) for t in _SAMPLED_STEPS] for name, at in scheduled.items()}
        return super().description() | sampled

    measured = None  # a pickle of version 0.4 looks up this name before it calls __setstate__

    def __setstate__(self, state: dict[str, Any]) -> None:
        if "given" in state:  # version 0.4
            state = {name: value for name, value in state.items() if name not in ("given", "move")} | state["given"]
            if state["judge"] in _STATE_OF_JUDGE:
                state["update"] = self.remembering
        super().__setstate__(state)


@dataclass(frozen=True)
class Following:
    """The matrix C plus a shift toward the leader.

    Attributes:
        paper: An ``aldsgd.al_dsgd.Averaging``.
        selection, sharpness: What its leaders stand for. Checkpoints of formats 2 and 3 hold a hash of them.
    """

    paper: Any
    selection: str = "argmin"
    sharpness: float = 0.0
    shift: float = 0.0

    def rows(self, hood: "Neighbourhood", losses: Any, lr: "float | Tensor") -> "Tensor":
        W = self.paper.W.rows(hood, losses, lr)
        S_N, S_tau = self.paper.leaders(hood, losses, W, self.paper.candidates)
        return self.paper.C(W, S_N, S_tau) + self.shift * (S_N - hood.gossip(1 / (1 + hood.own_degree)))


@dataclass(frozen=True)
class SoftLeader:
    """The ``loss_leader`` of the selections "soft" and "rank"."""

    sharpness: float
    by_rank: bool

    def __call__(self, table: "Neighbours") -> "Tensor":
        import torch

        positive = table.W.clamp(min=0)
        is_barred = ~table.is_candidate | (positive == 0)
        scores = table.losses.masked_fill(is_barred, math.inf)
        if self.by_rank:
            scores = torch.searchsorted(scores.sort(dim=1).values, scores).double().masked_fill(is_barred, math.inf)
        above = scores - scores.amin(dim=1, keepdim=True)
        above = (above / above.masked_fill(is_barred, 0.0).amax(dim=1, keepdim=True)).nan_to_num(0.0, posinf=0.0)
        # exp(...) - 1 is exactly 0 at sharpness 0, and is set to -1 for the workers that cannot lead.
        tilt = (-self.sharpness * above).expm1().masked_fill(is_barred, -1.0)
        mass = positive.sum(dim=1, keepdim=True)
        total = 1 + (positive * tilt).sum(dim=1, keepdim=True) / mass
        itself = table.one_hot(torch.zeros_like(table.workers[:, 0]))
        return table.W + ((positive * (1 + tilt) / total).where(total > 0, itself * mass) - positive)
