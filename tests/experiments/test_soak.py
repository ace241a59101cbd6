"""The soak finds what it should find, trains what it says, and its table is what it counted."""

import json
from pathlib import Path

import pytest

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments.tools.soak import configured, differs, drawn, soak, wrong
from tests.helpers import warm

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def soaked(tmp_path_factory):
    """Two runs, each made once more. With this seed they need only one process, which is quick."""
    folder = tmp_path_factory.mktemp("soak") / "results"
    done = warm.run(["-m", "experiments.tools.soak", "--runs", "2", "--seed", "1", "--results", folder], ROOT)
    assert done.returncode == 0, done.stdout + done.stderr
    return folder


def test_runs_of_every_kind_are_drawn():
    seen = set()
    for number in range(60):
        words, processes = drawn(0, number)
        config = configured(words)
        assert config.seed == number and ("--graph" in words) == config.uses_graph, number
        seen.add((config.method, (processes, "--threads" in words)))
    assert len(seen) > 15 and {kind for _, kind in seen} == {(1, True), (2, True), (2, False)}


def test_what_is_counted_stands_in_the_table(soaked, tmp_path):
    found = json.loads((soaked / "soak.json").read_text())
    assert found["runs"] == found["R = 1"] + found["R = 2"] == 2 and found["starts"] >= 2 and found["compared"] == 2
    assert len(list((soaked / "runs").glob("*.json"))) == 2 and found["wrong"] == {} and found["hangs"] == 0
    (tmp_path / "bench").mkdir()
    with pytest.raises(ConfigError, match="experiments.tools.soak writes such a file"):
        soak(tmp_path)
    (tmp_path / "bench/soak.json").write_text(json.dumps(found | {"wrong": {"lost": 2, "rows": 1}}))
    counts = dict(soak(tmp_path).rows.itertuples(index=False))
    assert counts["runs"] == "2" and counts["records lost, doubled or wrong"] == "3"


def test_every_kind_of_wrong_record_is_found(soaked):
    words, _ = drawn(1, 0)
    config = configured(words)
    store, folder = RunStore(soaked), soaked / "runs"
    stem = store.stem(config.record())
    assert wrong(config, soaked) is None and not differs(config, soaked, soaked / "again")
    left = soaked / "checkpoints" / stem
    left.mkdir(parents=True)
    assert wrong(config, soaked) == "left over"
    left.rmdir()
    twice = folder / f"other-{config.key}.json"
    twice.write_text("{}")
    assert wrong(config, soaked) == "doubled"
    twice.unlink()
    (folder / f"{stem}.csv").rename(folder / "elsewhere")
    assert wrong(config, soaked) == "lost"
    (folder / "elsewhere").rename(folder / f"{stem}.csv")
    assert wrong(config, soaked) is None
