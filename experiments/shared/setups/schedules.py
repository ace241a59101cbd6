"""The runs of the study ``schedules``, before ``field_rates`` has chosen their learning rates."""

from collections.abc import Iterator
from functools import lru_cache

import numpy as np

from aldsgd.graphs import parse
from aldsgd.graphs.links import Link
from aldsgd.graphs.schedules import parse as schedule_of
from experiments.running.configuration import RunConfig
from experiments.shared.modern_gossip import NESTEROV, Row, longer
from experiments.shared.scales import GRAPH, method

STATIC = {8: GRAPH, 16: "matcha:1"}
ONE_PEER = ("hypercube", "one_peer", "equidyn", "matching")
COMPARED = ("D-PSGD", "DSGD-AC", "AL-DSGD on D-PSGD")
ON_ADAPTIVE = "AL-DSGD on DSGD-AC"
#: Steps over which random schedules are counted.
SAMPLE = 512


@lru_cache
def models_a_step(graph: str, workers: int) -> float:
    """Models that all workers send in a step, on average."""
    schedule = schedule_of(graph, workers)
    if schedule is None:
        return 2.0 * len(parse(graph, workers).edges)
    return float(np.mean([schedule.at(t).links.cost(1, Link())[0] for t in range(schedule.period or SAMPLE)]))


def at_equal_bytes(config: RunConfig, than: str) -> RunConfig:
    """The run over as many epochs as send nearest to what it would send on the graph ``than``."""
    more = models_a_step(than, config.workers) / models_a_step(config.graph, config.workers)
    return longer(config, max(1, round(config.epochs * more)))


def rows(base: RunConfig) -> Iterator[Row]:
    """Every method on every schedule."""
    for workers, static in STATIC.items():
        for graph in (static, *ONE_PEER):
            name, kind = ("static", "static") if graph == static else (graph, "one peer")
            for momentum in ("", ", momentum") if graph in (static, "hypercube") else ("",):
                on = base.but(workers=workers, graph=graph, **(NESTEROV if momentum else {}))
                for label in (*COMPARED, *([ON_ADAPTIVE] if graph in (static, "hypercube") else [])):
                    config = method(on, label)
                    if label in (COMPARED[1], ON_ADAPTIVE):  # schedules have weights of their own
                        config = config.but(weights="metropolis" if graph == static else "equal")
                    yield Row(
                        f"{label}, {name}, n = {workers}{momentum}",
                        at_equal_bytes(config, static),
                        f"{name}, n = {workers}{momentum}",
                        f"schedules, {'16 workers, ' * (workers == 16)}{kind}{momentum}, {label}",
                    )
