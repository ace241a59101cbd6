"""Every run of preset paper fits into 12 GiB of GPU memory, counted on the meta device.

The count is an upper bound with three parts: the data set, the activations of the real network in training and in
evaluation, and everything that has the size of the parameters (models, gradients, the method's state, the copies of the
self-check, temporary results). The last part is counted in a whole run of a three-layer stand-in that has as many
parameters as the real network.
"""

import math
from collections import defaultdict
from contextlib import suppress
from functools import partial
from unittest.mock import patch

import pytest
import torch
from torch import nn

from aldsgd.asynchronous import mailbox
from aldsgd.data.datasets import Data
from aldsgd.data.tasks import TASKS
from aldsgd.engines.stacked import Stacked
from aldsgd.method.neighbourhood import Neighbourhood
from aldsgd.support.errors import ConfigError
from aldsgd.training.gradients import READY
from aldsgd.training.start_run import trainer_for
from aldsgd.workers import evaluation, models
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.virtual_workers import Workers
from baselines.discovery import METHODS
from tests.helpers.meta_gpu import counting
from tests.helpers.studies import grid, script_modules

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore")]

GIB = 2**30
#: Name -> number of images, shape of one, number of classes.
DATA_SETS = {
    "cifar10": (60_000, (3, 32, 32), 10),
    "cifar100": (60_000, (3, 32, 32), 100),
    "fashionmnist": (70_000, (1, 28, 28), 10),
    "digits": (1_797, (1, 8, 8), 10),
}
#: Runs whose models together are this small are not counted one by one, but allowed 50 copies of them.
SMALL = 75 * 2**20


@pytest.fixture(autouse=True)
def skip_checks_of_values():
    with (
        patch.object(Workers, "_check"),
        patch.object(Workers, "probe"),
        patch.object(Neighbourhood, "check"),
        patch("aldsgd.training.trainer.beginning", return_value={}),
    ):
        yield


def paper_runs():
    runs = [config for _, _, config in grid("paper")]
    for study in script_modules().values():
        if hasattr(study, "configurations"):
            with suppress(KeyError, ConfigError):  # it has no such preset
                runs += [entry[1] for entry in study.configurations("paper", 0)]
    return runs


def build_on_meta(config):
    _, shape, classes = DATA_SETS[config.dataset]
    with torch.device("meta"):
        return models.build(config.model, classes, shape)


def blank_data(train, test, shape, classes):
    images, labels = torch.zeros(train + test, *shape, dtype=torch.uint8), torch.arange(train + test) % classes
    statistics = torch.zeros(shape[0]), torch.ones(shape[0])
    return Data("blank", images[:train], labels[:train], images[train:], labels[train:], classes, *statistics)


def activation_bytes(config):
    """Return the bytes of a captured training step and of an evaluation, without models and their gradients."""
    _, shape, classes = DATA_SETS[config.dataset]
    n = min(config.workers, Stacked.GROUP)  # larger runs take one such group after another
    data = blank_data(evaluation.STATISTICS_BATCH, evaluation.GPU_IMAGES, shape, classes)
    one_batch = data.subset(test_limit=evaluation.GPU_IMAGES // n)
    with counting() as memory:
        data, one_batch = data.to("cuda"), one_batch.to("cuda")
        options = {"device": "cuda", "precision": config.precision, "engine": "stacked"}  # the one that needs most
        workers = Workers(partial(build_on_meta, config), range(n), n, **options)
        images = torch.zeros(n, config.batch, *shape, device="cuda")
        labels = torch.zeros(n, config.batch, dtype=torch.int64, device="cuda")
        memory.peak = resident = memory.live
        with torch.cuda.graph(None):
            workers.compute_gradients(images, labels, 0)
        statistics = mean_statistics(workers.modules)
        Evaluator(one_batch, TASKS["classification"]).workers(workers, statistics)
        Evaluator(data, TASKS["classification"]).averaged(workers, workers.parameters[0], statistics)
    return memory.pool, memory.peak - resident


class OneVersion(mailbox.Versions):
    """A table of messages that never grows; the test adds the most that the real one may take of a GPU."""

    def __init__(self, like, capacity):
        super().__init__(like, 1)

    def new(self, row):
        return 0

    def hold(self, place):
        pass

    drop = hold


def parameter_bytes(config, parameters):
    """Return the bytes of the graphs, of training with its self-check, and of evaluation, for a stand-in model."""
    n = min(config.workers, 8)  # fewer and larger models take the same memory, and much less time to count
    width = math.ceil(parameters * config.workers / n / (1024 + 10))
    steps = 9  # three for each rotating graph: warm-up, capture and replay

    def build():
        layers = nn.Linear(1024, width, device="meta"), nn.Linear(width, 10, device="meta")
        return nn.Sequential(nn.Flatten(), *layers)

    config = config.but(workers=n, epochs=1, batch=1, lr_drops=(), augment=False)
    algorithm, data = config.algorithm(steps), blank_data(steps * n, 10, (1, 32, 32), 10)
    with counting() as memory, patch("aldsgd.asynchronous.events.Versions", OneVersion):
        trainer = trainer_for(algorithm, build, data, config.settings("cuda"))
        losses = trainer.train_epoch(0)
        training, memory.peak = memory.peak, memory.live
        trainer.record(1, losses)
        assert trainer.workers.engine == "stacked", trainer.workers.engine_reason
    return memory.pool, training, memory.peak


def test_the_count_adds_live_tensors_and_keeps_the_memory_of_graphs():
    with counting() as memory:
        x = torch.zeros(1000, device="cuda")
        assert x.is_cuda and x.view(10, 100).numel() == 1000 and memory.peak == 4000
        with torch.cuda.graph(None):
            x.add_(x * 2)
        assert (memory.live, memory.pool) == (4000, 4000)
        x.double()
    assert memory.peak == 12_000


def test_every_run_of_preset_paper_needs_less_than_12_gib():
    networks = defaultdict(list)
    for config in paper_runs():
        networks[config.model, config.batch, config.precision].append(config)
    assert {"wrn28_10_authors", "resnet50_narrow"} <= {model for model, *_ in networks}
    for runs in networks.values():
        runs.sort(key=lambda config: (math.prod(DATA_SETS[config.dataset][1]), config.workers))
        largest = runs[-1].but(workers=max(config.workers for config in runs))
        images, shape, _ = DATA_SETS[largest.dataset]
        parameters = sum(p.numel() for p in build_on_meta(largest).parameters())
        data = images * (math.prod(shape) + 8) + READY  # uint8 pixels and int64 labels; small sets also as floats
        step, evaluation_step = activation_bytes(largest)
        # Of runs that differ only in the number of workers, the last and largest stays.
        for config in {(config.method, config.optimizer, config.momentum > 0): config for config in runs}.values():
            all_models = 4 * parameters * config.workers
            small = all_models < SMALL
            graphs, training, evaluating = [50 * all_models] * 3 if small else parameter_bytes(config, parameters)
            # All graphs of a run share one pool, which stays reserved.
            needed = data + max(step, graphs) + max(training, evaluating + evaluation_step)
            if METHODS[config.method].asynchronous and not small:  # the table of messages, twice while it grows
                needed += 2 * mailbox.GPU_SHARE * 12 * GIB
            print(f"{config.model}, {config.workers} workers, {config.method}: {needed / GIB:.1f} GiB")
            assert needed < 12 * GIB, config
