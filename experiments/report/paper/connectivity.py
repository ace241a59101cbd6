"""The connected groups of a run as the assumption checker finds them, and the accuracy that their sizes predict."""

from functools import cache
from typing import TYPE_CHECKING

from experiments.report.paper.full_size import fitted_accuracy
from experiments.running.configuration import RunConfig
from experiments.shared.setups.paper import islands
from experiments.shared.trials import base_algorithm

if TYPE_CHECKING:
    from aldsgd.theory.setting import Setting

#: The base algorithms whose edges the checker knows without building the method.
BASE_ALGORITHMS = ("dpsgd_released", "dpsgd", "matcha")


@cache
def _check(graph: str, graphs: int, workers: int, base: str, budget: float | None) -> "Setting":
    from aldsgd.theory.mixing import base_schedule
    from aldsgd.theory.setting import Setting  # which loads much of SciPy

    # The recorded runs have the unedited code, so its closed form saves importing torch and reading a whole run.
    options = Setting(graph=graph, graphs=graphs, workers=workers, base=base, budget=budget)
    steps = base_schedule(options.intended_graphs, options.base_name, budget=options.matcha_budget)
    matrices = [step.gossip for step in steps]
    return Setting(matrix=matrices, graph=options.intended_graphs, period=len(matrices), exact_weights=True)


def schedule_of(config: RunConfig) -> "Setting":
    """Return the checker's view of a run on one of ``BASE_ALGORITHMS``, with its groups and its edges."""
    return _check(config.graph, config.graphs, config.workers, base_algorithm(config), config.record().get("budget"))


def predicted_accuracies(config: RunConfig) -> dict[int, float]:
    """Return worker -> the accuracy (%) with the paper's network that the size of its connected group predicts."""
    return {worker: fitted_accuracy(len(group)) for group in islands(config.record()) for worker in group}
