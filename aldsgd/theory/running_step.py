"""Read the matrices of one step off the code that trains.

A linear step is Z <- M Z - eta N G. The rows of Z are the workers' models, then any central models, and then the
copies of models that the method stores, such as LSGD's last leader. Running the step on Z = [I, 0] and
G = [0, diag(g)] gives both M and N. For AL-DSGD, Z = X, M = C B and N = C. The workers' losses are independent and
uniform on [0, 1].
"""

from functools import partial
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.iteration import State, advance, started
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.method.step import Exchange
from aldsgd.network.one_process import LocalNetwork
from aldsgd.tracking.users_modules import of_the_user
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule


class Draw(NamedTuple):
    """All that is random in a step: the losses (n,), and a seed for the gradients and for torch's generator."""

    losses: np.ndarray
    seed: int

    @classmethod
    def random(cls, n: int, rng: np.random.Generator) -> "Draw":
        return cls(rng.random(n), int(rng.integers(2**62)))


class Response(NamedTuple):
    """What a step makes of the models, M Z, and the matrix N that it applies to the gradients."""

    of_models: np.ndarray
    of_gradients: np.ndarray


class _WatchedState(State):
    """A state that notes whether ``update`` reads the number of the step."""

    reads_time = False

    @property
    def t(self) -> int:
        self.reads_time = True
        return self._t

    @t.setter
    def t(self, value: int) -> None:
        self._t = value


class _ScoredNetwork(LocalNetwork):
    """A network that notes the scores which choose the leaders, and can replace them, or the leaders themselves."""

    sent: Tensor | None = None
    replacement: Tensor | None = None
    #: If there is one, it draws a random neighbour in place of each leader that a user's function has chosen.
    leader_seed: int | None = None
    has_seen_negative_weight = False

    def coefficients(
        self, exchange: Exchange, hood: Neighbourhood, scores: Tensor | None, lr: float | Tensor, tensors: list[Tensor]
    ) -> Tensor:
        hood.overrule = None if self.leader_seed is None else self._draw_leaders
        return super().coefficients(exchange, hood, scores, lr, tensors)

    def _draw_leaders(self, hood: Neighbourhood, index: int, chosen: Tensor) -> Tensor:
        """Nonnegative weights are a mixture of single leaders, so the worst of those is the worst of all."""
        self.has_seen_negative_weight |= bool((chosen < 0).any())
        scores = torch.from_numpy(np.random.default_rng([self.leader_seed or 0, index + 1]).random(len(chosen)))
        return torch.zeros_like(chosen).index_fill_(0, hood.first_smallest(scores), 1.0)

    def all_losses(self, losses: Tensor) -> Tensor:
        self.sent = losses.clone()
        return losses if self.replacement is None else self.replacement

    def exchange_losses(self, losses: Tensor, hood: Neighbourhood) -> Tensor:
        return super().exchange_losses(self.all_losses(losses), hood)


class RunningStep:
    """The step of a method, as training takes it.

    Args:
        copies: The tensors of the method's state that are rows of Z.
        weight: For push-sum, the name of the weights w. The rows of Z are then the models times w.
        replaces_scores: Whether the losses choose the leaders in place of a score from the method's state.
        replaces_leaders: Whether random neighbours lead in place of those that a user's functions choose.

    Attributes:
        has_drawn: Whether the last step took random numbers.
    """

    has_drawn = False

    def __init__(
        self,
        method: Algorithm,
        lr: float,
        copies: tuple[str, ...] = (),
        weight: str = "",
        replaces_scores: bool = False,
        replaces_leaders: bool = False,
    ) -> None:
        self.method, self.n, self.lr = method, method.n, lr
        self.weight, self.replaces_scores, self.replaces_leaders = weight, replaces_scores, replaces_leaders
        self.size = (method.n + method.centres) * (1 + len(copies))
        x = torch.eye(method.n + method.centres, self.size + method.n, dtype=torch.float64)
        self.network = _ScoredNetwork(method.n, centres=method.centres)
        with of_the_user(f"{type(method).__name__} cannot begin a run"):
            self.state = started(method, x, (x.shape[1],), _WatchedState(x=x))
        settings = Settings(lr=float(lr), weight_decay=0.0)
        again = partial(torch.zeros_like, x[: method.n])
        self._local = LocalRule(x[: method.n], self.network.workers, settings, steps=1, again=again)
        self._blocks = [getattr(self.state, name).numpy() for name in ("x", *copies)]
        #: The rest of the method's state, in place.
        self.memory = {name: getattr(self.state, name).numpy() for name in method.state if name not in copies}
        self._first_memory = {name: values.copy() for name, values in self.memory.items()}

    def __call__(self, t: int, draw: Draw, models: np.ndarray | None = None, *, resumes: bool = False) -> Response:
        """Take step t from these models, by default from the identity.

        The rest of the state is that of the first step, or with ``resumes`` what the last call has left.
        """
        if not resumes:
            for name, values in self.memory.items():
                values[:] = self._first_memory[name]
        start = np.eye(self.size, self.size + self.n)
        if models is not None:
            start[:, : self.size] = models
        for block, rows in zip(self._blocks, np.split(start, len(self._blocks)), strict=True):
            block[:] = rows / self._weights()
        # Gradients of very different sizes expose clipping, and give a random order where their norms choose leaders.
        sizes = 10 ** np.random.default_rng(draw.seed).uniform(-2, 2, self.n)
        self.advance(t, draw, sizes[:, None] * np.eye(self.n, self.size + self.n, self.size))
        result = np.concatenate([block * self._weights() for block in self._blocks])
        result[np.abs(result) < 1e-14] = 0.0  # what rounding has left is no edge
        return Response(result[:, : self.size], result[:, self.size :] / (-self.lr * sizes))

    def _weights(self) -> np.ndarray | float:
        return self.memory[self.weight] if self.weight else 1.0

    def advance(self, t: int, draw: Draw, gradients: np.ndarray) -> None:
        """Take step t from the present state."""
        losses, state, network = torch.tensor(draw.losses), self.state, self.network
        state.second, state.receiver = losses, lambda workers, _: torch.rand(len(workers), dtype=torch.float64)
        with of_the_user(f"step {t} of {type(self.method).__name__} fails"), torch.random.fork_rng(devices=[]):
            seeded = torch.default_generator.manual_seed(draw.seed).get_state()
            step = self.method.step(t)
            self._local.acting = None if step.acting is None else sorted(step.acting)
            network.step, network.sent = t, None
            network.replacement = losses if self.replaces_scores and step.judge in self.method.state else None
            network.leader_seed = draw.seed if self.replaces_leaders else None
            advance(self.method, step, network, state, torch.from_numpy(gradients), self._local, losses)
            self.has_drawn = self.replaces_leaders or not torch.equal(seeded, torch.get_rng_state())


def are_equal(one: np.ndarray, other: np.ndarray) -> bool:
    """Compare two results of a step, up to rounding."""
    return bool(np.abs(one - other).max() <= 1e-9 * max(1.0, np.abs(other).max()))
