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
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from itertools import islice
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.cautions import warn_caller
from aldsgd.method.defaults import keep_seed
from aldsgd.method.step import DRAWS, Exchange, Rule, Step
from aldsgd.support.errors import ConfigError, checked_numbers
from aldsgd.support.streams import rng

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood

COEFFICIENTS = ("c1", "c2", "p1", "p2")
#: The weight of the past in the running average of the losses.
MEMORY = 0.9
_STATE_OF_JUDGE = {"average": ("total", "weight", "average"), "gradient": ("gradient",)}
#: The steps at which a record keeps the values of a function of the step.
_SAMPLED_STEPS = (0, *(2**k for k in range(15)))


class Variants(Wrapper):
    """The part of ``ALDSGD`` that varies its coefficients, its scores and its selection of the leader."""

    order: str
    judge = "batch"
    share: Callable[[int], float] | None = None
    #: The further fields of ``Following``, or nothing if the leader is selected as in the paper.
    parts: dict[str, Any] = {}
    seed: int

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
        c1, c2, p1, p2 = self.coefficients_at(0)
        self.coefficients = {"c1 + c2": c1 + c2, "p1 + p2": p1 + p2}
        for names, total in self.coefficients.items():
            if total > 1:
                warn_caller(f"{names} = {total:g} is more than 1: the rest of the row gets a negative weight")
        self.judge, self.share = judge, share
        keep_seed(self, seed, is_random=judge == "random")
        self.tells_time = bool(self.scheduled_arguments())
        if selection != "argmin" or shift:
            self.parts = dict(selection=selection, sharpness=sharpness if selection != "argmin" else 0.0, shift=shift)
        if self.order == "printed" and (self.parts or share):
            raise ConfigError("selection, shift and timing need order='released'; leave out order='printed'")
        if judge in DRAWS:
            self.draw = judge
        if judge == "shared":
            self.shared = shared
        if judge in _STATE_OF_JUDGE:  # on the instance, so that it also surrounds the update of a subclass
            self.own = dict.fromkeys(_STATE_OF_JUDGE[judge], "number")
            self.update = self.remembering  # type: ignore[method-assign]

    def scheduled_arguments(self) -> dict[str, Callable[[int], float]]:
        """Return the arguments that are functions of the step, by name."""
        return {name: value for name in (*COEFFICIENTS, "share") if callable(value := getattr(self, name))}

    def share_at(self, t: int) -> float:
        """Return the factor of all coefficients at step t, which is 1 in the paper."""
        return self.share(t) if self.share else 1.0

    def coefficients_at(self, t: int) -> list[float]:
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
    """The matrix C with a soft selection in place of S_N, plus a shift toward the leader."""

    #: The paper's rule, an ``aldsgd.al_dsgd.Averaging``.
    paper: Any
    selection: str = "argmin"
    sharpness: float = 0.0
    shift: float = 0.0

    def rows(self, hood: "Neighbourhood", losses: Any, lr: "float | Tensor") -> "Tensor":
        W = self.paper.W.rows(hood, losses, lr)
        S_N, S_tau = self.paper.selections(hood, losses)
        if self.selection != "argmin":
            S_N = self._soft_selection(hood, losses, W)
        return self.paper.C(W, S_N, S_tau) + self.shift * (S_N - hood.gossip(1 / (1 + hood.own_degree)))

    def _soft_selection(self, hood: "Neighbourhood", losses: "Tensor", W: "Tensor") -> "Tensor":
        positive = W.clamp(min=0)
        score = hood.of_candidates(losses.double(), losses, self.paper.candidates).masked_fill(positive == 0, math.inf)
        if self.selection == "rank":
            score = hood.ranks(score).masked_fill(score.isinf(), math.inf)
        least, largest = hood.extreme(score, "amin"), hood.extreme(score.masked_fill(score.isinf(), -math.inf), "amax")
        above = ((score - least) / (largest - least)).nan_to_num(0.0, posinf=0.0)
        # exp(...) - 1 is exactly 0 at sharpness 0, and is set to -1 for the workers that cannot lead.
        tilt = (-self.sharpness * above).expm1().masked_fill(score.isinf(), -1.0)
        mass = hood.sums(positive)
        total = 1 + hood.sums(positive * tilt) / mass
        followed = (positive * (1 + tilt) / total).where(total > 0, hood.itself * mass)
        return W + (followed - positive)
