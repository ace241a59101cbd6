"""Results that several jobs, users or machines add to: seeds add up, but never across different data or settings."""

import fcntl
import zipfile
from concurrent.futures import ThreadPoolExecutor

import pytest

from aldsgd.records import sharing
from aldsgd.records.archive import write_archive
from aldsgd.records.listings import check_experiment, lists, load_experiment, names, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.records.writer import Busy
from aldsgd.support.errors import ConfigError
from experiments.report.comparison import compared
from experiments.report.selections import log_of, rows_of
from experiments.study.log import listed_log
from experiments.tools.pack import add, pack
from tests.helpers.permissions import as_ordinary_user
from tests.helpers.shared_results import finish
from tests.helpers.stored_runs import CONFIG, record

METHODS = {"D-PSGD": "dpsgd", "MATCHA": "matcha"}


def job(root, seed, data="a" * 16, extra=None, **changes):
    """Do what a job with one seed does: record its runs, then list them."""
    entries = [(label, seed, CONFIG | {"method": method, "seed": seed} | changes) for label, method in METHODS.items()]
    for _, _, config in entries:
        finish(root, config, data, **(extra or {}))
    return write_experiment(root, "quickstart", "cpu", entries)


def seeds(root):
    return [seed for label, seed, _ in load_experiment(root, "quickstart") if label == "D-PSGD"]


def contents(root):
    return {path: path.read_bytes() for path in root.rglob("*") if path.is_file()}


def test_jobs_with_one_seed_each_give_one_list(tmp_path):
    with ThreadPoolExecutor(8) as jobs:
        list(jobs.map(lambda seed: job(tmp_path, seed), reversed(range(8))))
    assert seeds(tmp_path) == [*range(8)]
    assert [path.name for path in (tmp_path / "experiments").iterdir()] == ["quickstart.json"]


def test_seeds_add_to_a_packed_list_and_known_seeds_change_nothing(tmp_path):
    job(tmp_path, 0), job(tmp_path, 1), pack(tmp_path)
    before = contents(tmp_path)
    assert job(tmp_path, 1).suffix == ".jsonl" and contents(tmp_path) == before
    job(tmp_path, 7)
    assert seeds(tmp_path) == [0, 1, 7]


def test_settings_that_follow_from_the_seed_do_not_separate_seeds(tmp_path):
    for seed in (1, 2):
        job(tmp_path, seed, split_seed=seed, graph=f"erdos_renyi:0.5:{seed}")
    assert seeds(tmp_path) == [1, 2]


def test_the_lock_of_a_killed_job_expires(tmp_path, monkeypatch):
    monkeypatch.setattr(sharing, "STALE_SECONDS", 0.1)
    (tmp_path / "experiments" / ".lock").mkdir(parents=True)
    job(tmp_path, 0)
    assert seeds(tmp_path) == [0] and not (tmp_path / "experiments" / ".lock").exists()


@pytest.mark.parametrize(
    ("first", "second", "reason"),
    [
        ({}, {"data": "b" * 16}, "different data"),
        ({}, {"lr": 123.0}, "settings.*lr"),
        ({"data_content": "1" * 16}, {"data_content": "2" * 16}, "settings.*data_content"),
        (
            {"resample": True, "extra": {"whole_data": "1" * 16}},
            {"resample": True, "extra": {"whole_data": "2" * 16}},
            "different data",
        ),
    ],
)
def test_seeds_that_do_not_belong_together_are_not_joined(tmp_path, first, second, reason):
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    job(ours, 0, **first), job(theirs, 1, **second)
    before = contents(tmp_path)
    with pytest.raises(ConfigError, match=reason):
        add(ours, theirs)
    assert contents(tmp_path) == before
    with pytest.warns(UserWarning, match=f"no longer includes seed 0.*{reason}"):
        job(ours, 1, **second)
    assert seeds(ours) == [1] and len(RunStore(ours).runs()) == 4


@pytest.mark.parametrize(
    "changes", [{"resample": True}, {"label_noise": 0.5, "noisy_workers": 1}, {"fault": "flipped"}]
)
def test_samples_may_depend_on_the_seed(tmp_path, changes):
    for seed in (0, 1):
        job(tmp_path, seed, data=str(seed) * 16, **changes)
    assert seeds(tmp_path) == [0, 1]


def test_runs_on_different_data_are_neither_paired_nor_averaged(tmp_path):
    runs = [finish(tmp_path, CONFIG | {"method": method}, method[0] * 16) for method in METHODS.values()]
    write_experiment(tmp_path, "quickstart", "cpu", [(run.config["method"], 0, run.config) for run in runs])
    for combine in (
        lambda: load_experiment(tmp_path, "quickstart"),
        lambda: listed_log(tmp_path, "quickstart"),
        lambda: compared(log_of(rows_of(runs))),
    ):
        with pytest.raises(ConfigError, match="trained on different data"):
            combine()


