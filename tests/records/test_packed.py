"""Packed experiments: logs that a person opens, and the same runs as before to everyone else."""

import errno
import json
import shutil
from pathlib import Path

import pandas as pd
import pytest

from aldsgd.records import packed
from aldsgd.records.listings import load_experiment, names, read_experiment, write_experiment
from aldsgd.records.store import RunStore, key
from aldsgd.records.writer import AlreadyComplete
from aldsgd.support.errors import ConfigError
from experiments.tools import pack
from tests.helpers.calling import call
from tests.helpers.faulty_disk import failing
from tests.helpers.stored_runs import CONFIG, ENVIRONMENT, record, snapshot

pytestmark = pytest.mark.filterwarnings(
    "ignore:.*no longer holds the numbers", "ignore:.*is damaged or gone", "ignore:.*is not read without"
)

ROOT = Path(__file__).parents[2]
OTHER, SHARED, TASK = (CONFIG | {"seed": seed} for seed in (1, 2, 3))


@pytest.fixture
def root(tmp_path, monkeypatch):
    """Two experiments of four runs, one of which both list, and one of which has columns of its own."""
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path / "cache"))
    root = tmp_path / "results"
    store = RunStore(root)
    for config in (CONFIG, OTHER, SHARED):
        record(store, config)
    with store.writer(TASK, ENVIRONMENT, ("r2", "rmse"), virtual=True) as writer:
        writer.append([{"epoch": 1, "step": 7, "worker": 0, "test_r2": 0.5}, {"epoch": 1, "step": 7, "mean_r2": 1 / 3}])
        writer.finish({"note": "its own"})
    first = [('D-PSGD, "own" rate', 0, CONFIG), ("D-PSGD", 1, OTHER), ("D-PSGD", 2, SHARED), ("again", 2, SHARED)]
    write_experiment(root, "first", "cpu", first, {"D-PSGD": "equal, all"})
    write_experiment(root, "second", "mid", [("shared", 2, SHARED), ("task", 3, TASK)])
    return root


def known(root):
    """All that readers get."""
    runs = [(run.key, run.config, run.meta, run.text) for run in RunStore(root).runs()]
    listed = {name: [(label, seed, run.key) for label, seed, run in load_experiment(root, name)]
              for name in ("first", "second")}  # fmt: skip
    return runs, listed, {name: read_experiment(root, name) for name in listed}


def test_packed_runs_come_back_as_they_were(root, tmp_path):
    before, files = known(root), snapshot(root / "runs")
    assert call(pack, "--results", root).code == 0
    assert known(root) == before and not snapshot(root / "runs")
    assert sorted(path.name for path in (root / "experiments").iterdir()) == [
        "first.cpu.csv", "first.cpu.jsonl", "second.mid.csv", "second.mid.jsonl"
    ]  # fmt: skip
    for run in RunStore(root).runs():  # a file of its own, wherever one is asked for
        assert run.csv.read_bytes() == files[run.csv.name]
        assert run.csv.with_suffix(".json").read_bytes() == files[run.csv.with_suffix(".json").name]
    packed = snapshot(root / "experiments")
    assert call(pack, "--results", root).out == "all runs are packed\n" and snapshot(root / "experiments") == packed
    write_experiment(root, "second", "mid", [("shared", 2, SHARED), ("task", 3, TASK)])
    assert snapshot(root / "experiments") == packed


def test_a_log_tells_a_person_what_was_run(root):
    pack.pack(root)
    first, second = (pd.read_csv(root / "experiments" / f"{name}.csv") for name in ("first.cpu", "second.mid"))
    assert [*first][:6] == ["label", "condition", "seed", "epoch", "step", "worker"]
    assert first.groupby("label", sort=False).size().to_dict() == {'D-PSGD, "own" rate': 6, "D-PSGD": 12, "again": 6}
    assert set(first.loc[first["label"] == "D-PSGD", "condition"]) == {"equal, all"}
    last = second[second["worker"].isna()].groupby("label").last()
    assert last.loc["task", "mean_r2"] == 1 / 3 and last.loc["shared", "rounds"] == 6
    lines = [json.loads(line) for name in ("first.cpu", "second.mid")
             for line in (root / "experiments" / f"{name}.jsonl").read_text().splitlines()]  # fmt: skip
    assert [line["key"] for line in lines if "config" in line] == list(map(key, (CONFIG, OTHER, SHARED, TASK)))
    assert [line["record"] for line in lines if "config" not in line] == ["first.cpu", "first.cpu"]


