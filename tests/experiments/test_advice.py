"""Messages that must name the real cause, and what to do about it."""

import errno
import zipfile
from pathlib import Path

import pytest
from torch import nn

from aldsgd import DPSGD, ConfigError, Data, Settings, Trainer, load
from aldsgd.graphs import ring
from aldsgd.records.archive import as_folder
from aldsgd.records.store import RunStore
from experiments import run
from experiments.running.configuration import RunConfig
from tests.helpers.calling import call


def test_a_comment_that_may_be_the_header_is_an_error(tmp_path):
    rows = "".join(f"{i / 7:.3f},{i % 3}\n" for i in range(60))
    (tmp_path / "table.csv").write_text(f"# Three groups, made by hand\n{rows}")
    with pytest.raises(ValueError, match="--no-header"):
        load(f"table:{tmp_path / 'table.csv'}")


def test_a_full_disk_is_not_blamed_on_the_archive(tmp_path, monkeypatch):
    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    with zipfile.ZipFile(tmp_path / "runs.zip", "w") as archive:
        archive.writestr("runs/run.csv", "epoch")
    monkeypatch.setattr(Path, "write_bytes", full)
    with pytest.raises(ConfigError, match="cannot be written.*TMPDIR"), as_folder(tmp_path / "runs.zip"):
        pass


def test_a_checkpoint_of_the_data_in_another_order_names_file_order(tmp_path):
    digits = load("digits").subset(40, 20)

    def train(order):
        data = Data.from_arrays(
            order(digits.train_inputs), order(digits.train_targets), digits.test_inputs, digits.test_targets
        )
        trainer = Trainer(
            DPSGD(ring(3)), lambda: nn.Sequential(nn.Flatten(), nn.Linear(64, 10)), data, Settings(epochs=2)
        )
        trainer.run(checkpoints=tmp_path, checkpoint_every=1)

    train(lambda rows: rows)
    with pytest.raises(ConfigError, match="file_order=True.*otherwise remove"):
        train(lambda rows: rows.flip(0))


@pytest.mark.long
def test_with_jobs_a_run_of_another_command_is_left_to_it(tmp_path):
    store = RunStore(tmp_path)
    with store.writer(RunConfig(method="dpsgd", epochs=1).record(), {}):
        ended = call(run, *"--method dpsgd --epochs 1 --seeds 0 1 --jobs 2 --results".split(), tmp_path)
    assert ended.code == 3 and "1 run is still being trained" in ended.out and "FAILED" not in ended.out
    assert [each.config["seed"] for each in store.runs()] == [1]
