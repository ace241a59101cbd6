"""What is left of published gains with better tuned baselines: worked out again from the CSV, over every draw."""

import json
from itertools import combinations
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from experiments.studies.common import gains, tuning_debt_table
from experiments.studies.common.claimed import CLAIMS, CONDITIONS, looks
from experiments.study.listed import listed_results
from tests.helpers.pretended_runs import record

ROOT = Path(__file__).parents[2]
CHECKED = ("AL-DSGD, three graphs", "QG-DSGDm", "AD-PSGD")


@pytest.fixture(scope="module")
def recorded() -> pd.DataFrame:
    """Each run of the searches: label, condition, seed, learning rate, and the two accuracies at the end."""
    log = ROOT / "results" / "experiments" / "referee.cpu.csv"
    rows = pd.read_csv(
        log, usecols=["label", "condition", "seed", "epoch", "worker", "mean_accuracy", "averaged_accuracy"]
    )
    rows = rows[rows["worker"].isna() & rows["condition"].str.contains("search of")]
    ends = rows.sort_values("epoch").groupby(["label", "seed"], as_index=False).last()
    lines = [json.loads(line) for line in log.with_suffix(".jsonl").read_text(encoding="utf-8").splitlines()]
    return ends.assign(
        lr=ends["label"].map({line["label"]: line["config"]["lr"] for line in lines if "config" in line})
    )


def by_hand(runs: pd.DataFrame, label: str, condition: str) -> pd.DataFrame:
    """Accuracy of each configuration (rows) with each seed (columns), and its rate."""
    own = runs[runs["condition"] == f"{condition}, search of {label}"]
    found = own.pivot(index="label", columns="seed", values=f"{CONDITIONS[condition].tested}_accuracy")
    return found.assign(lr=own.groupby("label")["lr"].first())


def best_of(found: pd.DataFrame, tried: int) -> float:
    """The median over every draw of so many configurations, of the mean over the seed that judges."""
    values = found.drop(columns="lr").to_numpy()
    others = [np.delete(values, seed, axis=1).mean(axis=1) for seed in range(values.shape[1])]

    def judged(draw: tuple[int, ...]) -> float:
        return np.mean([values[max(draw, key=own.__getitem__), seed] for seed, own in enumerate(others)])

    return float(np.median([judged(draw) for draw in combinations(range(len(values)), tried)]))


@pytest.mark.long
@pytest.mark.parametrize("method", CHECKED)
def test_every_draw_gives_the_same_curve(recorded, method):
    claim = next(one for one in CLAIMS if one.method == method)
    ours, theirs = (by_hand(recorded, label, claim.condition) for label in (claim.method, claim.baseline))
    best = theirs.loc[theirs.drop(columns="lr").mean(axis=1).idxmax(), "lr"]
    theirs = theirs[(theirs["lr"] <= 4.001 * best) & (theirs["lr"] >= best / 4.001)]
    found = tuning_debt_table.gains(looks(ROOT / "results", "referee")[0], claim)
    assert len(found) == len(theirs)
    for tried in (1, 2, 3, len(theirs)):
        assert found[tried - 1] == pytest.approx(best_of(ours, len(ours)) - best_of(theirs, tried)), tried


def test_more_configurations_never_make_the_median_choice_worse_on_the_seeds_that_choose():
    found = np.random.default_rng(3).random((6, 1)).repeat(3, axis=1)  # the same with every seed
    drawn = tuning_debt_table.drawn(found)
    assert drawn == sorted(drawn) and drawn[0] == pytest.approx(np.median(found[:, 0]))
    assert drawn[-1] == tuning_debt_table.best(found) == pytest.approx(found.max())


def test_without_a_search_nothing_is_said(tmp_path):
    assert tuning_debt_table.table(tmp_path).text[1:] == [["not measured"]]


def test_a_search_with_one_seed_cannot_both_choose_and_judge(tmp_path):
    for seeds in ((100,), (100, 101, 102)):
        config = {"dataset": "digits", "method": "dpsgd", "epochs": 2}
        entries = [
            (f"equal workers, search of {label}, lr {lr}, k {k}", one, config | dict(lr=lr, k=k, seed=one, own=label))
            for label in ("Mine", "D-PSGD") for lr, k in ((0.1, 1), (0.2, 4)) for one in seeds
        ]  # fmt: skip
        judged = [(f"{label}, equal workers", 30, config | {"seed": 30, "own": label}) for label in ("Mine", "D-PSGD")]
        names = {label: label.partition(", lr")[0] for label, *_ in entries}
        names |= {label: "equal workers" for label, *_ in judged}
        for _, _, one in entries + judged:
            if RunStore(tmp_path).load(one) is None:
                record(tmp_path, one, 0.7 + 0.1 * (one["own"] == "Mine"), np.random.default_rng(1))
        write_experiment(tmp_path, "referee", "cpu", entries + judged, names)
        table = tuning_debt_table.table(tmp_path)
        assert ("several seeds" in table.caption) == (len(seeds) == 1) and len(table.rows) == len(seeds)
    assert table.rows["all tried"][0].value == pytest.approx(10, abs=1)
    referee = gains.table(
        listed_results(tmp_path, "referee")
    )  # by who has not searched, and knows the method from its runs alone
    assert "configurations (2, on validation images)" in referee.caption
    assert referee.rows["configurations"][0].count("(lr and k at the edge)") == 2
