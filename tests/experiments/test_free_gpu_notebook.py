"""The notebook for a free GPU runs at smoke size on the CPU, and the seed in its archive adds to the main table."""

import shutil
import signal
import sys
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import nbclient
import nbformat
import pytest

from aldsgd.logs import final_values
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments.cli import notebook
from experiments.cli.study_command import run_study
from experiments.main_result import STUDY
from experiments.study.catalogue import load_log, study_named
from experiments.tools import pack
from tests.helpers.calling import call
from tests.helpers.shared_results import finish

ROOT = Path(__file__).resolve().parents[2]
NOTEBOOK = ROOT / "experiments" / "tools" / "free_gpu.ipynb"
SCRIPT = SimpleNamespace(
    __name__="experiments.main_result", main=partial(run_study, study_named("main_result"), "The main result.")
)


def execute(folder):
    """Run the notebook in a new kernel, and return what each code cell shows."""
    book = nbformat.read(NOTEBOOK, as_version=4)
    nbclient.NotebookClient(book, resources={"metadata": {"path": folder}}).execute()
    return [
        "".join(output.get("text") or output["data"].get("text/markdown", "") for output in cell.outputs)
        for cell in book.cells
        if cell.cell_type == "code"
    ]


@pytest.mark.long
def test_the_notebook_installs_trains_resumes_and_contributes_its_seed(tmp_path, monkeypatch):
    for name in ("aldsgd", "baselines", "experiments", "figures"):
        ignored = shutil.ignore_patterns("__pycache__", "*.png", "*.pdf")
        shutil.copytree(ROOT / name, tmp_path / "source" / "repository" / name, ignore=ignored)
    shutil.copy(ROOT / "pyproject.toml", tmp_path / "source" / "repository")
    (session := tmp_path / "session").mkdir()
    monkeypatch.setenv("ALDSGD_SOURCE", shutil.make_archive(tmp_path / "upload", "zip", tmp_path / "source"))
    monkeypatch.setenv("ALDSGD_RESULTS", str(tmp_path / "drive"))
    monkeypatch.setenv("ALDSGD_PRESET", "smoke")
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monkeypatch.setenv("PIP_NO_INDEX", "1")  # everything is installed already, and the digits need no download
    folder = tmp_path / "drive" / "free_gpu_smoke"

    _, _, shown = execute(session)
    seed = notebook.persistent_seed(folder)
    trained = {path: path.read_bytes() for path in folder.glob("runs/*")}
    runs = final_values(notebook.results_of_seed(STUDY, "smoke", seed, folder))[:3]
    baseline, al_dsgd, _ = runs["worst"]
    measured = next(line for line in shown.splitlines() if line.startswith("| AL-DSGD "))
    gain = float(measured.strip("| ").rpartition("|")[2].split()[0].replace("−", "-"))
    assert gain == pytest.approx(100 * (al_dsgd - baseline), abs=0.051)
    assert "need not hold on CIFAR" in shown and "| announced" not in shown

    # The session ends before the last run is finished. Only the drive survives.
    shutil.rmtree(session), session.mkdir()
    lost = [path for path in trained if runs["key"].iloc[-1] in path.stem]
    for path in (*lost, *folder.glob("experiments/*"), *folder.glob("*.zip")):
        path.unlink()
    execute(session)
    assert notebook.persistent_seed(folder) == seed and {*folder.glob("runs/*")} == {*trained}
    assert all(path.read_bytes() == content for path, content in trained.items() if path not in lost)

    (archive,) = folder.glob("*.zip")
    assert archive.stat().st_size < 100_000
    project = tmp_path / "project"
    assert call(SCRIPT, "--preset", "smoke", "--results", project, "--quiet").code == 0
    assert call(pack, "--results", project, "--add", archive).code == 0
    assert set(seeds_by_method(project, "smoke")) == {(0, 1, seed)}
    assert "over 3 seeds" in " ".join(call(SCRIPT, "--preset", "smoke", "--results", project).out.split())


def seeds_by_method(folder, preset):
    methods = load_log("main_result", folder, preset).groupby(["comparison", "method"], sort=False)
    return [tuple(rows["seed"].unique()) for _, rows in methods]


