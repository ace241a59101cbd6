"""The configuration whose assumptions are checked: its defaults, its validation and its description."""

import numbers
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import numpy as np

from aldsgd.graphs import Topology, as_graphs, dynamic_set, parse_set
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.schedules import Schedule
from aldsgd.graphs.weights import MOST_WORKERS as MOST_MATCHA_WORKERS
from aldsgd.method.algorithm import Algorithm
from aldsgd.support.errors import ConfigError, amount, brief, checked_choice, checked_counts, plain
from aldsgd.theory.graph_input import (
    graph_of_weights,
    graphs_of_method,
    inspect_file,
    is_schedule,
    load_graph,
    match_to_matrices,
)
from aldsgd.theory.mixing import GossipStep, base_schedule, distinct
from aldsgd.theory.orders import Leading
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.rounding import in_full
from aldsgd.theory.sequence import (
    LARGEST_WEIGHT,
    ProbeResult,
    as_sequence,
    check_worker_count,
    most_steps,
    order_by_name,
    without_warm_up,
)
from aldsgd.theory.sequence import MOST_WORKERS as MOST_WORKERS
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.written_weights import clean_weights

#: This limit on the constants of the bound keeps every product within the range of floats.
LARGEST_CONSTANT = 1e15
#: The limit on the workers for the checks that involve leaders.
MOST_LED_WORKERS = 256
BASES = {"dpsgd": "D-PSGD", "authors": "the authors' D-PSGD schedule", "matcha": "MATCHA"}
#: The methods whose random matrices have a known distribution, so that no sample of their steps is needed.
MODELLED_METHODS = ("dpsgd", "dpsgd_released", "matcha", "aldsgd")
Graph = str | os.PathLike | Topology | Schedule


