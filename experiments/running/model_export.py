"""``--save-models``: write the models of a run that has just finished, and say where they are."""

import os
import socket
import warnings
from collections import defaultdict
from pathlib import Path

from aldsgd.network.world import World
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.training.result import Result
from aldsgd.workers.saved_models import file_of


def save_models(result: Result, folder: Path, world: World, run: Run | None) -> None:
    """Write the models of all workers. Raises ConfigError if that fails, but the run stays recorded."""
    try:
        world.together(lambda: result.save(folder))
        places = world.everyone([socket.gethostname(), os.path.abspath(folder), list(result.workers.hosted)])
        if world.rank == 0:
            _report_saved(folder, places)
    except ConfigError as error:
        advice = f"; to get them, remove {run.csv} and run the command again" if run else ""
        error.args = (f"the run is recorded, but not its models: {error}{advice}",)
        raise


def _report_saved(folder: Path, places: list[list]) -> None:
    """Say where the models are. ``places`` has the machine, the folder and the workers of each rank."""
    present, elsewhere = set(os.listdir(folder)), defaultdict(list)
    for host, path, workers in places:
        for worker in workers:
            if file_of(worker) not in present:
                elsewhere[f"{path} on {host}"].append(str(worker))
    if not elsewhere:
        print(f"saved the models in {folder}", flush=True)
        return
    others = "; ".join(f"workers {', '.join(workers)} in {place}" for place, workers in elsewhere.items())
    warnings.warn(
        f"the machines do not share a folder, so the models are saved in several places: {others}; the rest in "
        f"{places[0][1]} on {places[0][0]}. Copy them into that folder",
        stacklevel=2,
    )
