"""Graphs and base algorithms on which the theory scripts study mixing with leaders."""

from aldsgd.graphs import parse_set
from aldsgd.theory.leaders import (
    GossipStep,
    dpsgd_schedule,
    matcha_schedule,
    released_schedule,
)

LEVELS = {"smoke": ("53.8",), "cpu": ("100", "84.6", "69.2", "53.8", "38.5")}
CORES = {
    "dpsgd": dpsgd_schedule,
    "matcha": lambda graphs: matcha_schedule(graphs, 0.5),
    "dpsgd_released": released_schedule,
}


def schedule_of(core: str, level: str, count: int) -> list[GossipStep]:
    """A period of a core on so many of the paper's graphs in turn."""
    return CORES[core](parse_set(f"paper:{level}", count, 8))
