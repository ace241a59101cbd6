"""Virtual time: closed forms of queueing, equality with synchronous methods, the engine against a plain simulation."""

import math
import warnings
from collections import Counter
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from aldsgd.asynchronous.events import Events
from aldsgd.graphs.links import AllReduce, Broadcast, Link, Pairs
from aldsgd.method.iteration import started
from aldsgd.method.step import Exchange, Gossip, Meter, Step
from aldsgd.network.clocks import Clock, ComputeTimes, SynchronousClock
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from baselines.related.async_server import AsynchronousServer
from experiments.running.configuration import RunConfig
from tests.helpers.crashing import crash
from tests.helpers.virtual_time import AT_ONCE, BASE, Plain, trainer

#: One number travels.
METER = Meter({"x": (1, 4)}, 8, Link())


@pytest.mark.parametrize(
    "changes",
    [dict(method="aldsgd", timing="late"), dict(method="local_sgd", merge=True), dict(method="dsgd_ac", start_epoch=1)],
)
def test_what_names_a_time_of_the_run_is_refused_where_its_steps_are_unknown(changes):
    trainer(**changes)
    with pytest.raises(ConfigError, match="changes at fixed steps of the run"):
        trainer(**changes, virtual=True)


def test_equal_times_make_adsgd_d_psgd_and_c_p_0_makes_aldsgd_adsgd_bit_for_bit():
    """Of 20 workers on a ring, where D-PSGD too adds its neighbours' models one after another, in the same order."""
    shape = dict(workers=20, batch=4, augment=False)
    found = {}
    for name, changes in {
        "steps": dict(method="dpsgd_cwa", weights="equal"),
        "waiting": dict(method="dpsgd_cwa", weights="equal", virtual=True),
        "adsgd": dict(method="adsgd", weights="equal"),
        "leaders": dict(method="async_aldsgd", c1=0.0, c2=0.0, p1=0.0, p2=0.0),
    }.items():
        run = trainer(**shape, **changes)
        rows = run.run().rows
        found[name] = run.state.x, [row["test_loss"] for row in rows if row["worker"] is not None]
        if name == "adsgd":
            assert rows[-1]["gradients"] == 20 * 12 and rows[-1]["staleness_max"] == 0
    for name in ("waiting", "adsgd", "leaders"):
        assert torch.equal(found[name][0], found["steps"][0]) and found[name][1] == found["steps"][1], name


def served(n, until, **clock):
    """The events of a server whose n workers have nothing to learn: gradients of zeros, and a model of one number."""
    method = AsynchronousServer(n)
    state = started(method, torch.zeros(n + 1, 1), (1,))
    times = ComputeTimes(Clock(**clock), n, 1, 1, 1.0)
    rules = [None] * n + [LocalRule(state.x[n:], [0], Settings(), 1)]
    workers = SimpleNamespace(parameters=torch.zeros(n, 1), gradients=torch.zeros(n, 1))
    link = Link(**AT_ONCE)
    events = Events(method, state, rules, times, link, lambda which: [0.0] * len(which), workers)
    events.start()
    events.run(until)
    return events


def test_staleness_of_the_server_is_that_of_the_queue():
    n, k = 4, 5
    assert served(n, 20).ages == [1, 1, 1, 20 * n - 3]  # the first round is 0, 1, 2, 3

    events = served(n, 8 * k, stragglers=1, slowdown=k)
    slow = events.times.factors.index(k)
    assert sum(events.count) == 8 * (k * (n - 1) + 1)  # of a synchronous one: 8 n
    # When it arrives at the same time as others, before or after them: they are counted with the next.
    assert events.aged[slow] == [8, 8 * k * (n - 1)] or abs(events.aged[slow][1] - 8 * k * (n - 1)) <= n - 1
    uses, total = (sum(part) for part in zip(*(events.aged[i] for i in range(n) if i != slow), strict=True))
    assert set(events.ages[:2] + events.ages[n : k * (n - 1) - 3]) <= {0, 1} and sum(events.ages[n - 2 : n]) > uses - 3
    assert total / uses == pytest.approx(n - 2 + 1 / k, abs=0.1)


