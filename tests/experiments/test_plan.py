"""Which method for a model and its links: costs by hand, the advice at both ends, and what is refused."""

from io import StringIO

import pandas as pd
import pytest

from aldsgd.graphs.links import Link
from baselines.allreduce import AllReduce
from experiments.shared import step_times
from experiments.tools import plan
from tests.helpers.calling import call

LATENCY, FAST, SLOW = 1e-3, 12.5e9, 12.5e6
SIZE = 4 * 50_000_000


def costs(speed: float) -> dict[str, plan.Planned]:
    found, _ = plan.advised(50_000_000, 0.35, [Link(LATENCY, speed)] * 4)
    return {one.label.partition(",")[0]: one for one in found}


@pytest.mark.parametrize("speed", [FAST, SLOW])
def test_costs_are_those_of_arithmetic_by_hand(speed):
    found = costs(speed)
    one = LATENCY + SIZE / speed
    ring = 6 * (LATENCY + SIZE / 4 / speed)  # 2 (n - 1) rounds of a quarter of the model
    assert found["all-reduce"].seconds == pytest.approx(0.35 + ring)
    assert found["all-reduce"].sent == pytest.approx(1.5 * SIZE)
    assert found["D-PSGD"].seconds == pytest.approx(0.35 + 2 * one)  # two neighbours on a ring, one after the other
    assert found["D-PSGD"].sent == pytest.approx(2 * SIZE)
    assert found["AL-DSGD"].sent == pytest.approx(2 * (SIZE + 4))
    tau = found["DiLoCo"].changes["tau"]
    assert found["DiLoCo"].seconds == pytest.approx(0.35 + ring / tau)
    assert found["D-PSGD"].speedup == pytest.approx(4 * 0.35 / (0.35 + 2 * one))
    assert found["D-PSGD"].waiting == pytest.approx(2 * one / (0.35 + 2 * one))


def advice(*arguments: str) -> str:
    ended = call(plan, "--parameters", "50M", "--step", "0.35", "--workers", "4", *arguments)
    assert ended.code == 0, ended.err
    return ended.out


def test_slow_links_want_rare_exchanges_and_fast_ones_none():
    assert advice("--bandwidth", "100Mb/s").startswith("A second machine pays here: with DiLoCo, every ")
    assert advice("--bandwidth", "100Gb/s").startswith("A second machine pays here: with all-reduce ")
    assert "No second machine pays here" in advice("--bandwidth", "10kb/s")


@pytest.mark.parametrize("place", [0, 1, -1], ids=["all-reduce", "D-PSGD", "DiLoCo"])
def test_the_lines_of_python_make_the_method_that_was_compared(place):
    found, _ = plan.advised(10**6, 0.1, [Link(0.0, 1e6)] * 4)
    lines = plan.lines_of(found[place])
    names = {"optimizer": None, "model": None}
    exec("\n".join(lines[:-1]), names)
    names["DecentralizedOptimizer"] = lambda optimizer, model, method: method
    exec(lines[-1], names)
    assert names["optimizer"].n == 4


def test_one_slow_link_holds_up_its_neighbours():
    assert advice("--bandwidth", "100Gb/s", "--slow-link", "2=10Mb/s").startswith(
        "A second machine pays here: with DiLoCo"
    )


def test_speeds_and_sizes_are_read_as_people_write_them():
    tenth = [plan.bandwidth(text) for text in ("10Gb/s", "10 GBit/s", "10 Gbps", "1.25GB/s", "1.25 GBytes/s")]
    assert tenth == [pytest.approx(1.25e9)] * 5
    assert plan.quantity("25,600,000", plan.SIZES, "--parameters") == 25_600_000


def test_half_as_many_bytes_take_half_as_long():
    clocks = (step_times.waiting_clock(AllReduce(2), 10**6, 0.1, [Link(0.0, 1e6)] * 2, size) for size in (4, 2))
    whole, half = (0.1 * max(clock.after(AllReduce(2).step(0)).ready) for clock in clocks)
    assert whole - 0.1 == pytest.approx(2 * (half - 0.1)) and half > 0.1


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--bandwidth", "100"), "bits or bytes"),
        (("--bandwidth", "fast"), "cannot be read"),
        (("--bandwidth", "1Gb/s", "--slow-link", "4=1Mb/s"), "names no worker of 0 to 3"),
        (("--bandwidth", "1Gb/s", "--latency", "1 hour"), "--latency '1 hour' cannot be read"),
        (("--bandwidth", "1Gb/s", "--parameters", "1,5M"), "--parameters '1,5M' cannot be read"),
        (("--bandwidth", "1Gb/s", "--model", "mlp"), "or --model to measure both"),
        ((), "--bandwidth is missing"),
    ],
)
def test_what_has_two_readings_is_asked(arguments, words):
    ended = call(plan, "--parameters", "50M", "--step", "0.35", "--workers", "4", *arguments)
    assert ended.refused and words in ended.err


def test_a_model_is_measured_where_its_size_is_not_typed():
    out = call(plan, "--model", "logistic", "--workers", "2", "--bandwidth", "1Gb/s").out
    assert out.startswith("measured here: 650 parameters, ")


def test_what_is_given_beside_a_model_counts(tmp_path):
    """Its data by name, and a step that was timed elsewhere."""
    (tmp_path / "few.csv").write_text("size,kind\n" + "1.5,a\n2.5,b\n" * 40)
    links = ("--workers", "4", "--bandwidth", "1Gb/s", "--format", "csv")
    ended = call(plan, "--model", "logistic", "--step", "1s", "--data", f"table:{tmp_path}/few.csv,kind", *links)
    assert ended.err == "measured here: 4 parameters\n"
    rows = pd.read_csv(StringIO(ended.out), comment="#").set_index("method")
    assert rows.loc["all-reduce", "seconds a step"] == pytest.approx(1 + 6 * LATENCY, rel=1e-5)


def test_links_are_measured_between_the_processes_that_there_are(monkeypatch):
    monkeypatch.setenv("WORLD_SIZE", "4")
    monkeypatch.setattr(plan, "measured_links", lambda _: [Link(LATENCY, SLOW)] * 4)
    model = ("--parameters", "50M", "--step", "0.35")
    told, out = call(plan, *model).out.split("\n", 1)
    assert told == f"measured between the processes: 100 Mb/s, latency {1e3 * LATENCY:g} ms"
    assert out == call(plan, *model, "--bandwidth", "100Mb/s").out
    for further in (("--workers", "8"), ("--latency", "1ms"), ("--slow-link", "1=1Mb/s")):
        ended = call(plan, *model, *further)
        assert ended.refused and "links between 4 processes are measured" in ended.err


def test_the_model_s_error_follows_from_what_others_measured():
    runs = pd.read_csv(step_times.MEASURED, comment="#")
    step = runs.compute_s / runs.steps
    ring = 6 * (1e-3 + 4 * runs.parameters / 4 / (runs.megabits * 1e6 / 8))
    ratios = (step + runs.waiting_s / runs.exchanges / runs.tau) / (step + ring / runs.tau)
    assert len(runs) == 48 and [ratio for _, ratio in step_times.errors()] == pytest.approx([*ratios])
    table = pd.read_csv(StringIO(advice("--bandwidth", "100Mb/s", "--format", "csv")), comment="#")
    diloco, longer = table["seconds a step"].iloc[-2:]
    assert longer == pytest.approx(diloco * ratios.max(), rel=0.01)
