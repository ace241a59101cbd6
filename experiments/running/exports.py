"""What a command can and cannot give of the runs that are already complete."""

import csv
from collections.abc import Iterable, Sequence
from contextlib import closing
from pathlib import Path

from aldsgd.records.runs import WHOLE, Run
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount
from aldsgd.training.watching import TensorBoard
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution


def export_curves(runs: Iterable[Run], folder: str | Path) -> None:
    """Write the TensorBoard logs that ``folder`` lacks of these runs, from their CSV logs."""
    missing = [run for run in runs if not any(Path(folder, run.stem).glob("*tfevents*"))]
    for run in missing:
        rows = [
            {name: (int if name in WHOLE else float)(cell) for name, cell in row.items() if cell}
            for row in csv.DictReader(run.text.splitlines())
        ]
        with closing(TensorBoard(Path(folder, run.stem))) as board:
            board(rows)
    if missing:
        print(f"wrote the curves of {amount(len(missing), 'complete run')} to {folder}")


def check_kept(store: RunStore, complete: Sequence[RunConfig], execution: Execution) -> None:
    """Raise ConfigError if the command asks for models that complete runs have not saved, or for another engine."""
    if execution.save_models:
        folders = [Path(execution.save_models, store.stem(config.record())) for config in complete]
        if absent := [folder for folder in folders if not folder.exists()]:
            raise ConfigError(
                f"--save-models cannot apply to {amount(len(absent), 'run')} that {store.root} already has without it "
                f"(first: {absent[0].name}); use --results DIR to retrain in a new folder"
            )
    for run in filter(None, (store.load(config.record()) for config in complete)) if execution.engine != "auto" else ():
        if (engine := run.meta.get("extra", {}).get("engine")) != execution.engine:
            raise ConfigError(
                f"{run.file} was trained with the engine {engine or 'of an earlier version'}, not {execution.engine}; "
                "leave out --engine, or use --results DIR to retrain in a new folder"
            )
