"""Turn the two functions that choose AL-DSGD's leaders into the selection matrices S_N and S_tau."""

import math
import warnings
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from inspect import signature
from typing import TYPE_CHECKING, Any

from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import torch_seed

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood

#: Takes a ``Neighbours`` table, and returns the weight (w, k) of each neighbour.
Choice = Callable[..., "Tensor"]
#: The methods of ``ALDSGD`` that are such choices.
CHOICES = ("loss_leader", "degree_leader")
#: The first steps, in which several processes check that a choice treats each row by itself.
CHECKED_STEPS = 8
#: From such a loss on, exp(-loss) and the like underflow, and invalid weights are due to the run and not to the choice.
DIVERGING_LOSS = 100.0


def takes_step(function: Callable[..., Any]) -> bool:
    """Return whether a function has the parameter t after its first argument, which may have any name."""
    is_bound = hasattr(function, "__func__")
    return "t" in _parameter_names(getattr(function, "__func__", function))[1 + is_bound :]


@lru_cache(maxsize=64)
def _parameter_names(function: Callable[..., Any]) -> tuple[str, ...]:
    return tuple(signature(function).parameters)


def _are_known_to_be_finite(losses: "Tensor") -> bool:
    """On a GPU, looking at the losses would stop the host."""
    return not losses.is_cuda and math.isfinite(losses.sum().item())


@dataclass(frozen=True)
class Leaders:
    """The built-in choices of both leaders. They run on the workers' device, so that a CUDA graph can hold them."""

    by_loss: Choice
    by_degree: Choice

    def __call__(self, hood: "Neighbourhood", losses: "Tensor", W: "Tensor", candidates: str) -> tuple["Tensor", ...]:
        """Return S_N and S_tau (E,), given the losses (E,) and the weights W (E,) of the base algorithm."""
        hood.selections = selections = self._choose(hood, losses, W, candidates)
        return selections

    def _choose(self, hood: "Neighbourhood", losses: "Tensor", W: "Tensor", candidates: str) -> tuple["Tensor", ...]:
        if not _are_known_to_be_finite(losses):
            table = hood.table(losses, W, candidates)
            return hood.flatten(self.by_loss(table)), hood.flatten(self.by_degree(table))
        # While all losses are finite, the candidates and the leaders by degree are the same at every step.
        if (key := (self.by_degree, candidates)) not in hood.constants:
            first = hood.table(losses, W, candidates)
            hood.constants[key] = first, ~first.is_candidate, hood.flatten(self.by_degree(first))
        first, is_barred, S_tau = hood.constants[key]
        table = replace(
            first,
            losses=hood.arrange(losses.double(), is_barred, math.inf),
            W=hood.arrange(W, hood.is_padding, 0.0),
        )
        return hood.flatten(self.by_loss(table)), S_tau.clone()


