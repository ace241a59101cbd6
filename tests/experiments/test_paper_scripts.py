"""The paper's scripts: their comparisons, their tables, and settings changed on the command line."""

import re
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

import paper_tables
from aldsgd.records.listings import read_experiment, write_experiment
from aldsgd.records.store import RunStore
from experiments import ablation, baseline_audit, communication, convergence, final_accuracy, main_result, sparsity
from experiments.cli import output
from experiments.report.terminal import to_terminal
from experiments.running.one_run import train_run
from experiments.running.options import Execution
from experiments.settings import CIFAR10
from experiments.shared.trials import AUTHORS, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, equivalent_configs
from experiments.studies.extended import main_result as extended
from experiments.study.catalogue import load_log
from experiments.study.changed import changed_experiments
from tests.helpers.calling import files
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import recorded_table, run_study

ROOT = Path(__file__).parents[2]
SIX = (main_result, final_accuracy, convergence, sparsity, communication, ablation)
every_script = pytest.mark.parametrize("script", [*SIX, baseline_audit], ids=lambda script: script.STUDY.name)
QUICK = ("--seeds", "0", "--epochs", "1", "--quiet")


@pytest.fixture
def here(tmp_path, monkeypatch):
    """An empty working directory without data, in which no figure is drawn."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ALDSGD_DATA", raising=False)
    monkeypatch.setattr(output, "write_files", lambda *_: [])
    monkeypatch.setattr("experiments.cli.effects._write_effect", lambda *_: [])
    return tmp_path


def line_of(table, block, method):
    """The cells of a method's line in the block whose heading contains this text."""
    lines = table.rows.to_dict("records")
    start = next(i for i, line in enumerate(lines) if line["method"].startswith("**") and block in line["method"])
    return next(line for line in lines[start:] if line["method"] == method)


@every_script
@pytest.mark.parametrize("preset", ["smoke", "cpu", "mid", "paper"])
def test_the_two_comparisons_are_what_their_names_say(script, preset):
    trials = list(script.trials(preset))
    by_label = {(trial.group, trial.label): trial for trial in trials}
    assert len(by_label) == len(trials) and len({trial.config.lr for trial in trials}) == 1
    for trial in trials:
        if trial.baseline is None:
            continue
        config, baseline = trial.config, by_label[trial.group, trial.baseline].config
        if trial.label == "D-PSGD, every edge":
            assert config.key == baseline.but(method="dpsgd").key
        else:
            assert baseline.method == (config.core if config.method == "aldsgd" else config.method)
        if trial.comparison == AUTHORS:
            assert baseline.graphs == 1 and baseline.method in ("dpsgd_released", "matcha")
        elif trial.comparison in (EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH):
            assert baseline.method != "dpsgd_released" and config.but(method=baseline.method).key == baseline.key


@pytest.mark.long
@every_script
def test_a_script_shows_the_recorded_runs_without_data_and_changes_nothing(script, tmp_path):
    before = sorted((ROOT / "results").rglob("*"))
    ended = run_study(script, "--results", ROOT / "results", "--out", tmp_path)
    assert ended.code == 0 and "CIFAR-10" in ended.out and "D-PSGD" in ended.out, ended.err
    presets = re.findall(r"^Preset (\w+):", ended.out, re.MULTILINE)
    incomplete = [
        preset for preset in presets if load_log(script.STUDY.name, ROOT / "results", preset).missing_runs.any()
    ]
    assert presets and re.findall(r"Not recorded yet at preset (\w+)", ended.out) == incomplete
    assert {path.suffix for path in tmp_path.glob("[!.]*")} == {".pdf", ".png", ".tex", ".txt", ".csv"}
    for preset in presets:
        latex = (tmp_path / f"{script.STUDY.output}.{preset}.tex").read_text(encoding="utf-8")
        assert rf"\label{{tab:{script.STUDY.output}}}" in latex
        assert latex.count(r"\toprule") == 1
    assert sorted((ROOT / "results").rglob("*")) == before