def test_exponential_times_make_staleness_geometric():
    n = 4
    events = served(n, 1000, times="exponential")
    ages, uses = np.array(events.ages[:8]), sum(events.ages)
    assert uses / 1000 == pytest.approx(n, rel=0.05)
    assert sum(s * count for s, count in enumerate(events.ages)) / uses == pytest.approx(n - 1, abs=0.05)
    assert ages / uses == pytest.approx((1 / n) * (1 - 1 / n) ** np.arange(8), abs=0.025)


def test_a_synchronous_step_takes_as_long_as_the_slowest_and_delays_travel_by_one_neighbour():
    n, link = 8, Link(**AT_ONCE)
    everyone = Step(after=Exchange(AllReduce(n)))
    times = ComputeTimes(Clock("exponential"), n, 0, 1, 1.0)
    clock = SynchronousClock(n, 0, times, METER, link)
    for k in range(1000):
        before, clock.now = clock.now.ready, clock.after(everyone)
        assert clock.now.ready == [before[0] + max(times(i, k) for i in range(n))] * n
    harmonic = sum(1 / i for i in range(1, n + 1))
    assert clock.now.ready[0] / 1000 == pytest.approx(harmonic, rel=0.04)

    ring = Pairs(((tuple((i, i + 1) for i in range(0, n, 2))), tuple((i, (i + 1) % n) for i in range(1, n, 2))))
    late = ComputeTimes(Clock(faults=("pause:0:0:5",)), n, 0, 1, 1.0)
    clock = SynchronousClock(n, 0, late, METER, link)
    clock.now = clock.after(Step(after=Exchange(ring, Gossip(0.1))))
    assert clock.now.ready == [6, 6, 6, 1, 1, 1, 1, 6]  # 0 and 1 meet first, then 1 and 2, 7 and 0
    costly = SynchronousClock(n, 0, ComputeTimes(Clock(), n, 0, 1, 1.0), METER, Link(0.25, 1e300))
    assert costly.after(Step(after=Exchange(ring, Gossip(0.1)))).ready == [1.5] * n


def test_second_gradients_and_judging_are_computation():
    """DFedSAM takes two gradients a step; who judges three models takes a pass for each, a third of a gradient."""
    for changes in (dict(method="dfedsam", tau=2), dict(method="aldsgd", judge="receiver")):
        last = trainer(virtual=True, times="exponential", stragglers=1, **changes).run().rows[-1]
        once = trainer(virtual=True, method="dpsgd").run().rows[-1]
        assert 0 < last["step"] < once["step"] == 9 and once["modelled_compute_s"] == pytest.approx(0.09)
        times = ComputeTimes(Clock("exponential", stragglers=1), 8, 0, 3, 0.01)
        taken = sum(times(i, k) for i in range(8) for k in range(last["step"]))
        assert last["modelled_compute_s"] == pytest.approx(2 * taken * 0.01 / 8)


def test_who_meets_nobody_waits_for_nobody():
    last = [
        row["gradients"]
        for row in trainer(method="single", virtual=True, stragglers=1, slowdown=3.0, faults=("leave:?:1",)).run().rows
        if row["epoch"] == 3 and row["worker"] is not None
    ]
    assert sorted(last) == [3, 3, *[9] * 6] and trainer(method="single", virtual=True).run().final["rounds"] == 0


def test_absences_within_others_count_once():
    times = ComputeTimes(Clock(faults=("pause:0:2:4", "pause:0:1:3", "pause:0:1:2")), 1, 0, 1, 1.0)
    assert times.end(0, 0, 0.5) == 4.5 and times.end(0, 0, 0.0) == 1 and times.end(0, 0, 4.0) == 5


def test_a_lost_message_is_sent_again_by_whoever_waits():
    n = 2
    pair = Step(after=Exchange(Pairs((((0, 1),),)), Gossip(0.5)))
    times = ComputeTimes(Clock(message_loss=0.5), n, 3, 1, 1.0)
    clock = SynchronousClock(n, 0, times, METER, Link(1.0, 1e300))
    for _ in range(3000):
        clock.now = clock.after(pair)
    sent = sum(clock.now.sent)
    assert sent == 6000 + clock.now.lost and clock.now.lost / sent == pytest.approx(0.5, abs=0.02)
    assert clock.now.repeated == 4 * clock.now.lost
    # The longer of two geometric numbers of tries, 1/2 each, is 8/3 on average.
    assert clock.now.ready[0] / 3000 == pytest.approx(1 + 8 / 3, rel=0.03)