@dataclass(frozen=True)
class OwnLeaders(Leaders):
    """The choices of a user's variant, called so that they mean the same on any device and in any number of processes.

    Each gets a table of all n workers on the CPU, and torch's generator in a state that follows from the seed and the
    step. The rows of the workers in other processes are made up, and their weights are dropped.

    Attributes:
        is_own: For each choice, whether it is the user's.
        given_steps: For each choice, the step if it takes one. Steps are equal where these are.
        last: The neighbourhood, step, losses and result of the last call, so that a choice runs only once in a step.
    """

    is_own: tuple[bool, ...]
    given_steps: tuple[int | None, ...]
    seed: int
    last: list[Any] = field(default_factory=list, compare=False, repr=False)

    def _choose(self, hood: "Neighbourhood", losses: "Tensor", W: "Tensor", candidates: str) -> tuple["Tensor", ...]:
        is_repeated = self.last[:2] == [hood, hood.step] and self.last[2].allclose(losses, 0, 0, equal_nan=True)
        if not is_repeated:
            selections = [self._selection(index, hood, losses, W, candidates) for index in range(len(CHOICES))]
            self.last[:] = hood, hood.step, losses.clone(), selections
        return tuple(
            hood.overrule(hood, index, selection) if hood.overrule and self.is_own[index] else selection
            for index, selection in enumerate(self.last[3])
        )

    def _selection(self, index: int, hood: "Neighbourhood", losses: "Tensor", W: "Tensor", candidates: str) -> "Tensor":
        choice = (self.by_loss, self.by_degree)[index]
        if not self.is_own[index]:
            return hood.flatten(choice(hood.table(losses, W, candidates)))
        select = partial(self._select, index, hood, losses.double().cpu(), W.cpu(), candidates)
        if len(hood.workers) < hood.n and hood.step < CHECKED_STEPS:
            _check_rows_are_independent(choice, select)
        return select(choice).to(W.device)

    def _select(
        self,
        index: int,
        hood: "Neighbourhood",
        losses: "Tensor",
        W: "Tensor",
        candidates: str,
        choice: Choice,
        made_up: float = 1.0,
    ) -> "Tensor":
        import torch

        whole, is_hosted = hood.whole, hood.is_hosted

        def of_all(values: "Tensor") -> "Tensor":
            return (made_up * (1 + whole.col.double())).masked_scatter(is_hosted, values.double().cpu())

        table = whole.table(of_all(losses), whole.itself.double().masked_scatter(is_hosted, W.double()), candidates)
        # The numbers of a worker that has diverged or is lost may be NaN, which would spoil its neighbours' rows.
        numbers = {name: of_all(sent).nan_to_num(0.0, math.inf, -math.inf) for name, sent in hood.numbers.items()}
        table = replace(
            table, numbers={name: whole.arrange(each, whole.is_padding, 0.0) for name, each in numbers.items()}
        )
        # A worker without a candidate becomes its own, since a softmax over none would be NaN.
        has_none = ~table.is_candidate.any(dim=1)
        if has_none.any():
            table.losses[has_none, 0], table.degrees[has_none, 0], table.is_candidate[has_none, 0] = 0.0, 0.0, True
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(torch_seed("own leaders", self.seed, index, hood.step))
            weights = choice(table) if (t := self.given_steps[index]) is None else choice(table, t=t)
        is_diverging = not bool((losses < DIVERGING_LOSS).all())
        return self._checked(choice, weights, hood, has_none, is_diverging)[is_hosted]

    def _checked(
        self, choice: Choice, weights: Any, hood: "Neighbourhood", has_none: "Tensor", is_diverging: bool
    ) -> "Tensor":
        """Return the weights as entries (E,). A worker without a candidate leads itself.

        Raises ConfigError unless the weights of the hosted workers are a selection. In a run that is diverging, they
        become NaN instead, so that it ends like any other diverged run.
        """
        import torch

        whole = hood.whole
        shape = tuple(whole.is_padding.shape)
        if not isinstance(weights, torch.Tensor) or weights.shape != shape:
            found = f"shape {tuple(weights.shape)}" if isinstance(weights, torch.Tensor) else type(weights).__name__
            raise ConfigError(
                f"{_name_of(choice)} returned {found}; return weights of the table's shape {shape}, such as "
                "table.one_hot(columns)"
            )
        weights = weights.detach().double().where(~has_none[:, None], torch.eye(1, shape[1]))
        for is_wrong, problem, remedy in (
            (~weights.isfinite(), "that are not finite", "losses and degrees are infinite outside table.is_candidate"),
            (whole.is_padding & (weights != 0), "for neighbours that it lacks", "multiply by table.is_candidate"),
            ((weights.sum(dim=1, keepdim=True) - 1).abs() > 1e-6, "that do not sum to one", "normalise over dim=1"),
        ):
            if wrong := set(is_wrong.nonzero()[:, 0].tolist()).intersection(hood.workers):
                found = f"at step {hood.step}, {_name_of(choice)} gave worker {min(wrong)} weights {problem}"
                if not is_diverging:
                    raise ConfigError(f"{found}; {remedy}")
                warnings.warn(f"the run diverged: {found}", stacklevel=2)
                weights[sorted(wrong)] = math.nan
                break
        return whole.flatten(weights)


def _name_of(choice: Choice) -> str:
    return getattr(choice, "__qualname__", type(choice).__name__)


def _check_rows_are_independent(choice: Choice, select: Callable[..., "Tensor"]) -> None:
    """Raise ConfigError if the made-up losses reach the hosted workers. It calls copies, in case the choice counts."""
    from aldsgd.tracking import module_state

    results = []
    for made_up in (0.1, 10.0):
        with module_state.preserved(getattr(choice, "__self__", None)):
            try:
                copy = deepcopy(choice)
            except TypeError:  # the method holds an open file, for example
                return
            results.append(select(copy, made_up))
    one, other = results
    if not one.allclose(other, rtol=0, atol=1e-12):
        raise ConfigError(
            f"{_name_of(choice)} combines the rows of different workers, but a process knows only the losses of its "
            "own workers' neighbours; reduce over dim=1, or train in one process"
        )
