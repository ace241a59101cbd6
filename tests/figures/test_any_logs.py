"""Single, unfinished and external runs are drawn by ``figures.all`` and ``compare``. All logs are made up."""

import io
import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from aldsgd import ConfigError
from aldsgd.plots import style, widths
from aldsgd.tables.curves import Summary
from experiments.convergence import STUDY
from experiments.report.comparison import worker_table
from experiments.report.conditions import describe_each_setting
from experiments.report.external_logs import external_runs, read_csv_run
from experiments.report.selections import log_of, rows_of
from experiments.running.configuration import RunConfig
from experiments.tools import compare
from figures.all import draw
from figures.all import main as figures_main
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
    Path(folder).mkdir(parents=True, exist_ok=True)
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


def external_log(folder, metric=None):
    return log_of(rows_of(external_runs(Path(folder), metric)))


def table_of(*arguments):
    ended = call(compare, *arguments, "--format", "csv")
    assert ended.code == 0, ended.err
    return pd.read_csv(io.StringIO(ended.out), comment="#").set_index("runs")


@pytest.mark.long
def test_one_run_is_drawn_by_both_commands():
    write_run("mine", RUN, ACCURACIES)
    assert figures_main(["--results", "mine"]) == 0
    assert len(table_of("--results", "mine", "--out", "out")) == 1
    for path in ("my_figures/runs.source.csv", "out/workers.source.csv"):
        assert np.allclose(pd.read_csv(path).query("panel == 'c'")["value"] / 100, ACCURACIES)


@pytest.mark.long
def test_changed_settings_are_named_and_continue_in_further_files():
    for lr in (0.1, 0.2, 0.3):
        for seed in (0, 1):
            write_run("mine", RUN.but(lr=lr, seed=seed), [value + seed / 10 for value in ACCURACIES])
    draw(Path("mine"), Path("out"), widths.COLUMN_WIDTH)
    rows = pd.concat(map(pd.read_csv, ["out/runs.source.csv", "out/runs_2.source.csv"]))
    assert set(rows["method"]) == {f"D-PSGD, lr {lr}" for lr in (0.1, 0.2, 0.3)}


@pytest.mark.long
def test_an_unfinished_run_ends_at_its_last_complete_evaluation():
    part = write_unfinished(lines=1 + 2 * 9 + 3)
    draw(Path("mine"), Path("out"))
    assert pd.read_csv("out/runs.source.csv")["epoch"].max() == 4
    assert table_of(f"ring@{part}").loc["ring (unfinished)", ["epoch", "worst"]].tolist() == [4, 25]


def test_a_run_without_an_evaluation_says_so():
    ended = call(compare, write_unfinished(lines=3))
    assert ended.code == 2 and "no complete evaluation yet" in ended.err


@pytest.mark.long
def test_external_logs_stand_beside_the_main_result_or_the_named_runs(monkeypatch):
    write_external()
    with monkeypatch.context() as patch:
        patch.setattr("experiments.cli.comparing.draw_workers", lambda *_: [])
        patch.setattr("aldsgd.plots.style.draw", lambda *_: [])
        rows = table_of("theirs")
    assert rows.index[:3].tolist() == [
        "theirs (external)",
        "authors' D-PSGD (baseline) (project's runs)",
        "AL-DSGD on authors' D-PSGD (project's runs)",
    ]
    assert rows.iloc[0].tolist() == [3, 83.5, 80, *range(80, 88)]
    write_run("mine", RUN, ACCURACIES)
    assert table_of("$a^{$@theirs", "mine", "--until", 2)["worst"].to_dict() == {"$a^{$ (external)": 50, "D-PSGD": 12.5}
    assert "external" in Path("my_figures/compare.caption.txt").read_text(encoding="utf-8")


@pytest.mark.long
def test_logs_are_compared_at_a_common_epoch_and_overlaid_in_full():
    write_external()
    write_run("mine", RUN, ACCURACIES)
    assert table_of("theirs", "mine")["epoch"].tolist() == [2, 2]  # ours is evaluated every second epoch
    drawn = pd.read_csv("my_figures/overlay.source.csv").set_index(["method", "worker", "epoch"])["value"]
    assert [drawn["theirs (external)", worker, 3] for worker in ("worst", "mean")] == [80, 83.5]
    assert drawn["D-PSGD", "worst", 8] == pytest.approx(50)
    table_of("theirs", "mine", "--metric", "train_loss")
    assert pd.read_csv("my_figures/compare.source.csv")["panel"].nunique() == 4


@pytest.mark.parametrize("until", ["0.5", "nan"])
def test_a_budget_before_the_first_evaluation_is_one_line(until):
    ended = call(compare, write_unfinished(lines=10), "--until", until)
    assert ended.refused and "give a larger --until" in ended.err


def test_a_missing_metric_is_answered_with_the_names_that_the_option_takes():
    write_external()
    with pytest.warns(UserWarning, match="one of tacc, test_accuracy, train_loss$"):
        assert not external_runs(Path("theirs"), "test_loss")


@pytest.mark.parametrize("missing", [0, 3])
def test_a_missing_worker_is_marked_and_a_shorter_file_ends_the_run(missing):
    file_of = write_external()
    for path in Path("theirs").glob(f"*-r{missing}-*"):
        path.unlink()
    file_of(5).write_text(file_of(5).read_text()[:-22])  # cut inside the last number
    with pytest.warns(UserWarning) as caught:
        log = external_log("theirs")
    name, *cells = worker_table(log).text[1]
    assert len(caught) == 2 and "only 7 of 8 workers" in name
    assert set(log["worker"]) == set(range(8)) - {missing} and cells[:2] == ["2", "50.0"]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("workers", [3, 10])
