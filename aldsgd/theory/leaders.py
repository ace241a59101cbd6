"""AL-DSGD's random mixing matrices exactly: moments under random loss ranks, and the maps that decide contraction.

In the released order every C_t is a W_t + b S_N + c S_tau with a + b + c = 1 (``pulls``): the four coefficients act
through two numbers, the whole weight b on the best and c on the maximum-degree worker. A schedule is a period of
steps; a step has an alpha and a distribution over active edges. Random loss ranks: at each step the order of the n
losses is uniform and independent of the past. Then the chance that i follows k while j follows l has a closed form, so
nothing is sampled. That is a model; losses of a run are not independent from step to step.
"""

import math
from collections.abc import Sequence
from functools import reduce

import numpy as np

from aldsgd.baselines.dpsgd import DPSGD
from aldsgd.graphs import Rotation, Topology, as_graphs
from aldsgd.method.gossip_arguments import mixing_matrix
from aldsgd.support.errors import ConfigError
from aldsgd.theory.mixing import GossipStep, base_schedule, closed_neighbourhoods, selection
from aldsgd.theory.spectra import disagreement_basis

#: c1, c2, p1 and p2 that the README of the released code names, which are the method's defaults here.
README = (0.3, 0.1, 0.2, 0.2)
MOST_MATCHINGS = 16  # whose subsets are all listed
MOST_WORKERS = 64  # n^4 numbers for each of sixteen moments: 2.1 GB, twice


def dpsgd_schedule(graphs: Topology | Sequence[Topology], rotation: Rotation | None = None,
                   period: int | None = None, rule: str = "nonzero",
                   matrix: np.ndarray | None = None) -> list[GossipStep]:  # fmt: skip
    """Return D-PSGD's gossip steps for one period of the rotation. Each uses all edges, with the best equal weights.

    ``matrix`` is a custom mixing matrix (n, n) for a single graph, as for ``DPSGD``. To use several matrices,
    concatenate their schedules.
    """
    method = DPSGD(graphs, rotation, alpha_rule=rule, allow_disconnected=True, matrix=matrix)
    if matrix is None:
        steps = list(map(GossipStep, method.graphs, method.alphas))
    else:
        corrected = mixing_matrix(matrix, method.graphs, allow_disconnected=True)
        steps = [GossipStep(method.graphs[0], 1.0, matrix=corrected)]
    return [steps[method.rotation.at(t)] for t in range(period or method.rotation.period)]


def matcha_schedule(graphs: Topology | Sequence[Topology], budget: float) -> list[GossipStep]:
    """MATCHA: every subset of matchings with its probability. Raises ConfigError for more than 16 matchings."""
    graphs = as_graphs(graphs, allow_disconnected=True)
    for graph in graphs:
        if len(graph.matchings) > MOST_MATCHINGS:
            raise ConfigError(
                f"graph {graph.name} has {len(graph.matchings)} matchings, whose subsets are too many to list: "
                f"up to {MOST_MATCHINGS} are; matcha_weights gives rho of any graph"
            )
    return base_schedule(graphs, "matcha", budget=budget)


def pulls(c1: float, c2: float, p1: float, p2: float) -> tuple[float, float, float]:
    """(a, b, c), the weights of W_t, S_N and S_tau in the released order; they sum to one (the paper, 2.2)."""
    force = 1 - p1 - p2
    return force * (1 - c1 - c2), force * c1 + p1, force * c2 + p2


def check_workers(n: int, schedule: Sequence[GossipStep]) -> None:
    """Raise ConfigError unless each step has n workers."""
    if other := next((step.n for step in schedule if step.n != n), 0):
        raise ConfigError(f"a step has {other} workers instead of {n}: use graphs of the same size")


