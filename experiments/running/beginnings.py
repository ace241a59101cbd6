"""How the user's code begins a run: the samples, the initial model with its first loss, and the method's first steps.

Running the code shows every input that has acted so far, however it was read. Each result is a list of hashes and of
numbers that count up to rounding. It does not depend on the seed, so that the seeds of a configuration share it.
"""

import math
import re
import warnings
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import torch
from torch import Tensor

from aldsgd.data.datasets import Data, content_hash
from aldsgd.data.tasks import task_of
from aldsgd.method.defaults import set_run_seed
from aldsgd.records.inputs import is_same
from aldsgd.records.runs import Run
from aldsgd.support import module_state
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError
from aldsgd.training.checkpoint import close
from aldsgd.training.gradients import batch_of
from aldsgd.training.identity import FIRST, first_steps
from aldsgd.workers.flat_models import trainable
from aldsgd.workers.virtual_workers import drawing, initial_model
from experiments.running.configuration import RunConfig, from_record
from experiments.running.options import Execution
from experiments.running.samples import dataset, samples_key

#: The samples of the first loss, and the most numbers of one tensor that are compared with a pattern.
SAMPLES, MAX_NUMBERS = 4, 2**20
_ADDRESS = re.compile(" at 0x[0-9a-fA-F]+")


@contextmanager
def _rehearsal(seed: int = 0) -> Iterator[None]:
    """Leave no trace in the user's modules or in the random numbers. The run itself gives any warnings."""
    with warnings.catch_warnings(action="ignore"), drawing("own method", seed), module_state.preserved():
        yield


def _samples(config: RunConfig, execution: Execution) -> Data:
    return dataset(*samples_key(config, execution)[0])


def has_samples(config: RunConfig, execution: Execution) -> bool:
    with suppress(ConfigError):
        return _samples(config, execution) is not None
    return False


def _summary(tensors: Iterable[Tensor]) -> list[Any]:
    """Return two numbers that change with the size or the direction of any of the tensors, however small that is."""
    size = direction = 0.0
    for place, tensor in enumerate(tensors):
        values = tensor.detach().to_dense().flatten()
        values = values[:: 1 + len(values) // MAX_NUMBERS].double().nan_to_num(0.0, 1.0, -1.0)
        if norm := values.norm().item():
            pattern = (torch.arange(len(values), dtype=torch.float64) + place).cos()
            size, direction = size + math.log(norm), direction + (values @ pattern).item() / norm
    return [plain(size), plain(direction)]


def of_data(config: RunConfig, execution: Execution) -> list[Any]:
    return [content_hash(_samples(config, execution))]


def of_model(config: RunConfig, execution: Execution) -> list[Any]:
    """Return the structure of the initial model, and summaries of its weights, outputs and loss."""
    data = _samples(config, execution)
    inputs, targets = batch_of(data, torch.float32, torch.arange(min(SAMPLES, len(data.train_inputs)))[None])

    def build_and_apply() -> list[Any]:
        with _rehearsal(), torch.no_grad():
            model = initial_model(config.build(data), 0, 0).float()
            tensors = [*model.parameters(), *model.buffers()]
            shapes = [(tuple(tensor.shape), tensor.requires_grad) for tensor in tensors]
            found = [digest(_ADDRESS.sub("", f"{model!r} {shapes}")), _summary(tensors)]
            for is_training in (False, True):
                with suppress(Exception):  # the run reports a model that cannot take the samples
                    outputs = model.train(is_training)(inputs[0].clone())
                    found.append(_summary([outputs, task_of(data).loss(outputs, targets[0])]))
            return found

    # A builder with random numbers of its own never repeats its weights, so only its structure can be checked.
    first = build_and_apply()
    return first if is_same(first, build_and_apply()) else first[:1]


def of_method(config: RunConfig, _execution: Execution) -> list[Any]:
    with _rehearsal():
        return first_steps(config.algorithm(FIRST), config.settings(), FIRST)


def fits_earlier_record(run: Run, part: str, execution: Execution) -> bool:
    """Check the little that a record of version 0.9 or earlier says about the beginning of its "model" or "method"."""
    extra = run.meta.get("extra", {})
    with suppress(Exception):  # it names a file that is elsewhere, or says nothing; or the run reports a failure
        config = from_record(run.config)
        if part == "model":
            build = config.build(_samples(config, execution))
            with _rehearsal():
                return bool(extra["parameters"] == sum(map(torch.numel, trainable(initial_model(build, 0, 0)))))
        steps, exchanges = extra["steps_per_epoch"], extra["content"]["exchanges"]
        with _rehearsal(config.seed):
            method = config.algorithm(steps)
            set_run_seed(method, config.seed)
            now = first_steps(method, config.settings(), steps)
        return not isinstance(exchanges, list) or close(exchanges, now)
    return True
