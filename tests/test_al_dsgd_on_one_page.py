"""The page that one copies trains the same models as the library, and needs nothing of it."""

import ast
import copy
from pathlib import Path

import pytest
import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, Settings, load
from aldsgd import al_dsgd_on_one_page as page
from aldsgd.graphs import paper_set
from aldsgd.training.gradients import batch_of
from aldsgd.training.start_run import trainer_for
from aldsgd.workers.models import for_data
from experiments import main_result

EPOCHS = 3


def assert_trains_like(method, train, **sgd):
    """``train(model, batch, steps)`` gets the library's initial model and batches."""
    data = load("digits").subset(512, 64)
    settings = Settings(epochs=EPOCHS, lr=0.1, weight_decay=5e-4, start="mean", **sgd)
    trainer = trainer_for(method, for_data("mlp", data), data, settings)
    plans = [trainer.batches.epoch(epoch, range(8)).index for epoch in range(EPOCHS)]

    def batch(t, i):
        epoch, step = divmod(t, trainer.steps)
        return batch_of(trainer.data, trainer.workers.dtype, plans[epoch][i, step])

    models = train(copy.deepcopy(trainer.workers.modules[0]), batch, EPOCHS * trainer.steps)
    trainer.run()
    rows = torch.stack([nn.utils.parameters_to_vector(model.parameters()).detach() for model in models])
    assert len(models) == 8 and (rows - rows[0]).abs().max() > 1e-3
    torch.testing.assert_close(rows, trainer.state.x, rtol=0, atol=1e-6)


@pytest.mark.parametrize("graphs, sgd", [(1, {}), (3, dict(momentum=0.9, nesterov=True))])
def test_one_page_equals_the_library(graphs, sgd):
    chosen = paper_set(53.8)[:graphs]
    edges = [[edge for matching in graph.matchings for edge in matching] for graph in chosen]

    def train(model, batch, steps):
        return page.al_dsgd(model, batch, edges, steps, weight_decay=5e-4, **sgd)

    assert_trains_like(ALDSGD(DPSGD(chosen)), train, **sgd)


@pytest.mark.parametrize(
    "name, label",
    [("baseline", main_result.BASELINE), ("AL-DSGD", main_result.AL_DSGD), ("control", main_result.CONTROL)],
)
@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")  # the baseline's, as intended
def test_a_headline_run_equals_that_of_the_main_result(name, label):
    config = next(trial.config for trial in main_result.trials("paper") if trial.label == label)
    assert_trains_like(config.algorithm(steps_per_epoch=4), lambda *arguments: page.train_run(name, *arguments))


def test_the_page_is_short_and_imports_nothing_of_ours():
    source = Path(page.__file__).read_text(encoding="utf-8")
    nodes = list(ast.walk(ast.parse(source)))
    modules = {node.module for node in nodes if isinstance(node, ast.ImportFrom)}
    modules |= {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    assert modules == {"collections.abc", "copy", "sklearn.datasets", "torch", "typing"}
    assert len(source.splitlines()) <= 130


def test_the_main_block_trains_all_three_runs(capsys):
    with torch.random.fork_rng(devices=[]):
        page.main(steps=60)
    rows = [line.split() for line in capsys.readouterr().out.splitlines()[1:]]
    assert [row[0] for row in rows] == ["baseline", "AL-DSGD", "control"]
    assert all(float(row[-1]) == min(map(float, row[1:9])) > 30 for row in rows)