def test_an_archive_of_other_seeds_is_merged(tmp_path):
    job(tmp_path / "ours", 0), job(tmp_path / "theirs", 918273), pack(tmp_path / "theirs")
    (tmp_path / "theirs" / "checkpoints").mkdir()
    (tmp_path / "theirs" / "checkpoints" / "state.json").touch()
    assert write_archive(tmp_path / "theirs", tmp_path / "seed.zip") == 2
    assert add(tmp_path / "ours", tmp_path / "seed.zip").startswith("2 of the 2 runs")
    assert add(tmp_path / "ours", tmp_path / "seed.zip").startswith("0 of the 2 runs")
    assert seeds(tmp_path / "ours") == [0, 918273]


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("fault", ["truncated", "edited", "relabelled seed", "no runs"])
def test_a_bad_archive_changes_nothing(tmp_path, fault):
    ours, theirs, path = tmp_path / "ours", tmp_path / "theirs", tmp_path / "seed.zip"
    job(ours, 0)
    listing = job(theirs, 5)
    if fault == "edited":
        rows = min(theirs.glob("runs/*.csv"))
        rows.write_text(rows.read_text().replace("1", "2"))
    if fault == "relabelled seed":
        listing.write_text(listing.read_text().replace('"seed": 5', '"seed": 6'))
    write_archive(theirs, path)
    if fault == "truncated":
        path.write_bytes(path.read_bytes()[:-30])
    if fault == "no runs":
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("runs/../../notes.json", "{}")
    before = contents(tmp_path)
    with pytest.raises(ConfigError, match="seed.zip"):
        add(ours, path)
    assert contents(tmp_path) == before


@pytest.mark.filterwarnings("ignore:.*Permission denied")
@pytest.mark.parametrize(
    ("packed", "pattern"),
    [
        *((False, pattern) for pattern in ("runs/*.json", "runs/*.csv", "runs", "experiments/*.json")),
        *((True, pattern) for pattern in ("experiments/*.csv", "experiments/*.jsonl")),
    ],
)
def test_files_that_may_not_be_read_are_not_called_damaged(tmp_path, packed, pattern):
    job(tmp_path, 0)
    if packed:
        pack(tmp_path)
    for path in (paths := [*tmp_path.glob(pattern)]):
        path.chmod(0)
    with as_ordinary_user():
        with pytest.raises(ConfigError, match="Permission denied"):
            load_experiment(tmp_path, "quickstart")
        if pattern.startswith("runs/"):  # and nobody trains them again over their owner's files
            with pytest.raises(ConfigError, match="Permission denied"):
                RunStore(tmp_path).load(CONFIG | {"method": "dpsgd", "seed": 0})
        if ".json" in pattern and pattern.startswith("experiments"):
            with pytest.raises(ConfigError, match="Permission denied"):
                check_experiment(tmp_path, "quickstart", "cpu")
    for path in paths:
        path.chmod(0o755)
    assert seeds(tmp_path) == [0] and names(tmp_path) == ["quickstart"] and [*lists(tmp_path, "quickstart")] == ["cpu"]


@pytest.mark.parametrize("mode", [0o444, 0])
def test_another_users_unfinished_run_is_completed(tmp_path, mode):
    store = RunStore(tmp_path)
    store.check_writable()
    part = store.folder / f"{store.stem(CONFIG)}.csv.part"
    part.write_text("epoch,step\n")
    with open(part, "ab") as theirs:
        part.chmod(mode)
        fcntl.flock(theirs, fcntl.LOCK_EX)
        if mode:
            with as_ordinary_user(), pytest.raises(Busy):
                record(store)
    with as_ordinary_user():
        record(store)
    assert store.load(CONFIG) is not None and part.stat().st_size == len("epoch,step\n")


def test_another_users_checkpoints_are_copied(tmp_path):
    theirs = tmp_path / "checkpoints" / "run"
    (theirs / "epoch-000010").mkdir(parents=True)
    (theirs / "epoch-000010" / "state.json").write_text("{}")
    assert sharing.writable_folder(theirs) == theirs
    theirs.chmod(0o555)
    with as_ordinary_user():
        ours = sharing.writable_folder(theirs)
        (ours / "epoch-000020").mkdir()
    assert ours != theirs and (ours / "epoch-000010" / "state.json").read_text() == "{}"
