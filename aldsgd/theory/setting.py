"""The configuration whose assumptions are checked: its defaults, its validation and its description."""

import inspect
import numbers
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology, as_graphs, dynamic_set, parse_set
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.schedules import Schedule
from aldsgd.graphs.weights import MOST_WORKERS as MOST_MATCHA_WORKERS
from aldsgd.method.algorithm import Algorithm, names_of, nested
from aldsgd.method.checks import checked
from aldsgd.support.errors import ConfigError, amount, brief, checked_choice, checked_counts, plain
from aldsgd.theory.graph_input import (
    graph_of_weights,
    graphs_of_method,
    inspect_file,
    is_schedule,
    load_graph,
    match_to_matrices,
)
from aldsgd.theory.mixing import EPOCHS, STEPS_PER_EPOCH, GossipStep, base_schedule, distinct
from aldsgd.theory.orders import CORE, Leading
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
from aldsgd.tracking.certified import edits

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedMatrices

#: This limit on the constants of the bound keeps every product within the range of floats.
LARGEST_CONSTANT = 1e15
#: The limit on the workers for the checks that involve leaders.
MOST_LED_WORKERS = 256
BASES = {"dpsgd": "D-PSGD", "authors": "the authors' D-PSGD schedule", "matcha": "MATCHA"}
#: The base algorithms that have a closed form, with their names as methods.
MODELLED_BASES = {"dpsgd": "dpsgd", "authors": "dpsgd_released", "matcha": "matcha"}
#: The fields that are arguments of ``ALDSGD``, with their names there.
LEADER_FIELDS = {
    "w_n": "c1",
    "w_tau": "c2",
    "lambda_n": "p1",
    "lambda_tau": "p2",
    "order": "order",
    "force_scale": "force_scale",
}
#: The constants of the bound that depend on the problem, with their symbols.
CONSTANTS = {"smoothness": "L", "sigma": "σ", "zeta": "ζ", "gap": "Δ"}
Graph = str | os.PathLike | Topology | Schedule


