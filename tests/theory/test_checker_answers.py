"""The checker says "yes" only with grounds, at the sizes that people use, and shows no more than was asked for."""

import re
import sys

import numpy as np
import pytest

from aldsgd import ConfigError
from aldsgd.graphs import Topology
from aldsgd.theory import sequence
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.setting import Setting
from experiments.check_assumptions import main
from figures.paper.graph import plot_groups

pytestmark = pytest.mark.filterwarnings("ignore:assumed")
HYPERCUBE = [(np.eye(8) + np.eye(8)[np.arange(8) ^ bit]) / 2 for bit in (1, 2, 4)]
ALL_REDUCE, BROADCAST = np.full((8, 8), 1 / 8), np.eye(8)[[0] * 8]
HALVES = [[0, 1, 2, 3], [4, 5, 6, 7]]


def one_peer(workers, distance):
    return (np.eye(workers) + np.roll(np.eye(workers), distance, 0)) / 2


def quick_check(**options):
    return check_assumptions(leaders=False, **options)


@pytest.mark.parametrize("warm_up", [[ALL_REDUCE], [BROADCAST], HYPERCUBE * 50])
@pytest.mark.parametrize("noise", [0, 1e-9])
def test_a_warm_up_does_not_connect_a_recording(warm_up, noise):
    rng = np.random.default_rng(0)
    matrices = np.array([*warm_up, *(HYPERCUBE[step] for step in rng.integers(2, size=30))])
    setting = Setting(matrix=matrices + noise * rng.random(matrices.shape))
    assert setting.groups.members == HALVES and f"--period {len(matrices)}" in setting.notes[-1]
    assert quick_check(setting=setting)["base_rate"].holds is False
    assert quick_check(matrix=matrices, period=len(matrices))["base_rate"].holds


def test_a_recording_whose_connecting_steps_recur_is_connected():
    assert Setting(matrix=[ALL_REDUCE if t % 50 == 0 else HYPERCUBE[t % 2] for t in range(200)]).groups.connected


def test_a_short_list_is_one_period_and_says_what_depends_on_that():
    setting = Setting(matrix=[ALL_REDUCE, *HYPERCUBE[:2] * 2])
    assert setting.groups.connected and "step 0" in setting.notes[0]
    assert Setting(matrix=HYPERCUBE).notes == []


def test_a_recording_of_fading_weights_gets_no_rate():
    matrices = [np.eye(8) + (HYPERCUBE[t % 3] - np.eye(8)) / (t + 1) ** 2 for t in range(60)]
    assert quick_check(matrix=matrices)["base_rate"].holds is None


def test_a_stated_period_must_fit_the_recording():
    assert len(Setting(matrix=HYPERCUBE * 4, period=3).matrices) == 3
    with pytest.raises(ConfigError, match="step 2 differs from step 0"):
        quick_check(matrix=HYPERCUBE * 4, period=2)


def test_rounded_weights_can_be_judged_as_they_are():
    matrix = 0.33 * (np.eye(8) + np.roll(np.eye(8), 1, 0) + np.roll(np.eye(8), -1, 0))
    assert "--exact-weights" in Setting(matrix=matrix).notes[-1]
    assert quick_check(matrix=matrix, exact_weights=True)["w_columns"].low == pytest.approx(0.01)


def test_an_edge_outside_the_graph_is_a_finding():
    setting = Setting(matrix=one_peer(4, 1), graph="line")
    checks = check_assumptions(setting)
    assert setting.outside_edges == [(0, 3)] and checks["edges_used"].holds is False and checks["consensus"].holds


@pytest.mark.parametrize("labels, names", [("Gate Roof Shed", ("roof", "shed", "gate")), ("3 1 2", ())])
def test_a_matrix_is_matched_to_its_graph_by_its_labels(tmp_path, labels, names):
    a, b, c = labels.split()
    (tmp_path / "w.csv").write_text(f",{a},{b},{c}\n{a},.5,.5,0\n{b},.5,0,.5\n{c},0,.5,.5\n")
    setting = Setting(matrix=tmp_path / "w.csv", graph=Topology.from_edges(3, [(0, 1), (0, 2)], workers=names))
    assert setting.unused_edges == setting.outside_edges == []


