"""All-reduce SGD: after each step, every worker takes the mean of all models (C_t = J).

For SGD from a common start, with momentum or without, averaging models and averaging gradients are the same; for Adam,
or where each worker clips its gradient, they are not. How the mean is worked out, around a ring, by a parameter server
or by everyone alone, does not change it, only what it costs.
"""

from typing import Annotated

from aldsgd.graphs.links import AllReduce as Mean
from aldsgd.graphs.links import NaiveReduce, ServerReduce
from aldsgd.method.algorithm import Averaged
from aldsgd.method.catalogue import Look, Method, Option

WAYS = {"ring": Mean, "server": ServerReduce, "naive": NaiveReduce}
Way = Annotated[str, Option("the all-reduce algorithm whose communication is counted", choices=tuple(WAYS))]


class AllReduce(Averaged):
    """Centralized SGD on n workers. reduce: "ring", "server" or "naive", which all give the same numbers."""

    def __init__(self, n: int, reduce: Way = "ring"):
        super().__init__(WAYS[reduce](n))


METHOD = Method.of("allreduce", "all-reduce", AllReduce, look=Look("#000000", "P", "--", 5), inner=True, place=50)
