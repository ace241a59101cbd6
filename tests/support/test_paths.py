"""``~`` is expanded in path options and in the path arguments of the library."""

import numpy as np
import pytest
import torch
from PIL import Image

import aldsgd
from aldsgd.graphs import parse
from aldsgd.network.clocks import trace
from aldsgd.records.listings import load_experiment, names, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError
from aldsgd.training.resuming.checkpoint import Checkpoints
from baselines.dpsgd import DPSGD
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution, Parser
from tests.helpers.stored_runs import CONFIG, record, select


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in ("home", "work"):
        (tmp_path / name).mkdir()
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path / "work")
    return tmp_path / "home"


@pytest.mark.parametrize("prefix", ["", "table:", "folder:", "text:", "file:", "trace:"])
def test_option_values(home, prefix):
    parser = Parser()
    parser.add_argument("--path")
    for arguments in ([f"--path={prefix}~/a_b"], ["--path", f"{prefix}~/a_b"]):
        assert parser.parse_args(arguments).path == f"{prefix}{home}/a_b"
    for unchanged in ("a~b", "column:~", "~no-such-user/a", "./~"):
        assert parser.parse_args(["--path", unchanged]).path == unchanged


def test_results_checkpoints_and_cache(home, monkeypatch):
    record(RunStore("~/runs"))
    write_experiment("~/runs", "quickstart", "cpu", [("D-PSGD", 0, CONFIG)])
    assert names("~/runs") == ["quickstart"] and len(load_experiment("~/runs", "quickstart")) == 1
    assert len(RunStore(home / "runs").runs()) == 1
    assert select("nowhere", "mine@~/runs").label == "mine"
    assert Checkpoints("~/kept").folder == home / "kept"
    assert Execution(results="~/runs").results == f"{home}/runs"
    monkeypatch.setenv("ALDSGD_CACHE", "~/cache")
    assert cache_dir() == home / "cache"
    assert not [*(home.parent / "work").iterdir()]


def test_input_files(home, monkeypatch):
    (home / "edges.txt").write_text("0 1\n1 2\n2 0\n")
    (home / "times.csv").write_text("0.5\n")
    (home / "story.txt").write_text("abc" * 1000)
    (home / "prices.csv").write_text("price,size\n" + "".join(f"{i * 1.5},{i * i % 17}\n" for i in range(40)))
    for i in range(10):
        (home / "photos" / str(i % 2)).mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.full((4, 4), i, np.uint8)).save(home / "photos" / str(i % 2) / f"{i}.png")
    assert parse("file:~/edges.txt", 3).n == 3
    assert trace("~/times.csv", 2) == [[0.5, 0.5]]
    for name in ("text:~/story.txt", "table:~/prices.csv,price", "folder:~/photos"):
        expanded = name.replace("~", str(home))
        assert torch.equal(aldsgd.load(name).train_inputs, aldsgd.load(expanded).train_inputs)
        assert RunConfig(dataset=name).data_content == RunConfig(dataset=expanded).data_content
    monkeypatch.setenv("ALDSGD_DATA", "~/data")
    for root in ("~/data", None):
        with pytest.raises(ConfigError) as caught:
            aldsgd.load("cifar10", root)
        assert str(home / "data") in str(caught.value)


def test_saved_models(home):
    data = aldsgd.load("digits").subset(40, 10)
    result = aldsgd.train(DPSGD(parse("ring", 4)), "mlp", data, epochs=1, batch=10)
    assert result.save("~/models") == home / "models"
    assert len(aldsgd.load_model("~/models").predict(data.test_inputs)) == 10