def test_bytes_of_repeats_count():
    last = trainer(method="dpsgd", virtual=True, message_loss=0.5).run().final
    assert last["logical_bytes"] == (16 * last["rounds"] + last["messages_lost"]) * 650 * 8 and last["messages_lost"]
    # Half of all messages of a collective are lost, so that as many bytes are sent again as at first.
    times = ComputeTimes(Clock(message_loss=0.5), 8, 3, 1, 1.0)
    for exchange, models in (
        (Exchange(AllReduce(8)), 14),
        (Exchange(Broadcast((tuple(range(5)), (5, 6, 7)), (0, 5)), Gossip(1.0)), 6),
    ):
        clock = SynchronousClock(8, 0, times, METER, Link())
        for _ in range(500):
            clock.now = clock.after(Step(after=exchange))
        assert clock.now.repeated / 500 == pytest.approx(4 * models, rel=0.05)


def test_the_sum_of_all_models_is_conserved_by_pair_averaging():
    run = trainer(method="adpsgd", times="pareto", lr=0.0, message_loss=0.3, latency=3e-3)
    before, first = run.state.x.sum(dim=0), (run.state.x - run.state.x.mean(dim=0)).square().sum().item() / 8
    last = run.run().rows[-1]
    assert torch.allclose(run.state.x.sum(dim=0), before, rtol=0, atol=1e-12)
    assert last["messages_lost"] > 5 and last["consensus_distance"] < first / 2


def test_the_engine_against_a_plain_simulation():
    changes = dict(
        method="async_aldsgd", graph="paper:53.8", times="lognormal", age="fade", age_limit=1.5, stragglers=2,
        slowdown=3.0, latency=2e-3, bandwidth=5204 / 1e-3,
    )  # fmt: skip
    run = trainer(**changes)
    plain = Plain(run, BASE.but(**changes))
    expected, count = plain.simulate(9, 0.2, 0.1, 1.5)
    run.run()
    assert run.stepper.events.count == count and len(set(count)) > 3
    assert torch.allclose(run.state.x, expected, rtol=0, atol=1e-12)


FAULTY = dict(
    method="async_aldsgd", core="matcha", graph="paper:100", times="exponential", message_loss=0.2, stragglers=1,
    faults=("pause:1:0.4:1.2", "leave:2:1.1", "return:3:0.5:1.5", "return:?:2:2.5"), epochs=5, latency=5e-3,
)  # fmt: skip


@pytest.mark.long
@pytest.mark.parametrize(
    "changes",
    [FAULTY, dict(method="async_server", workers=4, epochs=5, times="pareto", message_loss=0.3, model="resnet_small",
          precision="float32", train_images=128, eval_every=2),
     dict(method="aldsgd", virtual=True, times="exponential", message_loss=0.1, epochs=5)],
)  # fmt: skip
def test_the_same_seed_gives_the_same_events_also_after_a_crash(tmp_path, changes):
    unhit = trainer(**changes)
    expected = unhit.run().rows
    crashed = trainer(**changes)
    crash(crashed, tmp_path / "run", 3)
    again = trainer(**changes)
    found = again.run(checkpoints=tmp_path / "run", checkpoint_every=1).rows
    clocks = ("seconds_compute", "seconds_mixing", "seconds_evaluation")
    plain = [[{k: v for k, v in row.items() if k not in clocks} for row in rows] for rows in (found, expected)]
    assert repr(plain[0]) == repr(plain[1])
    assert torch.equal(again.state.x, unhit.state.x) and again.stepper.account() == unhit.stepper.account()


@pytest.mark.filterwarnings("ignore:.*a worker leaves for good")
def test_faults_are_what_the_record_says():
    run = trainer(**FAULTY)
    rows = run.run().rows
    taken = [row["gradients"] for row in rows if row["epoch"] == 5 and row["worker"] is not None]
    assert run.stepper.account()["present"][2] is False and taken[2] < max(taken) / 2
    assert rows[-1]["messages_lost"] > 10 and rows[-1]["train_loss"] < 2.3
    gone = [row for row in rows if row["worker"] == 2 and row["epoch"] > 2]
    assert all(row["train_loss"] is None for row in gone) and len(gone) == 3
    stuck = trainer(method="dpsgd", virtual=True, faults=("leave:2:1.1",), epochs=3)
    rows = stuck.run().rows
    assert stuck.stepper.taken == 3 and rows[-1]["virtual_s"] == pytest.approx(3 * 3 * 0.01)


