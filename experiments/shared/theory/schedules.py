"""Graphs and base algorithms on which the theory scripts study mixing with leaders."""

from aldsgd.graphs import parse_set
from aldsgd.theory.mixing import GossipStep, base_schedule

LEVELS = {"smoke": ("53.8",), "cpu": ("100", "84.6", "69.2", "53.8", "38.5")}
#: What the tables call a base algorithm -> its name in ``base_schedule``.
CORES = {"dpsgd": "dpsgd", "matcha": "matcha", "dpsgd_released": "authors"}


def schedule_of(core: str, level: str, count: int) -> list[GossipStep]:
    """A period of a core on so many of the paper's graphs in turn."""
    return base_schedule(parse_set(f"paper:{level}", count, 8), CORES[core])
