"""The log of who leads and of a variant's declared numbers, against counts in plain PyTorch, and its figure."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

import aldsgd
from aldsgd import ALDSGD, DPSGD, ConfigError, Settings, Topology, Trainer, extend, load, plot_leaders, train
from aldsgd.plots.leaders import draw_leaders
from aldsgd.records.store import RunStore
from aldsgd.training.resuming import checkpoint
from aldsgd.workers import models
from experiments import run as run_command
from tests.helpers.calling import call
from tests.helpers.launched import launch
from tests.helpers.listings import listing
from tests.helpers.pretended_gpu import GPU

N, STEPS = 4, 5
EDGES = [(0, 1), (1, 2), (1, 3), (2, 3)]
GRAPH = Topology.from_edges(N, EDGES)
#: Each worker's candidates in the order that breaks ties: itself, and then its neighbours by matching.
CANDIDATES = [[i, *(a + b - i for a, b in sum(GRAPH.matchings, ()) if i in (a, b))] for i in range(N)]
DEGREES = torch.tensor([len(own) - 1.0 for own in CANDIDATES])
SETTINGS = dict(epochs=3, batch=4, lr=0.1, precision="float64")
COLUMNS = "loss_leader_weight", "degree_leader_weight"


class Rested(ALDSGD):
    own = {"idle": "number", "as_degree_leader": "number"}

    def degree_leader(self, table):
        return table.one_hot((table.degrees * (1 + table.numbers["idle"])).argmax(dim=1))

    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        state.idle = (state.idle + 1) * (state.as_degree_leader == 0)


class Soft(ALDSGD):
    def loss_leader(self, table):
        return (-table.losses).softmax(dim=1)


class Counting(ALDSGD):
    own = {"steps": "number"}

    def loss_leader(self, table):
        return super().loss_leader(table)

    def update(self, step, state, gradients, local):
        state.steps += 1
        yield from super().update(step, state, gradients, local)


def digits():
    return load("digits").subset(N * STEPS * 4, 20)


def trainer_of(method, **settings):
    return Trainer(method, lambda: models.mlp(10), digits(), Settings(**SETTINGS | settings))


def logged(rows, *columns):
    """Return an array (evaluations, columns, workers)."""
    values = [[row.get(name) for name in columns] for row in rows if row["worker"] is not None]
    return np.array(values, dtype=float).reshape(-1, N, len(columns)).transpose(0, 2, 1)


def counted(losses, *, is_soft=False, is_rested=False, period=1):
    """Return the totals of both leaders and the idle steps after each epoch, from the losses of each step."""
    totals, idle, found = torch.zeros(2, N, dtype=torch.float64), torch.zeros(N), []
    for t, loss in enumerate(losses):
        S = torch.zeros(2, N, N, dtype=torch.float64)
        for i, near in enumerate(CANDIDATES if t % period == 0 else ()):
            if is_soft:
                S[0, i, near] = (-loss[near]).softmax(dim=0)
            else:
                S[0, i, near[loss[near].argmin()]] = 1
            S[1, i, near[(DEGREES * (1 + is_rested * idle))[near].argmax()]] = 1
        from_others = (S * (1 - torch.eye(N))).sum(dim=1)
        totals, idle = totals + from_others, (idle + 1) * (from_others[1] == 0)
        if (t + 1) % STEPS == 0:
            found.append([*totals.tolist(), idle.tolist()])
    return np.array(found)


def trained(method, **settings):
    trainer, losses = trainer_of(method, **settings), []
    return trainer.run(on_step=lambda t, own: losses.append(own.cpu())), losses


@pytest.mark.parametrize(
    ("kind", "options", "rule"),
    [
        (ALDSGD, {}, {}),
        (ALDSGD, {"order": "printed"}, {}),
        (ALDSGD, {"period": 2}, {"period": 2}),
        (ALDSGD, {"shift": 0.1}, {}),
        (Soft, {}, {"is_soft": True}),
        (Rested, {}, {"is_rested": True}),
        (Rested, {"order": "printed"}, {"is_rested": True}),
    ],
)
def test_the_log_equals_a_count_in_plain_pytorch(kind, options, rule):
    result, losses = trained(kind(DPSGD(GRAPH), **options))
    expected = counted(losses, **rule)
    np.testing.assert_allclose(logged(result.rows, *COLUMNS), expected[:, :2], rtol=1e-12)
    if kind is Rested:
        assert (logged(result.rows, "state_idle") == expected[:, 2:]).all()
        assert (expected[-1, 1] > 0).all(), "every worker gets its turn"


@GPU
@pytest.mark.parametrize("kind", [ALDSGD, Rested])
def test_gpu_steps_are_counted_once_also_in_cuda_graphs(kind):
    result, losses = trained(kind(DPSGD(GRAPH)), device="cuda")
    graphs = result.trainer.stepper.graphs
    assert (graphs.records_updates and sum(graphs.calls.values()) == 3 * STEPS) == (kind is ALDSGD)
    assert (logged(result.rows, *COLUMNS) == counted(losses, is_rested=kind is Rested)[:, :2]).all()


class Interrupted(Exception):
    pass


def interrupt(trainer, folder, step):
    def stop(t, _losses):
        if t == step:
            raise Interrupted

    with pytest.raises(Interrupted):
        trainer.run(checkpoints=folder, checkpoint_seconds=1e-9, on_step=stop)


@pytest.mark.parametrize("kind", [Soft, Rested])
def test_a_resumed_or_extended_run_has_the_same_log(kind, tmp_path):
    columns = *COLUMNS, "state_idle"
    whole = logged(trainer_of(kind(DPSGD(GRAPH))).run().rows, *columns)
    interrupt(trainer_of(kind(DPSGD(GRAPH))), tmp_path, STEPS + 2)
    resumed = trainer_of(kind(DPSGD(GRAPH)))
    np.testing.assert_array_equal(logged(resumed.run(checkpoints=tmp_path).rows, *columns), whole)
    assert resumed.begun_steps == STEPS + 2
    longer = extend(trainer_of(kind(DPSGD(GRAPH)), epochs=1).run(), 2)
    np.testing.assert_array_equal(logged(longer.rows, *columns), whole)


def test_a_checkpoint_without_totals_resumes_and_logs_none(tmp_path):
    interrupt(trainer_of(ALDSGD(DPSGD(GRAPH))), tmp_path, 2)
    for path in tmp_path.glob("epoch-*/state.json"):
        record = json.loads(path.read_text())
        del record["sha256"], record["state"]["leaders"]
        path.write_text(json.dumps(record | {"sha256": checkpoint._digest(record)}))
    result = trainer_of(ALDSGD(DPSGD(GRAPH))).run(checkpoints=tmp_path)
    assert result.trainer.begun_steps == 2 and np.isnan(logged(result.rows, *COLUMNS)).all()


IN_PROCESSES = f"""
import json
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import join
from tests.training.test_who_leads import *

