"""The pre-registered verdicts, computed a second time in exact arithmetic from constructed records."""

import re
from fractions import Fraction
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.support.errors import ConfigError
from experiments import main_result, replication
from experiments.shared.setups.paper import islands
from figures import all as all_figures
from tests.helpers.made_up_runs import write_run
from tests.helpers.pages import snippets_of
from tests.helpers.studies import recorded_table, run_study

ROOT = Path(__file__).parents[2]
KEYS = {"baseline": "808db88a413f", "al_dsgd": "b989406a4139", "control": "0188a46d9320"}
CONFIGS = dict(zip(KEYS, (trial.config for trial in main_result.trials("paper")), strict=False))


def record(root, worst_gain, mean_gain, control_gain, names=tuple(KEYS)):
    """Record the three runs. Gains are in hundredths of a point, that is, in test images."""
    shifts = {"baseline": (0, 0), "al_dsgd": (worst_gain, mean_gain), "control": (control_gain, 100)}
    for name in names:
        worst, mean = 8000 + shifts[name][0], 8700 + shifts[name][1]
        others, remainder = divmod(8 * mean - worst, 7)
        correct = [others + (worker < remainder) for worker in range(7)]
        write_run(root, CONFIGS[name], [count / 10000 for count in [*correct[:4], worst, *correct[4:]]])


def verdicts_from_csvs(root):
    """The rules of docs/preregistration.md, from the workers' rows alone."""
    worst, mean = {}, {}
    for name, key in KEYS.items():
        for path in (root / "runs").glob(f"*-{key}.csv"):
            rows = pd.read_csv(path).query("epoch == 200 and worker >= 0")
            points = [Fraction(round(10000 * accuracy), 100) for accuracy in rows["test_accuracy"]]
            worst[name], mean[name] = min(points), sum(points) / 8
    gain, mean_gain = worst["al_dsgd"] - worst["baseline"], mean["al_dsgd"] - mean["baseline"]
    if gain < Fraction("2.4"):
        return "No", "Not asked", gain, mean_gain
    close = abs(gain - Fraction("5.8")) <= Fraction("1.5") and abs(mean_gain - Fraction("2.1")) <= 1
    if "control" not in worst:
        source = "No verdict yet"
    elif worst["al_dsgd"] - worst["control"] > Fraction("1.5"):
        source = "From the leaders"
    elif worst["control"] - worst["baseline"] >= Fraction("0.8") * gain:
        source = "From reconnecting the workers"
    else:
        source = "Undecided"
    return "Yes" if close else "Partly", source, gain, mean_gain


def check_printed_verdicts(root):
    reproduces, source, gain, mean_gain = verdicts_from_csvs(root)
    printed = "\n".join(main_result.STUDY.verdicts(main_result.STUDY.load_log([root], "paper", seeds=[0])))
    assert f"Does the result reproduce? {reproduces}." in printed
    assert f"Where does the gain come from? {source}" in printed
    numbers = re.search(r"baseline is (\S+) points for the worst worker .* and (\S+) for the mean", printed).groups()
    assert [float(number) for number in numbers] == pytest.approx([gain, mean_gain], abs=0.0051)
    return reproduces, source


@pytest.mark.parametrize(
    ("worst_gain", "mean_gain", "control_gain", "reproduces", "source"),
    [
        (580, 210, 600, "Yes", "From reconnecting the workers"),
        (580, 210, 100, "Yes", "From the leaders"),
        (580, 210, 440, "Yes", "Undecided"),
        (430, 110, 430, "Yes", "From reconnecting the workers"),  # both at the lower edge of their tolerance
        (730, 310, 730, "Yes", "From reconnecting the workers"),  # and at the upper one
        (429, 210, 429, "Partly", "From reconnecting the workers"),
        (731, 210, 0, "Partly", "From the leaders"),
        (580, 109, 440, "Partly", "Undecided"),
        (580, 311, 580, "Partly", "From reconnecting the workers"),
        (240, 210, 240, "Partly", "From reconnecting the workers"),
        (239, 210, 0, "No", "Not asked"),
        (0, 0, 0, "No", "Not asked"),
        (-100, -50, 300, "No", "Not asked"),
        (500, 210, 350, "Yes", "Undecided"),  # exactly 1.5 points above the control is not more than 1.5
        (500, 210, 349, "Yes", "From the leaders"),
        (500, 210, 400, "Yes", "From reconnecting the workers"),  # exactly 80 %
        (500, 210, 399, "Yes", "Undecided"),
        (900, 300, 740, "Partly", "From the leaders"),  # the first rule decides although the control gets 82 %
    ],
)
def test_both_verdicts_follow_the_preregistered_rules(
    tmp_path, worst_gain, mean_gain, control_gain, reproduces, source
):
    record(tmp_path, worst_gain, mean_gain, control_gain)
    assert check_printed_verdicts(tmp_path) == (reproduces, source)