@dataclass(frozen=True, kw_only=True, eq=False)
class Setting:
    """One method on one schedule. The default is AL-DSGD in the command of the authors' README.

    The method is AL-DSGD if an argument of its leaders is given, or none of ``graph``, ``matrix`` and ``method``.
    Otherwise it is ``method``, or the base algorithm. The leaders' arguments default to those of ``ALDSGD``.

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
        force_scale: in the printed order, "lr" multiplies the pull by the learning rate and "one" does not.
        lr: the learning rate.
        smoothness, sigma, zeta, gap, steps: L, sigma, zeta, F(start) - min F and K in the convergence bound. The first
            four have no default.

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
    w_n: float | None = None
    w_tau: float | None = None
    lambda_n: float | None = None
    lambda_tau: float | None = None
    order: str | None = None
    force_scale: str | None = None
    lr: float = 0.4
    smoothness: float | None = None
    sigma: float | None = None
    zeta: float | None = None
    gap: float | None = None
    steps: int = EPOCHS * STEPS_PER_EPOCH

    def __post_init__(self) -> None:
        for name in self._given("w_n", "w_tau", "lambda_n", "lambda_tau", "alpha", "zero_below"):
            self._check_number(name, 0, LARGEST_WEIGHT)
        for name in self._given(*CONSTANTS):
            self._check_number(name, 1 / LARGEST_CONSTANT if name == "smoothness" else 0, LARGEST_CONSTANT)
        self._check_number("lr", 1 / LARGEST_CONSTANT, LARGEST_WEIGHT)
        self._check_number("steps", 1, LARGEST_CONSTANT)
        checked_counts(self._given("steps", "graphs", "workers", "period"))
        if self.workers is not None:
            self._check_matcha_size(self.workers)
            check_worker_count(self.workers)
        checked_choice("base algorithm", self.base_name, BASES)
        if self.order is not None:
            checked_choice("order", self.order, ("released", "printed"))
        if self.force_scale is not None:
            checked_choice("force scale", self.force_scale, ("lr", "one"))
            if (self.order or (self.method_options or {}).get("order")) != "printed":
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
        flags = {*self._leader_arguments, *self._given("budget"), *["core"] * (self.base is not None)}
        if self.method == "aldsgd" and (twice := sorted(flags & set(self.method_options or {}))):
            raise ConfigError(f"{twice[0]} is given twice: leave out its --method-option")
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
    def _leader_arguments(self) -> dict[str, Any]:
        return {LEADER_FIELDS[name]: value for name, value in self._given(*LEADER_FIELDS).items()}

    @property
    def _is_aldsgd_on_base(self) -> bool:
        """Whether the method is AL-DSGD, and none of its own options concerns the base algorithm."""
        if self.method is None:
            return self._uses_default_graph or bool(self._leader_arguments)
        options = self.method_options or {}
        of_base = ("core", "budget") if options.get("core") in MODELLED_BASES.values() else ()
        return self.method == "aldsgd" and set(options) <= {*defaults_of_aldsgd(), "timing", *of_base}

    def _of_base(self, field: str, option: str) -> Any:
        """Return a field about the base algorithm, or else the option of AL-DSGD with the same meaning."""
        value = getattr(self, field)
        return (self.method_options or {}).get(option) if value is None and self._is_aldsgd_on_base else value

    @property
    def _has_custom_method(self) -> bool:
        """Whether the base algorithm is only known once the method has been built."""
        is_modelled = self.method in MODELLED_BASES.values() and not self.method_options
        return not (self.method is None or is_modelled or self._is_aldsgd_on_base)

    @property
    def _has_sequence(self) -> bool:
        return self.matrix is not None or self._named_schedule is not None or self._has_custom_method

    @property
    def base_name(self) -> str:
        name = self._of_base("base", "core")
        if name is None and self.method in ("dpsgd_released", "matcha") and not self._has_sequence:
            name = str(self.method)
        if name is None:
            return "authors" if self._uses_default_graph else "dpsgd"
        return "authors" if name == "dpsgd_released" else name  # the name that training uses

    @property
    def matcha_budget(self) -> float:
        return 0.5 if (budget := self._of_base("budget", "budget")) is None else budget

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

    def _build(self, name: str, options: Mapping[str, Any], *, is_base: bool = False) -> Algorithm:
        """Build a method on the graphs or the schedule."""
        from aldsgd.baselines.dpsgd import DPSGD
        from aldsgd.theory.built_methods import build_method

        schedule = self._named_schedule
        if isinstance(schedule, Schedule):
            if name != "dpsgd":
                raise ConfigError(f"build {name} on this Schedule yourself, and pass the instance as the method")
            return DPSGD(schedule)
        graphs = () if schedule else self._load_graphs(self.workers)
        workers = graphs[0].n if graphs else self.workers
        if workers is None:
            raise ConfigError(f"the schedule {brief(schedule)} has no fixed size: give the number of workers")
        rotation = self.rotation_name if len(graphs) > 1 else "uniform"
        return build_method(
            name, options, workers=workers, graphs=graphs, schedule=schedule, rotation=rotation, is_base=is_base
        )

    @cached_property
    def algorithm(self) -> Algorithm:
        """The method that the verdict is about, as training would build it."""
        from aldsgd.theory.built_methods import options_of

        if not self._has_custom_method:
            return self._aldsgd_on_base() if self._is_aldsgd_on_base else self._base_or_method
        method = self.method
        if isinstance(method, str):
            options = dict(self.method_options or {})
            known = options_of(method, options)
            method = self._build(method, options | {k: v for k, v in self._leader_arguments.items() if k in known})
        assert method is not None
        method = method if getattr(method, "asynchronous", False) else checked(method)
        check_worker_count(method.n)
        return method

    def _aldsgd_on_base(self) -> Algorithm:
        from aldsgd.theory.built_methods import GivenMatrices, build_method

        # The rows on leaders above another method are about its matrices, and not about its update rule.
        core = GivenMatrices(self.schedule) if self._has_custom_method else self._base_or_method
        options = {**(self.method_options or {})} if self.method == "aldsgd" else {}
        return build_method("aldsgd", options | self._leader_arguments, workers=core.n, core=core)

    @cached_property
    def has_leaders(self) -> bool:
        """Whether the method's averaging depends on the losses, so that it differs from its base algorithm."""
        if not self._has_custom_method:
            return self._is_aldsgd_on_base and not (self.probed is not None and self.probed.fault)
        from aldsgd.theory.led_matrices import depends_on_losses  # which imports torch

        if not depends_on_losses(self.algorithm, self.lr):
            return False
        if self._leader_arguments and not (isinstance(self.method, str) and self._aldsgd_inside):
            raise ConfigError(f"{plain(self.method_name)} has its own leaders: leave out the options of AL-DSGD")
        return True

    @property
    def _aldsgd_inside(self) -> ALDSGD | None:
        return next((method for method in nested(self.algorithm) if isinstance(method, ALDSGD)), None)

    @cached_property
    def led_algorithm(self) -> Algorithm:
        """The method if it has leaders, and otherwise AL-DSGD on top of it."""
        return self.algorithm if self.has_leaders else self._aldsgd_on_base()

    @cached_property
    def led_matrices(self) -> "LedMatrices":
        """The matrices that the steps of ``led_algorithm`` have for random losses."""
        from aldsgd.theory.led_matrices import collect_matrices

        return collect_matrices(self.led_algorithm, self.lr)

    @cached_property
    def base_algorithm(self) -> Algorithm | None:
        """The method without its leaders; None if it has leaders, and no such method inside."""
        from aldsgd.theory.built_methods import GivenMatrices, WithEdgeWeight

        if self.matrix is not None:
            return GivenMatrices(self.schedule)
        if not self._has_custom_method:
            options = {} if (budget := self._of_base("budget", "budget")) is None else {"budget": budget}
            base = self._build(MODELLED_BASES[self.base_name], options, is_base=True)
            return base if self.alpha is None else WithEdgeWeight(base, self.alpha)
        if not self.has_leaders:
            return self.algorithm
        from aldsgd.theory.led_matrices import depends_on_losses

        return next((inner for inner in nested(self.algorithm) if not depends_on_losses(inner, self.lr)), None)

    @property
    def _base_or_method(self) -> Algorithm:
        return self.base_algorithm or self.algorithm

    @cached_property
    def as_trained(self) -> "Setting":
        """This setting if the closed form of its base algorithm equals the code, and else one that reads the code."""
        if self._has_sequence:
            return self
        from aldsgd.theory.closed_form import matches_closed_form  # which imports torch

        if matches_closed_form(self._base_or_method, self.schedule, CORE, self.lr):
            return self
        cleared: dict[str, Any] = dict.fromkeys(("method_options", "base", "alpha", "budget"))
        cleared |= dict.fromkeys(LEADER_FIELDS if self.has_leaders else ())
        return replace(self, method=self.algorithm, **cleared)

    @cached_property
    def _matrices_of_base(self) -> MixingSequence | str:
        """The matrices of the base algorithm's code, or the reason why it has none."""
        from aldsgd.theory.method_matrices import sequence_of_method  # which imports torch

        if self.base_algorithm is None:
            return "the method has no base algorithm"
        period = self.period
        if period is None and self.method is None:
            period = vars(self.base_algorithm)["schedule"].period
        return sequence_of_method(self.base_algorithm, lr=self.lr, period=period)

    @property
    def obstacle(self) -> str:
        """Why no matrices W describe the base algorithm or the probed code; empty if they do."""
        if self.matrix is not None or not self._has_sequence:
            return "no mixing matrix describes the code" if self.probed is not None and self.probed.fault else ""
        return self._matrices_of_base if isinstance(self._matrices_of_base, str) else ""

    @property
    def has_matrices(self) -> bool:
        """Whether ``matrices`` show who averages with whom."""
        return not self.obstacle or self.has_leaders and not self.led_matrices.obstacle

    @cached_property
    def sequence(self) -> MixingSequence | None:
        """The matrices of ``matrix``, ``method`` or a schedule; None if a graph and ``base`` define them."""
        if not self._has_sequence:
            return None
        sequence = self._matrices_of_base if self.matrix is None else as_sequence(self.matrix, self.period)
        if isinstance(sequence, str):
            weights = self.led_matrices.mean_weights if self.has_matrices else np.eye(self.algorithm.n)
            return MixingSequence(weights[None], names_of(self.algorithm))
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
            return () if self.matrix is not None else graphs_of_method(self._base_or_method)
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
            return self.base_steps()
        steps = {}
        is_fixed = self.matrix is not None and len(self.matrices) == 1 and not self.outside_edges
        for key, matrix in {matrix.tobytes(): matrix for matrix in self.matrices}.items():
            graph = self.topologies[0] if is_fixed else graph_of_weights(matrix)
            steps[key] = GossipStep(graph, 1.0, matrix=matrix)
        return [steps[matrix.tobytes()] for matrix in self.matrices]

    def base_steps(self, steps_per_epoch: int | None = None) -> list[GossipStep]:
        """Return one period of the closed form of the base algorithm, as ``mixing.base_schedule`` does."""
        return base_schedule(
            self.topologies,
            self.base_name,
            rotation=self.rotation_name,
            budget=self.matcha_budget,
            alpha=self.alpha,
            steps_per_epoch=steps_per_epoch,
        )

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
        if not self.has_matrices:
            return []
        notes = [] if self.sequence is None else list(self.sequence.notes)
        if self.matrix is None and any(inspect_file(graph)[1] for graph in self.intended_graphs):
            notes.append("Only the edges of the graph's file count. To check its weights, pass the matrix as --matrix.")
        labels = self.sequence.names if self.sequence is not None and self.matrix is not None else ()
        names = self.intended_graphs[0].workers if self.intended_graphs else ()
        if labels and names and order_by_name(names, labels) is None:
            notes.append("The matrix and the graph name their workers differently, so they are matched by position.")
        if self.matrix is None and self._has_custom_method and self._base_or_method.state:
            notes.append("The method keeps a state. Its matrices are those of a run without gradients.")
        return notes

    @cached_property
    def leader_options(self) -> dict[str, Any]:
        """The values of ``LEADER_FIELDS`` at the first step; empty for a method with other leaders than AL-DSGD's."""
        if not self.has_leaders:
            chosen = defaults_of_aldsgd() | self._leader_arguments
            values = {field: chosen[name] for field, name in LEADER_FIELDS.items()}
            return {field: value(0) if callable(value) else value for field, value in values.items()}
        if (method := self._aldsgd_inside) is None:
            return {}
        arguments = *method.coefficients_at(0), method.order, "lr" if method.scaled else "one"
        return dict(zip(LEADER_FIELDS, arguments, strict=True))

    @property
    def leading(self) -> Leading:
        """The leaders of the closed form."""
        if not self.leader_options:
            return CORE
        c1, c2, p1, p2, order, scale = self.leader_options.values()
        if order == "released":
            return Leading.released(c1, c2, p1, p2)
        return Leading.printed(c1, c2, p1, p2, scale=self.lr if scale == "lr" else 1.0)

    @cached_property
    def has_closed_form(self) -> bool:
        """Whether ``schedule`` and ``leading`` give the matrices of ``led_algorithm``, as a comparison has shown."""
        if self.matrix is not None and not self.has_leaders and not edits():
            return True  # the hashes show that the code is the one that the tests compare, without importing torch
        if self.obstacle or not self.leader_options or self.worker_count > MOST_LED_WORKERS:
            return False
        from aldsgd.theory.closed_form import matches_closed_form

        return matches_closed_form(self.led_algorithm, self.schedule, self.leading, self.lr)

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
        return self.method is not None and self.sequence is not None and bool(self.algorithm.state)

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
        constants = ("lr", "steps", *CONSTANTS)
        return {
            "graph": "; ".join(self._graph_names),
            "workers": self.worker_count,
            "graphs": max(len(self.intended_graphs), 1),
            "rotation": self.rotation_name if len(self.intended_graphs) > 1 else "",
            "base": self.base_name,
            "budget": self.matcha_budget if self.base_name == "matcha" else "",
            "alpha": "; ".join(alphas),
            "matrix": "" if self.matrix is None else "custom",
            **dict.fromkeys(LEADER_FIELDS, ""),
            **self.leader_options,
            **({} if self.leader_options.get("order") == "printed" else {"force_scale": ""}),
            **dict.fromkeys(constants, ""),
            **self._given(*constants),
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

    def _describe_base(self) -> str:
        if self.obstacle:
            return f"none, because {self.obstacle}"
        base = BASES[self.base_name]
        if self.sequence is None:
            alphas = ", ".join(dict.fromkeys(f"{alpha:.4g}" for alpha in self._alphas))
            budget = f" with budget {self.matcha_budget:g}" if self.base_name == "matcha" else ""
            return f"{base}{budget}, α = {alphas if self.alpha is None else in_full(self.alpha)}"
        if self._has_custom_method:
            base = plain(type(self.base_algorithm).__name__ if self.has_leaders else self.method_name)
        matrices = "a fixed W" if len(self.matrices) == 1 else f"a sequence of {len(self.matrices)} matrices W"
        return f"{base} with {matrices} (α = 1 stands for these weights)"

    def _describe_leaders(self) -> str:
        if not self.leader_options:
            return f"those of {plain(self.method_name)}"
        c1, c2, p1, p2, order, scale = self.leader_options.values()
        pull = {"one": ", pull not scaled", "lr": ", pull scaled by η"}[scale] if order == "printed" else ""
        return (
            f"w_N = {c1:g}, w_τ = {c2:g}, λ_N = {p1:g}, λ_τ = {p2:g}, {order} order{pull}; "
            f"total weight ω = {sum(self.leading.weights[1:]):.4g}"
        )

    def describe(self) -> list[str]:
        """Describe the setting with every default filled in, one line per topic."""
        constants = [f", {CONSTANTS[name]} = {value:g}" for name, value in self._given(*CONSTANTS).items()]
        return [
            f"Graph:    {self._describe_graphs()}",
            f"Base:     {self._describe_base()}",
            f"Leaders:  {self._describe_leaders()}",
            f"Bound:    η = {in_full(self.lr)}, K = {self.steps}{''.join(constants)}",
        ]


def defaults_of_aldsgd() -> dict[str, Any]:
    """Return the default of each argument of ``ALDSGD`` other than its base algorithm."""
    return {name: each.default for name, each in inspect.signature(ALDSGD).parameters.items() if name != "core"}


def _pairs(is_edge: np.ndarray) -> list[tuple[int, int]]:
    return [(i, j) for i, j in np.argwhere(is_edge).tolist()]
