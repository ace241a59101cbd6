"""Gossip against DiLoCo: the texts, the searches, the time with a slow link, and each verdict anew from the log."""

from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy.stats import t

import paper_tables
from aldsgd.data.shards import split
from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from experiments.report.links import seconds_on
from experiments.report.runs import Experiment
from experiments.running.configuration import from_record
from experiments.running.one_run import train_run
from experiments.running.options import Execution
from experiments.searches import gossip_diloco_rates as search
from experiments.shared import four_texts
from experiments.shared.step_times import waiting_clock
from experiments.studies.common import gossip_diloco as gossip_diloco_setup
from experiments.studies.other_methods import gossip_diloco as study
from figures.all import draw

RESULTS = Path(__file__).parents[2] / "results"
MODELS = ("from scratch", "fine-tuned")


def test_each_worker_has_a_text_of_its_own_and_no_window_serves_twice():
    tested, searched = four_texts.characters(), four_texts.characters_validation()
    assert tested.train_inputs.equal(searched.train_inputs)
    known = four_texts.windows("characters")[1]
    parts = [
        [bytes(known[row].tolist()).decode() for row in rows.numpy()]
        for rows in (tested.train_inputs, searched.test_inputs, tested.test_inputs)
    ]
    for text, shard in zip(four_texts.texts(), split(tested.train_targets, 4, "contiguous"), strict=True):
        assert all(parts[0][i] in text for i in shard)
    assert len({*parts[0]} & {*parts[1], *parts[2]}) <= 2  # a row of dashes may come again


def test_every_method_had_as_many_tries_and_runs_at_its_best():
    tries, runs = Experiment(RESULTS, "gossip_diloco_rates"), Experiment(RESULTS, "gossip_diloco")
    assert tries.num_missing == runs.num_missing == 0 and len(runs) == 2 * 7 * 3
    assert all(name.endswith("_validation") for name in tries.field("dataset"))
    for model in MODELS:
        assert len({*Counter(row.variant for row in tries.under(model).rows).values()}) == 1
        for row in runs.under(model).rows:
            best = search.best(tries.under(model).select(variant=row.variant)).record
            assert all(row.record.get(name) == best.get(name) for name in ("lr", "nu", "mu", "tau", "epochs"))


@pytest.mark.parametrize("method", [name for name in gossip_diloco_setup.METHODS if name != "DeMo"])
def test_one_slow_link_costs_as_much_as_if_all_were_slow(method):
    """By the clock of workers who wait for those they hear and for nobody else."""
    run = Experiment(RESULTS, "gossip_diloco").of(f"{method}, from scratch")[0].run
    config, slow = from_record(run.config), study.SLOW_LINK
    fast = replace(slow, bandwidth=10 * slow.bandwidth)
    algorithm = config.algorithm(run.meta["extra"]["steps_per_epoch"])
    clock = waiting_clock(algorithm, run.meta["extra"]["parameters"], 0.01, (slow, fast, fast, fast))
    for step in range(int(run.final["step"])):
        clock.now = clock.after(algorithm.step(step))
    assert 0.01 * max(clock.now.ready) == pytest.approx(seconds_on(run, slow)[-1], rel=1e-6)


def test_each_verdict_follows_from_the_log():
    log = pd.read_csv(RESULTS / "experiments" / "gossip_diloco.cpu.csv").query("worker.isna()")
    messages = np.floor(log.modelled_communication_s)
    log["slow"] = 0.01 * (log.step + messages) + (log.modelled_communication_s - messages) * 1e13 / 1.25e6
    rows = paper_tables.table("gossip_diloco", RESULTS).rows.set_index(["claim", "model"])
    claims = {
        "NoLoCo is as good as DiLoCo": ("NoLoCo", "DiLoCo", "step", 0.02),
        "GASLoC is as good as DiLoCo": ("GASLoC", "DiLoCo", "step", 0.02),
        "NoLoCo is ahead of DiLoCo with one slow link": ("NoLoCo", "DiLoCo", "slow", 0),
        "GASLoC is ahead of DiLoCo with one slow link": ("GASLoC", "DiLoCo", "slow", 0),
        "DiLoCo ends below local SGD": ("DiLoCo", "local SGD", "step", 0),
        "DeMo is as good as all-reduce": ("DeMo", "all-reduce", "step", 0.02),
    }
    assert len(rows) == len(claims) * len(MODELS)
    for (claim, model), row in rows.iterrows():
        *names, along, limit = claims[claim]
        gaps = []
        for seed in range(3):
            pair = [log[(log.label == f"{name}, {model}") & (log.seed == seed)] for name in names]
            end = min(run[along].max() for run in pair)
            assert all(run[along].min() <= end for run in pair), "both have been tested by then"
            gaps.append(np.subtract(*(np.interp(end, run[along], run.averaged_loss) for run in pair)))
        mean, half = np.mean(gaps), t.ppf(0.975, 2) * np.std(gaps, ddof=1) / 3**0.5
        assert (row["averaged model"].value.mean, row["averaged model"].value.half_width) == pytest.approx(
            (mean, half), abs=1e-6
        )
        contrary = "not seen at this scale" if mean - half > limit else "open"
        assert row["verdict"] == ("holds" if mean + half < limit else contrary)


@pytest.mark.long
def test_preset_smoke_trains_is_drawn_and_decides_nothing(tmp_path):
    entries = study.configurations("smoke", 0)
    for _, config, _ in entries:
        train_run(RunStore(tmp_path), config, Execution(quiet=True, checkpoint_every=0))
    listed = [(label, 0, config.record()) for label, config, _ in entries]
    write_experiment(tmp_path, "gossip_diloco", "smoke", listed, {label: model for label, _, model in entries})
    table = paper_tables.table("gossip_diloco", tmp_path)
    assert "no conclusion" in table.caption and table.rows["verdict"].tolist() == ["too few seeds"] * 6
    assert {path.suffix for path in draw(tmp_path, tmp_path, only=["gossip_diloco"])} == {".pdf", ".png"}
