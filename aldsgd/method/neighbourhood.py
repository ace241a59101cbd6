"""Who hears whom at one step, as flat tables on which a method writes its row coefficients."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np
import torch
from torch import Tensor

from aldsgd.graphs.links import Links
from aldsgd.support.errors import ConfigError


@dataclass(frozen=True)
class Neighbours:
    """The table from which ``loss_leader`` and ``degree_leader`` of ``ALDSGD`` choose.

    Each tensor has shape (n, k), with one row per worker. Column 0 is the worker itself, and its neighbours at this
    step follow. Shorter rows are padded. For a variant, the tensors are on the CPU, and torch's random numbers follow
    from the run's seed and the step. Its weights must depend only on the worker's own row.

    Attributes:
        is_candidate: False for padding, for a loss that is not finite, and in column 0 if candidates="neighbours".
        losses: The losses, or the scores that ``judge`` names. They are +inf outside the candidates.
        degrees: The numbers of edges in use at this step. They are -inf outside the candidates.
        W: The mixing weights of the base algorithm, and 0 for padding.
        workers: The workers' numbers. Padding repeats the last one.
        numbers: By name, each "number" that the variant declares in ``own``. It is 0 for padding.
    """

    is_candidate: Tensor
    losses: Tensor
    degrees: Tensor
    W: Tensor
    workers: Tensor
    numbers: Mapping[str, Tensor] = field(default_factory=dict)

    def one_hot(self, columns: Tensor) -> Tensor:
        """Return the weights (n, k) that make one column (n,) of each row its leader."""
        return torch.zeros_like(self.W).scatter_(1, columns.view(-1, 1), 1.0)


class Neighbourhood:
    """The closed neighbourhoods of some workers under the active links, flattened into E entries.

    Entry e says that worker ``workers[row[e]]`` hears worker ``col[e]``. The entries of a row stand together: the
    worker itself first, then those it hears in the order of the rounds, which is the order in which
    ties between leaders are decided (released code). A matrix with this support is a float64 tensor of shape (E,).

    Attributes:
        workers: (w,) ids of the rows. row, col: (E,) int64. itself: (E,) bool, the worker's own entries.
        degree: (E,) float64, number of active links over which ``col[e]`` hears someone at this step.

    Args:
        n: number of all workers, centres among them. links: who hears whom. workers: whose rows these are.

    Raises:
        ConfigError: links of other workers than 0..n-1, or that do not fit their kind.
    """

    #: The step in which it is being used. A user's random choice of leaders follows from it.
    step = 0
    #: The declared numbers (E,) that the workers have sent in that step, by name.
    numbers: Mapping[str, Tensor] = {}
    #: S_N and S_tau (E,), from when a rule has chosen leaders until ``carry_out`` takes them.
    selections: tuple[Tensor, ...] | None = None
    #: Set by the checker, to put other leaders in place of a user's: (neighbourhood, 0 or 1, S_N or S_tau) -> another.
    overrule: Callable[["Neighbourhood", int, Tensor], Tensor] | None = None

    def __init__(self, n: int, links: Links, workers: Sequence[int], device="cpu"):
        links.check(n)
        rounds = links.rounds
        arcs = np.array([arc for hop in rounds for arc in hop], dtype=np.int64).reshape(-1, 2)
        order = np.repeat(np.arange(len(rounds)), [len(hop) for hop in rounds])
        ids = np.arange(n)
        heard_by = np.concatenate([ids, arcs[:, 1]])
        heard = np.concatenate([ids, arcs[:, 0]])
        sequence = np.lexsort((np.concatenate([np.full(n, -1), order]), heard_by))
        heard_by, heard = heard_by[sequence], heard[sequence]
        degree = np.bincount(heard_by, minlength=n) - 1
        local = np.full(n, -1)
        local[np.asarray(workers, dtype=np.int64)] = np.arange(len(workers))
        mine = local[heard_by] >= 0
        row, col = local[heard_by[mine]], heard[mine]

        self.n, self.links, self.workers = n, links, tuple(workers)
        self.row = torch.as_tensor(row, device=device)
        self.col = torch.as_tensor(col, device=device)
        self.itself = torch.as_tensor(heard_by[mine] == col, device=device)
        self.degree = torch.as_tensor(degree[col], dtype=torch.float64, device=device)
        #: What rules have computed from these links alone, under keys of their own.
        self.constants: dict = {}
        self._last_gossip: tuple[float | None, Tensor] = None, self.degree
        self._longest_row = int(degree.max()) + 1
        self.pointer = torch.as_tensor(np.searchsorted(row, np.arange(len(workers) + 1)), device=device)
        self._starts = self.pointer[:-1]

    def kept(self, rule, entries: Callable[["Neighbourhood"], Sequence[float]]) -> Tensor:
        """``entries(self)`` as a tensor (E,), worked out once for each rule: later a GPU reads nothing of the host."""
        if rule not in self.constants:
            self.constants[rule] = torch.tensor(entries(self), dtype=torch.float64, device=self.row.device)
        return self.constants[rule]

    @property
    def own_degree(self) -> Tensor:
        """(E,) float64: the degree of the worker that hears, repeated over its row."""
        return self.degree[self.pointer[:-1]][self.row]

    def gossip(self, weight: float | Tensor) -> Tensor:
        """Row coefficients (E,) of W: ``weight`` (scalar or (E,)) on each neighbour, the rest of one on the worker."""
        if not isinstance(weight, Tensor):
            # A recorded step on a GPU would go on reading a tensor that has been replaced.
            if self._last_gossip[0] != weight or self.degree.is_cuda:
                self._last_gossip = weight, self.gossip(torch.full_like(self.degree, weight))
            return self._last_gossip[1].clone()
        entries = weight.to(self.degree).expand_as(self.degree).masked_fill(self.itself, 0.0)
        return torch.where(self.itself, 1.0 - self.sums(entries), entries)

    def sums(self, entries: Tensor) -> Tensor:
        """Sum of each row's ``entries`` (E,), repeated over the row (E,)."""
        w = len(self.workers)
        return entries.new_zeros(w).index_add_(0, self.row, entries)[self.row]

    def table(self, losses: Tensor, W: Tensor, candidates: str = "closed") -> Neighbours:
        """Arrange the ``losses`` (E,) and the weights ``W`` (E,) with one row per worker."""
        losses = losses.take(self._by_row).double()
        is_barred = (losses - losses).isnan() | self.is_padding  # as ~isfinite, in fewer operations
        if candidates == "neighbours":
            is_barred[:, 0].fill_(True)
        return Neighbours(
            is_candidate=~is_barred,
            losses=losses.masked_fill_(is_barred, torch.inf),
            degrees=self.arrange(self.degree, is_barred, -torch.inf),
            W=self.arrange(W, self.is_padding, 0.0),
            workers=self.col.take(self._by_row),
        )

    def arrange(self, entries: Tensor, is_masked: Tensor, filler: float) -> Tensor:
        """Return ``entries`` (E,) in the shape of the ``table``, with ``filler`` at the masked places."""
        return entries.take(self._by_row).masked_fill_(is_masked, filler)

    def flatten(self, weights: Tensor) -> Tensor:
        """Return the entries (E,) of a tensor that has the shape of the ``table``."""
        return weights.take(self._places)

    def heaviest(self, entries: Tensor) -> Tensor:
        """Return the worker (w,) with the largest of each row's ``entries`` (E,)."""
        return self.col[self.first_smallest(-entries)]

    @cached_property
    def others(self) -> Tensor:
        """(E,): ``col``, with n in place of each worker's own entry."""
        return self.col.masked_fill(self.itself, self.n)

    @cached_property
    def is_padding(self) -> Tensor:
        """(w, longest row) bool: the places of the ``table`` that lie beyond the end of their row."""
        return torch.arange(self._longest_row, device=self.row.device) >= self.pointer.diff()[:, None]

    @cached_property
    def _places(self) -> Tensor:
        """(E,): the position of each entry in the flattened ``table``."""
        columns = torch.arange(len(self.row), device=self.row.device) - self._starts[self.row]
        return self.row * self._longest_row + columns

    @cached_property
    def whole(self) -> "Neighbourhood":
        """The neighbourhoods of all n workers, on the CPU."""
        return Neighbourhood(self.n, self.links, range(self.n))

    @cached_property
    def is_hosted(self) -> Tensor:
        """Bool, for each entry of ``whole``: whether it is one of these."""
        return torch.isin(self.whole.row, torch.tensor(self.workers))

    def first_smallest(self, score: Tensor) -> Tensor:
        """Position (w,) of the smallest ``score`` (E,) in each row; ties go to the earliest; no NaN."""
        return score.take(self._by_row).argmin(dim=1).add_(self._starts)

    @cached_property
    def _by_row(self) -> Tensor:
        """The entries of each row, (w, longest row); a shorter row repeats its last entry."""
        steps = torch.arange(self._longest_row, device=self.row.device)
        return torch.minimum(self.pointer[:-1, None] + steps, self.pointer[1:, None] - 1)

    def entries_of(self, matrix: Sequence[Sequence[float]]) -> Tensor:
        """Row coefficients (E,) of a matrix (n, n). Raises ConfigError where it has weight on workers that are not
        heard."""
        dense = torch.as_tensor(matrix, dtype=torch.float64)
        if dense.shape != (self.n, self.n):
            raise ConfigError(f"a matrix of shape {tuple(dense.shape)} for {self.n} workers; give n rows of n numbers")
        mine = dense[list(self.workers)]
        entries = mine[self.row.cpu(), self.col.cpu()]
        if not torch.isclose(entries.abs().sum(), mine.abs().sum(), rtol=1e-12, atol=0):
            raise ConfigError(
                "the matrix has weight between workers that no edge of this step joins; add the edge, or 0, and take "
                "a matrix of networkx with nodelist=range(n), which is the order of numbered workers"
            )
        return entries.to(self.row.device)

    def check(self, rows: Tensor, stochastic: bool) -> None:
        """Raise ConfigError unless ``rows`` are finite coefficients (E,), and sum to one where they are said to."""
        shape = tuple(getattr(rows, "shape", ())) if rows is not None else None
        if shape != tuple(self.row.shape):
            raise ConfigError(f"a rule gave coefficients of shape {shape}, not one for each of {len(self.row)} entries")
        if not bool(rows.isfinite().all()):
            raise ConfigError("a rule gave coefficients that are not finite; look for a division by zero")
        if stochastic and bool(((self.sums(rows.double()) - 1).abs() > 1e-6).any()):
            raise ConfigError(
                "the coefficients of a worker do not sum to one; give the remainder to the worker itself, or pass "
                "stochastic=False to the exchange if that is intended, as in push-sum"
            )
