"""The log of an experiment: its file, its guards, and the arithmetic that tables and figures share."""

import io
import math
import warnings

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from aldsgd import ConfigError
from aldsgd.logs import (
    curves,
    describe_diverged,
    describe_missing,
    drop_epochs,
    final_values,
    mark_borrowed,
    over_seeds,
    over_workers,
    paired_gains,
    read_log,
    t_interval,
)
from aldsgd.records.store import RunStore
from aldsgd.tables.run_log import make_log, to_csv
from experiments.settings import MID

CONFIG = MID.but(workers=2, graph="line", epochs=3, method="dpsgd")


def record(root, lr, seed, accuracies, *, losses=(1.0, 1.0, 1.0), diverged=None):
    """Record three epochs of ten steps, in which the two workers rise to these accuracies."""
    config, store = CONFIG.but(lr=lr, seed=seed).record(), RunStore(root)
    with store.writer(config, {}) as writer:
        for epoch, loss in enumerate(losses, 1):
            now, place = [accuracy * epoch / 3 for accuracy in accuracies], {"epoch": epoch, "step": 10 * epoch}
            workers = [place | {"worker": i, "test_accuracy": value, "train_loss": loss} for i, value in enumerate(now)]
            network = {"worst_accuracy": min(now), "mean_accuracy": sum(now) / 2, "best_accuracy": max(now)}
            writer.append([*workers, place | network | {"averaged_accuracy": 0.5, "logical_bytes": 10**12 * epoch}])
        writer.finish({"diverged": diverged})
    return store.load(config)


def two_methods(root, name="ours", **of_last):
    ours = {"method": name, "baseline": "D-PSGD"}
    entries = [({"method": "D-PSGD"}, record(root, 0.1, seed, [0.6, 0.7 + seed / 100])) for seed in range(3)]
    entries += [(ours, record(root, 0.2, seed, [0.9, 0.62 + seed**2 / 100])) for seed in range(2)]
    return make_log([*entries, (ours, record(root, 0.2, 2, [0.9, 0.66], **of_last)), (ours, None)], preset="mid")


@pytest.fixture
def log(tmp_path):
    return two_methods(tmp_path)


def gains_of(log):
    return over_seeds(paired_gains(final_values(log), ["worst"]), "worst").iloc[0]


def test_gains_are_paired_by_seed_and_have_students_interval(log):
    low, high = stats.ttest_rel([0.62, 0.63, 0.66], [0.6] * 3).confidence_interval()
    gain = gains_of(log.sample(frac=1, random_state=0))
    assert (gain["method"], gain["seeds"], gain["diverged"]) == ("ours", 3, 0)
    assert (gain["mean"], gain["half_width"]) == pytest.approx(((low + high) / 2, (high - low) / 2))
    assert gains_of(log[(log.method == "ours") | (log.seed != 2)])[["seeds", "mean"]].tolist() == pytest.approx(
        [2, 0.025]
    )
    assert t_interval([0.1] * 3)[1] == 0 and math.isnan(t_interval([0.1])[1])


def test_a_log_says_what_was_planned_and_evaluated(log):
    assert describe_missing(log) == "Incomplete: 1 of 7 planned runs is missing." and describe_diverged(log) == ""
    assert set(curves(log).epoch) == {1, 2} and set(curves(log).test_images) == {2000}
    assert drop_epochs(log) == [10, 15] and set(log.logical_bytes) == {10**12, 2 * 10**12, 3 * 10**12}


@pytest.mark.parametrize("how", [{"losses": (1.0, math.nan, 1.0)}, {"losses": (1.0, 2e4, 2.3), "diverged": 10}])
def test_a_diverged_seed_is_never_skipped(tmp_path, how):
    log = two_methods(tmp_path, **how)
    own = over_workers(log).query("method == 'ours' and seed == 2")
    assert own.diverged.tolist() == [False, True, True] and own["mean"].notna().tolist() == [True, False, False]
    for summary in (gains_of(log), over_seeds(final_values(log), "worst").iloc[1]):
        assert math.isnan(summary["mean"]) and (summary["seeds"], summary["diverged"]) == (3, 1)
    assert describe_diverged(log).endswith("ours (1 of 3).")