with join("cpu") as world:
    def trainer(kind):
        build = lambda: models.mlp(10)
        return Trainer(kind(DPSGD(GRAPH)), build, digits(), Settings(**SETTINGS), network=ProcessNetwork(N, world))

    for kind in (ALDSGD, Soft, Rested):
        interrupt(trainer(kind), kind.__name__, {STEPS + 2})
        rows = trainer(kind).run(checkpoints=kind.__name__, checkpoint_seconds=0).rows
        if world.rank == 0:
            Path(kind.__name__ + ".json").write_text(json.dumps(rows))
"""


@pytest.mark.long
@pytest.mark.parametrize("processes", [2, 4])
def test_several_processes_give_the_same_log(processes, tmp_path):
    ended = launch(tmp_path, IN_PROCESSES, processes)
    assert ended.returncode == 0, ended.stderr
    for kind in (ALDSGD, Soft, Rested):
        result, losses = trained(kind(DPSGD(GRAPH)))
        expected = counted(losses, is_soft=kind is Soft, is_rested=kind is Rested)[:, :2]
        rows = json.loads((tmp_path / f"{kind.__name__}.json").read_text())
        in_one = trainer_of(kind(DPSGD(GRAPH))).run(checkpoints=tmp_path / kind.__name__)
        assert in_one.trainer.begun_steps > 0
        for log in (rows, in_one.rows):
            np.testing.assert_allclose(logged(log, *COLUMNS), expected, rtol=1e-9)
            np.testing.assert_array_equal(logged(log, "state_idle"), logged(result.rows, "state_idle"))


@pytest.mark.parametrize(("kind", "numbers"), [(Counting, 0), (Rested, 3)])
def test_each_number_in_a_message_costs_four_bytes(kind, numbers):
    """Rested sends two numbers and gets one reply. Counting does not read its number from the table."""
    plain, own = (trainer_of(each(DPSGD(GRAPH)), epochs=1).run() for each in (ALDSGD, kind))
    assert own.final["logical_bytes"] - plain.final["logical_bytes"] == 4 * numbers * 2 * len(EDGES) * STEPS
    assert numbers or (logged(own.rows, "state_steps") == STEPS).all()


def heat_maps(figure):
    return [np.array(axes.collections[0].get_array()) for axes in figure.axes if axes.get_ylabel()]


def test_the_figure_shows_followers_per_step_from_a_result_and_from_a_folder(tmp_path):
    result, losses = trained(Rested(DPSGD(GRAPH)))
    expected = np.diff(counted(losses, is_rested=True)[:, :2], axis=0, prepend=0).transpose(1, 2, 0) / STEPS
    result.save_run(tmp_path, name="$\\rested$")
    train(DPSGD(GRAPH), "mlp", digits(), **SETTINGS).save_run(tmp_path)
    for figure in (result.plot_leaders(), plot_leaders(tmp_path)):
        np.testing.assert_allclose(heat_maps(figure), expected)
        edges, _nodes = figure.axes[0].collections
        assert len(edges.get_segments()) == len(EDGES) and figure._repr_png_()
    assert aldsgd.read_results(tmp_path)["state_idle"].count() == 3 * N


@pytest.mark.parametrize(("split_seed", "title", "drawn"), [(None, "skewed, seed 3", 1), (0, "skewed", 2)])
def test_seeds_are_averaged_only_if_their_workers_have_the_same_data(split_seed, title, drawn):
    skew = {"split": "dirichlet", "dirichlet_alpha": 0.3, "split_seed": split_seed}
    runs = [trained(ALDSGD(DPSGD(GRAPH)), seed=seed, **skew)[0].as_run() for seed in (3, 4)]
    figure = draw_leaders([("skewed", run) for run in runs])
    expected = np.mean([heat_maps(draw_leaders([("", run)])) for run in runs[:drawn]], axis=0)
    assert figure.axes[0].get_title() == title
    np.testing.assert_allclose(heat_maps(figure), expected)


def test_a_comparison_under_label_skew_draws_one_seed_and_names_it():
    settings = {"graph": GRAPH, "dirichlet_alpha": 0.3, "epochs": 2, "batch": 4, "lr": [0.1, 0.2]}
    comparison = aldsgd.compare([DPSGD, ALDSGD], "logistic", digits(), tuning_seeds=[7], seeds=[3, 4], **settings)
    default, first, second = (comparison.plot_leaders(seed=seed) for seed in (None, 3, 4))
    for figure, seed in ((default, 3), (first, 3), (second, 4)):
        assert figure.axes[0].get_title().endswith(f", seed {seed}") and figure.axes[0].get_title().count("seed") == 1
        _, with_leaders = comparison.runs.values()
        np.testing.assert_allclose(heat_maps(figure), heat_maps(draw_leaders([("", with_leaders[seed])])))
    assert not np.allclose(heat_maps(first), heat_maps(second))
    with pytest.raises(ConfigError, match="no seed 5; they have: 3, 4"):
        comparison.plot_leaders(seed=5)


def test_a_command_stores_the_log_and_the_graph(tmp_path):
    options = "--method aldsgd --graph ring --workers 4 --epochs 2 --train-images 128 --seeds 0 1 --results".split()
    assert call(run_command, *options, tmp_path).code == 0
    runs = RunStore(tmp_path).runs()
    assert runs[0].meta["extra"]["edges"] == [[0, 1], [0, 3], [1, 2], [2, 3]]
    by_loss, by_degree = heat_maps(plot_leaders(tmp_path))
    assert by_loss.sum() * 2 == pytest.approx(np.mean([run.by_worker(COLUMNS[0])[:, -1].sum() for run in runs]))
    assert not by_degree.any(), "on a ring, every worker is its own degree leader"


@pytest.mark.parametrize(("width", "problems"), [(3.15, 3), (7, 4)])
def test_two_methods_on_several_problems_fit_a_page_and_share_a_scale(width, problems):
    runs = [trained(kind(DPSGD(GRAPH)))[0].as_run() for kind in (ALDSGD, Rested)]
    figure = draw_leaders([(str(index), run) for index, run in enumerate(runs * problems)], width)
    assert figure.get_figwidth() == width and figure.get_figheight() < 6.5
    maps = [axes for axes in figure.axes if axes.get_ylabel()]
    assert [axes.get_ylabel() for axes in maps] == ["loss leader", "degree leader"] * 2 * problems
    assert {axes.collections[0].get_clim() for axes in maps} == {(0, np.max(heat_maps(figure)))}
    assert all([*axes.get_yticks()] == [*range(N)] for axes in maps)


def test_the_variant_of_the_guide_lets_the_leaves_of_a_star_lead(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    exec(listing("rested"), scope := {"__name__": "guide"})
    last = [row[COLUMNS[1]] for row in scope["result"].rows[-9:-1]]
    assert min(last) > 0 and Path("leaders.png").is_file()


def test_older_runs_have_no_figure(tmp_path):
    shutil.copytree(Path(__file__).parents[1] / "released/3b9a5476/results", tmp_path / "old")
    with pytest.raises(ConfigError, match="no run has a log of its leaders"):
        plot_leaders(tmp_path / "old")
