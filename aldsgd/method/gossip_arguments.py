"""Check the arguments of ``DPSGD`` that say where its mixing weights come from."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from aldsgd.graphs import Topology
from aldsgd.graphs.weights import square
from aldsgd.graphs.written_weights import SUM_TOLERANCE, clean_weights
from aldsgd.method.schedule import Schedule
from aldsgd.support.errors import ConfigError, checked_choice

FORMS = ("adapt_then_combine", "combine_while_adapt")
WEIGHTS = ("equal", "metropolis")
#: A matrix whose sums are this close to 1 is more precise than the float32 models that it mixes.
_NEGLIGIBLE_ERROR = 1e-8


def check_gossip_arguments(
    graphs: object, rotation: object, form: str, weights: str | None, alpha_rule: str, matrix: object
) -> None:
    """Raise ConfigError for an unknown choice, and for arguments that give the weights twice."""
    checked_choice("form", form, FORMS)
    if weights is not None:
        checked_choice("weights", weights, WEIGHTS)
    if isinstance(graphs, Schedule) and (weights == "metropolis" or matrix is not None or rotation is not None):
        raise ConfigError(f"{graphs.name} has its own weights and order; leave these arguments out")
    if matrix is not None and weights == "metropolis":
        raise ConfigError("a matrix has its own weights; leave out weights='metropolis'")
    if alpha_rule != "nonzero" and (isinstance(graphs, Schedule) or matrix is not None or weights == "metropolis"):
        raise ConfigError("alpha_rule applies only to equal weights on a graph; leave it out")


def mixing_matrix(values: Any, graphs: Sequence[Topology], *, allow_disconnected: bool = False) -> np.ndarray:
    """Return a user's W in float64, corrected by ``clean_weights`` like the matrices that the checker is given.

    Raises ConfigError unless it fits the graph, preserves the workers' mean and brings them to consensus.
    """
    from aldsgd.files.stored_arrays import to_numpy  # which the paper's runs do not need

    if hasattr(values, "columns"):  # whose names may stand in another order than the workers
        raise ConfigError("a mixing matrix must be a plain array: give frame.to_numpy(), in the order of the workers")
    if len(graphs) > 1:
        raise ConfigError(f"one matrix for {len(graphs)} graphs; give a single graph")
    W, n = square(to_numpy(values), "a mixing matrix"), graphs[0].n
    if len(W) != n:
        raise ConfigError(f"the matrix must have the shape ({n}, {n}), one row for each worker")
    if not np.isfinite(W).all():
        raise ConfigError(f"row {np.argwhere(~np.isfinite(W))[0, 0]} of the mixing matrix is not finite")

    is_no_edge = (graphs[0].laplacian == 0) & ~np.eye(n, dtype=bool)
    if W[is_no_edge].any() or np.abs(np.concatenate([W.sum(axis=0), W.sum(axis=1)]) - 1).max() > _NEGLIGIBLE_ERROR:
        (W,), _ = clean_weights(W[None])
    for line, sums in (("row", W.sum(axis=1)), ("column", W.sum(axis=0))):
        if abs(sums[worst := np.abs(sums - 1).argmax()] - 1) > SUM_TOLERANCE:
            raise ConfigError(
                f"{line} {worst} of the mixing matrix sums to {sums[worst]:.7g}; all rows and columns must sum to one"
            )
    if len(outside := np.argwhere(is_no_edge & (W != 0))):
        raise ConfigError(
            f"the matrix has weight between workers {outside[0, 0]} and {outside[0, 1]}, which no edge joins; add the "
            "edge, and take a matrix of networkx with nodelist=range(n), which is the order of numbered workers"
        )
    if not allow_disconnected and (rate := np.abs(np.linalg.eigvals(W - 1 / n)).max() ** 2) > 1 - 1e-9:
        raise ConfigError(
            f"with this matrix the workers never reach consensus, since its contraction rate is {rate:.3g}, not below "
            "1: the weighted edges must connect all workers, and the diagonal may need more weight, as in (I + W) / 2; "
            "allow_disconnected=True accepts it"
        )
    return W
