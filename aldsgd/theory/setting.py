"""The configuration whose assumptions are checked: its defaults, its validation and its description."""

import numbers
import os
import re
import warnings
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import ArrayLike

from aldsgd.graphs import KNOWN, Topology, as_graphs, dynamic_set, parse, parse_set
from aldsgd.graphs.schedules import KINDS
from aldsgd.graphs.weights import square
from aldsgd.support.errors import ConfigError, amount, brief, checked_choice, checked_counts, plain
from aldsgd.theory.mixing import BaseStep, base_schedule, distinct
from aldsgd.theory.orders import Leading
from aldsgd.theory.rounding import in_full

MOST_WORKERS = 256
#: Limits that keep every product within the range of floats: on weights, and on the constants of the bound.
LARGEST_WEIGHT, LARGEST_CONSTANT = 1e3, 1e15
BASES = {"dpsgd": "D-PSGD", "authors": "the authors' D-PSGD schedule", "matcha": "MATCHA"}
Graph = str | Topology
#: The graph names in KNOWN. A name that takes arguments ends in a colon, such as "torus:".
GRAPH_NAMES = frozenset(re.findall(r"(?:^|, )([a-z_]+:?)", KNOWN))


@dataclass(frozen=True, kw_only=True, eq=False)
class Setting:
    """One configuration of AL-DSGD. The defaults are the command in the authors' README.

    Args:
        graph: a name such as "ring", the path of a graph file, a ``Topology``, or a list of these that rotate.
            The default is the paper's 100 % graphs.
        workers: the number of workers, for a graph whose name does not fix it.
        graphs: how many rotating copies of ``graph`` to use: 2 in the paper's setting, otherwise 1.
        rotation: "uniform" (A, B, C, A, ...) or "released" (the order in the authors' code). The default is "released"
            for the authors' schedule on up to three graphs, otherwise "uniform".
        base: the base algorithm, "dpsgd", "authors" or "matcha". The default is "authors" in the paper's setting and
            "dpsgd" if ``graph`` or ``matrix`` is given.
        budget: MATCHA's communication budget in (0, 1]; 0.5 by default.
        alpha: the weight of an edge in W = I - alpha * Laplacian. The default is the value that training uses.
        matrix: a custom W instead of ``alpha``. Without ``graph``, its nonzero entries define the edges.
        w_n, w_tau: the averaging weights of the lowest-loss leader and the highest-degree leader.
        lambda_n, lambda_tau: the strengths of the pull toward these leaders.
        order: "released" (average, then pull, as in the authors' code) or "printed" (pull, then average).
        force_scale: in the printed order, "lr" (default) multiplies the pull by the learning rate and "one" does not.
        lr: the learning rate.
        smoothness, sigma, zeta, gap, steps: L, sigma, zeta, F(start) - min F and K in the convergence bound.

    Raises:
        ConfigError: a value is impossible, or two values contradict each other.
    """

    graph: Graph | Sequence[Graph] | None = None
    workers: int | None = None
    graphs: int | None = None
    rotation: str | None = None
    base: str | None = None
    budget: float | None = None
    alpha: float | None = None
    matrix: ArrayLike | None = None
    w_n: float = 0.3
    w_tau: float = 0.1
    lambda_n: float = 0.2
    lambda_tau: float = 0.2
    order: str = "released"
    force_scale: str | None = None
    lr: float = 0.4
    smoothness: float = 1.0
    sigma: float = 1.0
    zeta: float = 1.0
    gap: float = 1.0
    steps: int = 200 * 391

    def __post_init__(self) -> None:
        for name in ("w_n", "w_tau", "lambda_n", "lambda_tau", *(["alpha"] if self.alpha is not None else [])):
            self._check_number(name, 0, LARGEST_WEIGHT)
        for name in ("sigma", "zeta", "gap"):
            self._check_number(name, 0, LARGEST_CONSTANT)
        self._check_number("lr", 1 / LARGEST_CONSTANT, LARGEST_WEIGHT)
        self._check_number("smoothness", 1 / LARGEST_CONSTANT, LARGEST_CONSTANT)
        self._check_number("steps", 1, LARGEST_CONSTANT)
        checked_counts({"steps": self.steps, "graphs": 1 if self.graphs is None else self.graphs})
        checked_choice("base algorithm", self.base_name, BASES)
        checked_choice("order", self.order, ("released", "printed"))
        if self.force_scale is not None:
            checked_choice("force scale", self.force_scale, ("lr", "one"))
            if self.order != "printed":
                raise ConfigError("the force scale only applies to the printed order: add --order printed")
        if self.budget is not None and self.base_name != "matcha":
            raise ConfigError("a budget only applies to MATCHA: add --base matcha")
        if self.matrix is not None and (self.alpha is not None or self.base_name != "dpsgd"):
            raise ConfigError("a matrix W replaces alpha and the base algorithm: leave out --alpha and --base")

    def _check_number(self, name: str, least: float, most: float) -> None:
        value = getattr(self, name)
        is_number = isinstance(value, numbers.Real)
        if not (is_number and least <= value <= most):
            raise ConfigError(f"{name} must be a number from {least:g} to {most:g}, not {brief(value)}")

    @property
    def _uses_default_graph(self) -> bool:
        return self.graph is None and self.matrix is None

    @property
    def base_name(self) -> str:
        if self.base is None:
            return "authors" if self._uses_default_graph else "dpsgd"
        return "authors" if self.base == "dpsgd_released" else self.base  # the name that training uses

    @property
    def matcha_budget(self) -> float:
        return 0.5 if self.budget is None else self.budget

    @property
    def rotation_name(self) -> str:
        if self.rotation is not None:
            return self.rotation
        return "released" if self.base_name == "authors" and len(self.topologies) <= 3 else "uniform"

    @cached_property
    def custom_matrix(self) -> np.ndarray | None:
        if self.matrix is None:
            return None
        matrix = square(self.matrix, "the matrix W")
        _check_worker_count(len(matrix))
        if not (np.abs(matrix) <= LARGEST_WEIGHT).all():
            raise ConfigError(f"every entry of W must be a number from -{LARGEST_WEIGHT:g} to {LARGEST_WEIGHT:g}")
        return matrix

    @cached_property
    def topologies(self) -> tuple[Topology, ...]:
        """The graphs, in the order in which they rotate."""
        matrix, workers = self.custom_matrix, self.workers
        if workers is not None:
            checked_counts({"workers": workers})
            _check_worker_count(workers)
        if matrix is not None and self.graph is None:
            edges = [(int(i), int(j)) for i, j in np.argwhere(np.triu((matrix != 0) | (matrix.T != 0), 1))]
            given: Sequence[Graph] = [Topology.from_edges(len(matrix), edges, "given by W")]
        elif self.graph is None or isinstance(self.graph, str | Topology):
            given = ["paper:100" if self.graph is None else self.graph]
        else:
            given = self.graph
        if matrix is not None and workers is None:
            workers = len(matrix)
        graphs = as_graphs([_load_graph(graph, workers) for graph in given], allow_disconnected=True)
        count = self.graphs or (2 if self._uses_default_graph else len(graphs))
        if count == len(graphs):
            return graphs
        if len(graphs) > 1:
            raise ConfigError(f"{len(graphs)} graphs are listed, but --graphs is {count}: leave out --graphs")
        if isinstance(given[0], str) and given[0].startswith("paper:"):
            return parse_set(given[0], count)
        return dynamic_set(graphs[0], count)

    @cached_property
    def schedule(self) -> list[BaseStep]:
        """One period of the base algorithm."""
        graph, matrix = self.topologies[0], self.custom_matrix
        if matrix is None:
            return base_schedule(
                self.topologies,
                self.base_name,
                rotation=self.rotation_name,
                budget=self.matcha_budget,
                alpha=self.alpha,
            )
        if len(self.topologies) > 1:
            raise ConfigError("a matrix W belongs to one graph: leave out --graphs and give at most one --graph")
        if len(matrix) != graph.n:
            raise ConfigError(f"W has {len(matrix)} rows, but the graph has {graph.n} workers")
        for i, j in np.argwhere((matrix != 0) & (graph.laplacian == 0)):
            if i != j:
                raise ConfigError(f"W has a weight between workers {i} and {j}, but the graph has no edge there")
        return [BaseStep(graph, (1.0,) * len(graph.matchings), 1.0, matrix)]

    @property
    def leading(self) -> Leading:
        coefficients = self.w_n, self.w_tau, self.lambda_n, self.lambda_tau
        if self.order == "released":
            return Leading.released(*coefficients)
        return Leading.printed(*coefficients, scale=1.0 if self.force_scale == "one" else self.lr)

    @cached_property
    def worker_names(self) -> tuple[str, ...]:
        """The workers' names or numbers, as the first graph or its file gives them."""
        graph = self.topologies[0]
        return graph.workers or tuple(map(str, _numbers_in_file(graph) or range(graph.n)))

    def as_columns(self) -> dict[str, str | float]:
        """Return the options by name, with every default filled in. An option that does not apply is empty."""
        alphas = dict.fromkeys(in_full(step.alpha) for step in distinct(self.schedule))
        constants = ("lr", "steps", "smoothness", "sigma", "zeta", "gap")
        return {
            "graph": "; ".join(graph.name for graph in self.topologies),
            "workers": self.topologies[0].n,
            "graphs": len(self.topologies),
            "rotation": self.rotation_name if len(self.topologies) > 1 else "",
            "base": self.base_name,
            "budget": self.matcha_budget if self.base_name == "matcha" else "",
            "alpha": "; ".join(alphas) if self.matrix is None else "",
            "matrix": "" if self.matrix is None else "custom",
            **{name: getattr(self, name) for name in ("w_n", "w_tau", "lambda_n", "lambda_tau", "order")},
            "force_scale": (self.force_scale or "lr") if self.order == "printed" else "",
            **{name: getattr(self, name) for name in constants},
        }

    def _describe_graphs(self) -> str:
        graphs = self.topologies
        edge_counts = [len(graph.edges) for graph in graphs]
        facts = [amount(graphs[0].n, "worker")]
        if all(name.isdecimal() for name in self.worker_names):
            first = min(self.worker_names, key=int)
            facts[0] += f" numbered from {first}" if first != "0" else ""
        if len(set(edge_counts)) == 1:
            facts.append(amount(edge_counts[0], "edge") + (" each" if len(graphs) > 1 else ""))
        else:
            facts.append(f"{min(edge_counts)} to {max(edge_counts)} edges")
        if len(graphs) > 1:
            facts.append("rotating as in the authors' code" if self.rotation_name == "released" else "rotating")
        return f"{', '.join(plain(graph.name) for graph in graphs)} ({', '.join(facts)})"

    def describe(self) -> list[str]:
        """Describe the setting with every default filled in, one line per topic."""
        alphas = ", ".join(dict.fromkeys(f"{step.alpha:.4g}" for step in distinct(self.schedule)))
        if self.alpha is not None:
            alphas = in_full(self.alpha)
        base = BASES[self.base_name]
        if self.base_name == "matcha":
            base += f" with budget {self.matcha_budget:g}"
        base += f", α = {alphas}" if self.matrix is None else " with a custom W (α = 1 stands for this W)"
        order = f"{self.order} order"
        if self.order == "printed":
            order += ", pull not scaled" if self.force_scale == "one" else ", pull scaled by η"
        return [
            f"Graph:    {self._describe_graphs()}",
            f"Base:     {base}",
            f"Leaders:  w_N = {self.w_n:g}, w_τ = {self.w_tau:g}, λ_N = {self.lambda_n:g}, λ_τ = {self.lambda_tau:g}, "
            f"{order}; total weight ω = {sum(self.leading.weights[1:]):.4g}",
            f"Bound:    η = {in_full(self.lr)}, K = {self.steps}, L = {self.smoothness:g}, σ = {self.sigma:g}, "
            f"ζ = {self.zeta:g}, Δ = {self.gap:g}",
        ]


