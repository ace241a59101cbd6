"""The method that is checked, and what was read of it: its matrices phase by phase, its groups and its edges.

The options build a method, and ``Reading`` runs its code over the whole run. A closed form stands in for the result
only after ``matches_closed_form`` has compared the two. Modules that import torch are imported where they are needed,
since a check of given matrices runs without it.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Topology
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.links import Pairs
from aldsgd.graphs.schedules import Schedule
from aldsgd.method.algorithm import Algorithm, names_of, nested
from aldsgd.method.checks import checked
from aldsgd.support.errors import ConfigError, brief, plain
from aldsgd.theory.check_options import (
    LEADER_FIELDS,
    MODELLED_BASES,
    MOST_LED_WORKERS,
    CheckOptions,
    defaults_of_aldsgd,
)
from aldsgd.theory.graph_input import graph_of_weights, graphs_of_method, inspect_file, match_to_matrices
from aldsgd.theory.mixing import GossipStep, base_schedule
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.sequence import as_phases, check_worker_count, most_steps, order_by_name, without_warm_up
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import long_run
from aldsgd.theory.written_weights import clean_weights
from aldsgd.tracking.certified import edits

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedPhase
    from aldsgd.theory.method_matrices import Reading


class Setting(CheckOptions):
    """One method on one schedule. It takes the arguments of ``CheckOptions``."""

    def _build(self, name: str, options: Mapping[str, Any]) -> Algorithm:
        """Build a method on the graphs or the schedule."""
        from aldsgd.baselines.dpsgd import DPSGD
        from aldsgd.theory.built_methods import build_method

        schedule = self.named_schedule
        if isinstance(schedule, Schedule):
            if name != "dpsgd":
                raise ConfigError(f"build {name} on this Schedule yourself, and pass the instance as the method")
            return DPSGD(schedule)
        graphs = () if schedule else self.load_graphs(self.workers)
        workers = graphs[0].n if graphs else self.workers
        if workers is None:
            raise ConfigError(f"the schedule {brief(schedule)} has no fixed size: give the number of workers")
        rotation = self.rotation_name if len(graphs) > 1 else "uniform"
        return build_method(
            name, options, workers=workers, steps=self.steps, graphs=graphs, schedule=schedule, rotation=rotation
        )

    @cached_property
    def algorithm(self) -> Algorithm:
        """The method that the verdict is about, as training would build it."""
        from aldsgd.theory.built_methods import options_of

        if not self.has_custom_method:
            return self._aldsgd_on(self._named_base) if self._is_aldsgd_on_base else self._named_base
        method = self.method
        if isinstance(method, str):
            options = dict(self.method_options or {})
            known = options_of(method, options)
            method = self._build(method, options | {k: v for k, v in self._leader_arguments.items() if k in known})
        assert method is not None
        method = method if getattr(method, "asynchronous", False) else checked(method)
        check_worker_count(method.n)
        return method

    @cached_property
    def _named_base(self) -> Algorithm:
        from aldsgd.theory.built_methods import GivenMatrices, WithEdgeWeight

        if self.matrix is not None:
            return GivenMatrices(self.schedule)
        options = {} if (budget := self._of_base("budget", "budget")) is None else {"budget": budget}
        base = self._build(MODELLED_BASES[self.base_name], options)
        return base if self.alpha is None else WithEdgeWeight(base, self.alpha)

    def _aldsgd_on(self, core: Algorithm) -> Algorithm:
        from aldsgd.theory.built_methods import build_method

        options = {**(self.method_options or {})} if self.method == "aldsgd" else {}
        return build_method("aldsgd", options | self._leader_arguments, workers=core.n, steps=self.steps, core=core)

    @property
    def _aldsgd_inside(self) -> ALDSGD | None:
        return next((method for method in nested(self.algorithm) if isinstance(method, ALDSGD)), None)

    def _read(self, method: Algorithm) -> "Reading":
        from aldsgd.theory.method_matrices import Reading

        return Reading(method, self.lr, self.steps)

    @cached_property
    def reading(self) -> "Reading":
        """What the code of the method does."""
        return self._read(self.algorithm)

    @cached_property
    def has_leaders(self) -> bool:
        """Whether the method's averaging depends on the losses, so that it differs from its base algorithm."""
        if not self.has_custom_method:
            return self._is_aldsgd_on_base and not (self.probed is not None and self.probed.fault)
        if not self.reading.has_leaders:
            return False
        if self._leader_arguments and not (isinstance(self.method, str) and self._aldsgd_inside):
            raise ConfigError(f"{plain(self.method_name)} has its own leaders: leave out the options of AL-DSGD")
        return True

    @cached_property
    def base_reading(self) -> "Reading | None":
        """The same for the method without its leaders; None if it has leaders, and no such method inside."""
        if not self.has_leaders:
            return self.reading
        inner = map(self._read, nested(getattr(self.algorithm, "core", None)))
        return next((reading for reading in inner if not reading.has_leaders), None)

    @property
    def is_judged_by_c(self) -> bool:
        """Whether the verdict on the method follows from ``led_phases``, because no fixed W describes its steps."""
        return self.has_leaders or self.matrix is None and bool(self.obstacle) and not self.reading.behaviour.obstacle

    @cached_property
    def led_reading(self) -> "Reading":
        """The method itself if it ``is_judged_by_c``, and otherwise AL-DSGD on top of its matrices."""
        from aldsgd.theory.built_methods import GivenMatrices
        from aldsgd.theory.method_matrices import Reading

        if self.is_judged_by_c and self.matrix is None:
            return self.reading
        if self.is_random:
            return self._read(self._aldsgd_on(self.algorithm))
        return Reading(self._aldsgd_on(GivenMatrices(self.schedule)), self.lr, 2 * len(self.schedule))

    @property
    def led_phases(self) -> "list[LedPhase]":
        """The matrices of a method that ``is_judged_by_c``, for random losses; empty if it has none."""
        found = self.led_reading.led_phases if self.is_judged_by_c else ""
        return [] if isinstance(found, str) else found

    @property
    def obstacle(self) -> str:
        """Why no matrices W describe the base algorithm or the probed code; empty if they do."""
        if self.matrix is not None:
            return "no mixing matrix describes the code" if self.probed is not None and self.probed.fault else ""
        return "the method has no base algorithm" if self.base_reading is None else self.base_reading.obstacle_to_w

    @property
    def has_matrices(self) -> bool:
        """Whether ``matrices`` show who averages with whom."""
        return not self.obstacle or bool(self.led_phases)

    @cached_property
    def closed_base(self) -> list[GossipStep] | None:
        """One period of the closed form of the base algorithm, if it has one that equals its code."""
        if self.matrix is not None or self.base_reading is None:
            return None
        from aldsgd.baselines.matcha import MATCHA
        from aldsgd.theory.closed_form import matches_closed_form

        if self.has_modelled_base:
            steps = self.base_steps(self.intended_graphs)
        elif type(base := self.base_reading.method) is MATCHA:  # whose steps could otherwise only be sampled
            budget, rotation = vars(base)["made_with"]["budget"], base.rotation
            steps = base_schedule(
                base.graphs, "matcha", rotation=rotation.order, budget=budget, steps_per_epoch=rotation.steps_per_epoch
            )
        else:
            return None
        fits = len(steps) <= most_steps(self.worker_count)
        return steps if fits and matches_closed_form(self.base_reading, steps, CORE) else None

    @cached_property
    def phases(self) -> list[MixingSequence]:
        """The matrices W of each phase of the run. Without any, the mean weights between the workers stand in."""
        if self.matrix is not None:
            return list(map(self._clean, as_phases(self.matrix, self.steps, self.period)))
        if self.obstacle:
            names, n = names_of(self.algorithm), self.algorithm.n
            found = [
                MixingSequence(each.mean_weights(n)[None, :n, :n], names, steps=each.steps) for each in self.led_phases
            ]
            return found or [MixingSequence(np.eye(n)[None], names)]
        assert self.base_reading is not None
        if self.closed_base is None:
            return self.base_reading.sequences
        matrices, timeline = np.array([step.gossip for step in self.closed_base]), self.base_reading.timeline
        return [MixingSequence(matrices, notes=timeline.notes, steps=timeline.phases[0].steps)]

    def _clean(self, sequence: MixingSequence) -> MixingSequence:
        if self.workers not in (None, sequence.matrices.shape[1]):
            raise ConfigError(f"W has {sequence.matrices.shape[1]} workers, not {self.workers}")
        matrices, notes = clean_weights(sequence.matrices, self.zero_below, exact=self.has_exact_weights)
        return without_warm_up(sequence._replace(matrices=matrices, notes=(*sequence.notes, *notes)))

    @property
    def sequence(self) -> MixingSequence:
        """The phase that stands for the long run."""
        return long_run(self.phases)

    @property
    def matrices(self) -> np.ndarray:
        """One period or a sample of W in the long run, (T, n, n). For MATCHA, every matching that can be active is."""
        return self.sequence.matrices

    @cached_property
    def schedule(self) -> list[GossipStep]:
        """One period of the base algorithm, with the graph on which each step chooses its leaders."""
        if self.closed_base is not None:
            return self.closed_base
        keys, steps = [matrix.tobytes() for matrix in self.matrices], {}
        for key, place in {key: place for place, key in enumerate(keys)}.items():
            steps[key] = GossipStep(self._graph_at(place), 1.0, matrix=self.matrices[place])
        return [steps[key] for key in keys]

    def _graph_at(self, place: int) -> Topology:
        """Return the graph of one of ``matrices``. The order of its matchings breaks ties between leaders."""
        if self.matrix is not None:
            if len(self.matrices) == 1 and self.intended_graphs and not self.outside_edges:
                return self.intended_graphs[0]
        elif self.has_leaders and self.base_reading is not None:
            if isinstance(links := self.base_reading.step(place).links, Pairs):
                return Topology(self.worker_count, links.matchings)
        return graph_of_weights(self.matrices[place])

    @property
    def is_random(self) -> bool:
        """Whether the base algorithm is MATCHA's closed form."""
        return any(step.is_random for step in self.closed_base or ())

    @cached_property
    def has_closed_form(self) -> bool:
        """Whether ``schedule`` and ``leading`` give the matrices of ``led_reading``, as a comparison has shown."""
        if self.matrix is not None and not self.has_leaders and not edits():
            return True  # the hashes show that the code is the one that the tests compare, without importing torch
        if self.obstacle or not self.leader_options or self.worker_count > MOST_LED_WORKERS:
            return False
        from aldsgd.theory.closed_form import matches_closed_form

        is_one_period = len(self.phases) == 1 and not (self.sequence.is_sample or self.sequence.is_abridged)
        return is_one_period and matches_closed_form(self.led_reading, self.schedule, self.leading)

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
    def parts(self) -> list["Setting"]:
        """A setting for each part of a probed model, if its parts are mixed by different matrices."""
        return [] if self.probed is None else [replace(self, matrix=part) for part in self.probed.parts]

    @property
    def worker_count(self) -> int:
        return self.algorithm.n if self.matrix is None else self.matrices.shape[1]

    @cached_property
    def worker_names(self) -> tuple[str, ...]:
        """The workers' names or numbers, as the first graph or its file gives them."""
        if len(self.sequence.names) == self.worker_count:
            return self.sequence.names
        if not self.intended_graphs:
            return tuple(map(str, range(self.worker_count)))
        graph = self.intended_graphs[0]
        return graph.workers or tuple(map(str, inspect_file(graph)[0] or range(graph.n)))

    @cached_property
    def intended_graphs(self) -> tuple[Topology, ...]:
        """The graphs whose edges the matrices are meant to use; empty if only the matrices are known."""
        if self.has_modelled_base:
            return self.load_graphs(self.workers)
        if self.matrix is not None and (self.graphs or 1) > len(self.matrices):
            raise ConfigError("a matrix W belongs to one graph: leave out --graphs")
        if self.graph is None or self.named_schedule is not None:
            graphs = () if self.matrix is not None else graphs_of_method(self.algorithm)
            return tuple(graph for graph in graphs if graph.n == self.worker_count)
        graphs = self.load_graphs(self.worker_count)
        return graphs if self.matrix is None else match_to_matrices(graphs, self.sequence)

    @cached_property
    def groups(self) -> Groups:
        """The groups of workers that the nonzero weights connect in the long run."""
        if self.obstacle and self.led_phases:
            return long_run(self.led_phases).groups(self.worker_count)
        return groups_of_matrices(self.matrices)

    @cached_property
    def _is_used(self) -> np.ndarray:
        """For each pair i < j, whether either of the two ever gives the other a weight."""
        used = np.any([phase.matrices.any(axis=0) for part in self.parts or [self] for phase in part.phases], axis=0)
        if self.has_leaders and self.matrix is None and not self.has_closed_form:  # leaders may have further edges
            for phase in self.led_phases:
                used |= phase.mean_weights(len(used))[: len(used), : len(used)] != 0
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
        """The pairs of workers that have a weight although none of the graphs has this edge."""
        return _pairs(self._is_used & ~self._is_intended) if self.intended_graphs else []

    @cached_property
    def notes(self) -> list[str]:
        """A sentence for each assumption that was made about the input."""
        if not self.has_matrices:
            return []
        notes = [note for phase in self.phases for note in phase.notes]
        if any(phase.is_independent for phase in self.phases):
            notes.append("The random steps count as independent draws, since a test of a sample found no dependence.")
        if self.matrix is not None:
            names = self.intended_graphs[0].workers if self.intended_graphs else ()
            if self.sequence.names and names and order_by_name(names, self.sequence.names) is None:
                notes.append(
                    "The matrix and the graph name their workers differently, so they are matched by position."
                )
            return list(dict.fromkeys(notes))
        notes += self.reading.timeline.notes
        if any(inspect_file(graph)[1] for graph in self.intended_graphs):
            notes.append("Only the edges of the graph's file count. To check its weights, pass the matrix as --matrix.")
        if self.algorithm.state:
            notes.append("The method keeps a state. Its matrices are those of a run without gradients.")
        if self.algorithm.centres:
            notes.append("Consensus includes the central model.")
        if copies := self.reading.behaviour.copies:
            notes.append(f"Consensus includes the copies of models that it stores ({plain(', '.join(copies))}).")
        return list(dict.fromkeys(notes))


def _pairs(is_edge: np.ndarray) -> list[tuple[int, int]]:
    return [(i, j) for i, j in np.argwhere(is_edge).tolist()]