def test_the_seed_is_random_and_survives_a_restart(tmp_path):
    seeds = [notebook.persistent_seed(tmp_path / name) for name in ("a", "b", "c", "a")]
    assert seeds[0] == seeds[3] and len({*seeds}) > 1 and min(seeds) >= notebook.FIRST_SEED
    (tmp_path / "a" / "seed.txt").write_text("")
    with pytest.raises(ConfigError, match="seed.txt"):
        notebook.persistent_seed(tmp_path / "a")


def record_main_runs(folder, seed, count, data="a" * 16):
    for trial, _ in STUDY.plan("paper")[:count]:
        finish(folder, trial.config.but(seed=seed).record(), data)


def test_an_unfinished_seed_adds_the_runs_that_it_has(tmp_path):
    assert notebook.archive_seed(STUDY, "paper", 4711, tmp_path / "theirs") is None
    record_main_runs(tmp_path / "ours", 0, 3)
    record_main_runs(tmp_path / "theirs", 4711, 2)
    pack.add(tmp_path / "ours", notebook.archive_seed(STUDY, "paper", 4711, tmp_path / "theirs"))
    assert seeds_by_method(tmp_path / "ours", "paper") == [(0, 4711), (0, 4711), (0,)]
    # Nobody is asked to finish a stranger's seed.
    planned = {run.config.key for run in STUDY.planned_runs("paper")}
    assert load_log("main_result", tmp_path / "ours", "paper")["missing_runs"].iloc[0] == len(planned) - 3


def test_a_seed_on_other_data_never_reaches_the_table(tmp_path):
    record_main_runs(tmp_path / "ours", 0, 3)
    record_main_runs(tmp_path / "theirs", 4711, 3, data="b" * 16)
    with pytest.raises(ConfigError, match="different data"):
        pack.add(tmp_path / "ours", notebook.archive_seed(STUDY, "paper", 4711, tmp_path / "theirs"))
    assert len(RunStore(tmp_path / "ours").runs()) == 3
    record_main_runs(tmp_path / "ours", 1, 3, data="b" * 16)
    with pytest.raises(ConfigError, match="different data"):
        STUDY.load(tmp_path / "ours", "paper")


def test_interrupting_the_cell_lets_the_script_finish_its_checkpoint(tmp_path, monkeypatch, capsys):
    (tmp_path / "slow.py").write_text(
        "import os, signal, time\n"
        "try:\n"
        "    time.sleep(0.5)\n"
        "    os.kill(os.getppid(), signal.SIGINT)  # as the notebook's stop button does\n"
        "    time.sleep(60)\n"
        "except KeyboardInterrupt:\n"
        "    time.sleep(0.5)\n"
        "    print('checkpoint written')\n"
        "    raise SystemExit(130)\n"
    )
    monkeypatch.chdir(tmp_path)
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job starts with it ignored
    try:
        with pytest.raises(RuntimeError, match="exit code 130; run this cell again"):
            notebook.run_script("slow")
    finally:
        signal.signal(signal.SIGINT, previous)
    assert "checkpoint written" in capsys.readouterr().out


def test_the_first_cell_copies_an_unpacked_read_only_upload(tmp_path, monkeypatch):
    cell = nbformat.read(ROOT / "experiments/tools/free_gpu.ipynb", as_version=4).cells[1].source
    upload, working = tmp_path / "input/project-main", tmp_path / "working"
    (upload / "aldsgd").mkdir(parents=True)
    working.mkdir()
    monkeypatch.chdir(working)
    monkeypatch.setattr("sys.path", [*sys.path])
    monkeypatch.setattr("subprocess.run", lambda *_, **__: None)  # pip
    monkeypatch.setenv("ALDSGD_SOURCE", str(upload.parent))
    with pytest.raises(ValueError, match="does not contain this repository"):
        exec(cell, {})
    for name in ("aldsgd/al_dsgd.py", "pyproject.toml"):
        (upload / name).write_bytes((ROOT / name).read_bytes())
    upload.chmod(0o555)
    exec(cell, {})
    assert Path.cwd().parent == working and Path("aldsgd/al_dsgd.py").exists() and Path().stat().st_mode & 0o200