@pytest.mark.filterwarnings("ignore:.*left out:UserWarning")
def test_a_packed_run_is_trained_again_once_its_line_is_gone(root):
    pack.pack(root)
    with pytest.raises(AlreadyComplete, match=rf"first\.cpu\.jsonl .* delete its line, which has {key(OTHER)}"):
        record(RunStore(root), OTHER)
    path = root / "experiments" / "first.cpu.jsonl"
    lines = path.read_text().splitlines(keepends=True)
    path.write_text("".join(line for line in lines if key(OTHER) not in line))
    assert RunStore(root).load(OTHER) is None and len(RunStore(root).runs()) == 3
    record(RunStore(root), OTHER, epochs=3)
    write_experiment(root, "first", "cpu", [("D-PSGD", 1, OTHER), ("D-PSGD", 2, SHARED)])
    pack.pack(root)
    assert len(RunStore(root).load(OTHER).network) == 3
    # What no list has any more is kept.
    assert [path.stem[-12:] for path in (root / "runs").glob("*.csv")] == [key(CONFIG)]
    assert len(RunStore(root).runs()) == 4 and len(load_experiment(root, "first")) == 2


@pytest.mark.parametrize("suffix, old, new", [
    ("jsonl", '"lr": 0.4, "lr_drops"', '"lr": 0.8, "lr_drops"'), ("jsonl", '"config"', '"config'),
    ("jsonl", '"complete": true', '"complete": false'), ("csv", "0.3333333333333333", "0.3333333333333334"),
    ("csv", ',"equal, all",1,2,', ",1,2,"),
])  # fmt: skip
@pytest.mark.filterwarnings("ignore:.*left out:UserWarning")
def test_a_damaged_line_is_no_complete_run_and_the_others_are(root, suffix, old, new):
    pack.pack(root)
    path = root / "experiments" / f"first.cpu.{suffix}"
    lines = path.read_text().split("\n")
    place = next(i for i, line in enumerate(lines) if key(OTHER) in line and old in line)
    lines[place] = lines[place].replace(old, new)
    path.write_text("\n".join(lines))
    store = RunStore(root)
    assert store.load(OTHER) is None and store.find(key(OTHER)) is None
    assert {run.config["seed"] for run in store.runs()} == {0, 2, 3}
    with pytest.raises(ConfigError, match="1 of 4 runs of first are missing"):
        load_experiment(root, "first")
    assert "first.cpu stays as it is: 1 of its runs are missing" in pack.pack(root)
    record(store, OTHER)
    assert len(load_experiment(root, "first")) == 4
    pack.pack(root)
    assert len(load_experiment(root, "first")) == 4 and not snapshot(root / "runs")


EDITED = {
    "line ends and a mark": lambda old: b"\xef\xbb\xbf" + old.replace(b"\n", b"\r\n"),
    "no last line end": bytes.rstrip,
    "blank last lines": lambda old: old + b"\n\n",
}


@pytest.mark.parametrize("packed", [True, False])
@pytest.mark.parametrize("edited", EDITED.values(), ids=EDITED)
def test_what_editors_leave_around_the_lines_changes_no_run(root, packed, edited):
    if packed:
        pack.pack(root)
    before = known(root)
    for path in filter(Path.is_file, root.rglob("*")):
        path.write_bytes(edited(path.read_bytes()))
    assert known(root) == before


@pytest.mark.parametrize("name", ["{} (1)", "{} - Copy", "{}-LAPTOP", "{}.sync-conflict-20261221-101010-ABC", "{}.bak"])
def test_copies_of_sync_clients_and_file_managers_are_no_logs(root, name):
    pack.pack(root)
    before = known(root)
    for suffix in (".csv", ".jsonl"):
        path = root / "experiments" / f"first.cpu{suffix}"
        older = path.read_text().splitlines(keepends=True)[:2]
        path.with_name(name.format("first.cpu") + suffix).write_text("".join(older))
    with pytest.warns(UserWarning, match="is not read: a log is called NAME.PRESET.jsonl"):
        assert known(root) == before
    assert names(root) == ["first", "second"]


