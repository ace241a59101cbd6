"""A fast GPU path that fails or computes something else is noticed, and the run still gets the loop's numbers."""

import contextlib
import json
import re
import warnings
from functools import cache
from unittest.mock import patch

import pytest
import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, load
from aldsgd.engines.check import ROUNDING
from aldsgd.engines.stacked import Stacked
from aldsgd.graphs import ring
from aldsgd.training import cuda_graphs, stepper
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import trainer_for
from baselines.related.adsgd import ADSGD
from experiments import run as run_script
from tests.helpers import pretended_gpu
from tests.helpers.calling import call
from tests.helpers.pretended_gpu import Graph, pretended

digits = cache(lambda: load("digits").subset(48, 12))


@pytest.fixture(autouse=True)
def simulated_gpu():
    with pretended():
        yield


def small():
    return nn.Sequential(nn.Conv2d(1, 4, 3, 2), nn.BatchNorm2d(4), nn.ReLU(), nn.Flatten(), nn.Linear(36, 10))


def trained(method=None, **options):
    options = dict(epochs=2, batch=4, lr=0.05, momentum=0.5, precision="float64", device="cuda") | options
    options.setdefault("engine", "stacked" if options["device"] == "cuda" else "auto")
    trainer = trainer_for(method or ALDSGD(DPSGD(ring(3))), small, digits(), Settings(**options))
    return trainer, trainer.run()


def numbers(trainer, result):
    buffers = [buffer.flatten().double() for module in trainer.workers.modules for buffer in module.buffers()]
    losses = [row[name] for row in result.rows for name in ("train_loss", "test_loss") if row.get(name) is not None]
    return torch.cat([trainer.state.x.flatten().cpu(), torch.cat(buffers).cpu(), torch.tensor(losses).double()])


@cache
def numbers_of_the_loop():
    with pretended_gpu.aside():
        return numbers(*trained(device="cpu", engine="loop"))


def fail(*args, **kwargs):
    raise RuntimeError("CUDA error: operation failed")


def out_of_memory(*args):
    raise torch.OutOfMemoryError("CUDA out of memory")


def after(owner, name, change):
    """Patch a method so that ``change(self, result)`` gives its result."""
    original = getattr(owner, name)
    return patch.object(owner, name, lambda self, *arguments: change(self, original(self, *arguments)))


def scale_one_gradient(engine, losses):
    engine.workers.gradients[1].mul_(1.01)
    return losses


def move_statistics(engine, losses):
    engine.workers.modules[2][1].running_mean.add_(0.1)
    return losses


def broken_replays(is_broken):
    """Patch replays so that they do nothing where ``is_broken(number of the graph, number of its replay)``."""
    replay, counts = Graph.replay, {}

    def patched(graph):
        counts[graph] = counts.get(graph, 0) + 1
        if not is_broken(list(counts).index(graph) + 1, counts[graph]):
            replay(graph)

    return patch.object(Graph, "replay", patched)


#: A fault, the words of its first warning, and the engine that the run ends with. No engine survives broken graphs.
FAULTS = {
    "one gradient": (lambda: after(Stacked, "gradients", scale_one_gradient), "the gradient of .* by 1.0%", "streams"),
    "losses": (lambda: after(Stacked, "gradients", lambda _, losses: losses * torch.nan), "the loss", "streams"),
    "statistics": (lambda: after(Stacked, "gradients", move_statistics), "1.running_mean differs", "streams"),
    "evaluation": (lambda: after(Stacked, "outputs", lambda _, outputs: outputs.flip(0)), "the output in", "streams"),
    "memory": (lambda: patch.object(Stacked, "gradients", out_of_memory), "it raised OutOfMemoryError", "streams"),
    "capture": (lambda: patch.object(torch.cuda, "graph", fail), "it raised RuntimeError: CUDA error", "loop"),
    "every replay": (lambda: broken_replays(lambda graph, replay: True), ".* differs", "loop"),
    "later replays": (lambda: broken_replays(lambda graph, replay: replay > 1), ".* differs", "loop"),
}