def _check_worker_count(count: int) -> None:
    if not 2 <= count <= MOST_WORKERS:
        raise ConfigError(f"the check needs 2 to {MOST_WORKERS} workers, not {count}")


def _numbers_in_file(graph: Topology) -> list[int]:
    """Return the workers' numbers in the graph's file if reading it renumbered them, and otherwise an empty list."""
    path = graph.name.removeprefix("file:")
    if path == graph.name or not os.path.isfile(path):  # a pipe cannot be read a second time
        return []
    from aldsgd.files.graph_file import read_graph  # which imports networkx and pandas

    with warnings.catch_warnings(action="ignore"):  # the first reading has already warned
        ids = sorted({worker for edge in read_graph(path).edges.values() for worker in edge})
    return ids if len(ids) == graph.n else []


def _load_graph(graph: Graph, workers: int | None) -> Topology:
    if isinstance(graph, str) and graph.partition(":")[0] in KINDS:
        raise ConfigError(
            f"{plain(graph)} is a schedule with its own weights, not a graph: see docs/theory/schedules.md"
        )
    if isinstance(graph, str) and "".join(graph.partition(":")[:2]) not in GRAPH_NAMES:
        if not os.path.exists(graph):
            raise ConfigError(f"{brief(graph)} is neither an existing file nor one of the graphs {KNOWN}")
        graph = f"file:{graph}"
    topology = graph if isinstance(graph, Topology) else parse(graph, workers)
    _check_worker_count(topology.n)
    if workers not in (None, topology.n):
        raise ConfigError(f"the graph has {topology.n} workers, not {workers}")
    if not topology.edges:
        raise ConfigError(f"the graph {plain(topology.name)} has no edges, so there is nothing to check")
    return topology
