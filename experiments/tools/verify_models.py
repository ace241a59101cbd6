"""Verify recorded accuracies by evaluating stored models with plain PyTorch.

For paper-scale runs, the worst worker's final model is stored in results/models/. This command evaluates each model on
the test set and prints the measured accuracy beside the recorded one. It uses neither the training code nor an engine.
It exits with 1 if an accuracy differs by more than 0.1 points. For two runs that differ only in their method, it also
prints the gain with the uncertainty that comes from the finite test set. That leaves out the variation between seeds.

  python -m experiments.tools.verify_models --data DIR

To store the worst worker's model of a recorded run, give the folder that --save-models wrote for that run:

  python -m experiments.tools.verify_models --data DIR --results my_results --add MODELS/RUN
"""

import re
import sys
from collections.abc import Sequence
from itertools import combinations
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from aldsgd.records.runs import Run, visible_files
from aldsgd.records.store import RunStore
from aldsgd.support.choices import MODELS
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import mean_interval
from baselines.discovery import method_fields
from experiments.running.command import Session, command
from experiments.running.configuration import from_record
from experiments.running.options import Execution, Parser

if TYPE_CHECKING:  # torch is imported where it is used, so that --help answers at once
    from torch import Tensor, nn

    from aldsgd.data.datasets import Data

#: The largest accepted difference between the recorded and the measured accuracy, in percentage points.
TOLERANCE = 0.1
BATCH = 100
#: A stored model is named after its run and its worker.
FILE_NAME = re.compile(r".+-(?P<key>[0-9a-f]{12})\.worker-(?P<worker>\d+)\.safetensors")


class Evaluation(NamedTuple):
    run: Run
    scores: "Tensor"
    agrees: bool


def find_run(store: RunStore, key: str, source: Path) -> Run:
    """Return the recorded run that a model belongs to."""
    run = store.find(key)
    if run is None:
        raise ConfigError(f"{source} belongs to no complete run in {store.root}; give the run's folder as --results")
    if run.config["model"] not in MODELS or "accuracy" not in run.metrics:
        raise ConfigError(f"{source} is not one of the built-in classifiers, which are all that this command evaluates")
    return run


def to_half_precision(state: dict[str, "Tensor"]) -> dict[str, "Tensor"]:
    """Halve the weight matrices and filters. Vectors stay as they are: a running variance may be too small for half."""
    return {name: tensor.half() if tensor.ndim > 1 else tensor for name, tensor in state.items()}


def store_worst_worker(store: RunStore, saved_models: Path) -> Path:
    """Copy the model of a run's worst worker into the results folder, and return the new file."""
    from aldsgd.workers.saved_models import file_of, load_state, save_state

    run = find_run(store, saved_models.resolve().name.rpartition("-")[2], saved_models)
    accuracies = run.ends("test_accuracy")
    worker = min(accuracies, key=accuracies.__getitem__)
    path = store.root / "models" / f"{run.stem}.worker-{worker}.safetensors"
    save_state(path, to_half_precision(load_state(saved_models / file_of(worker))))
    return path


def score_samples(model: "nn.Module", data: "Data") -> "Tensor":
    """Return 1 for each test sample that the model classifies correctly, and 0 for the others."""
    import torch

    model.eval().requires_grad_(False)
    correct = []
    for samples, labels in zip(data.test_inputs.split(BATCH), data.test_targets.split(BATCH), strict=True):
        inputs = samples.float() / 255 if samples.dtype == torch.uint8 else samples.float()
        if data.mean is not None and data.std is not None:
            per_channel = (-1, *[1] * (inputs.ndim - 2))
            inputs = (inputs - data.mean.float().view(per_channel)) / data.std.float().view(per_channel)
        correct.append(model(inputs).argmax(dim=1) == labels)
    return torch.cat(correct).double()


def evaluate(store: RunStore, path: Path, execution: Execution) -> Evaluation:
    """Evaluate one stored model, and print its line."""
    from aldsgd.workers import models
    from aldsgd.workers.saved_models import fitted, load_state
    from experiments.running.samples import samples_of

    name = FILE_NAME.fullmatch(path.name)
    if name is None:
        raise ConfigError(f"{path} is not named RUN.worker-N.safetensors, as --add names it; move it away")
    run, worker = find_run(store, name["key"], path), int(name["worker"])
    accuracies = run.ends("test_accuracy")
    if worker not in accuracies:
        raise ConfigError(f"{path} names worker {worker}, which its run does not have")
    data = samples_of(from_record(run.config), execution)
    model = fitted(models.build(run.config["model"], data.outputs, data.shape), load_state(path), path)
    scores = score_samples(model, data)
    recorded, measured = 100 * accuracies[worker], 100 * float(scores.mean())
    agrees = round(abs(measured - recorded), 6) <= TOLERANCE
    print(
        f"{run.stem}, worker {worker}: recorded {recorded:.2f} %, measured {measured:.2f} % on "
        f"{len(data.test_targets):,} test samples: {'agrees' if agrees else 'DIFFERS'}",
        flush=True,
    )
    return Evaluation(run, scores, agrees)


def print_gains(evaluations: Sequence[Evaluation]) -> None:
    """Print the difference between each two models of one setting, with its interval paired by test sample."""
    best_first = sorted(evaluations, key=lambda each: -float(each.scores.mean()))
    for better, worse in combinations(best_first, 2):
        ours, theirs = better.run.config, worse.run.config
        if all(ours.get(name) == theirs.get(name) for name in (ours | theirs).keys() - method_fields(ours)):
            gain = mean_interval((100 * (better.scores - worse.scores)).tolist())
            print(
                f"{better.run.stem} minus {worse.run.stem}: {gain.mean:+.2f} ± {gain.half_width:.2f} points "
                "(95 % interval over the test samples)"
            )


def main(session: Session) -> None:
    parser = Parser(description=__doc__)
    parser.add_argument("--data", metavar="DIR", help="folder of the data sets (default: $ALDSGD_DATA, else data)")
    parser.add_argument("--download", action="store_true", help="download the data set if it is missing")
    parser.add_argument("--results", metavar="DIR", help="folder of the runs (default: results; required with --add)")
    parser.add_argument(
        "--add",
        metavar="DIR",
        type=Path,
        nargs="+",
        default=[],
        help="first store the worst worker's model from each of these folders of saved models",
    )
    options = parser.parse_args()
    if options.add and options.results is None:
        parser.error("--add needs --results, the folder that has the run and takes its model")
    store = RunStore(options.results or "results")
    for saved_models in options.add:
        print(f"stored {store_worst_worker(store, saved_models)}")
    paths = visible_files(store.root / "models", "*.safetensors")
    if not paths:
        raise ConfigError(
            f"{store.root / 'models'} holds no models yet; ours are in results/models of a clone of the repository, "
            "not in the installed package. Give --results CLONE/results, or store the model of your own run with --add"
        )
    execution = Execution(data=options.data, download=options.download)
    evaluations = [evaluate(store, path, execution) for path in paths]
    print_gains(evaluations)
    if not all(each.agrees for each in evaluations):
        sys.exit(1)


if __name__ == "__main__":
    command(main)
