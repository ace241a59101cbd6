"""In any order of training, interruption, damage, restoring, packing and merging, no finished run is lost."""

import errno
import json
import re
import shutil
import tempfile
import time
import warnings
import zipfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import product
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test

from aldsgd.records import sharing
from aldsgd.records.archive import write_archive
from aldsgd.records.keys import key, without_folders
from aldsgd.records.listings import load_experiment, names, read_experiment, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError
from experiments.tools import pack
from tests.helpers.calling import call, files
from tests.helpers.faulty_disk import failing
from tests.helpers.stored_runs import CONFIG, record

#: Experiment -> its methods. The two share the runs of D-PSGD.
METHODS = {"first": ("dpsgd", "matcha"), "second": ("dpsgd",)}
DAMAGE = {
    "spreadsheet": lambda old: re.sub(rb"(\.\d{6})\d+", rb"\1", old),
    "cut": lambda old: old[: len(old) // 2],
    "cut at a line's end": lambda old: b"".join(old.splitlines(keepends=True)[: old.count(b"\n") // 2]),
    "emptied": lambda old: b"",
    "deleted": lambda old: None,
}


def train(root, seed, name="first", **changes):
    """Do what a training command does: record the missing runs, and then list them."""
    entries = [(method, seed, CONFIG | {"method": method, "seed": seed} | changes) for method in METHODS[name]]
    for _, _, config in entries:
        if RunStore(root).load(config) is None:
            record(RunStore(root), config)
    write_experiment(root, name, "cpu", entries)
    return entries


def table(root, name="first"):
    entries = read_experiment(root, name)["runs"]
    runs = RunStore(root).found({entry["key"] for entry in entries})
    return {(entry["label"], entry["seed"]) for entry in entries if entry["key"] in runs}


def seeds(root):
    return sorted({seed for _, seed in table(root)})


def content_of(path):
    return path.read_bytes() if path.exists() else None


def put(path, content):
    if content is None:
        path.unlink()
    else:
        replace_file(path, lambda temporary: temporary.write_bytes(content))


class Folders(RuleBasedStateMachine):
    """Two results folders, and what their user may expect of them."""

    folders = st.sampled_from(["ours", "ours", "theirs"])
    #: The access to the disk that fails; 0 for none.
    failures = st.just(0) | st.integers(0, 30)

    def __init__(self):
        super().__init__()
        self.home = Path(tempfile.mkdtemp())
        self.finished = {"ours": set(), "theirs": set()}
        self.rows = {(folder, name): set() for folder in self.finished for name in METHODS}
        self.damaged = {}  # path -> (original, damaged) content

    @initialize(packed=st.booleans())
    def start(self, packed):
        self.train("ours", "first", 0, 0)
        self.train("ours", "first", 1, 0)
        self.train("theirs", "first", 2, 0)
        if packed:
            self.pack("ours", 0)

    @rule(folder=folders, name=st.sampled_from([*METHODS]), seed=st.integers(0, 3), failure=failures)
    def train(self, folder, name, seed, failure):
        root = self.home / folder
        with warnings.catch_warnings(record=True, action="always") as caught, failing(root, failure, errno.ENOSPC):
            with suppress(ConfigError):
                self.rows[folder, name] |= {(label, seed) for label, seed, _ in train(root, seed, name)}
        self.finished[folder] |= {run.key for run in RunStore(root).runs()}
        # The only rows that may leave a table are those of unreadable runs, and only with a message that says so.
        if any(re.search("is rebuilt|runs are missing", str(warning.message)) for warning in caught):
            readable = {(run.config["method"], run.config["seed"]) for run in RunStore(root).runs()}
            self.rows[folder, name] &= readable

    @rule(folder=folders, failure=failures)
    def pack(self, folder, failure):
        with failing(self.home / folder, failure, errno.ENOSPC), suppress(ConfigError, OSError):
            pack.pack(self.home / folder)

    @rule(archived=st.booleans(), failure=failures)
    def merge(self, archived, failure):
        source, before = self.home / "theirs", files(self.home / "theirs")
        with suppress(ConfigError):
            if archived:
                write_archive(self.home / "theirs", source := self.home / "theirs.zip")
            with failing(self.home / "ours", failure, errno.ENOSPC):
                pack.add(self.home / "ours", source)
            self.finished["ours"] |= {run.key for run in RunStore(self.home / "theirs").runs()}
            for name in METHODS:
                with suppress(ConfigError):
                    self.rows["ours", name] |= table(self.home / "theirs", name)
        assert files(self.home / "theirs") == before

    @rule(folder=folders, place=st.integers(0, 40), kind=st.sampled_from([*DAMAGE]))
    def damage(self, folder, place, kind):
        paths = sorted((self.home / folder).glob("[er]*s/[!.]*[vnl]"))
        path = paths[place % len(paths)] if paths else None
        is_list = path and path.parent.name == "experiments" and path.suffix == ".json"
        # Deleting a list, or both halves of a log, is how a user removes an experiment.
        removes = kind == "deleted" and path and (is_list or len([*path.parent.glob(f"{path.stem}.*[vnl]")]) == 1)
        if path and not removes and path not in self.damaged:
            self.damaged[path] = path.read_bytes(), DAMAGE[kind](path.read_bytes())
            put(path, self.damaged[path][1])

    @rule()
    def restore(self):
        for path, (original, damaged) in self.damaged.items():
            if content_of(path) == damaged:
                put(path, original)
        self.damaged.clear()
        for folder, keys in self.finished.items():
            assert keys <= {run.key for run in RunStore(self.home / folder).runs()}
        for (folder, name), rows in self.rows.items():
            assert not rows or rows <= table(self.home / folder, name)

    @invariant()
    def what_is_left_out_is_reported(self):
        for (folder, name), rows in self.rows.items():
            with warnings.catch_warnings(record=True, action="always") as caught, suppress(ConfigError):
                assert not rows or rows <= table(self.home / folder, name) or caught or self.reported(folder)

    def reported(self, folder):
        """Whether a new process would warn; this one has warned when it first read the files."""
        copy = shutil.copytree(self.home / folder, Path(tempfile.mkdtemp(dir=self.home), folder))
        with warnings.catch_warnings(record=True, action="always") as caught:
            RunStore(copy).runs()
        return bool(caught)

    def teardown(self):
        try:
            self.restore()
        finally:
            shutil.rmtree(self.home)


@pytest.mark.long
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_in_any_order_no_run_is_lost(monkeypatch):
    monkeypatch.setattr("os.fsync", lambda file: None)
    chosen = settings(max_examples=30, stateful_step_count=14, deadline=None, suppress_health_check=list(HealthCheck))
    run_state_machine_as_test(Folders, settings=chosen)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    ("kind", "suffixes"),
    [("spreadsheet", "csv"), *product([*DAMAGE][1:], ["csv", "jsonl", "csv jsonl"])],
)
def test_a_damaged_log_survives_training_and_packing(tmp_path, kind, suffixes):
    damage, suffixes = DAMAGE[kind], suffixes.split()
    train(tmp_path, 7), train(tmp_path, 8), pack.pack(tmp_path)
    originals = {path: path.read_bytes() for path in (tmp_path / "experiments" / f"first.cpu.{s}" for s in suffixes)}
    for path, original in originals.items():
        put(path, damage(original))
    train(tmp_path, 9)
    if any(tmp_path.glob("experiments/first.cpu.*[vl]")):  # otherwise nothing shows that there was a log
        pack.pack(tmp_path)
    for path, original in originals.items():
        assert content_of(path) == damage(original)
        put(path, original)
    assert seeds(tmp_path) == [7, 8, 9]
    pack.pack(tmp_path)
    assert seeds(tmp_path) == [7, 8, 9] and not files(tmp_path / "runs")


def test_lost_lines_of_a_log_are_reported(tmp_path):
    train(tmp_path, 7), train(tmp_path, 8), pack.pack(tmp_path)
    path = tmp_path / "experiments" / "first.cpu.jsonl"
    put(path, DAMAGE["cut at a line's end"](path.read_bytes()))
    for read in (seeds, lambda root: RunStore(root).runs()):
        with pytest.warns(UserWarning, match="lacks the records of 2 runs"):
            read(tmp_path)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("packed", [False, True])
def test_retraining_keeps_a_copy_of_the_altered_numbers(tmp_path, packed):
    train(tmp_path, 7)
    if packed:
        pack.pack(tmp_path)
    path = min(tmp_path.glob("*/*.csv"))
    put(path, altered := DAMAGE["spreadsheet"](path.read_bytes()))
    train(tmp_path, 7), pack.pack(tmp_path)
    assert len(table(tmp_path)) == 2 and altered in files(tmp_path / "replaced").values()


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_damaged_run_with_other_settings_does_not_return_to_the_table(tmp_path):
    train(tmp_path, 7, lr=0.1)
    originals = {path: path.read_bytes() for path in tmp_path.glob("runs/*.csv")}
    for path in originals:
        put(path, b"")
    train(tmp_path, 9)
    for path, original in originals.items():
        put(path, original)
    assert seeds(tmp_path) == [9]


@pytest.mark.parametrize("length", [0, 20, 200])
def test_a_damaged_list_is_rebuilt_with_all_its_seeds(tmp_path, length):
    train(tmp_path, 7), train(tmp_path, 8)
    record(RunStore(tmp_path), CONFIG | {"seed": 3, "lr": 0.1})
    path = tmp_path / "experiments" / "first.json"
    put(path, path.read_bytes()[:length])
    for read in (table, names):
        with pytest.raises(ConfigError, match="damaged"):
            read(tmp_path)
    with pytest.warns(UserWarning, match="rebuilt"):
        train(tmp_path, 9)
    assert seeds(tmp_path) == [7, 8, 9]


def test_training_waits_for_a_packing_that_takes_longer_than_a_stale_lock(tmp_path, monkeypatch):
    train(tmp_path, 7)
    monkeypatch.setattr(sharing, "STALE_SECONDS", 0.2)
    with ThreadPoolExecutor(1) as pool:
        write, jobs = pack.write, []

        def slow_write(texts):
            jobs.append(pool.submit(train, tmp_path, 9))
            time.sleep(0.5)
            write(texts)

        monkeypatch.setattr(pack, "write", slow_write)
        pack.pack(tmp_path)
        jobs[0].result()
    assert seeds(tmp_path) == [7, 9]


def test_single_runs_are_archived_and_added_to_a_new_folder(tmp_path):
    run = record(RunStore(tmp_path / "there"))
    assert call(pack, "--results", tmp_path / "there", "--archive", tmp_path / "runs.zip").code == 0
    assert call(pack, "--results", tmp_path / "here", "--add", tmp_path / "runs.zip").code == 0
    assert run.is_same(RunStore(tmp_path / "here").load(CONFIG))


def test_an_archive_of_old_records_holds_no_absolute_path(tmp_path):
    paths = {
        "dataset": "table:/home/private/sales.csv,sold/day",
        "graph": r"file:C:\private\g.txt",
        "init": "/private/m.pt",
    }
    (*_, config), _ = train(tmp_path / "there", 0, **paths, data_content="1" * 16)
    pack.pack(tmp_path / "there")
    write_archive(tmp_path / "there", tmp_path / "runs.zip")
    with zipfile.ZipFile(tmp_path / "runs.zip") as archive:
        assert not any(b"private" in name.encode() + archive.read(name) for name in archive.namelist())
    pack.add(tmp_path / "here", tmp_path / "runs.zip")
    (*_, run), _ = load_experiment(tmp_path / "here", "first")
    assert [run.config[field] for field in paths] == ["table:sales.csv,sold/day", "file:g.txt", "m.pt"]
    assert run.text == RunStore(tmp_path / "there").find(key(config)).text
    assert without_folders({"dataset": "folder:/a/pets/", "graph": "file:a/g"}) == {
        "dataset": "folder:pets/",
        "graph": "file:a/g",
    }


@pytest.mark.parametrize("pattern", ["runs/*.csv", "runs/*.json", "experiments/*.json", "*/*.cpu.csv", "*/*.jsonl"])
def test_a_git_lfs_pointer_is_named(tmp_path, pattern):
    train(tmp_path, 0)
    if pattern.startswith("*"):
        pack.pack(tmp_path)
    put(min(tmp_path.glob(pattern)), b"version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n")
    for action in (table, pack.pack, lambda root: train(root, 0)):
        with pytest.raises(ConfigError, match="git lfs pull"):
            action(tmp_path)


@pytest.mark.filterwarnings("error")
def test_stray_files_are_neither_read_nor_removed(tmp_path):
    train(tmp_path, 0), pack.pack(tmp_path), train(tmp_path, 1)
    strays = [path.with_name(prefix + path.name) for path in tmp_path.glob("*/*") for prefix in ("._", "~$")]
    for path in strays:
        path.write_text(json.dumps("stray"))
    pack.pack(tmp_path)
    assert seeds(tmp_path) == [0, 1] and len(RunStore(tmp_path).runs()) == 4 and all(map(Path.exists, strays))
