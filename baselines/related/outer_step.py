"""SlowMo (Wang et al. 2019, arXiv 1910.00643) and DiLoCo (Douillard et al. 2023, arXiv 2311.08105): local steps, then
an outer optimizer step on the averaged model.

Every tau steps, with A = mean of all models and Z what all last started from,

    SlowMo:  U <- mu U + (Z - A)/eta,   Z <- Z - nu eta U
    DiLoCo:  U <- mu U + (Z - A),       Z <- Z - nu (Z - A + mu U)      (Nesterov)

and every worker goes on from Z. SlowMo's eta is the rate of now. With mu = 0 and nu = 1 both are local SGD. If the
workers start from different models, the first outer step also averages Z, so that all have the same Z from then on.
DiLoCo's paper and OpenDiLoCo have tau = 500. SlowMo's tau = 48 and mu = 0.5 are those of fairscale, where all workers
also average every 3 steps; here they train alone in between, or as the method inside says. DiLoCo's defaults go up to
nu / (1 - mu) = 7 times as far as the workers went, and want a smaller inner rate than all-reduce does.
"""

from functools import partial

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm, Wrapper, by_row
from aldsgd.method.catalogue import Inside, Method
from aldsgd.method.step import Exchange
from aldsgd.support.errors import ConfigError, checked_choice

from ..arguments import OuterMomentum, OuterRate, Period
from ..single import Single

FORMS = ("slowmo", "diloco")


def nesterov(z, u, gap, nu: float, mu: float) -> None:
    """DiLoCo's outer step of Z and its momentum U along Z - A, in place."""
    u.mul_(mu).add_(gap)
    z.sub_(nu * (gap + mu * u))


class OuterStep(Wrapper):
    """An outer optimizer step after every ``tau`` steps of the method ``core``. ``form`` is "slowmo" or "diloco".

    Pass ``Single`` as ``core`` for local steps without communication. Raises ConfigError if ``core`` already averages
    all models, or keeps state about earlier models that an outer step would invalidate.
    """

    own = {"z": "row", "u": "row"}
    lasting: tuple[str, ...] = ("z", "u")
    #: Whether all workers are known to start from one model, so that Z need not be averaged (``set_same_start``).
    same_start = False

    def __init__(self, core: Algorithm, form="diloco", tau: Period = 100, nu: OuterRate = 0.7, mu: OuterMomentum = 0.9):
        checked_choice("form", form, FORMS)
        self.form, self.tau, self.nu, self.mu = form, tau, nu, mu
        self.mean, self.first = (Exchange(AllReduce(core.n), payload=p) for p in (("x",), ("x", "z")))
        if getattr(core, "remembers_place", False):
            raise ConfigError(
                f"{type(core).__name__} keeps state about earlier models, which an outer step would invalidate; choose "
                "another inner method"
            )
        super().__init__(core)

    def step(self, t):
        step = self.core.step(t)
        if any(isinstance(exchange.links, AllReduce) for exchange in step.exchanges):
            raise ConfigError(f"{type(self.core).__name__} averages all models by itself; take one that does not")
        return step.then(*self.outer(t))

    def outer(self, t):
        """What is exchanged for the outer step after step t."""
        return () if (t + 1) % self.tau else (self.first if t + 1 == self.tau and not self.same_start else self.mean,)

    def begin(self, state):
        super().begin(state)
        state.z.copy_(state.x)
        self.same_start = False  # whatever an earlier run with this method was told

    def update(self, step, state, gradients, local):
        inner, outer = self._split(step)
        yield from self.core.update(inner, state, gradients, local)
        if outer:
            yield from outer
            self._outer_step(state, local)

    def _split(self, step):
        return step.split(lambda exchange: isinstance(exchange.links, AllReduce))

    def _outer_step(self, state, local):
        gap = state.z - state.x  # Z - A
        if self.form == "slowmo":
            lr = by_row(local.lr, "SlowMo")
            state.u.mul_(self.mu).add_(gap / lr)
            state.z.sub_(self.nu * lr * state.u)
        else:
            nesterov(state.z, state.u, gap, self.nu, self.mu)
        state.x.copy_(state.z)


class DiLoCo(OuterStep):
    """DiLoCo: n workers train alone for ``tau`` steps, then take an outer Nesterov step on their averaged update.

    ``nu`` is the outer learning rate and ``mu`` is the outer momentum.
    """

    def __init__(self, n: int, tau: Period = 100, nu: OuterRate = 0.7, mu: OuterMomentum = 0.9):
        super().__init__(Single(n), "diloco", tau, nu, mu)


METHOD = Method.of("diloco", "DiLoCo", OuterStep, Inside, place=160)
SLOWMO = Method.of(
    "slowmo", "SlowMo", partial(OuterStep, form="slowmo"), Inside, {"tau": 48, "nu": 1.0, "mu": 0.5}, place=155
)