def test_where_a_log_was_altered_the_old_one_is_asked_for(root):
    """Also where other runs of the log are whole, and only until it is back."""
    pack.pack(root)
    log = root / "experiments" / "first.cpu.csv"
    old, before = log.read_text(), load_experiment(root, "first")
    log.write_text(old.replace('"D-PSGD, ""own"" rate"', "mine"))
    with pytest.warns(UserWarning, match="no longer holds the numbers"):
        with pytest.raises(
            ConfigError, match="1 of 4 runs of first are .*first.cpu.csv was altered: restore the original"
        ):
            load_experiment(root, "first")
    log.write_text(old)
    assert load_experiment(root, "first") == before and packed.instead(root, "train") == "train"


def test_a_copy_of_a_list_is_said(root):
    path = root / "experiments" / "second.json"
    shutil.copy(path, path.with_name("second (1).json"))
    with pytest.warns(UserWarning, match=r"second \(1\).json is not read: a list of runs is called NAME.json"):
        assert len(RunStore(root).runs()) == 4


@pytest.mark.parametrize(("kept", "lost"), [("csv", "jsonl"), ("jsonl", "csv")])
@pytest.mark.filterwarnings("ignore:.*left out:UserWarning")
def test_half_a_log_is_said(root, kept, lost):
    pack.pack(root)
    (root / "experiments" / f"second.mid.{lost}").unlink()
    with pytest.warns(UserWarning, match=f"second.mid.{kept} is not read without second.mid.{lost}: bring that back"):
        assert len(RunStore(root).runs()) == 3


def test_a_log_that_lacks_the_one_with_its_records_is_said(root, tmp_path):
    pack.pack(root)
    for path in (root / "experiments").glob("first.*"):
        path.unlink()
    with pytest.warns(UserWarning, match="first.cpu.jsonl lacks the records of 1 run in second.mid.csv"):
        assert len(RunStore(root).runs()) == 1


@pytest.mark.parametrize("suffix", [".csv", ".json"])
def test_a_run_that_lost_a_file_is_said(root, suffix):
    lost = RunStore(root).load(OTHER).csv.with_suffix(suffix)
    lost.unlink()
    with pytest.warns(UserWarning, match=f"{lost.stem}.json or its CSV is damaged or gone, and 1 runs are left out"):
        assert len(RunStore(root).runs()) == 3


def test_a_run_whose_files_were_renamed_is_said(root):
    run = RunStore(root).load(OTHER)
    for suffix in (".csv", ".json"):
        run.csv.with_suffix(suffix).rename(run.csv.with_name(f"best{suffix}"))
    with pytest.warns(UserWarning, match="best.json is not read: the names of a run's files end with its key"):
        assert len(RunStore(root).runs()) == 3


@pytest.mark.parametrize("packed", [True, False])
def test_a_later_format_is_refused_by_name(root, packed):
    if packed:
        pack.pack(root)
    path = root / "experiments" / "first.cpu.jsonl" if packed else RunStore(root).load(CONFIG).csv.with_suffix(".json")
    path.write_text(path.read_text().replace('"format": 1', '"format": 2'))
    for read in (RunStore(root).runs, lambda: RunStore(root).load(CONFIG), lambda: load_experiment(root, "first")):
        with pytest.raises(ConfigError, match=rf"{path.name} has format 2, and this version reads up to 1"):
            read()


@pytest.mark.parametrize("packed", [False, True])
def test_runs_of_two_machines_become_one_experiment(tmp_path, packed):
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    for root, configs in ((ours, (CONFIG, OTHER)), (theirs, (OTHER, SHARED))):
        for config in configs:
            record(RunStore(root), config)
        write_experiment(root, "first", "cpu", [("D-PSGD", config["seed"], config) for config in configs])
        assert not packed or pack.pack(root)
    before = snapshot(theirs / "experiments")
    assert call(pack, "--results", ours, "--add", theirs).out.startswith(
        f"1 of the 2 runs in {theirs} are new in {ours}"
    )
    assert [seed for _, seed, _ in load_experiment(ours, "first")] == [CONFIG["seed"], 1, 2]
    assert snapshot(theirs / "experiments") == before

    record(RunStore(theirs), TASK)
    write_experiment(theirs, "first", "cpu", [("D-PSGD", 1, TASK)])
    before = snapshot(ours / "experiments")
    ended = call(pack, "--results", ours, "--add", theirs)
    assert ended.refused and "different runs for 'D-PSGD', seed 1, of first.cpu" in ended.err
    assert call(pack, "--results", ours, "--add", tmp_path / "mistyped").refused
    assert call(pack, "--add", theirs).refused
    assert snapshot(ours / "experiments") == before


