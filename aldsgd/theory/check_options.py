"""The options of a check of assumptions: their defaults, their validation, and the graphs that they name."""

import inspect
import numbers
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from aldsgd.al_dsgd import ALDSGD
from aldsgd.baselines.discovery import METHODS
from aldsgd.graphs import Topology, as_graphs, dynamic_set, parse_set
from aldsgd.graphs.schedules import Schedule
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import option
from aldsgd.support.errors import ConfigError, brief, checked_choice, checked_counts
from aldsgd.theory.built_methods import entry_of
from aldsgd.theory.graph_input import is_schedule, load_graph
from aldsgd.theory.mixing import EPOCHS, STEPS_PER_EPOCH
from aldsgd.theory.sequence import LARGEST_WEIGHT, MOST_WORKERS, ProbeResult, check_worker_count, most_steps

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
#: The default of each argument of ``ALDSGD`` other than its base algorithm.
_DEFAULTS = {name: each.default for name, each in inspect.signature(ALDSGD).parameters.items() if name != "core"}
#: The constants of the bound that depend on the problem, with their symbols.
CONSTANTS = {"smoothness": "L", "sigma": "σ", "zeta": "ζ", "gap": "Δ"}
Graph = str | os.PathLike | Topology | Schedule


@dataclass(frozen=True, kw_only=True, eq=False)
class CheckOptions:
    """One method on one schedule. The default is AL-DSGD in the command of the authors' README.

    The method is AL-DSGD if an argument of its leaders is given, or none of ``graph``, ``matrix`` and ``method``.
    Otherwise it is ``method``, or the base algorithm. The leaders' arguments default to those of ``ALDSGD``.
    ``python -m experiments.check_assumptions --help all`` explains the arguments that are not listed here.

    Args:
        graph: a name such as "ring", the path of a graph file, a ``Topology``, a networkx graph, or a list of these
            that rotate. It may also be a schedule such as "one_peer". The default is the paper's 100 % graphs.
        matrix: a custom W instead of ``alpha``, or a sequence of them: an array, a file, a list of these, a function
            of the step, or the result of a probe. Without ``graph``, the nonzero entries define the edges.
        method: a synchronous method whose matrices are checked: a name, "module:Class", a class or an ``Algorithm``.
            As in ``compare``, a class is built on ``graph``, and a pair such as (Mine, {"p1": 0.1}) has its options.
        method_options: the options of a method that is given by its name or class, such as {"tau": 4}.

    Raises:
        ConfigError: a value is impossible, or two values contradict each other.
    """

    graph: Graph | Sequence[Graph] | None = None
    matrix: Any = None
    method: str | type | Algorithm | None = None
    method_options: Mapping[str, Any] | None = None
    period: int | None = option(
        None, "steps after which --matrix or --probe repeats (default: detected), or the option of the method"
    )
    zero_below: float | None = option(None, "smaller weights are not edges (default: detected)")
    exact_weights: bool = option(False, "check the weights as they are, without correcting rounded ones")
    workers: int | None = option(None, f"number of workers for a graph such as ring, 2 to {MOST_WORKERS} (default: 8)")
    graphs: int | None = option(None, "number of rotating copies of the graph (default: 1; 2 without --graph)")
    rotation: str | None = option(
        None,
        "order of the rotating graphs: A, B, C, A, ... or that of the authors' code (default: uniform, as in training)",
        ("uniform", "released"),
    )
    base: str | None = option(
        None,
        "'dpsgd' uses every edge at every step, 'authors' alternates between the first two matchings as the authors' "
        "code does, and 'matcha' activates matchings at random (default: dpsgd; authors without --graph)",
    )
    budget: float | None = option(None, "MATCHA's communication budget, in (0, 1] (default: 0.5)")
    alpha: float | None = option(None, "edge weight in W = I - alpha * Laplacian (default: the value in training)")
    w_n: float | None = option(None, f"averaging weight of the lowest-loss leader (default: {_DEFAULTS['c1']})")
    w_tau: float | None = option(None, f"averaging weight of the highest-degree leader (default: {_DEFAULTS['c2']})")
    lambda_n: float | None = option(None, f"pull toward the lowest-loss leader (default: {_DEFAULTS['p1']})")
    lambda_tau: float | None = option(None, f"pull toward the highest-degree leader (default: {_DEFAULTS['p2']})")
    order: str | None = option(
        None,
        "'released' averages and then pulls, as the authors' code does; 'printed' pulls and then averages, as "
        f"summaries of the paper describe (default: {_DEFAULTS['order']})",
    )
    force_scale: str | None = option(
        None, f"the printed order multiplies the pull by 'lr' or by 'one' (default: {_DEFAULTS['force_scale']})"
    )
    lr: float = option(0.4, "eta, the learning rate")
    smoothness: float | None = option(None, "L, the Lipschitz constant of each worker's gradient")
    sigma: float | None = option(None, "sigma, the standard deviation of a stochastic gradient")
    zeta: float | None = option(None, "zeta, the RMS difference between a worker's gradient and the global gradient")
    gap: float | None = option(None, "Delta, the initial loss minus the minimum loss")
    steps: int = option(
        EPOCHS * STEPS_PER_EPOCH,
        f"K, the number of steps of the run, which is judged phase by phase (default: {EPOCHS * STEPS_PER_EPOCH}, "
        f"{EPOCHS} epochs); with --probe, the number of steps to record (default: 256)",
    )

    def __post_init__(self) -> None:
        match self.method:
            case (method, Mapping() as options):
                vars(self).update(method=method, method_options={**options, **(self.method_options or {})})
        if isinstance(self.method, type) and (name := entry_of(self.method).name) in METHODS:
            vars(self).update(method=name)
        for name in self.given("w_n", "w_tau", "lambda_n", "lambda_tau", "alpha", "zero_below"):
            self._check_number(name, 0, LARGEST_WEIGHT)
        for name in self.given(*CONSTANTS):
            self._check_number(name, 1 / LARGEST_CONSTANT if name == "smoothness" else 0, LARGEST_CONSTANT)
        self._check_number("lr", 1 / LARGEST_CONSTANT, LARGEST_WEIGHT)
        self._check_number("steps", 1, LARGEST_CONSTANT)
        checked_counts(self.given("steps", "graphs", "workers", "period"))
        if self.workers is not None:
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
            can_choose = self.has_modelled_base and self.method in (None, "aldsgd") and self.base is None
            advice = "add --base matcha" if can_choose else "leave out --budget"
            raise ConfigError(f"a budget only applies to MATCHA: {advice}")

    def given(self, *names: str) -> dict[str, Any]:
        return {name: getattr(self, name) for name in names if getattr(self, name) is not None}

    def _check_source(self) -> None:
        """Check that the options name one source of the matrices."""
        if self.matrix is not None and (self.method is not None or self.named_schedule is not None):
            raise ConfigError("a method or a schedule has its own matrices: leave out --matrix")
        if self.named_schedule is not None and (self.graphs or len(self._listed_graphs)) > 1:
            raise ConfigError("a schedule does not rotate with other graphs: give one --graph, and leave out --graphs")
        if self.method_options and not isinstance(self.method, str | type):
            raise ConfigError("--method-option needs a --method by name")
        flags = {*self._leader_arguments, *self.given("budget"), *["core"] * (self.base is not None)}
        if self.method in ("aldsgd", "matcha") and (twice := sorted(flags & set(self.method_options or {}))):
            raise ConfigError(f"{twice[0]} is given twice: leave out its --method-option")
        if self.method not in (None, "aldsgd") and self.base is not None:
            raise ConfigError("only AL-DSGD has a --base: leave it out")
        if not self.has_modelled_base and (self.alpha is not None or self.base_name != "dpsgd"):
            raise ConfigError("these matrices replace alpha and the base algorithm: leave out --alpha and --base")
        if self.matrix is None and (self.given("period", "zero_below") or self.exact_weights):
            raise ConfigError(
                "a method's matrices are read off its code: leave out --period, --zero-below and --exact-weights"
            )

    def _check_number(self, name: str, least: float, most: float) -> None:
        value = getattr(self, name)
        is_number = isinstance(value, numbers.Real)
        if not (is_number and least <= value <= most):
            raise ConfigError(f"{name} must be a number from {least:g} to {most:g}, not {brief(value)}")

    @property
    def _uses_default_graph(self) -> bool:
        return not self.given("graph", "matrix", "method")

    @property
    def _listed_graphs(self) -> list[Any]:
        if isinstance(self.graph, list | tuple):
            return list(self.graph)
        return [] if self.graph is None else [self.graph]

    @property
    def named_schedule(self) -> str | Schedule | None:
        return next(filter(is_schedule, self._listed_graphs), None)

    @property
    def _leader_arguments(self) -> dict[str, Any]:
        return {LEADER_FIELDS[name]: value for name, value in self.given(*LEADER_FIELDS).items()}

    @property
    def _is_aldsgd_on_base(self) -> bool:
        """Whether the method is AL-DSGD, and none of its own options concerns the base algorithm."""
        if self.method is None:
            return self._uses_default_graph or bool(self._leader_arguments)
        options = self.method_options or {}
        of_base = ("core", "budget") if options.get("core") in MODELLED_BASES.values() else ()
        return self.method == "aldsgd" and set(options) <= {*_DEFAULTS, "timing", *of_base}

    def _of_base(self, field: str, name: str) -> Any:
        """Return a field about the base algorithm, or else the option of the method with the same meaning."""
        value = getattr(self, field)
        is_option = value is None and (self._is_aldsgd_on_base or self.method == "matcha")
        return (self.method_options or {}).get(name) if is_option else value

    @property
    def has_custom_method(self) -> bool:
        """Whether the base algorithm is only known once the method has been built."""
        modelled_options = {"budget"} if self.method == "matcha" else set()
        is_modelled = self.method in MODELLED_BASES.values() and set(self.method_options or {}) <= modelled_options
        return not (self.method is None or is_modelled or self._is_aldsgd_on_base)

    @property
    def has_modelled_base(self) -> bool:
        """Whether the options name a base algorithm that has a closed form, which the code may or may not equal."""
        return self.matrix is None and self.named_schedule is None and not self.has_custom_method

    @property
    def base_name(self) -> str:
        name = self._of_base("base", "core")
        if name is None and self.method in ("dpsgd_released", "matcha") and self.has_modelled_base:
            name = str(self.method)
        if name is None:
            return "authors" if self._uses_default_graph else "dpsgd"
        return "authors" if name == "dpsgd_released" else name  # the name that training uses

    @property
    def matcha_budget(self) -> float:
        return 0.5 if (budget := self._of_base("budget", "budget")) is None else budget

    @property
    def rotation_name(self) -> str:
        return self.rotation or "uniform"

    def load_graphs(self, workers: int | None) -> tuple[Topology, ...]:
        default = "ring" if self.method is not None and workers not in (None, 8) else "paper:100"
        given = [default] if self.graph is None else self._listed_graphs
        graphs = as_graphs([load_graph(graph, workers) for graph in given], allow_disconnected=True)
        count = self.graphs or (2 if self._uses_default_graph else len(graphs))
        if (n := graphs[0].n) > MOST_LED_WORKERS and count > most_steps(n):
            raise ConfigError(f"the check takes up to {most_steps(n)} rotating graphs of {n} workers, not {count}")
        if count == len(graphs):
            return graphs
        if len(graphs) > 1:
            raise ConfigError(f"{len(graphs)} graphs are listed, but --graphs is {count}: leave out --graphs")
        if isinstance(given[0], str) and given[0].startswith("paper:"):
            return parse_set(given[0], count)
        return dynamic_set(graphs[0], count)

    @property
    def probed(self) -> ProbeResult | None:
        """What a probe observed, if the matrices come from one."""
        return self.matrix if isinstance(self.matrix, ProbeResult) else None

    @property
    def has_exact_weights(self) -> bool:
        return self.exact_weights or self.probed is not None

    @property
    def method_name(self) -> str:
        if isinstance(self.method, str | None):
            return self.method or ""
        return (self.method if isinstance(self.method, type) else type(self.method)).__name__
