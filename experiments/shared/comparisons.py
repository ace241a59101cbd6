"""The two ways in which the paper's scripts compare AL-DSGD with its baselines.

*As the authors compare.* D-PSGD follows the schedule of the authors' code, which alternates between the first two
matchings of a graph and never uses the other edges. The baselines stay on graph A while AL-DSGD rotates its graphs. The
paper's actual baseline is unknown, so this pairing is our conjecture (docs/preregistration.md).

*On equal terms.* D-PSGD uses every edge at every step, and both sides use the same graphs. The leaders are then the
only difference between AL-DSGD and its baseline.

All methods use the same learning rate, as in the authors' README.
"""

from collections.abc import Iterator

from experiments.running.configuration import RunConfig
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, Trial

#: Graphs A, B and C.
ROTATING = 3
#: Seeds of the additional settings at preset mid (CIFAR-100, three sparsity levels), to limit their training time.
FEW_SEEDS = 3


def on_graphs(config: RunConfig, num_graphs: int) -> RunConfig:
    """Return the run on the first ``num_graphs`` graphs of its sparsity level."""
    # A single 38.5 % graph leaves workers isolated, which is an error unless it is allowed.
    return config.but(graphs=num_graphs, disconnected=config.graph == "paper:38.5" and num_graphs == 1)


def as_the_authors_compare(base: RunConfig, *, matcha: bool = True, max_seeds: int | None = None) -> Iterator[Trial]:
    """Yield each baseline on graph A, followed by AL-DSGD on top of it with rotating graphs."""
    base_algorithms = {"D-PSGD": "dpsgd_released", "MATCHA": "matcha"} if matcha else {"D-PSGD": "dpsgd_released"}
    for name, algorithm in base_algorithms.items():
        baseline = on_graphs(base.but(method=algorithm), 1)
        with_leaders = on_graphs(base.but(method="aldsgd", core=algorithm), ROTATING)
        yield Trial(name, baseline, AUTHORS, max_seeds=max_seeds)
        yield Trial(f"AL-DSGD on {name}", with_leaders, AUTHORS, baseline=name, max_seeds=max_seeds)


def on_equal_terms(
    base: RunConfig, *, num_graphs: int = ROTATING, matcha: bool = True, max_seeds: int | None = None
) -> Iterator[Trial]:
    """Yield each baseline, followed by AL-DSGD on top of it, all on the same graphs."""
    base_algorithms = {"D-PSGD": "dpsgd", "MATCHA": "matcha"} if matcha else {"D-PSGD": "dpsgd"}
    comparison = EQUAL_TERMS_ONE_GRAPH if num_graphs == 1 else EQUAL_TERMS
    base = on_graphs(base, num_graphs)
    for name, algorithm in base_algorithms.items():
        with_leaders = base.but(method="aldsgd", core=algorithm)
        yield Trial(name, base.but(method=algorithm), comparison, max_seeds=max_seeds)
        yield Trial(f"AL-DSGD on {name}", with_leaders, comparison, baseline=name, max_seeds=max_seeds)


def four_methods(base: RunConfig) -> Iterator[Trial]:
    """Yield D-PSGD, MATCHA and AL-DSGD on each of them, in every comparison."""
    yield from as_the_authors_compare(base)
    yield from on_equal_terms(base)
    yield from on_equal_terms(base, num_graphs=1)
