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
    _check_step(eta, allowed)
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
    return _descent(gap, eta, steps, smoothness, sigma2, n, consensus_bound(eta, smoothness, sigma2, zeta2, n, rho))


def window_sums(tau: int, q: float) -> tuple[float, float]:
    """Return A and B of ``window_consensus_bound``, for blocks of tau steps that contract by the factor q."""
    _check(1, tau=tau)
    if not 0 <= q < 1:
        raise ConfigError(f"the bounds need a factor q in [0, 1), not {q:.6g}: each block of steps must contract")
    root = math.sqrt(q)
    return 2 * (tau - 1) + tau * root / (1 - root), 2 * (tau - 1) + tau * q / (1 - q)


def largest_window_step(smoothness: float, tau: int, q: float) -> float:
    """Return the largest eta with eta L <= min(1, 1 / (4 A)). For tau = 1 and q = rho, it is ``largest_step``."""
    a, _ = window_sums(tau, q)
    return largest_step(smoothness, 0.0) / max(1.0, 4 * a)


def window_consensus_bound(
    eta: float, smoothness: float, sigma2: float, zeta2: float, n: int, tau: int, q: float
) -> float:
    """Bound E||(I - J) X_t||_F^2 / n at every step, for a schedule that contracts only over blocks of tau steps.

    The update is X_(t+1) = W_t (X_t - eta G_t) for t = 0, 1, ..., and all rows of X_0 are equal. F is the mean of the
    workers' losses f_i. Write P = I - J and |Z| = sqrt(E||Z||_F^2 / n), which is a norm. The assumptions are:

    (a) The rows and columns of each W_t sum to 1. The W_t are fixed, or random and independent of each other.
    (b) No step expands: E||P W_t Z||_F^2 <= ||P Z||_F^2 for every fixed Z. Given (a), this holds if W_t has no
        negative entry.
    (c) Each block contracts: E||P W_((k+1) tau - 1) ... W_(k tau) Z||_F^2 <= q ||P Z||_F^2 for every fixed Z and every
        k, with q < 1. This is the assumption of Koloskova et al. 2020 (arXiv 2003.10422).
    (d) G_t = D_t + N_t, where row i of D_t is grad f_i at row i of X_t. Given X_0, ..., X_t, the earlier noise and all
        W, the rows of the noise N_t are independent, with mean 0 and an expected squared norm of at most sigma2. The
        matrices W_t, W_(t+1), ... are independent of (X_t, N_t).
    (e) Each grad f_i is L-Lipschitz, and (1/n) sum_i ||grad f_i(x) - grad F(x)||^2 <= zeta2 at every x.

    Leaders violate (a) and (d). With

        A = 2 (tau - 1) + tau sqrt(q) / (1 - sqrt(q))   and   B = 2 (tau - 1) + tau q / (1 - q),

    and eta L <= min(1, 1 / (4 A)), the bound is S^2, where

        S = eta (sqrt(B sigma2 (1 - 1/n)) + A zeta) / (1 - eta L A).

    Proof. Let V(t, u) = W_(t-1) ... W_u be the product of the m = t - u steps from u on.

    1. By (a), P commutes with every W_t. Since P X_0 = 0, unrolling the update gives

           P X_t = -eta sum_(u < t) V(t, u) P (D_u + N_u).

    2. At most tau - 1 of m consecutive steps come before the first start of a block, so they contain at least
       k(m) = max(0, floor((m - tau + 1) / tau)) whole blocks. Apply (c) to these blocks and (b) to the other steps,
       each conditionally on what precedes it. For every Z that is independent of W_u, W_(u+1), ..., this gives

           |V(t, u) P Z|^2 <= q^k(m) |P Z|^2,   where 0^0 = 1.

    3. k(m) is 0 for the 2 (tau - 1) values m = 1, ..., 2 tau - 2, and takes each of the values 1, 2, ... for tau
       values of m. The sum over m >= 1 of q^(k(m)/2) is therefore A, and that of q^k(m) is B.

    4. By (d), the terms V(t, u) P N_u for different u are orthogonal in expectation. The rows of N_u are uncorrelated
       and the diagonal of P is 1 - 1/n, so |P N_u|^2 <= sigma2 (1 - 1/n). With steps 2 and 3,

           |sum_u V(t, u) P N_u|^2 <= B sigma2 (1 - 1/n).

    5. Let row i of E_u be grad f_i at the mean of X_u. By (e), |P (D_u - E_u)| <= |D_u - E_u| <= L |P X_u| and
       |P E_u| <= zeta. Hence |P D_u| <= L |P X_u| + zeta.

    6. Suppose that |P X_u| <= S for all u < t, which is true for t = 1. The triangle inequality and steps 1 to 5 give

           |P X_t| <= eta sqrt(B sigma2 (1 - 1/n)) + eta A (L S + zeta) = S,

       and the bound follows by induction.

    Raises:
        ConfigError: eta is too large for the bound.
    """
    _check_step(eta, largest_window_step(smoothness, tau, q))
    _check(0, sigma2=sigma2, zeta2=zeta2)
    _check(1, n=n)
    a, b = window_sums(tau, q)
    return (eta * (math.sqrt(b * sigma2 * (1 - 1 / n)) + a * math.sqrt(zeta2)) / (1 - eta * smoothness * a)) ** 2


