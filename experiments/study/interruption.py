"""Find out whether the training of a study was interrupted, so that the same command resumes it."""

from collections.abc import Sequence

from aldsgd.records.store import RunStore
from experiments.running.interrupted import checkpointed_epochs
from experiments.study.definition import Study


def was_interrupted(studies: Sequence[Study], folder: str, seeds: Sequence[int] | None) -> bool:
    """Return whether a run of preset cpu has left a checkpoint or an unfinished log in the folder."""
    store = RunStore(folder)
    configs = [
        run.config for study in studies if "cpu" in study.seeds for run in study.planned_runs("cpu", seeds=seeds)
    ]
    return any(
        checkpointed_epochs(store, config) is not None
        or (store.folder / f"{store.stem(config.record())}.csv.part").exists()
        for config in configs
    )