@pytest.mark.parametrize(
    ("worst_gain", "expected"),
    [(580, ("Yes", "No verdict yet")), (300, ("Partly", "No verdict yet")), (100, ("No", "Not asked"))],
)
def test_the_first_verdict_does_not_need_the_control(tmp_path, worst_gain, expected):
    record(tmp_path, worst_gain, 210, 0, names=("baseline", "al_dsgd"))
    assert check_printed_verdicts(tmp_path) == expected


def test_the_committed_results_have_the_independent_verdicts():
    reproduces, source = check_printed_verdicts(ROOT / "results")
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert ("**The announced gain reproduces" in readme) == (reproduces == "Yes")
    assert ("comes from a baseline that disconnects" in readme) == (source == "From reconnecting the workers")
    assert f"so the verdict is **{source.lower()}**" in (ROOT / "docs" / "report.md").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def al_dsgd_minus_control():
    """The difference in points at each evaluated epoch, for the worst worker and for the mean over workers."""
    curves = {}
    for name in ("control", "al_dsgd"):
        (path,) = (ROOT / "results" / "runs").glob(f"*-{KEYS[name]}.csv")
        log = pd.read_csv(path)
        curves[name] = 100 * log[log["worker"].isna()].set_index("epoch")[["worst_accuracy", "mean_accuracy"]]
    return curves["al_dsgd"] - curves["control"]


def test_the_control_is_ahead_of_al_dsgd_before_the_last_drop_of_the_learning_rate(al_dsgd_minus_control):
    assert (al_dsgd_minus_control.loc[:150].mean() < 0).all()


def test_al_dsgd_minus_the_control_averages_almost_zero_over_the_last_ten_evaluations(al_dsgd_minus_control):
    difference = al_dsgd_minus_control.tail(10)
    assert (difference.min() < 0).all()
    assert (difference.mean().abs() < 0.05).all()
    assert (difference.idxmax() == 200).all()


