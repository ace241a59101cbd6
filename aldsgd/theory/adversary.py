"""AL-DSGD when leaders are chosen against it: no independence, no probabilities, any order of losses at any step.

Whether every sequence of leaders agrees is a question about the joint spectral radius of the finitely many matrices
that orders of losses can make. It is bounded from both sides: from below by products that an adversary can play, from
above by norms in which every one of the matrices shrinks disagreement. All figures are per step and squared, so that
they compare with rho.
"""

import math
import warnings
from collections.abc import Sequence

import numpy as np

from aldsgd.theory.spectra import check_sequence, disagreement_part


def fixed_order_rate(matrices: np.ndarray) -> float:
    """A lower bound on what an adversary can do: the largest rate of one of the matrices (D, n, n), kept for ever."""
    return float(np.abs(np.linalg.eigvals(disagreement_part(matrices))).max() ** 2)


def greedy_rate(steps: Sequence[np.ndarray], rounds: int = 24, starts: int = 8, seed: int = 0) -> float:
    """A lower bound by greedy play: at each step the matrix that keeps most of the current disagreement.

    steps: for each step of the period the matrices (D_t, n, n). The best spectral radius, per step and squared, of all
    runs of whole periods within each trajectory; every one is a product that an adversary can repeat for ever.
    """
    parts = [disagreement_part(matrices) for matrices in steps]
    rng = np.random.default_rng(seed)
    best = 0.0
    for _ in range(starts):
        vector, played = rng.standard_normal(parts[0].shape[-1]), []
        for t in range(rounds * len(parts)):
            after = parts[t % len(parts)] @ vector
            choice = int(np.square(after).sum(axis=1).argmax())
            vector = after[choice] / max(np.linalg.norm(after[choice]), 1e-300)
            played.append(parts[t % len(parts)][choice])
        product, scale = np.eye(len(vector)), 0.0
        # Backwards from the end, where the greedy play has settled.
        for length, part in enumerate(reversed(played[-8 * len(parts) :]), 1):
            product = product @ part
            size = np.abs(product).max() or 1.0  # a long product may leave the range of floats
            product, scale = product / size, scale + math.log(size)
            if length % len(parts) == 0:
                radius = np.abs(np.linalg.eigvals(product)).max()
                best = max(best, float(radius ** (2 / length) * math.exp(2 * scale / length)))
    return best


def can_grow(steps: Sequence[np.ndarray], factor: float) -> bool:
    """Whether greedy play on consecutive steps, each with its matrices (D_t, n, n), multiplies disagreement by this.

    A rate does not show this, since later steps may undo the growth. In training, the models would not recover.
    """
    distinct = {id(matrices): matrices for matrices in steps}
    if all(matrices.min() > -1e-12 for matrices in distinct.values()):
        return False
    parts = {key: disagreement_part(matrices) for key, matrices in distinct.items()}
    squares = {key: each.mT @ each for key, each in parts.items()}
    moment = start = np.eye(steps[0].shape[-1] - 1)
    for key in map(id, steps):
        part = parts[key][np.tensordot(squares[key], moment).argmax()]
        moment = part @ moment @ part.T
        if (growth := np.linalg.eigvalsh(moment)[-1]) > factor:
            return True
        moment = moment if growth > 1 else start
    return False


def ellipsoid_rate(steps: Sequence[np.ndarray], tolerance: float = 0.005) -> float:
    """Certified upper bound on what any adversary can do, from one ellipsoid P_t per step of the period.

    For all positive definite P_t, every sequence's per-step rate is at most the geometric mean over the period of
    max_B ||P_(t+1)^(1/2) B P_t^(-1/2)||_2^2 (joint spectral radius by ellipsoids: Ando and Shih 1998). P_t come from
    the problem B^T P_(t+1) B <= gamma P_t, by bisection on gamma and generation of constraints. The bound is evaluated
    afterwards on all matrices, so an inaccurate solver loosens it but cannot make it wrong.

    steps: for each step of the period the matrices (D_t, n, n). Needs cvxpy.
    """
    parts = [disagreement_part(matrices) for matrices in steps]
    shapes = [np.eye(parts[0].shape[-1])] * len(parts)
    sizes = _ellipsoid_sizes(parts, shapes)
    best, low = _geometric_mean(sizes), greedy_rate(steps)
    used = [set(np.argsort(-size)[:15].tolist()) for size in sizes]
    while best - low > tolerance:
        middle = (low + best) / 2
        while shapes := _ellipsoids(parts, used, middle):
            sizes = _ellipsoid_sizes(parts, shapes)
            best = min(best, _geometric_mean(sizes))
            fresh = [set(np.argsort(-size)[:15].tolist()) - own for size, own in zip(sizes, used, strict=True)]
            fresh = [{k for k in new if size[k] > middle} for size, new in zip(sizes, fresh, strict=True)]
            if best <= middle * (1 + 1e-3) or not any(fresh):  # reached, or the solver is at the end of its accuracy
                break
            used = [own | new for own, new in zip(used, fresh, strict=True)]
        if not shapes or best > middle * (1 + 1e-3):
            low = middle
    return best


