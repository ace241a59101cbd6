"""Log how much each worker leads, and the numbers that a user's method declares for it."""

from types import SimpleNamespace

import torch

from aldsgd.method.algorithm import Algorithm, Wrapper, nested
from aldsgd.method.iteration import Selection
from aldsgd.method.leader_variants import Variants, declared_numbers
from aldsgd.network.one_process import LocalNetwork

LEADER_COLUMNS = ("loss_leader_weight", "degree_leader_weight")
#: A larger graph would take more space than the log, and no figure could show it.
MAX_RECORDED_EDGES = 2000


class WorkerLog:
    """The further columns of the workers' rows. Every process must make the same calls.

    Attributes:
        totals: For both leaders, the weight (2, n + 1) that this process's workers have given to each other worker.
            The last column takes what they give to themselves. It stays in place, so that a CUDA graph can add to it.
        is_counting: False without leaders, and after resuming from a checkpoint that has no totals.
    """

    def __init__(self, algorithm: Algorithm, network: LocalNetwork) -> None:
        self.network, self.is_counting = network, any(isinstance(each, Variants) for each in nested(algorithm))
        self.numbers = [
            name for each in nested(algorithm) if isinstance(each, Wrapper) for name in declared_numbers(each)
        ]
        self.columns = (*LEADER_COLUMNS * self.is_counting, *(f"state_{name}" for name in self.numbers))
        self.totals = torch.zeros(2, algorithm.n + algorithm.centres + 1, dtype=torch.float64, device=network.device)
        self._by_loss, self._by_degree = self.totals

    def count(self, selection: Selection) -> None:
        """Add the leaders of one step."""
        self._by_loss.index_add_(0, selection.hood.others, selection.S_N)
        self._by_degree.index_add_(0, selection.hood.others, selection.S_tau)

    def values(self, state: SimpleNamespace) -> dict[str, list[float]]:
        """Return the value of each worker in each column."""
        n, hosted = self.network.n, len(self.network.workers)
        found = {}
        if (parts := self.saved()) is not None:
            found = dict(zip(LEADER_COLUMNS, self._sum(parts)[:, :n].tolist(), strict=True))
        for name in self.numbers:
            found[f"state_{name}"] = self.network.gather(getattr(state, name)[:hosted, 0].double()).tolist()
        return found

    def saved(self) -> list | None:
        """Return the totals of each process. They are kept apart, so that a resumed run adds in the same order."""
        return self.network.everyone(self.totals.tolist()) if self.is_counting else None

    def restore(self, parts: list | None) -> None:
        """Continue from what ``saved`` has returned, in any number of processes."""
        self.is_counting = parts is not None
        self.totals.copy_(self._sum((parts or [])[self.network.rank :: self.network.size]))

    def _sum(self, parts: list) -> torch.Tensor:
        return torch.tensor(parts, dtype=torch.float64).view(-1, *self.totals.shape).sum(dim=0)


def describe_graph(algorithm: Algorithm) -> dict[str, list]:
    """Return the edges of all graphs of a method with leaders, for the record from which their figure is drawn."""
    methods = list(nested(algorithm))
    graphs = [graph for each in methods if isinstance(getattr(each, "graphs", None), tuple) for graph in each.graphs]
    edges = sorted({tuple(sorted(edge)) for graph in graphs for edge in getattr(graph, "edges", ())})
    is_drawn = any(isinstance(each, Variants) for each in methods) and len(edges) <= MAX_RECORDED_EDGES
    return {"edges": [list(edge) for edge in edges]} if is_drawn else {}