@pytest.mark.long
@pytest.mark.parametrize("fault, reason, engine", FAULTS.values(), ids=FAULTS)
def test_a_faulty_engine_is_followed_by_the_next_best(fault, reason, engine):
    with fault(), warnings.catch_warnings(record=True, action="always") as warned:
        trainer, result = trained()
    assert re.match(f"the stacked engine failed its self-check: {reason}.* the streams engine$", str(warned[0].message))
    assert (trainer.workers.engine, trainer.stepper.captured) == (engine, engine == "streams")
    torch.testing.assert_close(numbers(trainer, result), numbers_of_the_loop(), rtol=0, atol=1e-9)


@pytest.mark.long
@pytest.mark.parametrize("step", [1, 2])
def test_a_faulty_graph_of_an_update_is_dropped_and_the_engine_stays(step):
    with broken_replays(lambda graph, replay: graph > 1 and replay >= step):
        with pytest.warns(UserWarning, match=f"at step {step} the CUDA graph of the update gave other values"):
            trainer, result = trained()
    assert (trainer.workers.engine, trainer.stepper.captured) == ("stacked", True)
    torch.testing.assert_close(numbers(trainer, result), numbers_of_the_loop(), rtol=0, atol=1e-9)


@pytest.mark.parametrize(
    ("precision", "asked", "engine"), [("float32", "auto", "streams"), ("bf16", "stacked", "stacked")]
)
def test_a_sound_path_passes_and_keeps_its_numbers_bit_for_bit(precision, asked, engine):
    with warnings.catch_warnings(action="error"):
        trainer, result = trained(precision=precision, engine=asked)
    assert (trainer.workers.engine, trainer.stepper.captured) == (engine, True)
    with patch.object(stepper.Steps, "has_checked_engine", True), patch.object(cuda_graphs, "CHECKED_REPLAYS", 0):
        assert torch.equal(numbers(trainer, result), numbers(*trained(precision=precision, engine=asked)))


def test_groups_of_stacked_workers_give_the_numbers_of_the_loop():
    with patch.object(Stacked, "GROUP", 2):
        trainer, result = trained()
    assert isinstance(trainer.workers.active_engine, Stacked) and trainer.stepper.captured
    torch.testing.assert_close(numbers(trainer, result), numbers_of_the_loop(), rtol=0, atol=1e-9)


def test_asynchronous_runs_check_their_engine_too():
    with FAULTS["evaluation"][0](), pytest.warns(UserWarning, match="failed its self-check"):
        trainer, _ = trained(ADSGD(DPSGD(ring(3), weights="metropolis")), epochs=1)
    assert trainer.workers.engine == "streams"


def test_a_failed_capture_leaves_the_stream_as_it_was():
    @contextlib.contextmanager
    def like_torch(graph, stream, **options):
        pretended_gpu.NOW.stream = stream
        yield
        fail()  # before it restores the stream

    before = torch.cuda.current_stream()
    with patch.object(torch.cuda, "graph", like_torch), pytest.raises(RuntimeError, match="CUDA error"):
        cuda_graphs.Replay(lambda t: None, torch.cuda.Stream(), None, warm_up=0)(0)
    assert torch.cuda.current_stream() is before


def test_the_record_of_a_run_says_why_it_used_another_engine(tmp_path):
    words = "--model logistic --epochs 1 --train-images 128 --test-images 20 --device cuda".split()
    with FAULTS["every replay"][0](), warnings.catch_warnings(action="ignore"):
        assert call(run_script, *words, "--results", tmp_path).code == 0
    (record,) = (json.dumps(json.loads(path.read_text())) for path in (tmp_path / "runs").glob("*.json"))
    assert '"engine": "vmap"' in record and '"captured": false' in record
    assert "engine failed its self-check" in record


@pytest.mark.parametrize("precision", ["tf32", "bf16"])
def test_a_low_precision_does_not_excuse_a_wrong_sign(precision):
    def negate(engine, losses):
        engine.workers.gradients.neg_()
        return losses

    # A deep network amplifies their rounding about as much.
    with patch.dict(ROUNDING, {precision: 3.0}), after(Stacked, "gradients", negate):
        with pytest.warns(UserWarning, match="the gradient of .* differs"):
            trainer, _ = trained(precision=precision, engine="stacked", epochs=1)
    assert (trainer.workers.engine, trainer.workers.arithmetic.precision) == ("streams", precision)
