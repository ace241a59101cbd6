"""What was read of the method that is checked: its matrices phase by phase, its groups and its edges.

The options build a method, and ``Reading`` runs its code over the whole run. A closed form stands in for the result
only after ``matches_closed_form`` has compared the two. Modules that import torch are imported where they are needed,
since a check of given matrices runs without it.
"""

from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.baselines.matcha import MATCHA
from aldsgd.graphs import Topology
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.links import Pairs
from aldsgd.graphs.written_weights import clean_weights
from aldsgd.method.algorithm import Algorithm, names_of, nested
from aldsgd.method.step import Exchange, Gossip
from aldsgd.support.errors import ConfigError, plain
from aldsgd.theory.built_methods import dpsgd_with
from aldsgd.theory.check_options import MOST_LED_WORKERS
from aldsgd.theory.checked_method import CheckedMethod
from aldsgd.theory.contraction import Contraction
from aldsgd.theory.graph_input import graph_of_weights, graphs_of_method, inspect_file, match_to_matrices
from aldsgd.theory.intervals import BATCHES
from aldsgd.theory.mixing import GossipStep, matcha_step
from aldsgd.theory.orders import CORE
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.sequence import as_phases, most_steps, order_by_name, without_warm_up
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import long_run, name_steps

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedPhase


class Setting(CheckedMethod):
    """One method on one schedule. It takes the arguments of ``CheckOptions``."""

    @cached_property
    def _named_base(self) -> Algorithm:
        return super()._named_base if self.matrix is None else dpsgd_with(self.schedule)

    @property
    def led_phases(self) -> "list[LedPhase]":
        """The matrices of a method that ``is_judged_by_c``, for random losses; empty if it has none."""
        found = self.reading.led_phases if self.is_judged_by_c else ""
        return [] if isinstance(found, str) else found

    @property
    def _phases_of_variant(self) -> "list[LedPhase]":
        """The same, but empty if a closed form makes it needless to collect them."""
        return self.led_phases if self.matrix is None and self.is_judged_by_c and not self.has_closed_form else []

    @property
    def has_matrices(self) -> bool:
        """Whether ``matrices`` show who averages with whom."""
        return not self.obstacle or bool(self.led_phases)

    @cached_property
    def _matcha_steps(self) -> list[GossipStep] | None:
        """One period of MATCHA's closed form, if the base algorithm equals it. Its steps could only be sampled."""
        if self.matrix is not None or self.base_reading is None:
            return None
        from aldsgd.theory.closed_form import matches_closed_form

        base = next((each for each in nested(self.base_reading.method) if isinstance(each, MATCHA)), None)
        if base is None or base.rotation.period > most_steps(base.n):
            return None
        on_graphs = [matcha_step(*pair, self.alpha) for pair in zip(base.graphs, base.solutions, strict=True)]
        steps = [on_graphs[base.rotation.at(t)] for t in range(base.rotation.period)]
        return steps if matches_closed_form(self.base_reading, steps, CORE) else None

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
        if self._matcha_steps is None:
            return self.base_reading.sequences
        matrices, timeline = np.array([step.gossip for step in self._matcha_steps]), self.base_reading.timeline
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
    def is_one_period(self) -> bool:
        """Whether the whole run repeats ``matrices``."""
        return len(self.phases) == 1 and not (self.sequence.is_sample or self.sequence.is_abridged)

    @property
    def matrices(self) -> np.ndarray:
        """One period or a sample of W in the long run, (T, n, n). For MATCHA, every matching that can be active is."""
        return self.sequence.matrices

    @cached_property
    def schedule(self) -> list[GossipStep]:
        """One period of the base algorithm, with the graph on which each step chooses its leaders."""
        if self._matcha_steps is not None:
            return self._matcha_steps
        keys = [matrix.tobytes() for matrix in self.matrices]
        places = {key: place for place, key in enumerate(keys)}
        steps = {key: step for key, place in places.items() if (step := self._with_edge_weight(place))}
        if len(steps) < len(places):
            steps = {key: GossipStep(self._graph_at(at), 1.0, matrix=self.matrices[at]) for key, at in places.items()}
        return [steps[key] for key in keys]

    def _with_edge_weight(self, place: int) -> GossipStep | None:
        """Return one of ``matrices`` as I - alpha * Laplacian, if the method builds it in that way."""
        if self.matrix is None and self.base_reading is not None:
            match self.base_reading.step(place).exchanges:
                case [Exchange(Pairs(matchings), Gossip(alpha))] if matchings:
                    step = GossipStep(Topology(self.worker_count, matchings), alpha)
                    return step if np.allclose(step.gossip, self.matrices[place], rtol=1e-12, atol=1e-12) else None
        return None

    @property
    def alphas(self) -> list[float]:
        """The different edge weights of the base algorithm; empty unless every W is I - alpha * Laplacian."""
        steps = self.schedule if self.is_one_period and not self.obstacle else []
        return list(dict.fromkeys(step.alpha for step in steps if step.matrix is None))

    @cached_property
    def contraction(self) -> Contraction:
        return Contraction(self.schedule)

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
        return any(step.is_random for step in self._matcha_steps or ())

    @cached_property
    def has_closed_form(self) -> bool:
        """Whether ``schedule`` and ``leading`` give the matrices of ``reading``, as a comparison has shown."""
        if self.obstacle or not self.leader_options or self.worker_count > MOST_LED_WORKERS:
            return False
        from aldsgd.theory.closed_form import matches_closed_form

        return self.is_one_period and matches_closed_form(self.reading, self.schedule, self.leading)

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
        if self.matrix is not None and (self.graphs or 1) > len(self.matrices):
            raise ConfigError("a matrix W belongs to one graph: leave out --graphs")
        if self.has_modelled_base or self.graph is None or self.named_schedule is not None:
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
        """For each pair i < j, whether either of the two ever gives the other a weight without a relay."""
        used = np.any([phase.seen.any(axis=0) for part in self.parts or [self] for phase in part.phases], axis=0)
        for phase in self._phases_of_variant:  # leaders may have further edges
            used |= phase.mean_weights(len(used))[: len(used), : len(used)] != 0
        used = np.triu(used | used.T, 1)
        if self.matrix is None and self.intended_graphs and (used & ~self._is_intended).any():
            used &= self._is_intended | ~self.reading.find_relayed_pairs()
        return used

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
        sequences = [*self.phases, *(phase.sample for phase in self._phases_of_variant if phase.sample is not None)]
        notes = [note for phase in sequences for note in phase.notes]
        for steps in (phase.steps for phase in sequences if phase.drifts and phase.steps is not None):
            notes.append(f"The weights keep changing in {name_steps(steps)}, so {BATCHES} windows stand for them.")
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
