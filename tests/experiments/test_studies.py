"""A user's study is one file in experiments/, and needs no entry in the registry."""

from pathlib import Path

import pytest

import experiments
import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support import commands, console
from experiments.all import experiments as trained
from experiments.report.discovery import studies
from tests.experiments.test_tables import network_row
from tests.test_readme import listing

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture
def larger(tmp_path, monkeypatch):
    """A checkout with the study that docs/custom_methods.md shows, and no other change."""
    (tmp_path / "experiments").mkdir()
    for path in (ROOT / "experiments").iterdir():
        (tmp_path / "experiments" / path.name).symlink_to(path)
    for name in ("paper_tables.py", "figures"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "experiments" / "larger.py").write_text(listing("study"), encoding="utf-8")
    monkeypatch.setattr(commands, "folder", lambda: tmp_path)
    monkeypatch.setattr(experiments, "__path__", [*experiments.__path__, str(tmp_path / "experiments")])
    for found in (commands.registry, studies):
        found.cache_clear()
    yield studies()["larger"]
    for found in (commands.registry, studies):
        found.cache_clear()


def test_a_new_study_needs_one_file(larger, tmp_path):
    assert trained()["larger"] is larger
    assert "  larger                is a larger one better?" in console.listed()
    store, entries = RunStore(tmp_path), []
    for seed in (0, 1):
        for label, config in larger.configurations("smoke", seed):
            with store.writer(config.record(), {}, ("accuracy",)) as writer:
                workers = [{"epoch": 1, "step": 9, "worker": i, "test_loss": 0.5} for i in range(2)]
                accuracy = config.lr + 0.01 * seed
                writer.append([*workers, {"epoch": 1, "step": 9, **network_row(accuracy, accuracy, accuracy, 0.0, 1)}])
                writer.finish()
            entries.append((label, seed, config.record()))
    write_experiment(tmp_path, "larger", "smoke", entries)
    head, *rows = paper_tables.table("larger", tmp_path).text
    assert head == ["configuration", "seeds", "worst worker", "mean worker", "averaged model", "mean, minus at 0.1"]
    assert [row[:2] for row in rows] == [["lr 0.1", "2"], ["lr 0.2", "2"]]
    assert rows[0][-1] == "" and rows[1][-1].startswith("+10.00 ± 0.00")