def test_the_numbers_of_the_tables_follow_from_the_records(tmp_path):
    generator = np.random.default_rng(0)
    accuracies = {"dpsgd": generator.uniform(0.6, 0.7, (5, 8)), "aldsgd": generator.uniform(0.7, 0.8, (5, 8))}
    for trial in convergence.trials("mid"):
        if trial.comparison == EQUAL_TERMS and "D-PSGD" in trial.label:
            for seed in range(5):
                config = trial.config.but(seed=seed)
                write_run(tmp_path, config, accuracies[config.method][seed].tolist(), megabytes=400)
    ours, theirs = 100 * accuracies["aldsgd"], 100 * accuracies["dpsgd"]
    gain = stats.ttest_rel(ours.min(1), theirs.min(1)).confidence_interval()

    def line(script, block="n equal terms", method="AL-DSGD on D-PSGD"):
        return line_of(script.table(load_log(script.STUDY.name, tmp_path, "mid")), block, method)

    cells = line(final_accuracy)
    assert [cells[str(worker)].value.mean for worker in range(8)] == pytest.approx(ours.mean(0))
    assert (cells["mean"].value.mean, cells["worst"].value.mean) == pytest.approx((ours.mean(), ours.min(1).mean()))
    for cell in (
        cells["gain, worst"],
        line(ablation)["gain, worst"],
        line(sparsity, "Worst worker, on equal terms", "gain over D-PSGD")["7 edges (53.8 %)"],
    ):
        assert (cell.value.low, cell.value.high) == pytest.approx(tuple(gain))

    cells = line(convergence)  # evaluated at epochs 5, 10 and 15; the last evaluation uses other images
    assert cells["accuracy, epoch 5"].value.mean == pytest.approx(ours.min(1).mean() / 4)
    assert cells["train loss, epoch 5"].value.mean == pytest.approx(1 - ours.min(1).mean() / 400)
    assert cells["gain in average"].value.mean == pytest.approx((ours.min(1) - theirs.min(1)).mean() / 2)

    cells = line(communication)
    assert (cells["MB in total"].value.mean, cells["MB to first reach the target"].value.mean) == pytest.approx(
        (400, 300)
    )
    assert "MATCHA" not in set(recorded_table(communication.STUDY, tmp_path, "mid").rows["method"])


def test_runs_of_other_seeds_count_once_they_are_listed(tmp_path):
    entries = [(label, 918273, config) for label, config in extended.configurations("paper", 918273)]
    for _, _, config in entries:
        write_run(tmp_path, config, [0.9] * 8)
    write_experiment(
        tmp_path, "main_result_extended", "paper", [(label, seed, c.record()) for label, seed, c in entries]
    )
    log = load_log("main_result", tmp_path)
    assert set(log.preset) == {"paper"} and set(log.seed) == {918273} and log.key.nunique() >= 3
    assert "? No. With 1 seed" in main_result.STUDY.verdicts(log)[0]
    assert "No verdict yet" in main_result.STUDY.verdicts_by_seed(log)[1]
    assert "Does not reproduce" in paper_tables.render("claim_verdicts", tmp_path)


def test_a_changed_coefficient_gives_a_table_without_data_and_retrains_only_what_it_changes(here):
    ended = run_study(main_result, "--lambda-n", "0.1", *QUICK)
    assert ended.code == 0 and "trains on the bundled" in ended.out and "lambda_N = 0.1 (default 0.2)" in ended.out, (
        ended.err
    )
    assert "Changed: epochs = 1, lambda_N" in ended.out and "need not hold on CIFAR" in ended.out
    assert "Effect of lambda_N = 0.1" in ended.out and "To train the default" not in ended.out
    (remembered,) = changed_experiments(here / "my_results")
    assert "--lambda-n" in remembered.changes and remembered.comparisons[0].default.values == {"p1": 0.2}
    again = run_study(main_result, "--lambda-n", "0.1", *QUICK)
    assert "trains on" not in again.out and "Effect of lambda_N = 0.1" in again.out
    assert [path.name for path in here.iterdir()] == ["my_results"] and not (here / "my_results/experiments").exists()
    before = files(here)
    assert run_study(main_result, "--p1", "0.3", *QUICK).code == 0 and before.items() < files(here).items()
    configs = [run.config for run in RunStore("my_results").runs()]
    assert sorted(config["p1"] or 0 for config in configs) == [0, 0, 0, 0.1, 0.1, 0.2, 0.2, 0.3, 0.3]


