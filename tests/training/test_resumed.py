"""What was stopped or killed goes on to the rows of a whole run, also between processes."""

import numpy as np
import pytest

from aldsgd.data.datasets import load
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.training.resuming.checkpoint import Snapshot
from aldsgd.training.trainer import Trainer
from experiments.running.one_run import train_run
from experiments.running.options import Execution
from tests.helpers import launched, warm
from tests.helpers.crashing import crash
from tests.helpers.killed_run import RUN, RUNS
from tests.helpers.resumed_runs import ROOT, rows_of, without_clocks

pytestmark = pytest.mark.long


#: Of every run: a checkpoint every two epochs.
OPTIONS = ["--checkpoint-every", "2", "--timeout", "100"]


def torchrun(size, results, kill="-1:-1", restarts=0):
    """tests/helpers/killed_run.py under torchrun."""
    options = ["--standalone", "--nproc_per_node", size, "--max-restarts", restarts]
    script = ["-m", "tests.helpers.killed_run", "--results", results, *OPTIONS]
    return warm.run(["-m", "torch.distributed.run", *options, *script], ROOT, ALDSGD_KILL=kill)


def forked(results, kill="-1:-1", run="aldsgd"):
    """The same on two processes that start at once."""
    script = f"""
import sys
from experiments.running.command import command
from tests.helpers.killed_run import main

sys.argv += ["--results", ".", *{OPTIONS}]
command(main)
"""
    return launched.launch(results, script, 2, ALDSGD_KILL=kill, ALDSGD_RUN=run)


@pytest.fixture(scope="module")
def unhit(tmp_path_factory):
    """A run on two processes to which nothing happened."""
    results = tmp_path_factory.mktemp("unhit")
    done = forked(results)
    assert done.returncode == 0 and done.stdout.count("done") == 1, done.stderr
    return rows_of(results)


def test_every_0_epochs_there_is_no_checkpoint_and_none_is_read(tmp_path):
    config = RUNS["lsgd"].but(epochs=3)
    data = load("digits").subset(1280, 100)

    def trainer():
        return Trainer(config.algorithm(10), config.build(data), data, config.settings())

    expected = without_clocks(trainer().run(checkpoints=tmp_path / "none", checkpoint_every=0).rows)
    assert not (tmp_path / "none").exists()
    crash(trainer(), tmp_path / "run", 2)
    again, trained = trainer(), []
    again.train_epoch = lambda e, *rest, train=again.train_epoch: (trained.append(e), train(e, *rest))[1]
    assert without_clocks(again.run(checkpoints=tmp_path / "run", checkpoint_every=0).rows) == expected
    assert trained == [0, 1, 2]
    for given in (dict(checkpoint_every=-1), dict(checkpoint_every=1.5)):
        with pytest.raises(ConfigError, match="checkpoint_every"):
            trainer().run(checkpoints=tmp_path / "run", **given)
    for given in ({}, dict(checkpoints=tmp_path / "run", checkpoint_every=0)):
        with pytest.raises(ConfigError, match="a deadline needs checkpoints"):
            trainer().run(deadline=1e12, **given)


def test_kill_9_and_torchrun_restarts_to_the_same_rows_bit_for_bit(tmp_path, unhit):
    # 10 steps an epoch: step 47 is in the fifth of six epochs, the newest checkpoint is that of the fourth.
    done = torchrun(2, tmp_path, kill="1:47", restarts=1)
    assert done.returncode == 0, done.stderr
    assert rows_of(tmp_path) == unhit
    assert not (tmp_path / "checkpoints").exists()
    assert list((tmp_path / "runs").glob("*.part")) == []


def test_a_killed_run_goes_on_with_another_number_of_processes(tmp_path, unhit):
    assert forked(tmp_path, kill="0:47").returncode != 0
    store, record = RunStore(tmp_path), RUN.record()
    assert store.load(record) is None
    # What was recorded is kept.
    part = (store.folder / f"{store.stem(record)}.csv.part").read_text().splitlines()
    assert len(part) == 1 + 4 * 9 and part[-1].startswith("4,40,,")
    (checkpoints,) = (tmp_path / "checkpoints").iterdir()
    assert Snapshot(checkpoints / "epoch-000004").state["step"] == 40
    run = train_run(store, RUN, Execution(results=str(tmp_path), quiet=True))
    assert run.meta["extra"]["processes"] == 1 and run.meta["extra"]["wire_bytes"] > 0
    assert_alike(rows_of(tmp_path), unhit)
    assert not (tmp_path / "checkpoints").exists()


def assert_alike(rows, others):
    """The same rows but for rounding."""
    for found, expected in zip(rows, others, strict=True):
        for name in expected:
            ours, theirs = (float(row[name] or np.nan) for row in (found, expected))
            np.testing.assert_allclose(ours, theirs, rtol=1e-9, err_msg=name)


@pytest.mark.parametrize("run", ["lsgd", "choco"])
def test_kill_9_amid_what_methods_remember(tmp_path, run):
    """Snapshots of leaders and workers that wait; estimates, and random draws that go on."""
    assert forked(tmp_path / "killed", kill="1:47", run=run).returncode != 0
    done = forked(tmp_path / "killed", run=run)
    assert done.returncode == 0, done.stderr
    alone = RunStore(tmp_path / "alone")
    train_run(alone, RUNS[run], Execution(results=str(tmp_path / "alone"), quiet=True))
    assert_alike(rows_of(tmp_path / "killed"), rows_of(tmp_path / "alone"))