def test_a_run_that_diverges_in_its_first_step_keeps_the_losses_that_are_no_numbers():
    run = trainer(method="adsgd", workers=4, stragglers=1, slowdown=50.0, lr=1e30, epochs=1, precision="float32")
    with pytest.warns(UserWarning, match="the run diverged: .* at step 0 of 5"):
        rows = run.run().rows
    losses = [row["train_loss"] for row in rows]
    assert run.diverged == 0 and None not in losses and sum(map(math.isnan, losses[:4])) == 3
    assert math.isnan(losses[-1])


@pytest.mark.parametrize(
    "changes, message",
    [
        (dict(times="weekly"), "unknown times 'weekly'"),
        (dict(times="trace:/nowhere.csv"), "cannot be read"),
        (dict(times="pareto", time_shape=0.5), "does not fit times 'pareto'"),
        (dict(message_loss=1.0), "message_loss = 1 loses every message"),
        (dict(faults=("pause:1:3:2",)), "ends before it begins"),
        (dict(faults=("pause:1:3",)), "cannot be read; give pause:WORKER"),
        (dict(faults=("leave:9:3",)), "workers 0..7"),
        (dict(stragglers=9), "9 stragglers among 8 workers"),
        (dict(stragglers=1, slowdown=0.5), "slowdown = 0.5 must be 1 or more"),
        (dict(compute_seconds=0.0), "compute_seconds above 0"),
    ],
)
def test_a_clock_that_makes_no_sense_is_one_sentence(changes, message):
    with pytest.raises(ConfigError, match=message):
        trainer(method="adsgd", **changes)


@pytest.mark.parametrize("given", [dict(link="10gbe"), dict(clock="exponential")])
def test_a_name_is_neither_a_link_nor_a_clock(given):
    with pytest.raises(ConfigError, match="must be an aldsgd.(links.Link|clocks.Clock)"):
        Settings(**given)


def test_a_trace_is_followed_row_by_row(tmp_path):
    (tmp_path / "times.csv").write_text("0.01\n0.03\n")
    run = trainer(method="adsgd", times=f"trace:{tmp_path}/times.csv", epochs=2)
    assert run.run().rows[-1]["gradients"] == 8 * 3 and run.stepper.events.last == [5.0] * 8
    with pytest.warns(UserWarning, match="a gradient in the trace takes at least 0.02 s on average: give 0.02"):
        trainer(method="adsgd", times=f"trace:{tmp_path}/times.csv", compute_seconds=0.001)


def test_a_message_that_takes_longer_than_the_run_is_told():
    for changes in (dict(method="adpsgd"), dict(method="dpsgd", virtual=True)):
        for link in (dict(latency=5.0), dict(bandwidth=100.0)):
            run = trainer(**changes, **link)
            with warnings.catch_warnings(action="error"):  # not of a momentum that had no step yet either
                (told,) = run.describe_unapplied(run.run())
            assert told.startswith("no model arrived in 0.09 s, since each takes 5")
        run = trainer(**changes)
        assert not [*run.describe_unapplied(run.run())]


def test_rows_stand_once_however_many_hold_them():
    run = trainer(method="adsgd", graph="complete", workers=10, times="exponential", message_loss=0.3)
    run.run()
    assert run.stepper.events.messages > 500 and run.stepper.events.versions.used < 4 * 10
    held = Counter(m.row for box in run.stepper.events.box for m in box.values())
    held.update(event[4].row for event in run.stepper.events.heap if event[1] == 3)
    assert {row: count for row, count in enumerate(run.stepper.events.versions.holders) if count} == dict(held)


def test_runs_without_a_clock_keep_their_keys_and_options_without_effect_are_refused():
    plain = RunConfig(method="dpsgd")
    assert plain.but(times="pareto", stragglers=2, faults=("leave:1:1",)).key == plain.key
    assert plain.but(virtual=True).key != plain.key
    slow = RunConfig(method="adsgd", stragglers=1)
    assert slow.key == slow.but(virtual=True).key != slow.but(slowdown=3.0).key
    assert slow.but(virtual=True).unused["virtual"] == "a synchronous method"
