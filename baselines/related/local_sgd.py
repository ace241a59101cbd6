"""Local SGD (Stich 2018, arXiv 1805.09767) and post-local SGD (Lin et al. 2018, arXiv 1808.07217): several local steps
between exchanges. Communication can also be concentrated early or late in training.

Around another method: of tau steps only the last exchanges as that method says, X <- J X or X <- W_t X, whose own clock
then counts exchanges. Optimizer states stay where they are. The bytes of an exchange every tau steps may be spent late
instead, at every step of the last 1/tau of the run, and all models averaged once at the end (single global merge, arXiv
2507.06542): the averaged model of the records, with its all-reduce billed.
"""

from dataclasses import dataclass
from functools import cached_property

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm, Averaged, Wrapper
from aldsgd.method.catalogue import Inside, Method, option
from aldsgd.method.step import ALONE, Exchange
from aldsgd.support.errors import ConfigError, whole

from ..arguments import Period


class LocalSteps(Wrapper):
    """The method ``core`` with an exchange only every ``tau`` steps.

    Args:
        post: Before this step, every step has an exchange.
        late: The first step that has an exchange.
        merge: The step after which all workers average all their models, or None.
    """

    fixed_arguments = (*Wrapper.fixed_arguments, "late", "merge")

    def __init__(self, core: Algorithm, tau: Period = 8, post=0, late=0, merge: int | None = None):
        for name, value in (("post", post), ("late", late)):
            if whole(value, name) < 0:
                raise ConfigError(f"{name} = {value} is not a number of steps; give 0 or more")
        self.tau, self.first, self.late, self.merge = tau, max(post, late), late, merge
        super().__init__(core)
        if core.tells_time:
            raise ConfigError(
                f"{type(core).__name__} changes during the run, but with local steps it would count exchanges instead "
                "of steps; give it a constant timing, and no start_epoch"
            )
        self.tells_time = self.first > 0 or merge is not None

    @cached_property
    def merging(self) -> Exchange:
        """The all-reduce of the merge."""
        return Exchange(AllReduce(self.n))

    def exchanges_before(self, t: int) -> int:
        """How many exchanges there were before step t."""
        return max(0, min(t, self.first) - self.late) + max(0, t - self.first) // self.tau

    def step(self, t):
        done = self.exchanges_before(t)
        step = self.core.step(done) if self.exchanges_before(t + 1) > done else ALONE
        return step.then(*(self.merging,) * (t == self.merge))

    def _split(self, step):
        return step.split(lambda exchange: exchange is self.merging)

    def update(self, step, state, gradients, local):
        inner, merge = self._split(step)
        yield from self.core.update(inner, state, gradients, local)
        yield from merge


class LocalSGD(LocalSteps):
    """Local SGD: n workers average all their models every ``tau`` steps, and at every step before step ``post``."""

    def __init__(self, n: int, tau: int = 8, post: int = 0):
        super().__init__(Averaged(AllReduce(n)), tau, post)


@dataclass(frozen=True)
class Spent(Inside):
    """Options of local SGD beside its period: when exchanges take place."""

    inner: str = option("allreduce", "the method that runs inside this one", "aldsgd.baselines.discovery:INNER")
    post_epoch: int = option(0, "exchange at every step until this epoch (post-local SGD)")
    late: float = option(1.0, "exchange only during this last fraction of the run")
    merge: bool = option(False, "average all models at the end of the run")

    def further(self, setting):
        if not 0 <= self.late <= 1:
            raise ConfigError(f"late = {self.late} must be a share of the steps, from 0 to 1")
        steps = setting.epochs * setting.steps_per_epoch
        found = {"post": self.post_epoch * setting.steps_per_epoch, "late": steps - round(self.late * steps)}
        return found | {"merge": steps - 1 if self.merge else None}


METHOD = Method.of("local_sgd", "local SGD", LocalSteps, Spent, place=150)