def random_rank_moments(closed: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """E[S_ik] (n, n) and E[S_ik S_jl] (n, n, n, n) of S = S_N under uniformly random loss ranks, exact.

    With A, B the candidates of i, j and U their union: the least loss of U is uniform on U, and is the leader of the
    one of A, B that holds it; if it lies outside the other set, the other leader is uniform there. So i follows k in A
    while j follows l in B with the chance ([k = l] + [k not in B]/|B| + [l not in A]/|A|) / |U|.
    """
    member = closed.astype(float)
    size = member.sum(axis=1)
    union = size[:, None] + size[None] - member @ member.T
    apart = 1 - member
    n = len(closed)
    chance = np.broadcast_to(np.eye(n)[None, :, None, :], (n, n, n, n)).copy()
    chance += apart.T[None, :, :, None] / size[None, None, :, None]  # k not in B = closed[j]
    chance += apart[:, None, None, :] / size[:, None, None, None]  # l not in A = closed[i]
    joint = np.einsum("ik,jl,ikjl,ij->ikjl", member, member, chance, 1 / union)
    return member / size[:, None], joint


def step_terms(step: GossipStep) -> np.ndarray:
    """E[Y_u (x) Y_v] (4, 4, n, n, n, n) of Y = (I, L, S_tau, S_N), entry [u, v, i, k, j, l] = E[Y_u,ik Y_v,jl].

    Every C_t is linear in Y, so these sixteen moments give those of C_t for all coefficients and every alpha. Raises
    ConfigError for more than 64 workers.
    """
    n = step.n
    if n > MOST_WORKERS:
        raise ConfigError(
            f"{n} workers are too many for the moments of their matrices, up to {MOST_WORKERS} are supported: without "
            "leaders use aldsgd.theory.spectra.period_contraction"
        )
    total = np.zeros((4, 4, n, n, n, n))
    for chance, event in step.events():
        mean, joint = random_rank_moments(closed_neighbourhoods(event.graph))
        known = np.stack([np.eye(n), event.laplacian, selection(event.degree_leaders), mean])
        terms = np.einsum("uik,vjl->uvikjl", known, known)
        terms[3, 3] = joint
        total += chance * terms
    return total


def combine(terms: np.ndarray, alpha: float, weights) -> np.ndarray:
    """E[C (x) C] as [i, k, j, l] = E[C_ik C_jl] from ``step_terms`` (compressed or not), weights (a, b, c)."""
    a, b, c = weights
    factors = np.array([a, -a * alpha, c, b])
    return np.tensordot(np.outer(factors, factors), terms, 2)


def compress(moment: np.ndarray) -> np.ndarray:
    """(..., n, n, n, n) to the disagreement space, (..., n-1, n-1, n-1, n-1): E[(U^T C U) (x) (U^T C U)]."""
    basis = disagreement_basis(moment.shape[-1])
    return np.einsum("...ikjl,ip,kq,jr,ls->...pqrs", moment, basis, basis, basis, basis, optimize=True)


def operator(moment: np.ndarray) -> np.ndarray:
    """Matrix (m^2, m^2) of M -> E[C^T M C] on row-major vec(M), from E[C_ik C_jl] as [i, k, j, l].

    Its transpose is that of S -> E[C S C^T]: E[C (x) C] of ``spectra.effective_neighbours``.
    """
    m = moment.shape[-1]
    return moment.transpose(1, 3, 0, 2).reshape(m * m, m * m)


def mean_square_radius(operators: Sequence[np.ndarray]) -> float:
    """Per-step rate r of E||(I - J) X||^2 over independent steps of a period: it behaves as r^t.

    Spectral radius, to the power 1/T, of M -> K_1(K_2(... K_T(M))), K_t(M) = E[C_t^T M C_t] on the disagreement space.
    Below one is necessary and sufficient for mean-square agreement. For fixed W and T = 1 it is rho.
    """
    product, scale = np.eye(len(operators[0])), 0.0
    for matrix in operators:
        product = product @ matrix
        size = np.abs(product).max(initial=0) or 1.0
        product, scale = product / size, scale + math.log(size)  # the product of a whole epoch may be below any float
    radius = np.abs(np.linalg.eigvals(product)).max(initial=0)
    return float(radius ** (1 / len(operators)) * math.exp(scale / len(operators)))


def period_norm(operators: Sequence[np.ndarray]) -> float:
    """||E[P^T (I - J) P]||_2 of the product P of a period of independent steps, operators in the order of time.

    A norm below one suffices for contraction, but is not necessary.
    """
    m = math.isqrt(len(operators[0]))
    value = np.eye(m).ravel()
    for matrix in reversed(operators):
        value = matrix @ value
    return float(np.linalg.norm(value.reshape(m, m), 2))


def settled(product: np.ndarray) -> np.ndarray:
    """What powers of a period's map tend to: its eigenvector to the eigenvalue one, with entries that sum to one. NaN
    where another eigenvalue is as large, as where the workers do not agree: then the limit depends on the start."""
    values, vectors = np.linalg.eig(product)
    if (abs(values) > 1 - 1e-9).sum() > 1:
        return np.full(len(product), math.nan)
    last = np.real(vectors[:, abs(values).argmax()])
    return last / last.sum()


def influence(operators: Sequence[np.ndarray], entering: Sequence[np.ndarray] | None = None) -> float:
    """E||pi||^2, the weight of independent noise in the value the workers finally agree on; 1/n at best.

    Products of C_t tend to 1 pi^T; E[pi pi^T] is the fixed point of M -> K_1(... K_T(M)) on the full space (operators
    (n^2, n^2), uncompressed), averaged over the phase of the period at which noise enters.
    1/E||pi||^2 is how many workers the consensus averages. NaN where the workers do not agree.
    entering: operators of what the noise of each step meets, where that is not the whole step.
    """
    n, fixed, values = math.isqrt(len(operators[0])), settled(reduce(np.matmul, operators)), []
    for matrix, met in zip(operators[::-1], (entering or operators)[::-1], strict=True):
        values.append(np.trace((met @ fixed).reshape(n, n)))
        fixed = matrix @ fixed
    return float(np.mean(values))


def column_moments(moment: np.ndarray, mean: np.ndarray) -> dict:
    """How far columns are from summing to one, from E[C_ik C_jl] and E[C] (n, n). Keys:

    column_rms: root mean square over columns of (column sum - 1). drift: smallest factor f with
    E||mean after - mean before||^2 <= f^2 E||(I - J) X||^2/n for every X: the mean moves by v^T (I - J) X with
    v = (C^T 1 - 1)/n, so f^2 = n lambda_max(E[v v^T]).
    """
    n = len(mean)
    sums = mean.sum(axis=0)
    square = np.einsum("ikjl->kl", moment)
    deviation = square - sums[:, None] - sums[None] + 1
    deviation[abs(deviation) < 1e-14] = 0  # what rounding leaves of matrices that keep the mean
    largest = max(float(np.linalg.eigvalsh(deviation)[-1]), 0.0) / n**2
    rms = math.sqrt(float(np.trace(deviation)) / n)
    return {"column_rms": rms, "drift": math.sqrt(n * largest)}


def mean_matrix(step: GossipStep, weights) -> np.ndarray:
    """E[C] (n, n) under random loss ranks."""
    total = np.zeros((step.n, step.n))
    for chance, event in step.events():
        closed = closed_neighbourhoods(event.graph)
        total += chance * event.led(closed / closed.sum(axis=1, keepdims=True), weights)
    return total