@pytest.mark.long
def test_the_script_gives_each_verdict_as_soon_as_its_runs_are_copied_in(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for trial in list(main_result.trials("mid"))[:3]:
        write_run(Path("results"), trial.config, [0.7] * 8)
    record(Path("results"), 580, 210, 600, names=("baseline",))
    before = run_study(main_result).out
    assert "reproduce? No verdict yet" in before and KEYS["al_dsgd"] in before and "small ResNet" in before

    record(Path("results"), 580, 210, 600, names=("al_dsgd",))
    between = run_study(main_result).out
    assert "\nDoes the result reproduce? Yes." in between and "narrow ResNet-50" in between
    assert "come from? No verdict yet" in between and KEYS["control"] in between

    record(Path("results"), 580, 210, 600, names=("control",))
    after = run_study(main_result).out
    assert "\nDoes the result reproduce? Yes." in after and "narrow ResNet-50" in after
    assert re.search(r"\| AL-DSGD on authors' D-PSGD +\|.* \+2\.10 \| +\+5\.80 \|", after)
    assert re.search(r"announced gain .* \+2\.1 \| +\+5\.8 \|", after)
    assert re.search(r"their code.* 86\.8 \| 91\.7 .* 90\.5 ", after)
    assert Path("my_figures/main_result.paper.png").is_file()
    assert "reproduce?" not in run_study(main_result, "--preset", "paper", "--lambda-n", "0.1").out


def test_the_listing_recomputes_the_headline_from_the_log(monkeypatch, capsys):
    (code,) = [each.code for each in snippets_of(Path("results/README.md")) if getattr(each, "name", "") == "headline"]
    monkeypatch.chdir(ROOT)
    exec(code, {})  # listing: headline in results/README.md
    gain = capsys.readouterr().out.strip()
    assert len(code.splitlines()) <= 10 and "aldsgd" not in code and "±" in gain
    assert gain == str(paper_tables.table("main_result.paper").cell("AL-DSGD on authors' D-PSGD", "gain, worst"))
    assert f"-->{gain}<!--" in (ROOT / "README.md").read_text(encoding="utf-8")


def test_the_runs_and_the_marked_workers_are_the_preregistered_ones():
    page = (ROOT / "docs" / "preregistration.md").read_text(encoding="utf-8")
    assert {name: config.key for name, config in CONFIGS.items()} == KEYS and all(key in page for key in KEYS.values())
    assert list(main_result.DISCONNECTED) in islands(CONFIGS["baseline"].record())
    assert len(islands(CONFIGS["control"].record())) == 1


def test_the_replication_declares_the_forty_preregistered_runs():
    plan = replication.STUDY.plan("mid")
    assert [list(seeds) for _, seeds in plan] == [list(range(10, 20))] * 4
    records = [trial.config.record() for trial, _ in plan]
    shared = {(record["graphs"], record["lr"], record["model"], record["epochs"]) for record in records}
    assert shared == {(3, 0.8, "resnet_small", 20)}
    assert [(record["method"], record["weights"]) for record in records[:2]] == [
        ("dpsgd", "equal"),
        ("dpsgd", "metropolis"),
    ]
    assert [records[2][name] for name in ("c1", "c2", "p1", "p2", "period")] == [0.3, 0.1, 0.1, 0.1, 40]
    assert (records[3]["order"], records[3]["force_scale"]) == ("printed", "lr")


@pytest.mark.parametrize(
    ("t_values", "expected"),
    [
        ((6.0, 2.8, 0.5), ["yes", "yes", "no"]),  # p = 0.021 passes as the second of three; Bonferroni would reject it
        ((2.4, 2.4, 2.4), ["no", "no", "no"]),  # each p = 0.04 before the correction
        ((-6.0, 6.0, 2.0), ["no", "yes", "no"]),  # a loss is no gain, and p = 0.077 would pass a one-sided test
    ],
)
def test_the_replication_agrees_with_scipy_and_holm(tmp_path, t_values, expected):
    generator = np.random.default_rng(0)
    worst = [generator.uniform(0.7, 0.8, 10)]
    for t in t_values:
        noise = stats.zscore(generator.normal(size=10), ddof=1)
        worst.append(worst[0] + 0.004 * (noise + t / np.sqrt(10)))
    runs = [
        (trial.config.but(seed=seed), [accuracy] + [0.9] * 7)
        for (trial, seeds), accuracies in zip(replication.STUDY.plan("mid"), worst, strict=True)
        for seed, accuracy in zip(seeds, accuracies, strict=True)
    ]
    for run in runs[:-1]:
        write_run(tmp_path, *run)
    assert set(recorded_table(replication.STUDY, tmp_path).rows["replicates"][1:]) == {"no verdict"}

    write_run(tmp_path, *runs[-1])
    rows = recorded_table(replication.STUDY, tmp_path).rows[1:]
    p = np.array([stats.ttest_rel(accuracies, worst[0]).pvalue for accuracies in worst[1:]])
    corrected = np.empty(3)
    corrected[np.argsort(p)] = np.minimum(1, np.maximum.accumulate(np.sort(p) * [3, 2, 1]))
    assert [cell.value for cell in rows["p value"]] == pytest.approx(p)
    assert [cell.value for cell in rows["Holm's p"]] == pytest.approx(corrected)
    assert rows["replicates"].tolist() == expected


def test_both_names_of_the_main_result_give_their_own_table():
    assert "announced gain" in paper_tables.render("main_result", ROOT / "results")
    assert "what rotation adds, without leaders" in paper_tables.render("main_result_extended", ROOT / "results")


def test_a_preset_can_be_appended_to_the_name_of_the_table():
    results = ROOT / "results"
    small = paper_tables.render("main_result.mid", results)
    assert "announced gain" not in small and "third party" not in small and "small ResNet" in small
    assert paper_tables.render("main_result.paper", results) == paper_tables.render("main_result", results) != small
    with pytest.raises(ConfigError, match="sparsity has no preset 'huge'"):
        paper_tables.render("paper_sparsity.huge", results)


def test_the_figure_of_the_paper_preset_needs_no_list_of_runs(tmp_path):
    all_figures.draw(ROOT / "results", tmp_path, only=["main_result.paper"])
    assert "narrow ResNet-50" in (tmp_path / "main_result.paper.caption.txt").read_text(encoding="utf-8")


def test_details_shows_the_largest_preset_that_has_further_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT)
    ended = run_study(main_result, "--details", "--out", str(tmp_path))
    assert ended.code == 0 and "what rotation adds, without leaders" in ended.out
    assert "The answers below use only preset paper, and not preset mid." in ended.out
    assert ended.out.count("Does the result reproduce?") == 2 and "Does the gain replicate?" in ended.out


def test_a_preset_without_further_runs_names_the_command_that_trains_them():
    with pytest.raises(ConfigError, match="python -m experiments.main_result(?=.* --details)(?=.* --preset paper)"):
        paper_tables.render("main_result_extended.paper", ROOT / "results")
