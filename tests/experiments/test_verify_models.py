"""A stored model gives the accuracy that its run recorded, and a wrong model is noticed."""

import shutil
from types import SimpleNamespace

import pytest
import torch

from aldsgd.records.store import RunStore
from aldsgd.workers.saved_models import load_state, save_state
from experiments import run
from experiments.tools import verify_models
from tests.helpers.calling import call


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    folder = tmp_path_factory.mktemp("trained")
    options = "--quiet --method dpsgd --dataset digits --model cnn --epochs 2 --lr 0.1 --seeds 0".split()
    ended = call(run, *options, "--results", folder / "results", "--save-models", folder / "saved")
    assert ended.code == 0, ended.err
    return folder


@pytest.fixture
def results(trained, tmp_path):
    return shutil.copytree(trained / "results", tmp_path / "results")


@pytest.mark.long
def test_the_worst_worker_is_stored_in_half_precision_and_agrees(trained, results, monkeypatch):
    monkeypatch.setattr(verify_models, "TOLERANCE", 0.3)  # one of the few test digits may flip in half precision
    ended = call(verify_models, "--results", results, "--add", *(trained / "saved").iterdir())
    (recorded,) = RunStore(results).runs()
    assert ended.code == 0 and ended.out.endswith(": agrees\n")
    assert f"recorded {100 * recorded.final['worst_accuracy']:.2f} %" in ended.out
    assert recorded.final["worst_accuracy"] > 0.3, "well above chance, so that agreement means something"

    (path,) = (results / "models").iterdir()
    state = load_state(path)
    assert state["0.weight"].dtype == torch.float16 and state["1.running_var"].dtype == torch.float32
    save_state(path, state | {"0.weight": -state["0.weight"]})
    ended = call(verify_models, "--results", results)
    assert ended.code == 1 and ended.out.endswith(": DIFFERS\n")


def test_bad_input_gets_one_line(trained, results):
    def error(*arguments):
        ended = call(verify_models, "--results", results, *arguments)
        assert ended.refused
        return ended.err

    assert "holds no models yet" in error()
    assert "belongs to no complete run" in error("--add", trained / "saved")
    (results / "models").mkdir()
    (recorded,) = RunStore(results).runs()
    for name, message in (
        ("mine", "is not named"),
        (f"{recorded.stem}.worker-99", "names worker 99"),
        (f"{recorded.stem}.worker-0", "holds no saved model"),
    ):
        path = results / "models" / f"{name}.safetensors"
        path.write_text("damaged")
        assert message in error()
        path.unlink()


def test_a_gain_is_paired_by_test_sample_within_one_setting(capsys):
    def evaluation(method, correct, graph="ring"):
        recorded = SimpleNamespace(stem=method, config={"method": method, "graph": graph})
        return verify_models.Evaluation(recorded, (torch.arange(10000) < correct).double(), True)

    verify_models.print_gains([evaluation("dpsgd", 8000), evaluation("aldsgd", 9000), evaluation("matcha", 1, "star")])
    # A tenth of the differences are 1, so the half-width is 1.96 sqrt(0.1 * 0.9 / 10000).
    [line] = capsys.readouterr().out.splitlines()
    assert line.startswith("aldsgd minus dpsgd: +10.00 ± 0.59 points")