class TestLimitOnMemory:
    """With room for 16 matrices, 8 workers stand in for 1,024."""

    @pytest.fixture(autouse=True)
    def small_limit(self, monkeypatch):
        monkeypatch.setattr(sequence, "MOST_ENTRIES", 16 * 8**2)

    def test_a_rare_step_is_still_read(self):
        checks = quick_check(matrix=lambda t: HYPERCUBE[2 if t % 200 == 199 else t % 2], steps=4096)
        assert checks["connected"].holds and checks["base_rate"].holds and checks["tau"].holds is None

    @pytest.mark.parametrize("dimensions, connected", [(3, True), (2, None)])
    def test_steps_that_were_not_read_may_connect_the_workers(self, dimensions, connected):
        def at(t):
            return HYPERCUBE[t % dimensions] * (1 - t % 40 / 999) + t % 40 / 999 * np.eye(8)

        checks = quick_check(matrix=at, steps=4096)
        assert checks["connected"].holds is connected and checks["tau"].holds is None

    def test_an_oscillation_is_not_called_consensus_without_its_rate(self):
        checks = quick_check(matrix=lambda t: np.roll(np.eye(8), 1 + (t % 100 == 0), 0), steps=4096)
        assert checks["connected"].holds and checks["base_rate"].holds is None


def test_a_long_period_is_found():
    order = np.random.default_rng(0).integers(3, size=700)
    setting = Setting(matrix=lambda t: HYPERCUBE[order[t % 700]], steps=4096)
    assert len(setting.matrices) == 700 and not setting.sequence.is_sample


@pytest.mark.long
@pytest.mark.parametrize("first, groups", [(0, 1), (1, 2)])
def test_a_thousand_workers_get_their_groups_and_sums(first, groups):
    checks = check_assumptions(matrix=[one_peer(1000, 2**power) for power in range(first, 10)])
    assert checks["connected"].low == groups and checks["base_rate"].holds == (groups == 1)
    assert checks["w_columns"].holds and checks["rho"].method == "none"


@pytest.mark.long
def test_one_matrix_of_a_thousand_workers_gets_its_rate():
    rate = check_assumptions(matrix=one_peer(1000, 1))["base_rate"]
    assert rate.low == pytest.approx(np.cos(np.pi / 1000) ** 2, abs=1e-10)


@pytest.mark.long
def test_a_recording_of_a_hundred_workers_and_a_thousand_steps(tmp_path):
    distances = np.random.default_rng(0).integers(1, 50, size=1000) * np.where(np.arange(1000) < 900, 1, 2)
    np.save(tmp_path / "run.npy", [one_peer(100, distance) for distance in distances])
    assert Setting(matrix=tmp_path / "run.npy").groups.members == [[*range(0, 100, 2)], [*range(1, 100, 2)]]


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    np.save("good.npy", one_peer(3, 1))
    np.save("split.npy", HYPERCUBE[:2])
    np.save("oscillating.npy", np.roll(np.eye(3), 1, 0))
    np.save("one_way.npy", [[1, 0], [0.5, 0.5]])


@pytest.mark.parametrize(
    "is_terminal, options, is_full",
    [(True, "", False), (True, "--full", True), (True, "--lr 0.1", True), (False, "", True)],
)
def test_a_terminal_gets_the_summary_unless_more_is_asked_for(
    files, monkeypatch, capsys, is_terminal, options, is_full
):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    main(arguments=["--matrix", "good.npy", *options.split()])
    output = capsys.readouterr().out
    assert output.startswith("Method:         The given matrices\nConnected:") and ("Bound:" in output) == is_full
    assert is_full or len(output.splitlines()) < 11


def test_the_method_comes_first_and_then_the_verdict_on_the_paper(capsys):
    main(arguments=[])
    summary, verdict = (" ".join(block.split()) for block in capsys.readouterr().out.split("\n\n")[:2])
    for finding in ("workers 0 and 4 are disconnected", "connects all", "does not preserve the mean", "does not apply"):
        assert finding in verdict
    assert summary.startswith("Method: AL-DSGD Connected: yes") and "Mean preserved: NO" in summary