def window_rate_bound(
    gap: float, eta: float, steps: int, smoothness: float, sigma2: float, zeta2: float, n: int, tau: int, q: float
) -> float:
    """Return the bound of ``rate_bound`` for a schedule that contracts only over blocks of tau steps.

    Under the assumptions of ``window_consensus_bound``, with x_t the mean of X_t and gap = F(x_0) - inf F,

        (1/K) sum_(t < K) E||grad F(x_t)||^2 <= 2 gap / (eta K) + eta L sigma2 / n + L^2 S^2.

    Proof. The columns of W_t sum to 1, so x_(t+1) = x_t - eta (d_t + z_t), where d_t and z_t are the means of the rows
    of D_t and N_t. Given X_t, the noise z_t has mean 0 and E||z_t||^2 <= sigma2 / n. F is L-smooth, so

        E F(x_(t+1)) <= E F(x_t) - eta E<grad F(x_t), d_t> + (eta^2 L / 2) (E||d_t||^2 + sigma2 / n).

    Use -2<a, b> = ||a - b||^2 - ||a||^2 - ||b||^2 on the inner product. Since eta L <= 1, the terms in ||d_t||^2 add
    up to at most 0. By Jensen's inequality and (e), E||grad F(x_t) - d_t||^2 <= L^2 |P X_t|^2 <= L^2 S^2. Thus

        (eta / 2) E||grad F(x_t)||^2 <= E F(x_t) - E F(x_(t+1)) + (eta / 2) L^2 S^2 + eta^2 L sigma2 / (2 n).

    Sum over t < K, and divide by eta K / 2.
    """
    distance = window_consensus_bound(eta, smoothness, sigma2, zeta2, n, tau, q)
    return _descent(gap, eta, steps, smoothness, sigma2, n, distance)


def _descent(gap: float, eta: float, steps: int, smoothness: float, sigma2: float, n: int, distance: float) -> float:
    """Turn a bound on the consensus distance into one on the average squared gradient."""
    _check(0, gap=gap)
    _check(1, steps=steps)
    return 2 * gap / (eta * steps) + eta * smoothness * sigma2 / n + smoothness**2 * distance


def _check_step(eta: float, allowed: float) -> None:
    if not 0 < eta <= allowed * (1 + 1e-12):
        raise ConfigError(
            f"the step {in_full(eta)} is outside (0, {round_down(allowed):g}], where the bound is proved: "
            "use a smaller one"
        )


def _check(least: float, **constants: float) -> None:
    for name, value in constants.items():
        if not least <= value < math.inf:
            raise ConfigError(f"the bounds need {name} to be finite and at least {least:.0f}, not {value:g}")
