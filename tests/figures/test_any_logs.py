"""Single, unfinished and external runs are drawn by ``figures.all`` and ``compare``. All logs are made up."""

import io
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from aldsgd import ConfigError
from experiments.cli.comparing import named_logs
from experiments.convergence import STUDY
from experiments.report.external_logs import external_logs
from experiments.report.worker_logs import final_table
from experiments.running.configuration import RunConfig
from experiments.tools import compare
from figures import style
from figures.all import draw
from figures.common import script
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_run
from tests.helpers.plotted import assert_shows

ACCURACIES = np.linspace(0.5, 0.85, 8).tolist()
RUN = RunConfig(method="dpsgd", epochs=8)


@pytest.fixture(autouse=True)
def checked_figures(tmp_path, monkeypatch):
    """Work in an empty folder, and compare every figure with its source data."""
    monkeypatch.chdir(tmp_path)
    save = style.save

    def save_and_check(figure, stem):
        paths = save(figure, stem)
        assert_shows(figure, f"{stem}.source.csv")
        return paths

    monkeypatch.setattr(style, "save", save_and_check)


def write_external(folder="theirs", run="dsgd-lr0.4-budget0.5"):
    Path(folder).mkdir(exist_ok=True)
    for worker in range(8):
        for metric, values in {"acc": [20, 50, 80 + worker], "tacc": [1, 2, 3], "losses": [2, 1, 0.5]}.items():
            np.savetxt(f"{folder}/{run}-r{worker}-{metric}.log", values)
    return lambda worker: Path(folder, f"{run}-r{worker}-acc.log")


def write_unfinished(lines):
    write_run("mine", RUN, ACCURACIES)
    (log,) = Path("mine/runs").glob("*.csv")
    log.with_suffix(".json").unlink()
    log.write_text("".join(log.read_text().splitlines(keepends=True)[:lines]) + "6,6,")
    return log.rename(log.with_suffix(".csv.part"))


def table_of(*arguments):
    ended = call(compare, *arguments, "--format", "csv")
    assert ended.code == 0, ended.err
    return pd.read_csv(io.StringIO(ended.out), comment="#").set_index("runs")


def test_one_run_is_drawn_by_both_commands():
    write_run("mine", RUN, ACCURACIES)
    assert script("all", draw, ["--results", "mine"]) == 0
    assert len(table_of("--results", "mine", "--out", "out")) == 1
    for path in ("my_figures/runs.source.csv", "out/workers.source.csv"):
        assert np.allclose(pd.read_csv(path).query("panel == 'c'")["value"] / 100, ACCURACIES)


def test_changed_settings_are_named_and_continue_in_further_files():
    for lr in (0.1, 0.2, 0.3):
        for seed in (0, 1):
            write_run("mine", RUN.but(lr=lr, seed=seed), [value + seed / 10 for value in ACCURACIES])
    draw(Path("mine"), Path("out"), style.COLUMN_WIDTH)
    rows = pd.concat(map(pd.read_csv, ["out/runs.source.csv", "out/runs_2.source.csv"]))
    assert set(rows["method"]) == {f"D-PSGD, lr {lr}" for lr in (0.1, 0.2, 0.3)}


def test_an_unfinished_run_ends_at_its_last_complete_evaluation():
    part = write_unfinished(lines=1 + 2 * 9 + 3)
    draw(Path("mine"), Path("out"))
    assert pd.read_csv("out/runs.source.csv")["epoch"].max() == 4
    assert table_of(f"ring@{part}").loc["ring (unfinished)", ["epoch", "worst"]].tolist() == [4, 25]


def test_a_run_without_an_evaluation_says_so():
    ended = call(compare, write_unfinished(lines=3))
    assert ended.code == 2 and "no complete evaluation yet" in ended.err


def test_external_logs_stand_beside_the_main_result_or_the_named_runs():
    write_external()
    rows = table_of("theirs")
    assert rows.index[:3].tolist() == ["theirs (external)", "D-PSGD (baseline)", "AL-DSGD"]
    assert rows.iloc[0].tolist() == [3, 83.5, 80, *range(80, 88)]
    assert "external" in Path("my_figures/compare.caption.txt").read_text(encoding="utf-8")
    write_run("mine", RUN, ACCURACIES)
    assert table_of("$a^{$@theirs", "mine", "--until", 2)["worst"].to_dict() == {"$a^{$ (external)": 50, "D-PSGD": 12.5}


@pytest.mark.parametrize("missing", [0, 3, 7])
def test_a_missing_worker_and_a_shorter_file_are_named(missing):
    file_of = write_external()
    for path in Path("theirs").glob(f"*-r{missing}-*"):
        path.unlink()
    file_of(5).write_text(file_of(5).read_text()[:-22])  # cut inside the last number
    with pytest.warns(UserWarning):
        (log,) = external_logs(Path("theirs"))
    assert f"worker {missing} is missing" in log.about and "r5-acc.log (worker 5) has 2 of 3 epochs" in log.about
    assert set(log.final["worker"]) == set(range(8)) - {missing, 5} and "only 6 complete workers" in log.label


def test_runs_in_one_folder_stay_apart_and_other_spellings_are_read():
    write_external(run="dsgd-lr1e-05-budget1")
    file_of = write_external()
    file_of(0).write_bytes("20,0\r\n50\r\n80\r\n\r\n".encode("utf-16"))
    first, second = external_logs(Path())
    assert first.name != second.name and first.rows.equals(second.rows)
    file_of(0).write_text("20\nKilled\n")
    with pytest.raises(ConfigError, match="line 2 of .*r0-acc.log is not one number"):
        external_logs(Path("theirs"))


def test_an_experiment_with_a_changed_coefficient_is_not_drawn_as_its_baselines_alone(capsys):
    for trial in list(STUDY.trials("smoke"))[:4]:
        write_run("mine", trial.config.but(p1=0.1) if trial.config.method == "aldsgd" else trial.config, ACCURACIES)
    assert {path.stem for path in draw(Path("mine"), Path("out"))} == {"runs"}
    assert "--show" in capsys.readouterr().err
    assert sum("lambda_N 0.1" in name for name in set(pd.read_csv("out/runs.source.csv")["method"])) == 2


def test_a_run_without_any_epoch_is_named_and_left_out():
    write_external()
    file_of = write_external(run="dsgd-lr0.8-budget0.5")
    for worker in range(8):
        file_of(worker).write_text("")
    with pytest.warns(UserWarning, match="lr0.8-budget0.5 has no test accuracies"):
        (log,) = external_logs(Path("theirs"))
    assert log.final["value"].min() == 80


def test_the_mark_counts_the_workers_at_the_epoch_that_is_shown():
    write_external()(0).write_text("20\n50\n80\n81\n")
    with pytest.warns(UserWarning):
        (log,) = named_logs("new@theirs", None)
    assert final_table([log]).text[1][0] == "new, only 1 complete worker (external)"
    assert final_table([log.until(3)]).text[1][0] == "new (external)"


@pytest.mark.parametrize("value", ["nan", "9000", "-1", "inf"])
def test_an_impossible_accuracy_is_named(value):
    write_external()(3).write_text(f"20\n{value}\n83\n")
    with pytest.warns(UserWarning, match=rf"worker 3 \({value} at epoch 2\)"):
        external_logs(Path("theirs"))
