"""The bounds of decentralized SGD, ``X <- C_t (X - eta G)``, as functions of its constants."""

import math

from aldsgd.support.errors import ConfigError
from aldsgd.theory.rounding import in_full, round_down


def largest_step(smoothness: float, rho: float) -> float:
    """Largest eta the theorem allows: eta L <= min{1, (rho^(-1/2) - 1)/4} (condition of MATCHA's theorem)."""
    if not 0 < smoothness < math.inf:
        raise ConfigError(f"the bounds need a finite smoothness above 0, not {smoothness:g}")
    if not 0 <= rho < 1:
        raise ConfigError(f"the bounds need rho in [0, 1), not {rho:.6g}: the graph must be connected")
    network = math.inf if rho == 0 else (rho**-0.5 - 1) / 4
    return min(1.0, network) / smoothness


def consensus_bound(eta: float, smoothness: float, sigma2: float, zeta2: float, n: int, rho: float) -> float:
    """Bound on E||(I - J) X_t||_F^2 / n at every step of adapt-then-combine SGD from a common start.

    W_t symmetric doubly stochastic, independent of the past and of the gradients that it mixes, rho = ||E[W^T W] - J||;
    gradients unbiased with variance at most sigma2, independent between workers; f_i L-smooth; (1/n) sum ||grad f_i(x)
    - grad F(x)||^2 <= zeta2. AL-DSGD's C_t is neither doubly stochastic nor independent of either: the draw that makes
    a gradient also elects the leaders. With s^2 the quantity bounded, Minkowski and smoothness give

        s'^2 <= rho [((1 + eta L) s + eta zeta)^2 + eta^2 sigma2 (1 - 1/n)].

    eta as in ``largest_step`` makes r = sqrt(rho)(1 + eta L) <= 1 - (3/4)(1 - sqrt(rho)), and with
    (r s + b)^2 <= r s^2 + b^2/(1 - r) the fixed point is at most

        rho eta^2 [4 sigma2 (1 - 1/n) / (3 (1 - sqrt(rho))) + 16 zeta2 / (9 (1 - sqrt(rho))^2)].

    Derived here; the order eta^2 rho (sigma2 + zeta2)/(1 - sqrt(rho))^2 is that of MATCHA's theorem (arXiv 1905.09435).
    Raises ConfigError where eta is too large for it.
    """
    allowed = largest_step(smoothness, rho)
    _check(0, sigma2=sigma2, zeta2=zeta2)
    _check(1, n=n)
    if not 0 < eta <= allowed * (1 + 1e-12):
        raise ConfigError(
            f"the step {in_full(eta)} is outside (0, {round_down(allowed):g}], where the bound is proved: "
            "use a smaller one"
        )
    gap = 1 - math.sqrt(rho)
    return rho * eta**2 * (4 * sigma2 * (1 - 1 / n) / (3 * gap) + 16 * zeta2 / (9 * gap**2))


def rate_bound(
    gap: float, eta: float, steps: int, smoothness: float, sigma2: float, zeta2: float, n: int, rho: float
) -> float:
    """Return a bound on the average squared gradient at the mean model, for workers that start from one model.

    With K = steps, L = smoothness and gap = F(x_1) - F_inf, the bound is

        (1/K) sum_{t=1..K} E||grad F(mean of X_t)||^2 <= 2 gap / (eta K) + eta L sigma2 / n + L^2 * consensus_bound.

    The assumptions and the limit on the learning rate eta are those of ``consensus_bound``. The bound holds for mixing
    matrices W_t that preserve the mean, so it says nothing about leaders. Choosing eta = sqrt(n/K) gives O(1/sqrt(nK))
    + O(n/K), once K is large enough to allow this learning rate: K >= n / ``largest_step``^2.

    The first two terms and the order of the third are those of MATCHA's theorem. The proof applies the descent lemma at
    the mean model, and uses eta L <= 1 and

        -2<a, b> = ||a - b||^2 - ||a||^2 - ||b||^2,
        ||grad F(mean) - mean of grad f_i(x_i)||^2 <= L^2 ||(I - J) X||_F^2 / n.
    """
    _check(0, gap=gap)
    _check(1, steps=steps)
    network = consensus_bound(eta, smoothness, sigma2, zeta2, n, rho)
    return 2 * gap / (eta * steps) + eta * smoothness * sigma2 / n + smoothness**2 * network


def _check(least: float, **constants: float) -> None:
    for name, value in constants.items():
        if not least <= value < math.inf:
            raise ConfigError(f"the bounds need {name} to be finite and at least {least:.0f}, not {value:g}")
