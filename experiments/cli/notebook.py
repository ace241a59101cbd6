"""The steps of experiments/tools/free_gpu.ipynb: choose a seed, run a script, and write an archive of the runs."""

import os
import secrets
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pandas as pd

from aldsgd.records.archive import write_archive
from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError
from aldsgd.support.outputs import write_output
from experiments.cli.run_lists import RunList
from experiments.study.definition import Study

#: Seeds below this are reserved for the recorded runs. Above it, two people almost never draw the same one.
FIRST_SEED = 1_000
LAST_SEED = 2**31 - 1


def persistent_seed(folder: Path) -> int:
    """Return the seed in FOLDER/seed.txt. The first call draws it at random, so that nobody picks a lucky one."""
    path = folder / "seed.txt"
    if not path.exists():
        write({path: f"{FIRST_SEED + secrets.randbelow(LAST_SEED - FIRST_SEED)}\n"})
    text = path.read_text(encoding="utf-8-sig", errors="replace").strip()
    if not text.isdecimal():
        raise ConfigError(f"{path} does not contain a seed: restore it, or delete it to start with a new seed")
    return int(text)


def run_script(module: str, *arguments: object) -> None:
    """Run ``python -m module`` and show its output in the cell. Interrupting the cell lets it write a checkpoint.

    Raises:
        RuntimeError: the script did not finish.
    """
    command = [sys.executable, "-u", "-m", module, *map(str, arguments)]
    print(" ".join(["python", *command[2:]]))
    # In its own session, so that it receives one signal from here and none from the notebook server.
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", start_new_session=True
    ) as process:
        try:
            _show_output(process)
        except KeyboardInterrupt:
            process.send_signal(signal.SIGINT if os.name == "posix" else signal.SIGTERM)
            _show_output(process)
    if process.returncode:
        raise RuntimeError(f"{module} stopped with exit code {process.returncode}; run this cell again to resume")


def _show_output(process: "subprocess.Popen[str]") -> None:
    for line in process.stdout or ():
        print(line, end="", flush=True)


def results_of_seed(study: Study, preset: str, seed: int, folder: Path) -> pd.DataFrame:
    """Return the log of one seed's finished runs, without training the others."""
    return study.load(folder, preset, seeds=[seed])


def archive_seed(study: Study, preset: str, seed: int, folder: Path) -> Path | None:
    """Write the finished runs to a zip archive for ``pack --add``, and return it; None if no run has finished.

    A script lists its runs only when all have finished. Free sessions often end earlier, so they are listed here.
    """
    if not RunList.of(study, preset, study.plan(preset, seeds=[seed])).write(str(folder)):
        return None
    with tempfile.TemporaryDirectory() as temporary:
        write_archive(folder, path := Path(temporary, f"{study.name}-{preset}-seed-{seed}.zip"))
        return write_output(folder / path.name, path.read_bytes(), ": make room")