def test_a_worker_without_a_step_has_not_diverged(tmp_path):
    assert not two_methods(tmp_path, losses=(1.0, None, 1.0)).diverged.any()


def test_borrowed_runs_are_marked_wherever_their_method_is_named(log):
    marked = mark_borrowed(log.assign(borrowed=log.method == "D-PSGD"))
    assert set(marked.method) == {"D-PSGD (project's runs)", "ours"} and gains_of(marked)["seeds"] == 3


@pytest.mark.parametrize("name", ["ours", "None", '=1+1, "β"', "'quoted", "007"])
def test_the_file_gives_the_same_log(tmp_path, name):
    log = two_methods(tmp_path, name, losses=(1.0, math.inf, math.nan))
    (tmp_path / "log.csv").write_text(to_csv(log), encoding="utf-8")
    pd.testing.assert_frame_equal(read_log(tmp_path / "log.csv"), log, check_exact=True)
    assert not pd.read_csv(tmp_path / "log.csv", dtype=str).method.str.startswith("=", na=False).any()


def saved(log, tmp_path, change=lambda cells: cells, **options):
    """Save the cells of a log again, as a spreadsheet would."""
    cells = pd.read_csv(io.StringIO(to_csv(log)), dtype=str, keep_default_na=False)
    change(cells).to_csv(tmp_path / "saved.csv", index=False, **options)
    return tmp_path / "saved.csv"


@pytest.mark.parametrize(
    ("change", "options"),
    [
        (lambda cells: cells, {"encoding": "utf-8-sig", "lineterminator": "\r\n", "quoting": 1}),
        (lambda cells: cells.sort_values("test_accuracy").iloc[:, ::-1], {}),
        (lambda cells: pd.concat([cells, cells.head(2).map(lambda _: "")]).assign(note=""), {}),
    ],
)
def test_harmless_changes_give_the_same_log(log, tmp_path, change, options):
    pd.testing.assert_frame_equal(read_log(saved(log, tmp_path, change, **options)), log)


@pytest.mark.parametrize(
    ("change", "options", "cause"),
    [
        (lambda cells: cells, {"sep": ";"}, "semicolons"),
        (lambda cells: cells, {"encoding": "utf-16"}, "UTF-8"),
        (lambda cells: cells.drop(columns="seed"), {}, "lacks seed"),
        (lambda cells: cells.head(0), {}, "no rows"),
        (lambda cells: cells.drop(index=20), {}, "of ours, seed 0, were deleted"),
        (lambda cells: cells[cells.epoch != "3"], {}, "of D-PSGD, seed 0, were deleted"),
        (lambda cells: cells.assign(test_accuracy=""), {}, "were deleted"),
        (lambda cells: pd.concat([cells, cells.tail(1)]), {}, "a row twice"),
        (lambda cells: cells.assign(logical_bytes="1.23E+12"), {}, "logical_bytes has '1.23E"),
        (lambda cells: cells.assign(test_accuracy="60%"), {}, "test_accuracy has '60%'"),
        (lambda cells: cells.assign(test_accuracy="60"), {}, "above 1"),
        (lambda cells: cells.assign(test_accuracy=cells.test_accuracy.astype(float).round(1)), {}, "rounded or edited"),
    ],
)
def test_damage_is_named(log, tmp_path, change, options, cause):
    with pytest.raises(ConfigError, match=cause) as raised:
        read_log(saved(log, tmp_path, change, **options))
    assert "\n" not in str(raised.value)


def test_deleted_runs_count_as_missing(log, tmp_path):
    with pytest.warns(UserWarning, match="2 of the 6 runs were deleted"):
        fewer = read_log(saved(log, tmp_path, lambda cells: cells[cells.seed != "1"]))
    assert describe_missing(fewer) == "Incomplete: 3 of 7 planned runs are missing."


def test_keys_that_a_spreadsheet_took_for_numbers_do_not_merge_runs(log, tmp_path):
    with warnings.catch_warnings(action="ignore"):
        read = read_log(saved(log, tmp_path, lambda cells: cells.assign(key="1.2E+11")))
    assert np.array_equal(final_values(read).worst, final_values(log).worst)
