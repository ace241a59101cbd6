"""Correct the bytes and the modelled time of stored runs whose first outer step was overcounted.

    python -m experiments.tools.recount --results my_results

Versions up to 0.5.0 counted the communication for averaging the initial models in DiLoCo, SlowMo,
Streaming DiLoCo and SparseLoCo, even when all workers started from one model. This command
subtracts it from the columns logical_bytes, rounds and modelled_communication_s. Losses, accuracies
and keys do not change, and nothing is trained. It takes seconds, and keeps the original runs in
DIR/before_recount.
"""

from collections.abc import Mapping
from pathlib import Path

from aldsgd.records import packed
from aldsgd.records.listings import lists_locked
from aldsgd.records.runs import Run, visible_files, write
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments.running.command import Session, command
from experiments.running.first_exchange import overcharged, recounted
from experiments.running.options import Parser

BACKUP = "before_recount"


def main(session: Session) -> None:
    parser = Parser(description=__doc__)
    parser.add_argument("--results", type=Path, required=True, help="folder of the runs")
    root = parser.parse_args().results
    with lists_locked(root):
        count = recount(root)
    print(f"corrected {count} runs; the originals are in {root / BACKUP}" if count else "no run needs a correction")


def recount(root: Path) -> int:
    """Correct the runs in a folder, and return how many needed it."""
    store = RunStore(root)
    runs = {run.key: run for run in store.runs()}
    if not runs:
        raise ConfigError(f"{root} holds no complete run")
    corrected = {key: recounted(run) for key, run in runs.items() if overcharged(run)}
    if not corrected:
        return 0
    store.check_writable()
    logs = rewritten_logs(root, runs, corrected)
    for key, run in corrected.items():
        runs[key].lay_out(root / BACKUP / "runs")
        if not run.packed:
            run.lay_out(store.folder)
    write(logs)
    return len(corrected)


def rewritten_logs(root: Path, runs: Mapping[str, Run], corrected: Mapping[str, Run]) -> dict[Path, str]:
    """Return the new text of each packed log that lists a corrected run. Raises ConfigError if a log is damaged."""
    texts: dict[Path, str] = {}
    for path in visible_files(root / "experiments", "*.jsonl"):
        log = packed.Log(path)
        keys = [entry["key"] for entry in log.entries]
        if corrected.keys().isdisjoint(keys):
            continue
        if not runs.keys() >= set(keys):
            raise ConfigError(f"{path} lists runs that cannot be read; restore them first. Nothing was changed")
        texts |= log.rewritten({**runs, **corrected})
    return texts


if __name__ == "__main__":
    command(main)