def test_listing_a_change_promises_no_training(here):
    ended = run_study(final_accuracy, "--w-n", "3", "--list")
    assert ended.code == 0 and not ended.err and "trains on" not in ended.out
    assert set(re.findall(r"  seed (\d) ", ended.out)) == {"0", "1", "2"}


def test_selecting_methods_is_no_change_and_the_notes_follow_the_table(here):
    out = run_study(convergence, "--methods", "dpsgd", "--results", ROOT / "results").out
    assert "Changed" not in out and out.index("Setting:") < out.index("| D-PSGD") < out.index("On equal terms: D-PSGD")


def test_other_seeds_get_other_files():
    stems = {output.file_stem(sparsity.STUDY.output, "cpu", "", seeds) for seeds in ([], [0], [0, 1])}
    assert stems == {"paper_sparsity.cpu", "paper_sparsity.cpu.seeds_0", "paper_sparsity.cpu.seeds_0_1"}


def test_a_data_folder_that_does_not_exist_is_reported_before_any_time_is_announced(here):
    ended = run_study(sparsity, "--data", "nowhere", "--results", "mine")
    assert ended.refused and "the folder does not exist" in ended.err and "to train" not in ended.out


def test_a_fallback_to_preset_cpu_and_missing_points_are_named(here):
    for trial in sparsity.trials("cpu"):
        if trial.comparison == EQUAL_TERMS:
            write_run(Path("results"), trial.config, [0.5] * 8)
    out = run_study(sparsity).out
    assert out.startswith("Preset cpu: small CNN on CIFAR-10 (6,000 samples), 8 epochs")
    assert "use --preset paper or mid" in out.splitlines()[1] and "Not recorded yet at preset cpu" in out
    assert re.search(r"  missing .* 53.8 % graphs, as the authors compare: ", run_study(sparsity, "--list").out)


def test_changed_settings_leave_the_list_of_a_results_folder_alone(here):
    common = ("--preset", "smoke", "--seeds", "0", "--results", "mine", "--quiet")
    assert "what rotation adds" in run_study(main_result, *common, "--details").out
    listed = files(here / "mine" / "experiments")
    assert len(read_experiment("mine", "main_result_extended")["runs"]) == 4
    assert run_study(main_result, *common, "--lr", "0.05", "--methods", "aldsgd").code == 0
    assert files(here / "mine" / "experiments") == listed
    changed = sorted(run.config["method"] for run in RunStore("mine").runs() if run.config["lr"] == 0.05)
    assert changed == ["aldsgd", "aldsgd", "dpsgd", "dpsgd_released"]


@every_script
def test_every_script_takes_every_setting(script, here):
    changes = "--methods dpsgd aldsgd --dataset svhn --model cnn --epochs 40 --lr 0.3 --w-n 0.25 --lambda-tau 0.15"
    ended = run_study(script, "--preset", "paper", "--list", *changes.split())
    overrides = dict(methods=["dpsgd", "aldsgd"], dataset="svhn", model="cnn", epochs=40, lr=0.3, c1=0.25, p2=0.15)
    configs = [trial.config for trial, _ in script.STUDY.plan("paper", overrides=overrides)]
    assert changes in ended.out and not list(here.iterdir())
    assert re.findall(r"(\w{12})  seed 0 ", ended.out) == [config.key for config in configs]
    for config in configs:
        assert (config.dataset, config.model, config.epochs, config.lr) == ("svhn", "cnn", 40, 0.3)
        assert config.lr_drops == ((20, 0.1), (30, 0.1)) and "matcha" not in (config.method, config.core)
    coefficients = {(config.c1, config.p2) for config in configs if config.method == "aldsgd"}
    assert coefficients == ({(0.25, 0.15), (0.25, 0), (0, 0.15)} if script is ablation else {(0.25, 0.15)})


def test_a_second_dataset_that_is_absent_only_skips_its_rows(here):
    for trial, _ in final_accuracy.STUDY.plan("mid", overrides={"dataset": "cifar10", "methods": ["dpsgd"]}):
        write_run(Path("mine"), trial.config, [0.7] * 8)
    arguments = "--preset mid --seeds 0 --methods dpsgd --data nowhere --results mine"
    ended = run_study(final_accuracy, *arguments.split())
    assert ended.code == 0 and "skipping 2 runs on cifar100" in ended.err, ended.err
    assert "**CIFAR-100, on equal terms" not in ended.out


