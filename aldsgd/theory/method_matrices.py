"""Read the matrices of a synchronous method off the code that trains, over a whole run. Every verdict starts here."""

import hashlib
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm, names_of, nested
from aldsgd.method.checks import check_step
from aldsgd.method.contact import arcs_of, groups_of
from aldsgd.method.step import Step
from aldsgd.support.progress import with_progress
from aldsgd.theory.behaviour import Behaviour, observe
from aldsgd.theory.led_matrices import LedPhase, collect_matrices
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.running_step import Draw, RunningStep
from aldsgd.theory.sequence import sequence_of_phase
from aldsgd.theory.timeline import FREE_STEPS, Phase, Timeline, read_timeline
from aldsgd.tracking.users_modules import of_the_user

#: So many first steps are watched, without and with a state. A state may act only once in a while.
WATCHED_STEPS = 16, 128
#: So many kinds of steps are watched in each phase.
WATCHED_KINDS = 32
#: The limit on the entries of all matrices that are watched.
MOST_WATCHED_ENTRIES = 2**22
#: Running a step takes about as long as reading one with so long a text.
_SIZE_OF_A_RUN = 1024
#: The same if a user's leaders are first computed and then replaced.
_SIZE_WITH_ANY_LEADERS = 12288


@dataclass(eq=False)
class Reading:
    """A method over the steps 0 to ``steps`` - 1, at a constant learning rate."""

    method: Algorithm
    lr: float
    steps: int

    def step(self, t: int) -> Step:
        """Return the exchanges of step t. Raises ConfigError if training would reject them."""
        with of_the_user(f"step {t} of {type(self.method).__name__} fails"):
            step = self.method.step(t)
            check_step(self.method, step)
        return step

    @cached_property
    def declared(self) -> Timeline:
        """The run according to ``method.step``, which is all that the update normally knows about the time."""

        def form_of(step: Step) -> Hashable:
            check_step(self.method, step)
            return _without_random_parts(step)

        with of_the_user(f"a step of {type(self.method).__name__} fails"):
            return read_timeline(self.method.step, self.steps, form_of=form_of, size=self._size)

    @cached_property
    def _size(self) -> int:
        return max(len(repr(step)) for step in {self.step(t) for t in range(min(self.steps, 8))}) + 256

    def _observe(self, *timelines: Timeline) -> Behaviour:
        method = self.method
        room = max(MOST_WATCHED_ENTRIES // (method.n * (1 + len(method.state))) ** 2, 2)
        times = set(range(min(WATCHED_STEPS[bool(method.state)], room, self.steps)))
        for timeline in timelines:
            for steps, period, _ in timeline.phases:
                firsts = timeline.first_times(steps) or [steps[0]]
                firsts = firsts[:: len(firsts) // min(WATCHED_KINDS, room) + 1]
                # Each kind is watched again late in its phase.
                times.update(firsts, (steps[-1] - (steps[-1] - t) % (period or 1) for t in firsts))
        return observe(method, self.lr, {t: self.step(t) for t in sorted(times)}, self.steps)

    @cached_property
    def _declared_behaviour(self) -> Behaviour:
        return Behaviour("it is asynchronous") if self.method.asynchronous else self._observe(self.declared)

    @cached_property
    def behaviour(self) -> Behaviour:
        """What the steps do in all phases, including those that only the update knows about."""
        found = self._declared_behaviour
        if found.obstacle or not found.reads_time:
            return found
        return self._observe(self.declared, self.timeline)

    def runner(self, found: Behaviour) -> RunningStep:
        return RunningStep(
            self.method, self.lr, found.copies, found.weight, found.remembers_scores, found.has_any_leaders
        )

    @cached_property
    def timeline(self) -> Timeline:
        """The phases of the run. If the update looks at the time, every step has to be run to find them."""
        found, rng = self._declared_behaviour, np.random.default_rng(0)
        if found.obstacle or not found.reads_time:
            return self.declared
        run, draw = self.runner(found), Draw.random(self.method.n, rng)
        # Unlike the identity, models with entries of all sizes show when a step begins to clip or to round.
        models = rng.standard_normal((run.size, run.size)) * np.geomspace(0.01, 100, run.size)

        def step_and_result(t: int) -> tuple[Step, bytes]:
            result = np.hstack(run(t, draw, models)).round(8) + 0.0  # which turns -0.0 into 0.0
            return self.step(t), hashlib.sha1(result.tobytes(), usedforsecurity=False).digest()

        def form_of(pair: tuple[Step, bytes]) -> Hashable:
            return _without_random_parts(pair[0]), pair[1]

        size = max(self._size, (_SIZE_WITH_ANY_LEADERS if found.has_any_leaders else _SIZE_OF_A_RUN) + run.size**2)
        return read_timeline(step_and_result, self.steps, form_of=form_of, size=size)

    @cached_property
    def has_leaders(self) -> bool:
        """Whether the losses, or other scores of the workers, take part in the method's averaging."""
        if self.method.asynchronous:
            return False
        if self.aldsgd is not None:
            return True
        return any(step.losses for step in self.declared.kinds) or self.behaviour.reacts_to_losses

    @property
    def obstacle_to_w(self) -> str:
        """Why the steps of a method without leaders have no fixed matrices W (n, n); empty if they do."""
        if self.behaviour.obstacle:
            return self.behaviour.obstacle
        if self.method.centres:
            return "its averaging goes through a central model"
        if self.behaviour.copies:
            return "its averaging goes through stored copies of the models"
        return "its update draws its weights at random" if self.behaviour.is_random else ""

    @cached_property
    def sequences(self) -> list[MixingSequence]:
        """The matrices W of each phase, for a method without an ``obstacle_to_w``."""
        run, draw = self.runner(self.behaviour), Draw.random(self.method.n, np.random.default_rng(0))
        found = (
            sequence_of_phase(self.timeline, phase, lambda t: run(t, draw).of_models) for phase in self.timeline.phases
        )
        return [sequence._replace(names=names_of(self.method)) for sequence in found]

    @cached_property
    def led_phases(self) -> list[LedPhase] | str:
        """The matrices that random losses give in each phase, or the reason why there are none."""
        totals = {t: sum(values) for t, values in reversed(self.coefficients.items())}
        extremes = [min(totals, key=totals.__getitem__), max(totals, key=totals.__getitem__)] if totals else []
        return self.behaviour.obstacle or collect_matrices(self.runner(self.behaviour), self.timeline, extremes)

    @cached_property
    def aldsgd(self) -> ALDSGD | None:
        """The method itself or one inside it, if that is AL-DSGD or a variant."""
        return next((inner for inner in nested(self.method) if isinstance(inner, ALDSGD)), None)

    @cached_property
    def coefficients(self) -> dict[int, Sequence[float]]:
        """Step -> c1, c2, p1 and p2 of ``aldsgd``, for the steps in which they may differ. A long run is sampled."""
        if (method := self.aldsgd) is None:
            return {}
        times = [*range(min(self.steps, FREE_STEPS)), *range(self.steps - 1, FREE_STEPS - 1, -self.steps // 4096)[::-1]]
        times = list(filter(method.leads, times)) if method.may_depend_on_step() else []
        with of_the_user(f"the coefficients of {type(method).__name__} fail"):
            return {t: tuple(method.coefficients_at(t)) for t in with_progress(times or [0], "Reading coefficients")}

    def declared_groups(self, phase: Phase) -> Groups:
        """Return the groups of workers between which the steps of a phase send messages."""
        steps = map(self.step, self.declared.first_times(phase.steps) or phase.steps[-WATCHED_KINDS:])
        return groups_of(self.method.n, steps)

    def find_relayed_pairs(self) -> np.ndarray:
        """Return for each pair of workers whether its weight can only come from several exchanges within one step."""
        n, steps = self.method.n, self.declared.kinds
        exchanges = {exchange for step in steps for exchange in step.exchanges}
        reaches_all = any(isinstance(each.links, AllReduce) or not each.fixed for each in exchanges)
        if reaches_all or all(len(step.exchanges) < 2 for step in steps):
            return np.zeros((n, n), dtype=bool)
        is_relayed = np.ones((n + self.method.centres,) * 2, dtype=bool)
        for sender, receiver in chain.from_iterable(map(arcs_of, exchanges)):
            is_relayed[sender, receiver] = is_relayed[receiver, sender] = False
        return is_relayed[:n, :n]


def _without_random_parts(step: Step) -> Hashable:
    """Leave out what methods draw anew at each step: the edges, the active workers and random scores."""
    exchanges = tuple((type(each.links), each.rule, each.payload) for each in step.exchanges)
    judge = step.judge if isinstance(step.judge, str) else None
    form: tuple[object, ...] = type(step), len(step.before), exchanges, step.losses, judge
    return form
