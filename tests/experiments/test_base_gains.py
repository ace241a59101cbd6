"""The small ResNet's gains, and what the pages say about them, computed again from the log."""

from pathlib import Path

import networkx as nx
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.graphs.paper import PAPER, matchings_from_text
from aldsgd.logs import final_values, over_seeds, paired_gains
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import holm
from experiments.report.paper.leader_effects import find_effects
from experiments.report.paper.summary import sparsity_gains_table
from experiments.study.catalogue import load_log

RESULTS = Path(__file__).parents[2] / "results"
AUTHORS, EQUAL_TERMS = "as the authors compare", "on equal terms"


@pytest.fixture(scope="module")
def worst_accuracy():
    """The worst worker's final accuracy (%) by seed. The labels omit the name of the script."""
    log = pd.read_csv(RESULTS / "experiments" / "paper_grid.mid.csv", low_memory=False)
    ends = log[log["worker"].isna() & (log["epoch"] == 20)]
    ends = ends.assign(label=ends["label"].str.partition(": ")[2].str.replace(" (baseline)", ""))
    return 100 * ends.pivot_table("worst_accuracy", "seed", "label")


def paired_interval(method, baseline):
    return tuple(stats.ttest_1samp((method - baseline).dropna(), 0).confidence_interval())


def shown_interval(cell):
    return cell.value.low, cell.value.high


@pytest.mark.parametrize("level", PAPER)
@pytest.mark.parametrize("comparison", [AUTHORS, EQUAL_TERMS])
def test_the_gain_at_each_level_follows_from_the_log(worst_accuracy, level, comparison):
    setting = f"cifar10, {level} %, {comparison}"
    expected = paired_interval(worst_accuracy[f"AL-DSGD on D-PSGD, {setting}"], worst_accuracy[f"D-PSGD, {setting}"])
    table = paper_tables.table("sparsity_gains", RESULTS)
    assert shown_interval(table.cell(f"{level} %", comparison)) == pytest.approx(expected)


@pytest.mark.parametrize("dataset", ["cifar10", "cifar100"])
@pytest.mark.parametrize("comparison", [AUTHORS, EQUAL_TERMS])
def test_the_gains_on_each_dataset_follow_from_the_log(worst_accuracy, dataset, comparison):
    gains = paired_gains(final_values(load_log("final_accuracy", RESULTS, "mid")), ["worst"])
    gains = gains[gains["comparison"].eq(comparison) & gains["dataset"].eq(dataset.replace("cifar", "CIFAR-"))]
    # AL-DSGD on MATCHA is the same run in both comparisons, and the log has it once.
    for base, listed_under in (("D-PSGD", comparison), ("MATCHA", AUTHORS)):
        expected = paired_interval(
            worst_accuracy[f"AL-DSGD on {base}, {dataset}, 53.8 %, {listed_under}"],
            worst_accuracy[f"{base}, {dataset}, 53.8 %, {comparison}"],
        )
        (gain,) = over_seeds(gains[gains["method"].str.endswith(base)], "worst").itertuples()
        assert (100 * (gain.mean - gain.half_width), 100 * (gain.mean + gain.half_width)) == pytest.approx(expected)


def used_edges(level, graphs):
    """The graph of the edges that the authors' schedule uses: the first two matchings of each of the given graphs."""
    used = nx.empty_graph(8)
    for name in graphs:
        for matching in matchings_from_text(PAPER[level][name])[:2]:
            used.add_edges_from(matching)
    return used


def test_rotation_reconnects_the_workers_except_at_the_sparsest_level():
    for level in ("69.2", "53.8"):
        assert list(nx.isolates(used_edges(level, "A")))
        assert nx.is_connected(used_edges(level, "ABC"))
    assert not nx.is_connected(used_edges("53.8", "AB"))
    assert list(nx.isolates(used_edges("38.5", "ABC"))) == [4]


def test_without_runs_the_table_names_its_script(tmp_path):
    with pytest.raises(MissingRuns, match="sparsity at preset mid"):
        sparsity_gains_table(tmp_path)


def test_the_significant_gains_on_matcha_in_the_short_runs_are_reported():
    log = pd.read_csv(RESULTS / "experiments" / "sparsity_extended.cpu.csv")
    ends = log[log["worker"].isna() & (log["epoch"] == 8)].pivot_table("worst_accuracy", "seed", "label")
    settings = [label.removeprefix("MATCHA, ") for label in ends if label.startswith("MATCHA, ")]
    gains = {setting: ends[f"AL-DSGD on MATCHA, {setting}"] - ends[f"MATCHA, {setting}"] for setting in settings}
    # On one 38.5 % graph, the worst worker is isolated. Its gain is exactly zero, which gives no p-value.
    p_values = {setting: stats.ttest_1samp(gain, 0).pvalue for setting, gain in gains.items() if gain.any()}
    significant = {setting for setting, p_value in p_values.items() if p_value < 0.05}
    assert len(settings) == 15
    assert significant == {"2 graphs, 69.2 %", "2 graphs, 53.8 %"}
    assert all(gains[setting].mean() > 0 for setting in significant)
    corrected = holm(p_values, tests=len(settings))
    assert corrected["2 graphs, 69.2 %"] < 0.05 < corrected["2 graphs, 53.8 %"]
    short = [effect for effect in find_effects(RESULTS) if (effect.config.epochs, effect.config.core) == (8, "matcha")]
    better = {(effect.config.graph, effect.config.graphs) for effect in short if effect.interval.low > 0}
    assert better >= {("paper:69.2", 2), ("paper:53.8", 2)}


def test_in_the_short_runs_the_leaders_are_faster_on_the_sparsest_graphs_before_holms_correction():
    log = pd.read_csv(RESULTS / "experiments" / "sparsity_extended.cpu.csv")
    speed = 100 * log[log["worker"].isna() & (log["epoch"] < 8)].pivot_table("mean_accuracy", "seed", "label")
    with_leaders = [label for label in speed if label.startswith("AL-DSGD on ")]
    gains = pd.DataFrame({label: speed[label] - speed[label.removeprefix("AL-DSGD on ")] for label in with_leaders})
    sparsest = gains.filter(like="38.5 %")
    assert (gains.shape[1], sparsest.shape[1]) == (30, 6)
    assert sparsest.mean().between(0, 1.1).all()
    assert sum(stats.ttest_1samp(sparsest, 0).pvalue < 0.05) == 4
    p_values = {label: stats.ttest_1samp(gains[label], 0).pvalue for label in gains}
    assert min(holm(p_values).values()) > 0.05
