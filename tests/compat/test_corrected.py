"""What released versions computed in another way, under today's key, is never taken for today's without a word.

``released/COMMIT/corrected``: runs of ``LINE`` with their checkpoints after two of four epochs, made outside a
checkout, so that their records name no commit.
"""

import shutil
import warnings
from pathlib import Path

import pandas as pd
import pytest

from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from experiments import paper_grid, run
from experiments.running.outdated import FEWER_BYTES, check_current, outdated
from experiments.tools import compare, pack
from tests.helpers.calling import call

RELEASED = Path(__file__).parents[1] / "released"
LINE = (
    "--graph ring --workers 4 --model logistic --train-images 128 --test-images 32 --batch 8 --lr 0.05 --epochs 4 "
    "--checkpoint-every 2 --seeds 0 --threads 1 --quiet --method"
).split()
LOSSY = "dpsgd --virtual --message-loss 0.3".split()


def stored(commit, folder, part):
    shutil.copytree(RELEASED / commit / "corrected" / part, folder / part)
    return folder


@pytest.mark.parametrize(
    "commit, method, complete, cut_off",
    [
        ("c09ce9dd", "sparseloco --tau 10", "not of each block", "'the largest of the model' there"),
        ("3b9a5476", "diloco --tau 3 --inner qg", "took the outer step before", "outer step 'before the method"),
    ],
)
def test_a_run_with_other_models_is_neither_counted_nor_gone_on_from(tmp_path, commit, method, complete, cut_off):
    for part, said in (("runs", complete), ("checkpoints", cut_off)):
        folder = stored(commit, tmp_path / part, part)
        before = sorted(folder.glob(f"{part}/**/*"))
        ended = call(run, *LINE, *method.split(), "--results", folder)
        assert ended.code == 2 and said in ended.err and sorted(folder.glob(f"{part}/**/*")) == before
    assert call(run, *LINE, *method.split(), "--results", tmp_path / "new").code == 0
    [new] = RunStore(tmp_path / "new").runs()
    assert outdated(new) is None and RunStore(tmp_path / "runs").find(new.key)
    ended = call(compare, f"then@{tmp_path / 'runs'}:{new.key}", f"now@{tmp_path / 'new'}:{new.key}")
    assert complete in ended.err
    assert complete in call(pack, "--results", tmp_path / "new", "--add", tmp_path / "runs").err


def test_bytes_of_lost_messages_are_named_in_a_complete_run_and_added_to_one_that_goes_on(tmp_path):
    ended = call(run, *LINE, *LOSSY, "--results", stored("c09ce9dd", tmp_path / "complete", "runs"))
    assert ended.code == 0 and FEWER_BYTES in ended.err
    assert call(run, *LINE, *LOSSY, "--results", stored("c09ce9dd", tmp_path, "checkpoints")).code == 0
    [new] = RunStore(tmp_path).runs()
    old, right = (RunStore(RELEASED / commit / "corrected").find(new.key) for commit in ("c09ce9dd", "3b9a5476"))
    assert new.network["seconds_compute"][0] == old.network["seconds_compute"][0]  # it went on
    assert new.final["logical_bytes"] > old.final["logical_bytes"] and outdated(right) is None
    pd.testing.assert_frame_equal(*(each.rows.drop(columns=[*CLOCK_COLUMNS]) for each in (new, right)), rtol=1e-4)


def test_runs_that_are_right_count():
    runs = [*RunStore(RELEASED / "3b9a5476" / "results").runs(), *RunStore(RELEASED / "4e433972" / "results").runs()]
    assert "sparseloco" in {each.config["method"] for each in runs}
    with warnings.catch_warnings(action="error"):
        check_current(runs, refuse=True)


def test_stages_are_named_and_the_command_of_the_third_release_lists_its_runs(tmp_path):
    shown = ("--list", "--results", tmp_path, "--seeds", "0", "1", "2", "--precision", "bf16", "--stages")
    then, same, today = (call(paper_grid, *shown, *stages.split()) for stages in ("2 5", "1 3", "5 2"))
    assert then.out == same.out and then.out.count("53.8 %") == 15 and "write --stages 5 2" in then.err
    assert "38.5 %" in today.out and "53.8 %" not in today.out
    assert "2 is CIFAR-10, 100 % A; 5 is CIFAR-10, 38.5 %" in today.err and "write --stages 3 1" in today.err