def test_every_layout_is_read_at_any_depth_under_a_name_of_its_own(workers):
    layouts = {
        ".": ("dsgd-lr0.4-r{}-acc.log", "dsgd-lr0.4-r{}-losses.log"),
        "ring/a/seed1": ("r{}-acc.log", "r{}-losses.log"),
        "star/a/seed1": ("dsgd-r{}-acc.log", "dsgd--r{}-losses.log"),
        "star/a/seed1/ranks": (),
    }
    for number, (folder, names) in enumerate(layouts.items()):
        (place := Path("out", folder)).mkdir(parents=True)
        for worker in range(workers):
            values = {"test_acc": [20, 50 + number], "train_loss": [2, number / 10]}
            for name, own in zip(names, values.values(), strict=False):
                np.savetxt(place / name.format(worker), own)
            if not names:
                (place / f"{worker}.json").write_text(json.dumps(values))
    final = external_log("out").query("epoch == 2").groupby("method", sort=False)
    assert [*final.groups] == [f"{name} (external)" for name in ("out", "ring/a/seed1", "star/a/seed1", "ranks")]
    for number, (_, own) in enumerate(final):
        assert (
            own[["test_accuracy", "train_loss"]].to_numpy().tolist() == [[(50 + number) / 100, number / 10]] * workers
        )


def test_runs_in_one_folder_stay_apart_and_other_spellings_are_read():
    write_external(run="dsgd-lr1e-05-budget1")
    file_of = write_external()
    file_of(0).write_bytes("20,0\r\n50\r\n80\r\n\r\n".encode("utf-16"))
    first, second = external_runs(Path())
    assert first.name != second.name and first.rows.equals(second.rows)


@pytest.mark.parametrize(
    ("text", "cause"),
    [("", "acc.log has a value"), ("20\nKilled\n30\n", "line 2"), ("20\n9000\n", "9000"), ("0.2\n0.9\n", "percent")],
)
@pytest.mark.filterwarnings("default::UserWarning")
def test_a_run_that_cannot_be_read_is_named_and_the_others_stay(text, cause):
    write_external()
    file_of = write_external("theirs/broken")
    for worker in range(8):
        file_of(worker).write_text(text)
    with pytest.warns(UserWarning, match=f"broken is left out: .*{cause}"):
        (run,) = external_runs(Path("theirs"))
    assert min(run.ends("test_accuracy").values()) == 0.8 and call(compare, "theirs/broken").code == 2


def test_external_logs_have_every_summary_and_metric():
    write_external()(0).write_text("20\n90\n80\n")
    log = external_log("theirs")
    for summary, expected in (
        (Summary(last=2), [85, 65.5]),
        (Summary(best=True), [90, 81]),
        (Summary(target=81), [2, 3]),
    ):
        assert [worker_table(log, summary=summary).rows[worker][0].value for worker in "01"] == expected
    assert str(worker_table(log, summary=Summary(target=81)).rows["worst"][0]) == "not reached"
    for metric, last in (("train_loss", 0.5), ("tacc", 3)):
        assert {cell.value for cell in worker_table(external_log("theirs", metric), metric).rows.iloc[0, 2:]} == {last}


def test_the_caption_does_not_grow_with_the_logs():
    write_external()
    (run,) = external_runs(Path("theirs"))
    runs = [replace(run, meta={"about": f"Setting {number % 30}."}) for number in range(200)]
    log = pd.DataFrame({"method": [f"run {number}" * 20 for number in range(200)], "run": runs})
    assert len(describe_each_setting(log)) < 2000


def test_an_external_or_unfinished_run_whose_loss_is_nan_shows_no_accuracy():
    write_external()
    Path("theirs/dsgd-lr0.4-budget0.5-r2-losses.log").write_text("2\nnan\nnan\n")
    Path("run.csv.part").write_text(CSV.replace("0.77", "nan"))
    for log in (external_log("theirs"), log_of(rows_of([read_csv_run(Path("run.csv.part"))]))):
        name, _, *cells = worker_table(log).text[1]
        assert name.endswith("(diverged)") and set(cells) == {"diverged"}


RESAVED = {
    "semicolons": lambda text: text.replace(",", ";").replace(".", ","),
    "tabs": lambda text: text.replace(",", "\t"),
    "title": lambda text: f"My first run\n{text}",
    "capitals": str.title,
    "percent signs": lambda text: text.replace("0.617", "61.70%"),
}
CSV = "epoch,worker,train_loss,test_accuracy\n1,0,0.75,0.617\n1,1,0.77,0.655\n1,,0.76,\n"


@pytest.mark.parametrize("resave", RESAVED.values(), ids=RESAVED)
def test_a_resaved_csv_has_the_same_numbers(resave):
    Path("run.csv").write_text(resave(CSV))
    assert read_csv_run(Path("run.csv")).ends("test_accuracy") == pytest.approx({0: 0.617, 1: 0.655})


@pytest.mark.parametrize("cell", ["", "n/a", "#VALUE!", "61.7"])
def test_a_cell_that_is_no_accuracy_is_an_error(cell):
    Path("run.csv").write_text(CSV.replace("0.617", cell))
    with pytest.raises(ConfigError, match="line 2|above 1"):
        read_csv_run(Path("run.csv"))


@pytest.mark.long
def test_an_experiment_with_a_changed_coefficient_is_not_drawn_as_its_baselines_alone(capsys):
    for trial in list(STUDY.trials("smoke"))[:4]:
        write_run("mine", trial.config.but(p1=0.1) if trial.config.method == "aldsgd" else trial.config, ACCURACIES)
    assert {path.stem for path in draw(Path("mine"), Path("out"))} == {"runs"}
    assert "--show" in capsys.readouterr().err
    assert sum("lambda_N 0.1" in name for name in set(pd.read_csv("out/runs.source.csv")["method"])) == 2