def unfinished_folder_and_its_copy(tmp_path, finished=(CONFIG,)):
    """Return a results folder that lists three runs but has only the ``finished`` ones, and a copy of it."""
    ours = tmp_path / "ours"
    for config in finished:
        record(RunStore(ours), config)
    write_experiment(ours, "first", "cpu", [("D-PSGD", config["seed"], config) for config in (CONFIG, OTHER, SHARED)])
    return ours, shutil.copytree(ours, tmp_path / "theirs")


@pytest.mark.parametrize("finished", [(CONFIG,), ()])
def test_a_copy_of_a_folder_with_an_unfinished_experiment_can_be_added_back(tmp_path, finished):
    """Every clone of the repository is such a copy while the committed results list runs that are only planned."""
    ours, theirs = unfinished_folder_and_its_copy(tmp_path, finished)
    record(RunStore(ours), OTHER)
    record(RunStore(theirs), TASK)
    write_experiment(theirs, "second", "cpu", [("D-PSGD", 3, TASK)])
    assert call(pack, "--results", ours, "--add", theirs).out.startswith("1 of the ")
    assert [run.key for *_, run in load_experiment(ours, "second")] == [key(TASK)]
    assert [entry["key"] for entry in read_experiment(ours, "first")["runs"]] == [key(CONFIG), key(OTHER), key(SHARED)]


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("fault", ["altered", "without its JSON file", "listed only there"])
def test_an_unfinished_experiment_does_not_hide_a_damaged_or_lost_run(tmp_path, fault):
    ours, theirs = unfinished_folder_and_its_copy(tmp_path)
    record(RunStore(theirs), OTHER)
    log = RunStore(theirs).load(OTHER).csv
    if fault == "altered":
        log.write_text(log.read_text() + "1\n")
    elif fault == "without its JSON file":
        log.with_suffix(".json").unlink()
    else:
        write_experiment(theirs, "first", "cpu", [("D-PSGD", 3, TASK)])
    before = snapshot(ours / "experiments"), snapshot(ours / "runs")
    ended = call(pack, "--results", ours, "--add", theirs)
    assert ended.refused and "missing or altered" in ended.err
    assert (snapshot(ours / "experiments"), snapshot(ours / "runs")) == before


@pytest.mark.long
@pytest.mark.parametrize("again", [False, True])
def test_whenever_packing_stops_every_run_is_whole(root, tmp_path, again):
    """Whichever access fails, of a first packing, and of one after which another log has the shared run."""
    if again:
        pack.pack(root)
        write_experiment(root, "first", "cpu", [("D-PSGD", 1, OTHER)])
    before, start = known(root), shutil.copytree(root, tmp_path / "start")
    for k in range(1, 100):
        shutil.rmtree(root)
        shutil.copytree(start, root)
        with failing(root, k, errno.ENOSPC) as disk:
            ended = call(pack, "--results", root)
        assert known(root) == before and (ended.refused or ended.code == 0), (k, ended)
        assert call(pack, "--results", root).code == 0
        assert known(root) == before and len(snapshot(root / "runs")) == 2 * again, k
        if not disk.failed:
            break
    assert k > 12


def test_the_committed_logs_are_what_packing_writes():
    """Each as a person can open it, with rows of shared runs as in the log that has them."""
    assert max(path.stat().st_size for path in (ROOT / "results").rglob("*") if path.is_file()) < 12e6
    store = RunStore(ROOT / "results")
    for path in (ROOT / "results" / "experiments").glob("*.jsonl"):
        listed = read_experiment(ROOT / "results", path.stem)["runs"]
        runs = {entry["key"]: store.find(entry["key"]) for entry in listed}
        written = packed.texts(path, listed, runs, {key: run.file for key, run in runs.items()})
        assert all(file.read_bytes() == text.encode() for file, text in written.items()), path


def test_a_log_that_was_altered_is_named_where_its_runs_are_missed(root):
    call(pack, "--results", root)
    log = root / "experiments" / "first.cpu.csv"
    old = log.read_text()
    log.write_text(old.replace("0.5", "0.50"))  # as a spreadsheet writes numbers anew
    with pytest.warns(UserWarning, match="no longer holds"), pytest.raises(ConfigError) as caught:
        load_experiment(root, "first")
    assert str(caught.value).endswith("first.cpu.csv was altered: restore the original file")
    log.write_text(old)
    assert len(load_experiment(root, "first")) == 4