@pytest.mark.parametrize(
    "options, name",
    [("", "D-PSGD"), ("--base matcha", "MATCHA"), ("--base authors", "The authors' D-PSGD schedule")],
)
def test_a_graph_alone_names_its_method_and_the_option_that_checks_aldsgd_there(options, name, capsys):
    def summary(*more):
        main(arguments=["--graph", "ring", "--workers", "4", "--steps", "2000", *options.split(), *more])
        return " ".join(capsys.readouterr().out.split("\n\n")[0].split())

    alone = summary()
    assert alone.startswith(f"Method: {name}, without leaders;") and "Mean preserved: yes" in alone
    led = summary(*alone.partition("; add ")[2].split()[:2])
    assert led.startswith("Method: AL-DSGD") and "Mean preserved: NO" in led


@pytest.mark.parametrize("options", ["", "--method lsgd", "--graph ring --smoothness 1 --sigma 1 --zeta 1 --gap 1"])
def test_every_symbol_is_defined_below_the_table(options, capsys):
    main(arguments=["--steps", "2000", *options.split()])
    report, _, legend = capsys.readouterr().out.rpartition("\n\n")
    symbol = re.compile(r"[wλ]_[Nτ]|[α-ωΔ]|(?<![A-Za-z'-])[CFGKLWXqr](?![A-Za-z-])")
    assert {"r", "η", "K"} <= set(symbol.findall(report)) <= set(symbol.findall(legend))


def test_a_bound_from_a_longer_block_than_the_shortest_says_why():
    checks = check_assumptions(graph="paper:100", graphs=2, base="authors", leaders=False)
    assert checks["tau"].low == 3
    assert checks["step_size"].value.endswith("q = 0.184, which gives a better bound than the shortest block, τ = 3")


@pytest.mark.parametrize("name", ["split", "oscillating", "one_way"])
def test_the_command_fails_unless_all_workers_reach_consensus(files, name):
    main(arguments=["--matrix", "good.npy"])
    with pytest.raises(SystemExit, match="1"):
        main(arguments=["--matrix", f"{name}.npy", "--format", "csv"])


def test_columns_that_sum_to_one_pass_only_in_a_method_that_does_push_sum(tmp_path):
    main(arguments=["--method", "sgp", "--graph", "star", "--workers", "3"])
    np.save(tmp_path / "w.npy", [[0.5, 0.25], [0.5, 0.75]])
    with pytest.raises(SystemExit, match="1"):
        main(arguments=["--matrix", str(tmp_path / "w.npy")])


def test_the_figure_has_the_groups_side_by_side_and_each_kind_of_edge(files, tmp_path):
    setting = Setting(matrix=HYPERCUBE[1:], graph="ring")
    (axes,) = plot_groups(setting).axes
    clockwise = sorted(axes.texts, key=lambda text: np.arctan2(*text.get_position()) % (2 * np.pi))
    assert "".join(text.get_text() for text in clockwise) == "02461357"
    assert [len(lines.get_segments()) for lines in axes.collections] == [8, 8] and len(axes.patches) == 2
    (tmp_path / "w.csv").write_text(",$x^$,roof\n$x^$,1,0\nroof,0,1\n")
    with pytest.raises(SystemExit, match="1"):
        main(arguments=["--matrix", "w.csv", "--figure", "groups.svg"])
    assert "2 workers in 2 connected groups" in (tmp_path / "groups.svg").read_text(encoding="utf-8")


def test_one_file_gives_the_weights_and_the_graph_and_one_way_edges_are_named(tmp_path, capsys):
    np.savez(tmp_path / "both.npz", links=np.ones((4, 4)) - np.eye(4), weights=one_peer(4, 1))
    main(arguments=["--matrix", f"{tmp_path}/both.npz:weights", "--graph", f"{tmp_path}/both.npz:links"])
    edges, direction = capsys.readouterr().out.splitlines()[2:4]
    assert edges.endswith("2 of 6 unused: 0-2, 1-3") and direction.endswith("4 edges")


def test_a_long_split_before_a_final_all_reduce_is_named():
    (note,) = Setting(matrix=[ALL_REDUCE, *HYPERCUBE[:2] * 50, ALL_REDUCE]).notes
    assert "steps 1 to 100" in note and "{0, 1, 2, 3}, {4, 5, 6, 7}" in note