def _geometric_mean(sizes) -> float:
    return float(np.exp(np.mean([np.log(size.max()) for size in sizes])))


def _ellipsoid_sizes(parts, shapes) -> list[np.ndarray]:
    """||P_(t+1)^(1/2) B P_t^(-1/2)||_2^2 for every matrix of every step; P = F F^T, so F^T plays the root."""
    factors = [np.linalg.cholesky(shape) for shape in shapes]
    sizes = []
    for t, part in enumerate(parts):
        after, before = factors[(t + 1) % len(parts)], np.linalg.inv(factors[t])
        sizes.append(np.linalg.norm(after.T @ part @ before.T, 2, axis=(-2, -1)) ** 2)
    return sizes


def _ellipsoids(parts, used, gamma: float) -> list[np.ndarray] | None:
    """P_t >= I, as round as possible, with B^T P_(t+1) B <= gamma P_t for the matrices in ``used``; None if none."""
    import cvxpy as cp

    m, count = parts[0].shape[-1], len(parts)
    shapes, largest = [cp.Variable((m, m), symmetric=True) for _ in parts], cp.Variable()
    constraints = [shape >> np.eye(m) for shape in shapes] + [shape << largest * np.eye(m) for shape in shapes]
    for t, own in enumerate(used):
        for k in sorted(own):
            constraints.append(gamma * shapes[t] - parts[t][k].T @ shapes[(t + 1) % count] @ parts[t][k] >> 0)
    problem = cp.Problem(cp.Minimize(largest), constraints)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)  # an inaccurate solution is judged by its certificate
        try:
            problem.solve(solver=cp.CLARABEL)
        except cp.error.SolverError:
            return None
    if problem.status not in (cp.OPTIMAL, cp.OPTIMAL_INACCURATE):
        return None
    values = [(shape.value + shape.value.T) / 2 for shape in shapes]
    return values if all(np.linalg.eigvalsh(value)[0] > 0 for value in values) else None


def guaranteed_rate(gossip: Sequence[np.ndarray], keep: float, periods: int = 16) -> float:
    """Certified upper bound for every sequence of leaders whatever they depend on, where all W_t are nonnegative.

    C_t = a W_t + (nonnegative) >= a W_t entry by entry, so P = C_k ... C_1 >= Q = a^k W_k ... W_1, its rows sum to one,
    and tau(P) = (1/2) max_ij sum_l |P_il - P_jl| = 1 - min_ij sum_l min(P_il, P_jl) <= 1 - min_ij sum_l
    min(Q_il, Q_jl), by which P stretches the spread max - min of any x at most (Dobrushin 1956). The best of tau^(2/k)
    over whole periods k; below one as soon as some column of the product of a nonnegative W is positive in each pair of
    rows, as over a connected graph with positive diagonal. So contraction needs no assumption on losses at all. Derived
    here.

    gossip: the W_t of a period, or one W. keep: a in (0, 1]. NaN where it or an entry is not: then nothing is proved.
    """
    gossip = check_sequence(gossip)
    if min(w.min() for w in gossip) < -1e-12 or not 0 <= keep <= 1:
        return math.nan
    best, product = 1.0, np.eye(len(gossip[0]))
    for k in range(1, periods * len(gossip) + 1):
        product = keep * gossip[(k - 1) % len(gossip)] @ product
        if k % len(gossip) == 0:
            shared = np.minimum(product[:, None], product[None]).sum(axis=2).min()
            best = min(best, (1 - shared) ** (2 / k))
    return float(best)