def test_equivalent_configurations_train_the_same_models(here):
    """With BatchNorm and augmentation, where an evaluation could disturb the statistics or the random numbers."""
    config = CIFAR10["smoke"].but(
        model="cnn", batchnorm="augmented", augment=True, train_images=128, bn_images=32, graph="paper:38.5", graphs=3
    )
    how = Execution(results="mine", quiet=True, checkpoint_every=0)
    runs = [train_run(RunStore("mine"), each, how) for each in equivalent_configs(config.but(eval_every=2))]
    assert len({run.key for run in runs}) == 3
    assert runs[0].ends("test_loss") == runs[1].ends("test_loss") == runs[2].ends("test_loss")


def test_another_method_is_added_where_it_can_run():
    plan = convergence.STUDY.plan("cpu", overrides={"methods": ["allreduce", "choco"]})
    assert [(trial.config.method, trial.comparison) for trial, _ in plan] == [
        ("dpsgd", EQUAL_TERMS),
        ("allreduce", EQUAL_TERMS),
        ("dpsgd", EQUAL_TERMS_ONE_GRAPH),
        ("allreduce", EQUAL_TERMS_ONE_GRAPH),
        ("choco", EQUAL_TERMS_ONE_GRAPH),
    ]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--lambda-n nan", "invalid number value"),
        ("--epochs 0", "--epochs 0 must be"),
        ("--lr -1", "above zero"),
        ("--methods dpgsd", "unknown method 'dpgsd'"),
        ("--dataset tinyshakespeare", "choose one of: digits"),
        ("--methods dpsgd --w-n 0.1", "--w-n has no effect"),
        ("--dirichlet-alpha 0.1 --split iid", "no other split"),
        ("--split dirichlet --list", "--dirichlet-alpha"),
        ("--graph one_peer", "is a schedule"),
        ("--show --results mistyped", "there is no results folder"),
        ("--methods choco --compressor sign --share 0.5", "--share has no effect"),
        ("--graph rign --list", "unknown graph"),
        ("--batch 0", "batch"),
        ("--batch many", "--batch many cannot be read"),
        ("--gamma 0.1", "unrecognized arguments"),
        ("--lambda-n 0.1 --data nowhere", "--dataset digits"),
    ],
)
def test_bad_input_is_one_line(here, arguments, message):
    ended = run_study(convergence, *arguments.split())
    assert ended.refused and message in ended.err, ended.err


def test_a_narrow_terminal_shows_every_cell():
    table = recorded_table(final_accuracy.STUDY, ROOT / "results")
    text = to_terminal(table, width=80)
    assert max(map(len, text.splitlines())) <= 80
    assert all(cell.strip("*") in text for line in table.text for cell in line)


def test_the_readme_has_a_row_for_each_script():
    page = (ROOT / "experiments" / "README.md").read_text(encoding="utf-8")
    for script in SIX:
        assert (
            sum(line.startswith("|") and f"experiments.{script.STUDY.name} " in line for line in page.split("\n")) == 1
        )


@every_script
@pytest.mark.parametrize("diverges", ["aldsgd", "dpsgd"])
def test_a_diverged_seed_is_marked_and_leaves_no_mean_or_gain(script, diverges, tmp_path):
    for run in {run.config.key: run for run in script.STUDY.planned_runs("smoke")}.values():
        has_diverged = run.config.method == diverges and run.config.seed == 1
        write_run(tmp_path, run.config, [0.125 if has_diverged else 0.5] * 8, diverged=has_diverged)
    table = recorded_table(script.STUDY, tmp_path, "smoke")
    cells = [cell for line in table.text[1:] for cell in line[1:]]
    assert "1 of 2 diverged" in cells and "diverged" in table.caption
    assert not [cell for cell in cells if re.search(r"\b(31\.2|18\.75|nan)|n = 1", cell)]  # the means with that seed


def test_a_caption_names_every_hyperparameter():
    assert "learning rate 0.4, batch size 16, momentum 0, weight decay 0.0005" in paper_tables.table("sparsity").caption
