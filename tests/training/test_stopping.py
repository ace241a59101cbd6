"""A run that is stopped anywhere, by a signal or the clock, writes a checkpoint and resumes to the same numbers."""

import json
import os
import pickle
import random
import signal
import threading
import time

import numpy as np
import pytest
import torch

from aldsgd import DPSGD, Settings, Trainer, load, train
from aldsgd.graphs import ring
from aldsgd.training import signals
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.signals import STOP_SIGNALS, Interrupted, Stopped, TimeUp, deferred_signals
from aldsgd.training.start_run import trainer_for
from aldsgd.training.stepper import Stepper
from aldsgd.workers import models
from aldsgd.workers.virtual_workers import Workers
from experiments.running.configuration import RunConfig
from tests.helpers.crashing import Crash
from tests.helpers.pretended_gpu import pretended
from tests.helpers.resumed_runs import without_clocks

DATA = load("digits").subset(128, 32)
#: Two epochs of four steps.
BASE = RunConfig(model="mlp_narrow", epochs=2, batch=4, lr=0.05, momentum=0.5, schedule="cosine", bn_images=16)
CASES = {
    "aldsgd": dict(graphs=3),
    "batchnorm": dict(model="cnn", augment=True, workers=4, batch=8, graph="ring", also=("fresh",)),
    "matcha and adam": dict(method="matcha", optimizer="adam", schedule="steps", lr_drops=((1, 0.1),), eval_every=2),
    "muon": dict(method="diloco", tau=3, optimizer="muon"),
    "workers that wait": dict(method="lsgd_released", groups=2, tau=3, tau_local=3, slow_workers=3),
    "compression": dict(method="choco", compressor="randomk"),
    "a faulty worker": dict(fault="nan", faulty=(2,), fault_from=1),
    "diverges": dict(method="dpsgd", lr=1e4),
    "virtual time": dict(virtual=True, times="lognormal", time_shape=0.2, compute_seconds=1.0, epochs=3),
    "asynchronous": dict(method="async_aldsgd", times="exponential", message_loss=0.2, faults=("return:3:0.3:1.4",)),
    "asynchronous server": dict(method="async_server", times="exponential"),
}
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture(autouse=True)
def default_handlers():
    """A suite that runs in the background inherits that Ctrl-C is ignored."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


def make(device="cpu", **changes):
    config = BASE.but(**changes)
    return trainer_for(config.algorithm(4), config.build(DATA), DATA, config.settings(device))


def outcome(trainer, result):
    rows = json.dumps(without_clocks(result.rows))  # as text, in which NaN equals NaN
    return rows, trainer.state.x.cpu().numpy().tobytes(), trainer.diverged, trainer.unsound


def finish_step_by_step(make_trainer, folder):
    """Stop after every step and resume with a new trainer. Returns the outcome and the checkpoints on the way."""
    names = []
    while len(names) < 40:
        trainer = make_trainer()
        try:
            result = trainer.run(checkpoints=folder, on_step=lambda t, losses: signal.raise_signal(signal.SIGTERM))
            return outcome(trainer, result), names
        except Stopped as stop:
            assert "checkpoint written" in str(stop)
            names.append(max(os.listdir(folder)))
    raise AssertionError(f"the run makes no progress: {names}")


@pytest.mark.long
@pytest.mark.parametrize("case", CASES)
def test_a_run_that_is_stopped_after_every_step_ends_bit_for_bit_the_same(tmp_path, case):
    whole = make(**CASES[case])
    expected = outcome(whole, whole.run())
    found, names = finish_step_by_step(lambda: make(**CASES[case]), tmp_path)
    assert found == expected
    assert names == sorted(set(names)) and names[0] == "epoch-000000-step-000001" and names[-1].endswith("-trained")


@pytest.mark.parametrize("case", ["aldsgd", "batchnorm"])
def test_the_same_on_the_simulated_gpu_where_steps_are_replayed(tmp_path, case):
    def make_on_gpu():
        return make(device="cuda", **CASES[case] | dict(epochs=1, schedule="steps"))

    with pretended():
        whole = make_on_gpu()
        expected = outcome(whole, whole.run())
        assert whole.stepper.captured and finish_step_by_step(make_on_gpu, tmp_path)[0] == expected


class Noisy(DPSGD):
    def update(self, step, state, gradients, local):
        gradients += 0.01 * (torch.randn_like(gradients) + np.random.normal() + random.gauss(0, 1))
        yield from super().update(step, state, gradients, local)


def test_a_method_that_draws_random_numbers_continues_its_streams(tmp_path):
    def make_noisy():
        return Trainer(Noisy(ring(8)), models.for_data("logistic", DATA), DATA, Settings(epochs=1, batch=4, lr=0.1))

    whole = make_noisy()
    assert finish_step_by_step(make_noisy, tmp_path)[0] == outcome(whole, whole.run())


@pytest.mark.parametrize("number", STOP_SIGNALS)
def test_each_signal_stops_after_the_step_and_no_handler_remains(tmp_path, number):
    before = [signal.getsignal(each) for each in STOP_SIGNALS]
    with pytest.raises(KeyboardInterrupt if number == signal.SIGINT else SystemExit) as caught:
        make().run(checkpoints=tmp_path, on_step=lambda t, losses: t == 5 and signal.raise_signal(number))
    name = "Ctrl-C" if number == signal.SIGINT else number.name
    assert str(caught.value) == f"stopped by {name}; checkpoint written after step 2 of epoch 2 of 2"
    assert pickle.loads(pickle.dumps(caught.value)).code == caught.value.code == 128 + number
    assert os.listdir(tmp_path) == ["epoch-000001-step-000002"]
    assert [signal.getsignal(each) for each in STOP_SIGNALS] == before


def test_the_library_leaves_the_programs_signal_handlers_alone(tmp_path):
    before, during, received = [signal.getsignal(each) for each in STOP_SIGNALS], [], []
    train(
        DPSGD(ring(4)),
        "logistic",
        DATA,
        epochs=1,
        on_record=lambda _: during.extend(map(signal.getsignal, STOP_SIGNALS)),
    )
    assert during == before == [signal.getsignal(each) for each in STOP_SIGNALS]
    previous = signal.signal(signal.SIGTERM, lambda number, frame: received.append(number))
    try:
        make().run(checkpoints=tmp_path, on_step=lambda t, losses: signal.raise_signal(signal.SIGTERM))
    finally:
        signal.signal(signal.SIGTERM, previous)
    assert len(received) == 8


def test_a_thread_trains_with_checkpoints_although_it_cannot_handle_signals(tmp_path):
    results = []
    thread = threading.Thread(target=lambda: results.append(make().run(checkpoints=tmp_path)))
    thread.start()
    thread.join()
    assert results[0].final["epoch"] == 2


def test_a_second_ctrl_c_does_not_wait_and_a_late_signal_is_not_lost(monkeypatch):
    with pytest.raises(Interrupted), deferred_signals() as request:
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)  # the same one, forwarded by a wrapper
        assert request.pending() == signal.SIGINT
    monkeypatch.setattr(signals, "REPEAT_SECONDS", -1.0)
    with pytest.raises(KeyboardInterrupt) as caught, deferred_signals():
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)
    assert type(caught.value) is KeyboardInterrupt


def test_a_checkpoint_that_cannot_be_written_on_a_signal_is_reported(tmp_path):
    def block_and_signal(t, losses):
        (tmp_path / "run").write_text("")
        signal.raise_signal(signal.SIGTERM)

    with pytest.warns(UserWarning, match="cannot be written"), pytest.raises(Stopped, match="^stopped by SIGTERM$"):
        make().run(checkpoints=tmp_path / "run", on_step=block_and_signal)


def test_a_signal_during_an_evaluation_abandons_it(tmp_path, monkeypatch):
    whole = make()
    expected, calls, outputs = outcome(whole, whole.run()), [], Workers.outputs

    def signalling(self, *arguments, **named):
        calls.append(signal.raise_signal(signal.SIGTERM))
        return outputs(self, *arguments, **named)

    with monkeypatch.context() as patch, pytest.raises(Stopped, match="before the evaluation of epoch 1 of 2"):
        patch.setattr("aldsgd.workers.evaluation.TEST_BATCH", 4)
        patch.setattr(Stepper, "has_checked_engine", True)  # the check also evaluates
        patch.setattr(Workers, "outputs", signalling)
        make().run(checkpoints=tmp_path)
    assert len(calls) == 1
    resumed = make()
    assert outcome(resumed, resumed.run(checkpoints=tmp_path)) == expected


@pytest.fixture
def clock(monkeypatch):
    """A clock that only the test advances."""
    now = [0.0]
    monkeypatch.setattr(time, "perf_counter", lambda: now[0])
    return now


def test_the_time_limit_stops_within_an_epoch(tmp_path, clock):
    with pytest.raises(TimeUp, match="time limit; checkpoint written after step 3 of epoch 1 of 2"):
        make().run(checkpoints=tmp_path, deadline=25.0, on_step=lambda t, losses: clock.insert(0, 10.0 * (t + 1)))
    assert Checkpoints(tmp_path, make().identity()).newest().state["seconds"] == [30.0, 0.0, 0.0]


def test_an_evaluation_longer_than_the_time_limit_is_finished_by_the_next_call(tmp_path, clock, monkeypatch):
    outputs = Workers.outputs
    monkeypatch.setattr(Stepper, "has_checked_engine", True)  # the check also evaluates
    monkeypatch.setattr(Workers, "outputs", lambda *given: clock.insert(0, clock[0] + 100) or outputs(*given))
    for where in ("before the evaluation of epoch 1", "after epoch 1 of 2"):
        with pytest.raises(TimeUp, match=where):
            make().run(checkpoints=tmp_path, deadline=clock[0] + 50)


def test_a_long_run_writes_checkpoints_by_the_clock_and_trains_on_unchanged(tmp_path, clock):
    def tick(t, losses):
        clock[0] += 250
        if t == crash_at:
            raise Crash

    whole, crash_at = make(), 7
    expected = outcome(whole, whole.run())
    with pytest.raises(Crash):
        make().run(checkpoints=tmp_path, on_step=tick)
    assert sorted(os.listdir(tmp_path)) == ["epoch-000000-step-000003", "epoch-000001-step-000002"]
    resumed, crash_at = make(), None
    assert outcome(resumed, resumed.run(checkpoints=tmp_path, on_step=tick)) == expected
