"""What released versions computed in another way, under today's key, is never taken for today's without a word.

``released/COMMIT/corrected``: runs of ``LINE`` with their checkpoints after two of four epochs, made outside a
checkout, so that their records name no commit (those of e85b3fcf name their version).
"""

import shutil
import warnings
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

import aldsgd
from aldsgd import DiLoCo, Settings, Trainer, load
from aldsgd.records.listings import write_list
from aldsgd.records.packed import Log
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.support.choices import STARTS
from aldsgd.workers.models import for_data
from baselines.related.outer_step import OuterStep
from experiments import run
from experiments.running.outdated import FEWER_BYTES, OVERCHARGED, check_current, outdated
from experiments.tools import compare, pack, recount
from tests.helpers.calling import call

RELEASED = Path(__file__).parents[1] / "released"
LINE = (
    "--workers 4 --model logistic --train-images 128 --test-images 32 --batch 8 --lr 0.05 --epochs 4 "
    "--checkpoint-every 2 --seeds 0 --threads 1 --quiet --method"
).split()
LOSSY = "dpsgd --graph ring --virtual --message-loss 0.3".split()


def stored(commit, folder, part):
    shutil.copytree(RELEASED / commit / "corrected" / part, folder / part)
    return folder


@pytest.mark.parametrize(
    "commit, method, complete, cut_off",
    [
        ("c09ce9dd", "sparseloco --tau 10", "not of each block", "'the largest of the model' there"),
        (
            "3b9a5476",
            "diloco --tau 3 --inner qg --graph ring",
            "took the outer step before",
            "outer step 'before the method",
        ),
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
    assert ended.refused and FEWER_BYTES in ended.err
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


SAME_START = "diloco --tau 6 --start same".split()


def without_clocks(stored_run):
    return stored_run.rows.drop(columns=[*CLOCK_COLUMNS])


@pytest.mark.parametrize("part", ["runs", "checkpoints"])
def test_an_overcharged_run_is_not_complete_until_it_is_recounted(tmp_path, part):
    folder, line = stored("e85b3fcf", tmp_path / "old", part), (*LINE, *SAME_START, "--results")
    if part == "checkpoints":  # the run resumes with the bytes that its checkpoint had counted
        assert call(run, *line, folder).code == 0
    [old] = RunStore(folder).runs()
    ended = call(run, *line, folder)
    assert ended.code == 2 and OVERCHARGED in ended.err and "recount" in ended.err
    assert "corrected 1 runs" in call(recount, "--results", folder).out
    assert "no run needs" in call(recount, "--results", folder).out
    assert call(run, *line, folder).code == call(run, *line, tmp_path / "new").code == 0
    [corrected], [new], [kept] = (RunStore(f).runs() for f in (folder, tmp_path / "new", folder / recount.BACKUP))
    assert kept.text == old.text and corrected.final["logical_bytes"] == old.final["logical_bytes"] * 2 / 3
    pd.testing.assert_frame_equal(without_clocks(corrected), without_clocks(new), rtol=1e-4)


@pytest.mark.parametrize("method", ["slowmo --tau 3", "sparseloco --tau 3", "streaming_diloco --tau 8"])
def test_packed_runs_are_recounted_to_what_training_gives(tmp_path, monkeypatch, method):
    line = (*LINE, *method.split(), "--start", "same", "--results")
    with monkeypatch.context() as patch:  # train as 0.5.0 did
        patch.setattr(OuterStep, "same_start", property(lambda self: False, lambda self, value: None))
        assert call(run, *line, tmp_path / "old").code == 0
    [old] = RunStore(tmp_path / "old").runs()
    write_list(tmp_path / "old", "mine", "cpu", [{"label": "mine", "seed": 0, "key": old.key}])
    assert call(pack, "--results", tmp_path / "old").code == 0 and outdated(old) == OVERCHARGED
    assert call(recount, "--results", tmp_path / "old").code == call(run, *line, tmp_path / "new").code == 0
    [corrected], [new] = (RunStore(tmp_path / name).runs() for name in ("old", "new"))
    assert corrected.packed and outdated(corrected) is outdated(new) is None
    pd.testing.assert_frame_equal(without_clocks(corrected), without_clocks(new), rtol=1e-6)


def test_workers_that_start_apart_still_average_z_when_a_method_is_shared():
    data, method = load("digits").subset(64, 16), DiLoCo(4, tau=2)
    build = for_data("logistic", data)
    trainers = [Trainer(method, build, data, Settings(epochs=1, batch=8, start=start)) for start in STARTS]
    finals = dict(zip(STARTS, (trainer.run().final for trainer in trainers), strict=True))
    assert all(final["consensus_distance"] < 1e-10 for final in finals.values())
    assert finals["different"]["logical_bytes"] == 2 * finals["same"]["logical_bytes"] > 0
    assert finals["mean"]["logical_bytes"] == finals["same"]["logical_bytes"]


@pytest.mark.parametrize(
    "config, wrong_in",
    [
        ({"method": "local_sgd", "inner": "decentlam", "merge": True}, {None}),
        ({"method": "local_sgd", "inner": "aldsgd", "core": "decentlam", "merge": True}, {None}),
        ({"method": "local_sgd", "inner": "dpsgd", "merge": True}, set()),
        ({"method": "diloco", "inner": "aldsgd", "core": "qg"}, {None}),
        ({"method": "aldsgd", "core": "qg", "order": "printed"}, {"0.5.0"}),
        ({"method": "aldsgd", "core": "dpsgd", "order": "printed"}, set()),
        ({"method": "diloco", "start": "same", "virtual": True}, {None, "0.5.0"}),
    ],
)
def test_each_corrected_result_is_outdated_in_the_versions_that_had_it_wrong(config, wrong_in):
    [example] = RunStore(RELEASED / "e85b3fcf" / "corrected").runs()

    def recorded_by(version):
        meta = example.meta | {"environment": {"versions": {"aldsgd": version}}}
        return replace(example, config=example.config | {"start": "different"} | config, meta=meta)

    assert {version for version in (None, "0.5.0", aldsgd.__version__) if outdated(recorded_by(version))} == wrong_in


def test_no_recorded_run_with_an_outer_step_is_overcharged():
    log = Log(RELEASED / "ecce4d4a" / "retired" / "experiments" / "gossip_diloco.cpu.jsonl")
    runs = [each for each in map(log.run, log.keys) if each.config["method"] == "diloco"]
    assert len(runs) == 4 and not any(map(outdated, runs))
