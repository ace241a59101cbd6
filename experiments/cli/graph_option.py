"""Let ``--graph`` name a file by its path alone, and let that file decide the number of workers."""

import os
from argparse import Namespace

from aldsgd.graphs import parse
from aldsgd.method.schedule import KINDS as SCHEDULES
from aldsgd.support.paths import user_path
from experiments.running.configuration import RunConfig

#: A file with the name of a built-in graph needs the prefix "file:".
_BUILT_IN = {"ring", "line", "star", "complete", "exponential", *SCHEDULES}


def complete_graph_options(options: Namespace) -> None:
    """Give a path its prefix "file:", and set ``workers`` from the file if the command line leaves that open."""
    graph = options.graph
    if graph not in _BUILT_IN and ":" not in graph and os.path.isfile(user_path(graph)):
        options.graph = graph = f"file:{graph}"
    if graph.startswith("file:") and options.workers is None and (count := parse(graph).n) != RunConfig.workers:
        options.workers = [str(count)] if "workers" in options.sweepable else count
