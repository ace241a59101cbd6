"""How the user's code begins a run: the samples, the initial model with its first loss, and the method's first steps.

Running the code shows every input that has acted so far, however it was read. Each result is a list of hashes and of
numbers that count up to rounding. It does not depend on the seed, so that the seeds of a configuration share it.
"""

import math
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data, content_hash
from aldsgd.data.tasks import task_of
from aldsgd.method.defaults import set_run_seed
from aldsgd.records.inputs import is_same
from aldsgd.records.runs import Run
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.training.gradients import batch_of
from aldsgd.training.rehearsal import FIRST, first_steps, rehearse
from aldsgd.training.resuming.checkpoint import close
from aldsgd.training.resuming.identity import ADDRESS
from aldsgd.training.start_run import trainer_for
from aldsgd.workers.flat_models import trainable
from aldsgd.workers.virtual_workers import drawing, initial_model
from experiments.running.configuration import RunConfig, from_record
from experiments.running.options import Execution
from experiments.running.samples import dataset, samples_key

#: The samples of the first loss, and the most numbers of one tensor that are compared with a pattern.
SAMPLES, MAX_NUMBERS = 4, 2**20
#: The later steps that a method rehearses, so that its key knows what it reads only then.
LATER = (*(step * scale for scale in (1, 10, 100) for step in (10, 12, 15, 20, 25, 30, 40, 50, 60, 80)), 10_000)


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


def _repeatable(produce: Callable[[], list[Any]]) -> list[Any]:
    """Return the parts of a result that are the same twice. Code with unseeded random numbers never repeats some."""
    first = produce()
    return [one if is_same(one, other) else "random" for one, other in zip(first, produce(), strict=False)]


def of_model(config: RunConfig, execution: Execution) -> list[Any]:
    """Return the structure of the initial model, and summaries of its weights, outputs, loss and gradient."""
    data = _samples(config, execution)
    build, index = config.build(data), torch.tensor(data.recorded_order()[:SAMPLES])[None]

    def apply(model: nn.Module, dtype: torch.dtype) -> list[Any]:
        (inputs,), (targets,) = batch_of(data, dtype, index)
        with torch.no_grad():
            evaluated = model.to(dtype).eval()(inputs.clone())
        outputs = model.train()(inputs.clone())
        loss = task_of(data).loss(outputs, targets)
        gradients = torch.autograd.grad(loss, trainable(model), materialize_grads=True)
        # As one vector, since the gradient of a single tensor may be nothing but rounding.
        return _summary([evaluated, outputs, loss, torch.cat([each.to_dense().flatten() for each in gradients])])

    def build_and_apply() -> list[Any]:
        with _rehearsal():
            model = initial_model(build, 0, 0)
            tensors = [*model.parameters(), *model.buffers()]
            shapes = [(tuple(tensor.shape), tensor.requires_grad) for tensor in tensors]
            found = [digest(ADDRESS.sub("", f"{model!r} {shapes}")), _summary(tensors)]
            # In float64, all processors agree on the digits in a key. Some models work only in float32.
            for dtype in (torch.float64, torch.float32):
                with suppress(Exception):  # the run reports a model that cannot take the samples
                    return [*found, apply(model, dtype)]
            return found

    return _repeatable(build_and_apply)


def of_method(config: RunConfig, execution: Execution) -> list[Any]:
    """Return what the method's first steps and a few later ones do. An asynchronous method takes a tiny run."""
    if config.parts[0][0].asynchronous:
        return of_training(config, execution)

    def take_steps() -> list[Any]:
        with _rehearsal():
            first = first_steps(config.algorithm(FIRST), config.settings(), FIRST)
        return [first, _later_steps(config, LATER[::10])]

    return _repeatable(take_steps)


def of_later_steps(config: RunConfig, _execution: Execution) -> list[Any]:
    """Return what the method does at all ``LATER`` steps. That would be too slow for each value of a sweep."""
    return _repeatable(lambda: [_later_steps(config, LATER)])


def _later_steps(config: RunConfig, times: Iterable[int]) -> Any:
    with _rehearsal():
        numbers = rehearse(config.algorithm(FIRST), config.settings(), FIRST, times)
    return plain(sum(math.asinh(number) for number in numbers if isinstance(number, float)))


def of_training(config: RunConfig, _execution: Execution) -> list[Any]:
    """Return the losses of a tiny run of the method, which passes through the whole training loop."""
    inputs = torch.arange(3.0 * FIRST * config.workers).view(-1, 3).sin()
    labels = (inputs[:, 0] > 0).long()
    settings = replace(config.settings(engine="loop"), epochs=2, batch=2, lr=0.1, precision="float64")

    def train() -> list[Any]:
        with _rehearsal():
            data = Data.from_arrays(inputs, labels, inputs[:FIRST], labels[:FIRST])
            final = trainer_for(config.algorithm(FIRST // 2), lambda: nn.Linear(3, 2), data, settings).run().final
        return [plain(final[name]) for name in ("train_loss", "averaged_loss", "consensus_distance")]

    return _repeatable(train)


def fits_earlier_record(run: Run, kind: str, execution: Execution) -> bool:
    """Check the little that a record of version 0.9 or earlier says about the beginning of this kind of code."""
    extra = run.meta.get("extra", {})
    with suppress(Exception):  # it names a file that is elsewhere, or says nothing; or the run reports a failure
        config = from_record(run.config)
        if kind == "model":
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
