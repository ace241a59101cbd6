"""Gossip as it is done today: equal bytes, time on other links, rates that were chosen, and what is said of it all."""

from collections import defaultdict
from dataclasses import asdict
from pathlib import Path

import numpy as np
import pytest
from scipy.stats import ttest_rel

import paper_tables
from aldsgd.graphs import schedules as known
from aldsgd.graphs.links import COUNTED, Link
from aldsgd.support.errors import ConfigError
from baselines.related.d2 import matrix_of
from experiments.report.links import mean_at, seconds_on
from experiments.report.runs import Experiment
from experiments.report.tables.searches import chosen as best_of
from experiments.running.configuration import RunConfig
from experiments.running.one_run import prepare
from experiments.running.options import Execution
from experiments.searches import field_rates
from experiments.shared.rates import chosen, found_by
from experiments.shared.scales import TUNING_SEED, method
from experiments.studies.common.modern_gossip import BASES, CPU_TODAY
from experiments.studies.heterogeneity import skew
from experiments.studies.other_methods import compression, field, local_steps, schedules
from experiments.studies.other_methods.field import LINKS
from experiments.studies.other_methods.schedules import comparisons
from tests.helpers.pretended_runs import run_of

ROOT = Path(__file__).parents[2]
CHOSEN = {search: values for (search, _), values in found_by("field_rates").items()}
RESULTS = ROOT / "results"


def test_schedules_of_equal_bytes_send_as_much_in_whole_epochs():
    for base in (CPU_TODAY, BASES["paper"]):
        sent = defaultdict(dict)
        for row in schedules.rows(base):
            config = row.config
            steps = config.epochs * -(-(config.train_images or 50000) // (config.workers * config.batch))
            assert config.eval_every == config.epochs
            sent[config.workers][config.graph] = steps * schedules.models_a_step(config.graph, config.workers)
        for n, by_graph in sent.items():
            static = by_graph[schedules.STATIC[n]]
            assert all(abs(own / static - 1) < 0.03 for own in by_graph.values()), (n, by_graph)
    for n in (8, 16):  # why base:2 has no row
        cube, base_ = known.hypercube(n), known.base(n)
        for t in range(cube.period):
            np.testing.assert_array_equal(*(matrix_of(schedule.at(t), n) for schedule in (cube, base_)))


@pytest.mark.parametrize(
    "label", ["all-reduce", "AL-DSGD on D-PSGD", "momentum tracking", "LSGD", "DiLoCo", "CHOCO-SGD"]
)
def test_time_on_any_link_follows_from_the_counted_one(label):
    base = method(RunConfig(train_images=128, test_images=32, lr=0.01, epochs=2, model="mlp_narrow"), label)
    base = base.but(tau=1) if label in ("LSGD", "DiLoCo") else base
    rows = {}
    for link in (COUNTED, LINKS["0.1 Gb/s"], Link(5e-3, 1e6)):
        rows[link] = prepare(base.but(**asdict(link)), Execution()).run().final
    run = run_of([rows[COUNTED]], asdict(COUNTED))
    for link, row in list(rows.items())[1:]:
        expected = row["modelled_compute_s"] + row["modelled_communication_s"]
        assert seconds_on(run, link)[-1] == pytest.approx(expected, rel=1e-6)


def test_what_is_reached_at_a_budget():
    run, spent = run_of([{"mean_accuracy": mean} for mean in (0.2, 0.4, 0.8)]), np.array([10.0, 20.0, 40.0])
    assert [mean_at(run, spent, at) for at in (10, 15, 30, 40, 1000)] == pytest.approx([0.2, 0.3, 0.6, 0.8, 0.8])
    assert np.isnan(mean_at(run, spent, 9.9))
    assert mean_at(run, np.zeros(3), 5.0) == 0.8  # who never sends


def test_every_method_of_the_repository_is_in_the_field():
    from baselines.discovery import METHODS

    rows = list(field.rows(CPU_TODAY))
    waiting = {
        name for name, entry in METHODS.items() if not entry.asynchronous
    }  # others: experiments.studies.asynchronous.stragglers
    assert {row.config.method for row in rows} == waiting, (
        "name it in COMPARED of experiments/studies/other_methods/field.py"
    )
    for module in (schedules, skew, compression, local_steps, field):
        labels = [row.label for row in module.rows(CPU_TODAY)]
        assert len(set(labels)) == len(labels)
        assert {row.search for row in module.rows(CPU_TODAY)} <= set(CHOSEN)


def test_rates_are_the_best_of_their_grids_and_lie_inside_them():
    runs = Experiment(RESULTS, "field_rates")
    best = {runs.of(label).row.comparison: runs.of(label).row.record for label in best_of(runs).values()}
    assert set(best) == set(CHOSEN) == set(field_rates.searches())
    for search, values in CHOSEN.items():
        assert {name: best[search][name] for name in values} == values, search
        for name, value in values.items():
            tried = {entry.run.config[name] for entry in runs.under(search)}
            assert len(tried) >= (4 if name == "lr" else 3) and min(tried) < value < max(tried), (search, tried)
    assert runs.field("seed") == [TUNING_SEED] and runs.field("validation") == [1000]
    with pytest.raises(
        ConfigError,
        match=r"no learning rate has been chosen for nobody; run python -m experiments\.searches\.field_rates",
    ):
        chosen("field_rates", "nobody")


def test_who_reaches_most_on_each_link_is_what_the_runs_say():
    """Every number anew, from the CSVs and scipy; the page says who it is."""
    runs = Experiment(RESULTS, "field")
    rows = paper_tables.table("found_links", RESULTS).rows.set_index("link")
    assert rows["reaches most"].tolist() == ["DeMo"] * 3
    for shown, link in LINKS.items():
        plain = next(row.label for row in field.rows(CPU_TODAY) if row.label == "D-PSGD")
        budget = 0.5 * np.mean([seconds_on(entry.run, link)[-1] for entry in runs.of(plain)])
        values = {}
        for label in runs.labels:
            own = sorted(runs.of(label), key=lambda entry: entry.seed)
            values[label] = np.array([mean_at(entry.run, seconds_on(entry.run, link), budget) for entry in own])
        best = max(values, key=lambda label: np.nan_to_num(values[label].mean()))
        alike = [
            label for label, own in values.items()
            if label != best and not ttest_rel(own, values[best]).pvalue < 0.05 and np.isfinite(own).all()
        ]  # fmt: skip
        said = rows.loc[shown]
        assert said["reaches most"] == best
        assert said["mean worker (%)"].value.mean == pytest.approx(100 * values[best].mean())
        assert said["others that cannot be told from it"] == f"{len(alike)} of {len(values) - 1}"
        assert said["of these with leaders"].value == sum("leaders" in x or "AL-DSGD" in x for x in alike) == 0


def test_the_four_questions_compare_what_sends_as_much():
    found = list(comparisons(RESULTS))
    assert [sum(c.question.startswith(f"({letter})") for c in found) for letter in "abcd"] == [2, 4, 8, 8]
    for c in found:
        sent = [runs.interval("megabytes").mean for runs in (c.ours, c.theirs)]
        assert sent[0] == pytest.approx(sent[1], rel=0.03) and len(c.ours) == len(c.theirs) == 5
        assert c.ours[0].run.config["method"] == "aldsgd" != c.theirs[0].run.config["method"]