@dataclass(frozen=True, kw_only=True, eq=False)
class Setting:
    """One configuration of AL-DSGD. The defaults are the command in the authors' README.

    Args:
        graph: a name such as "ring", the path of a graph file, a ``Topology``, a networkx graph, or a list of these
            that rotate. It may also be a schedule such as "one_peer". The default is the paper's 100 % graphs.
        workers: the number of workers, for a graph whose name does not fix it.
        graphs: how many rotating copies of ``graph`` to use: 2 in the paper's setting, otherwise 1.
        rotation: "uniform" (A, B, C, A, ...) or "released" (the order in the authors' code). The default is "released"
            for the authors' schedule on up to three graphs, otherwise "uniform".
        base: the base algorithm, "dpsgd", "authors" or "matcha". The default is "authors" in the paper's setting and
            "dpsgd" if ``graph``, ``matrix`` or ``method`` is given.
        budget: MATCHA's communication budget in (0, 1]; 0.5 by default.
        alpha: the weight of an edge in W = I - alpha * Laplacian. The default is the value that training uses.
        matrix: a custom W instead of ``alpha``, or a sequence of them: an array, a file, a list of these, a function
            of the step, or the result of a probe. Without ``graph``, the nonzero entries define the edges.
        method: a synchronous method whose matrices are checked: a name, "module:Class" or an ``Algorithm``.
        method_options: the options of a method that is given by name, such as {"tau": 4}.
        period: the number of steps after which the matrices repeat. By default, it is detected.
        zero_below: weights below this size are not edges. By default, a solver's near-zeros are detected.
        exact_weights: whether to check the weights as they are, without correcting rounded ones or detecting
            near-zeros. A probe's weights are always checked in this way.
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
    matrix: Any = None
    method: str | Algorithm | None = None
    method_options: Mapping[str, Any] | None = None
    period: int | None = None
    zero_below: float | None = None
    exact_weights: bool = False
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
        for name in ("w_n", "w_tau", "lambda_n", "lambda_tau", *self._given("alpha", "zero_below")):
            self._check_number(name, 0, LARGEST_WEIGHT)
        for name in ("sigma", "zeta", "gap"):
            self._check_number(name, 0, LARGEST_CONSTANT)
        self._check_number("lr", 1 / LARGEST_CONSTANT, LARGEST_WEIGHT)
        self._check_number("smoothness", 1 / LARGEST_CONSTANT, LARGEST_CONSTANT)
        self._check_number("steps", 1, LARGEST_CONSTANT)
        checked_counts(self._given("steps", "graphs", "workers", "period"))
        if self.workers is not None:
            self._check_matcha_size(self.workers)
            check_worker_count(self.workers)
        checked_choice("base algorithm", self.base_name, BASES)
        checked_choice("order", self.order, ("released", "printed"))
        if self.force_scale is not None:
            checked_choice("force scale", self.force_scale, ("lr", "one"))
            if self.order != "printed":
                raise ConfigError("the force scale only applies to the printed order: add --order printed")
        self._check_source()
        if self.budget is not None and self.base_name != "matcha":
            raise ConfigError(f"a budget only applies to MATCHA: {self._advice_on_budget()}")

    def _advice_on_budget(self) -> str:
        if self.method == "matcha":
            return "beside --method-option, write it as --method-option budget=X"
        has_base = not self._has_sequence and self.method in (None, "aldsgd")
        return "add --base matcha" if has_base and self.base is None else "leave out --budget"

    def _given(self, *names: str) -> dict[str, Any]:
        return {name: getattr(self, name) for name in names if getattr(self, name) is not None}

    def _check_source(self) -> None:
        """Check that the options name one source of the matrices."""
        if self.matrix is not None and (self.method is not None or self._named_schedule is not None):
            raise ConfigError("a method or a schedule has its own matrices: leave out --matrix")
        if self._named_schedule is not None and (self.graphs or len(self._listed_graphs)) > 1:
            raise ConfigError("a schedule does not rotate with other graphs: give one --graph, and leave out --graphs")
        if self.method_options and not isinstance(self.method, str):
            raise ConfigError("--method-option needs a --method by name")
        if self.method not in (None, "aldsgd") and self.base is not None:
            raise ConfigError("only AL-DSGD has a --base: leave it out")
        if self._has_sequence and (self.alpha is not None or self.base_name != "dpsgd"):
            raise ConfigError("these matrices replace alpha and the base algorithm: leave out --alpha and --base")
        if not self._has_sequence and (self._given("period", "zero_below") or self.exact_weights):
            raise ConfigError(
                "the matrices of this base algorithm are known: leave out --period, --zero-below and --exact-weights"
            )

    def _check_number(self, name: str, least: float, most: float) -> None:
        value = getattr(self, name)
        is_number = isinstance(value, numbers.Real)
        if not (is_number and least <= value <= most):
            raise ConfigError(f"{name} must be a number from {least:g} to {most:g}, not {brief(value)}")

    @property
    def _uses_default_graph(self) -> bool:
        return not self._given("graph", "matrix", "method")

    @property
    def _listed_graphs(self) -> list[Any]:
        if isinstance(self.graph, list | tuple):
            return list(self.graph)
        return [] if self.graph is None else [self.graph]

    @property
    def _named_schedule(self) -> str | Schedule | None:
        return next(filter(is_schedule, self._listed_graphs), None)

    @property
    def _has_sequence(self) -> bool:
        is_modelled = self.method in (None, *MODELLED_METHODS) and not self.method_options
        return self.matrix is not None or self._named_schedule is not None or not is_modelled

    @property
    def base_name(self) -> str:
        name = self.base
        if name is None and self.method in ("dpsgd_released", "matcha") and not self._has_sequence:
            name = str(self.method)
        if name is None:
            return "authors" if self._uses_default_graph else "dpsgd"
        return "authors" if name == "dpsgd_released" else name  # the name that training uses

    @property
    def matcha_budget(self) -> float:
        return 0.5 if self.budget is None else self.budget

    @property
    def rotation_name(self) -> str:
        if self.rotation is not None:
            return self.rotation
        return "released" if self.base_name == "authors" and len(self.topologies) <= 3 else "uniform"

    def _load_graphs(self, workers: int | None) -> tuple[Topology, ...]:
        default = "ring" if self.method is not None and workers not in (None, 8) else "paper:100"
        given = [default] if self.graph is None else self._listed_graphs
        graphs = as_graphs([load_graph(graph, workers) for graph in given], allow_disconnected=True)
        count = self.graphs or (2 if self._uses_default_graph else len(graphs))
        self._check_size(count, graphs[0].n)
        if count == len(graphs):
            return graphs
        if len(graphs) > 1:
            raise ConfigError(f"{len(graphs)} graphs are listed, but --graphs is {count}: leave out --graphs")
        if isinstance(given[0], str) and given[0].startswith("paper:"):
            return parse_set(given[0], count)
        return dynamic_set(graphs[0], count)

    def _check_matcha_size(self, workers: int) -> None:
        if "matcha" in (self.base_name, self.method) and workers > MOST_MATCHA_WORKERS:
            raise ConfigError(f"the check of MATCHA needs 2 to {MOST_MATCHA_WORKERS} workers, not {workers}")

    def _check_size(self, graphs: int, workers: int) -> None:
        self._check_matcha_size(workers)
        if workers <= MOST_LED_WORKERS:
            return
        most_graphs = most_steps(workers) // (2 if self.base_name == "authors" else 1)
        if graphs > most_graphs:
            raise ConfigError(f"the check takes up to {most_graphs} rotating graphs of {workers} workers, not {graphs}")

    @cached_property
    def _algorithm(self) -> Algorithm:
        """The method whose exchanges give the matrices. A schedule by itself is run by D-PSGD."""
        from aldsgd.baselines.dpsgd import DPSGD
        from aldsgd.theory.method_matrices import build_method  # which imports torch

        schedule = self._named_schedule
        if self.method is not None and not isinstance(self.method, str):
            return self.method
        # The leaders of AL-DSGD are added to the matrices of its base algorithm later.
        name = "dpsgd" if self.method is None or self.method == "aldsgd" and not self.method_options else self.method
        if isinstance(schedule, Schedule):
            if name != "dpsgd":
                raise ConfigError(f"build {name} on this Schedule yourself, and pass the instance as the method")
            return DPSGD(schedule)
        graphs = () if schedule else self._load_graphs(self.workers)
        workers = graphs[0].n if graphs else self.workers
        if workers is None:
            raise ConfigError(f"the schedule {brief(schedule)} has no fixed size: give the number of workers")
        options = self.method_options or {}
        return build_method(
            name, options, workers=workers, graphs=graphs, schedule=schedule, rotation=self.rotation_name
        )

    @cached_property
    def sequence(self) -> MixingSequence | None:
        """The matrices of ``matrix``, ``method`` or a schedule; None if a graph and ``base`` define them."""
        if not self._has_sequence:
            return None
        if self.matrix is not None:
            sequence = as_sequence(self.matrix, self.period)
        else:
            from aldsgd.theory.method_matrices import sequence_of_method

            period = self.period
            if period is None and self.method is None:
                period = vars(self._algorithm)["schedule"].period
            sequence = sequence_of_method(self._algorithm, lr=self.lr, period=period)
        if self.workers not in (None, sequence.matrices.shape[1]):
            raise ConfigError(f"W has {sequence.matrices.shape[1]} workers, not {self.workers}")
        matrices, notes = clean_weights(sequence.matrices, self.zero_below, exact=self._has_exact_weights)
        return without_warm_up(sequence._replace(matrices=matrices, notes=(*sequence.notes, *notes)))

    @property
    def probed(self) -> ProbeResult | None:
        """What a probe observed, if the matrices come from one."""
        return self.matrix if isinstance(self.matrix, ProbeResult) else None

    @cached_property
    def parts(self) -> list["Setting"]:
        """A setting for each part of a probed model, if its parts are mixed by different matrices."""
        return [] if self.probed is None else [replace(self, matrix=part) for part in self.probed.parts]

    @property
    def _has_exact_weights(self) -> bool:
        return self.exact_weights or self.probed is not None

    @property
    def worker_count(self) -> int:
        return self.topologies[0].n if self.sequence is None else self.sequence.matrices.shape[1]

    @cached_property
    def intended_graphs(self) -> tuple[Topology, ...]:
        """The graphs whose edges the matrices are meant to use; empty if only the matrices are known."""
        if self.sequence is None:
            return self._load_graphs(self.workers)
        if self.matrix is not None and (self.graphs or 1) > len(self.sequence.matrices):
            raise ConfigError("a matrix W belongs to one graph: leave out --graphs")
        if self.graph is None or self._named_schedule is not None:
            return () if self.matrix is not None else graphs_of_method(self._algorithm)
        graphs = self._load_graphs(self.sequence.matrices.shape[1])
        return graphs if self.matrix is None else match_to_matrices(graphs, self.sequence)

    @cached_property
    def topologies(self) -> tuple[Topology, ...]:
        """The graphs, in the order in which they rotate."""
        return self.intended_graphs or (graph_of_weights(np.abs(self.matrices).sum(axis=0)),)

    @cached_property
    def schedule(self) -> list[GossipStep]:
        """One period of the base algorithm, with the graph on which each step chooses its leaders."""
        if self.sequence is None:
            return base_schedule(
                self.topologies,
                self.base_name,
                rotation=self.rotation_name,
                budget=self.matcha_budget,
                alpha=self.alpha,
            )
        steps = {}
        is_fixed = self.matrix is not None and len(self.matrices) == 1 and not self.outside_edges
        for key, matrix in {matrix.tobytes(): matrix for matrix in self.matrices}.items():
            graph = self.topologies[0] if is_fixed else graph_of_weights(matrix)
            steps[key] = GossipStep(graph, 1.0, matrix=matrix)
        return [steps[matrix.tobytes()] for matrix in self.matrices]

    @cached_property
    def matrices(self) -> np.ndarray:
        """One period of W, as (T, n, n). For MATCHA, every matching that can be active is."""
        return np.array([step.gossip for step in self.schedule]) if self.sequence is None else self.sequence.matrices

    @property
    def is_random(self) -> bool:
        return self.sequence is None and any(step.is_random for step in self.schedule)

    @cached_property
    def groups(self) -> Groups:
        """The groups of workers that the nonzero weights connect."""
        return groups_of_matrices(self.matrices)

    @cached_property
    def _is_used(self) -> np.ndarray:
        """For each pair i < j, whether either of the two ever gives the other a weight."""
        used = np.any([setting.matrices.any(axis=0) for setting in self.parts or [self]], axis=0)
        return np.triu(used | used.T, 1)

    @cached_property
    def _is_intended(self) -> np.ndarray:
        return np.triu(np.any([graph.laplacian != 0 for graph in self.intended_graphs], axis=0), 1)

    @cached_property
    def used_edges(self) -> list[tuple[int, int]]:
        """The pairs of workers with a weight in at least one direction."""
        return _pairs(self._is_used)

    @cached_property
    def unused_edges(self) -> list[tuple[int, int]]:
        """The edges of the graphs that never have a weight in either direction."""
        return _pairs(self._is_intended & ~self._is_used) if self.intended_graphs else []

    @cached_property
    def outside_edges(self) -> list[tuple[int, int]]:
        """The pairs of workers that have a weight in ``matrix`` although none of the graphs has this edge."""
        is_claimed = self.matrix is not None and self.intended_graphs
        return _pairs(self._is_used & ~self._is_intended) if is_claimed else []

    @cached_property
    def notes(self) -> list[str]:
        """A sentence for each assumption that was made about the input."""
        if self.probed is not None and self.probed.fault:
            return []
        notes = [] if self.sequence is None else list(self.sequence.notes)
        if self.matrix is None and any(inspect_file(graph)[1] for graph in self.intended_graphs):
            notes.append("Only the edges of the graph's file count. To check its weights, pass the matrix as --matrix.")
        labels = self.sequence.names if self.sequence is not None and self.matrix is not None else ()
        names = self.intended_graphs[0].workers if self.intended_graphs else ()
        if labels and names and order_by_name(names, labels) is None:
            notes.append("The matrix and the graph name their workers differently, so they are matched by position.")
        if self.method == "aldsgd":
            notes.append(
                "W is the base algorithm's matrix. AL-DSGD's own averaging is not a fixed sequence of matrices, "
                "because the losses choose its leaders."
            )
        return notes

    @property
    def leading(self) -> Leading:
        coefficients = self.w_n, self.w_tau, self.lambda_n, self.lambda_tau
        if self.order == "released":
            return Leading.released(*coefficients)
        return Leading.printed(*coefficients, scale=1.0 if self.force_scale == "one" else self.lr)

    @cached_property
    def worker_names(self) -> tuple[str, ...]:
        """The workers' names or numbers, as the first graph or its file gives them."""
        if self.sequence is not None and len(self.sequence.names) == self.worker_count:
            return self.sequence.names
        if not self.intended_graphs:
            return tuple(map(str, range(self.worker_count)))
        graph = self.intended_graphs[0]
        return graph.workers or tuple(map(str, inspect_file(graph)[0] or range(graph.n)))

    @property
    def may_be_push_sum(self) -> bool:
        """Whether the matrices are those of a method that keeps a state, as push-sum needs for its weights."""
        return self.method is not None and self.sequence is not None and bool(self._algorithm.state)

    @property
    def method_name(self) -> str:
        return self.method or "" if isinstance(self.method, str | None) else type(self.method).__name__

    @property
    def _alphas(self) -> list[float]:
        return [step.alpha for step in distinct(self.schedule)] if self.sequence is None else []

    @property
    def _graph_names(self) -> list[str]:
        if (schedule := self._named_schedule) is not None:
            return [schedule if isinstance(schedule, str) else schedule.name]
        return [graph.name for graph in self.intended_graphs] or ["given by W"]

    def as_columns(self) -> dict[str, str | float]:
        """Return the options by name, with every default filled in. An option that does not apply is empty."""
        alphas = dict.fromkeys(map(in_full, self._alphas))
        constants = ("lr", "steps", "smoothness", "sigma", "zeta", "gap")
        return {
            "graph": "; ".join(self._graph_names),
            "workers": self.worker_count,
            "graphs": max(len(self.intended_graphs), 1),
            "rotation": self.rotation_name if len(self.intended_graphs) > 1 else "",
            "base": self.base_name,
            "budget": self.matcha_budget if self.base_name == "matcha" else "",
            "alpha": "; ".join(alphas),
            "matrix": "" if self.matrix is None else "custom",
            **{name: getattr(self, name) for name in ("w_n", "w_tau", "lambda_n", "lambda_tau", "order")},
            "force_scale": (self.force_scale or "lr") if self.order == "printed" else "",
            **{name: getattr(self, name) for name in constants},
            "algorithm": self.method_name,
            "method_options": "; ".join(f"{name}={value}" for name, value in (self.method_options or {}).items()),
            "period": len(self.matrices),
            "zero_below": "" if self.zero_below is None else self.zero_below,
            "exact_weights": "yes" if self._has_exact_weights else "",
        }

    def _describe_graphs(self) -> str:
        graphs = self.intended_graphs  # building a graph from a dense W would take longer than the whole check
        edge_counts = [len(graph.edges) for graph in graphs] or [int(self._is_used.sum())]
        facts = [amount(self.worker_count, "worker")]
        if all(name.isdecimal() for name in self.worker_names):
            first = min(self.worker_names, key=int)
            facts[0] += f" numbered from {first}" if first != "0" else ""
        if len(set(edge_counts)) == 1:
            facts.append(amount(edge_counts[0], "edge") + (" each" if len(graphs) > 1 else ""))
        else:
            facts.append(f"{min(edge_counts)} to {max(edge_counts)} edges")
        if len(graphs) > 1:
            facts.append("rotating as in the authors' code" if self.rotation_name == "released" else "rotating")
        return f"{', '.join(map(plain, self._graph_names))} ({', '.join(facts)})"

    def describe(self) -> list[str]:
        """Describe the setting with every default filled in, one line per topic."""
        alphas = ", ".join(dict.fromkeys(f"{alpha:.4g}" for alpha in self._alphas))
        if self.alpha is not None:
            alphas = in_full(self.alpha)
        base = BASES[self.base_name]
        if self.base_name == "matcha":
            base += f" with budget {self.matcha_budget:g}"
        if self.sequence is None:
            base += f", α = {alphas}"
        else:
            matrices = "a fixed W" if len(self.matrices) == 1 else f"a sequence of {len(self.matrices)} matrices W"
            base = f"{plain(self.method_name) or base} with {matrices} (α = 1 stands for these weights)"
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


def _pairs(is_edge: np.ndarray) -> list[tuple[int, int]]:
    return [(i, j) for i, j in np.argwhere(is_edge).tolist()]
