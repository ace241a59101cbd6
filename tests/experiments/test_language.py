"""The language experiment: time on links that differ, what is paid for a loss, and rates that were chosen."""

from pathlib import Path

import pandas as pd
import pytest

from aldsgd.graphs.links import AllReduce, Link, Pairs
from aldsgd.method.step import Exchange, Gossip, Meter, Step
from aldsgd.network.clocks import Clock, ComputeTimes, SynchronousClock
from aldsgd.records.listings import lists
from experiments.report.runs import experiment, rate_of
from experiments.report.tables.searches import chosen
from experiments.running.configuration import RunConfig
from experiments.running.one_run import prepare
from experiments.running.options import Execution
from experiments.shared.rates import NoRate, by_setting
from experiments.shared.scales import method
from experiments.studies.other_methods import language
from experiments.study.results import NO_ROW, Row
from tests.helpers.pretended_runs import run_of

RESULTS = Path(__file__).parents[2] / "results"


def test_a_slow_link_holds_up_those_who_need_it_alone():
    n, fast, slow = 4, Link(0.25, 1e300), Link(5.0, 1e300)
    clock = SynchronousClock(
        n, 0, ComputeTimes(Clock(), n, 0, 1, 1.0), Meter({"x": (1, 4)}, n, fast), (slow, fast, fast, fast)
    )
    pairs = Step(after=Exchange(Pairs((((0, 1), (2, 3)),)), Gossip(0.5)))
    assert clock.after(pairs).ready == [6, 6, 1.25, 1.25]
    assert clock.after(Step(after=Exchange(AllReduce(n)))).ready == [1 + 2 * (n - 1) * 5.0] * n


@pytest.mark.parametrize("label", ["all-reduce", "DiLoCo"])
def test_time_on_equal_links_is_what_the_run_recorded(label):
    link = Link(0.003, 1e6)
    config = method(RunConfig(train_images=256, test_images=16, epochs=2, latency=0.003, bandwidth=1e6), label)
    config = config.but(tau=1) if label == "DiLoCo" else config
    trainer = prepare(config, Execution())
    final = trainer.run().final
    extra = {"steps_per_epoch": trainer.steps, "parameters": trainer.workers.parameters.shape[1]}
    run = run_of([{"epoch": 2}], config.record(), **extra)
    expected = final["modelled_compute_s"] + final["modelled_communication_s"]
    assert language.replayed(run, (link,) * 8) == pytest.approx([expected], rel=1e-9)


def test_a_method_that_a_record_names_is_not_imported():
    run = run_of([{"epoch": 1}, {"epoch": 2}], {"method": "absent_module:Method"})
    assert pd.isna(language.replayed(run, [])).tolist() == [True, True]


def test_what_is_paid_lies_between_two_tests():
    losses = [2.9, 3.1, 1.9, 2.1, 1.4, 1.6]
    workers = [{"epoch": 1 + i // 2, "worker": i % 2, "test_loss": loss} for i, loss in enumerate(losses)]
    run = run_of([*workers, *({"epoch": epoch, "step": 10 * epoch} for epoch in (1, 2, 3))])
    own, spent = Row(NO_ROW.trial, [4], {4: run}), lambda run: run.network["step"].to_numpy()
    for target, steps in ((3.5, 10), (3.0, 10), (2.5, 15), (1.75, 25), (1.5, 30)):
        assert language.paid(own, target, spent) == {4: pytest.approx(steps)}
    assert language.paid(own, 1.4, spent) == {}


def test_rates_are_the_best_that_were_found():
    for preset in lists(RESULTS, "language_rates"):
        runs = experiment(RESULTS, f"language_rates.{preset}")
        best = {variant: rate_of(runs.of(label)[0].run) for (_, variant), label in chosen(runs).items()}
        assert best == by_setting("language_rates").get(preset, {})


def test_a_preset_without_rates_names_the_search_that_chooses_them():
    with pytest.raises(NoRate, match=r"experiments\.searches\.language_rates --preset mid,"):
        language.configurations("mid", 0)
