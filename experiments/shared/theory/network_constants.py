"""Estimate L, sigma and zeta for the model, the data and the shards of a training run."""

import json
import re
from pathlib import Path
from typing import Any

import numpy as np
import torch

from aldsgd import Single
from aldsgd.data.shards import augment, augmentation, normalise, real
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from aldsgd.theory.constants import Constants, estimate_constants
from aldsgd.training.samples import Samples
from aldsgd.workers.saved_models import AVERAGED, file_of
from aldsgd.workers.virtual_workers import initial_model
from experiments.running.configuration import RunConfig, from_record
from experiments.running.options import Execution
from experiments.running.samples import samples_of


def constants_of_run(config: RunConfig, data_folder: str | None, **options: Any) -> Constants:
    """Estimate the constants at the weights in ``config.init``, or else at the first worker's initial weights.

    If the run uses augmentation, each image is augmented once. ``options`` go to ``estimate_constants``.
    """
    samples = Samples(
        Single(config.workers),
        samples_of(config, Execution(data=data_folder) if data_folder else Execution()),
        config.settings(),
    )
    data, rng = samples.data, np.random.default_rng(config.seed)
    model = initial_model(config.build(data), config.seed, worker=0)
    dtype = next(model.parameters()).dtype
    shards = []
    for rows in map(torch.from_numpy, samples.batches.shards):
        inputs = data.train_inputs[rows]
        if config.augment:
            inputs = augment(inputs, *augmentation(rng, (len(rows),)))
        shards.append((normalise(inputs, data.mean, data.std, dtype), real(data.train_targets[rows], dtype)))
    return estimate_constants(
        model,
        shards,
        loss=samples.task.loss,
        batch=config.batch,
        weight_decay=config.weight_decay,
        seed=config.seed,
        **options,
    )


def run_of_saved_model(saved: str | Path, **changes: Any) -> RunConfig:
    """Return a run that starts from a saved model, with all that is known about how that model was trained.

    Args:
        saved: a .safetensors file, or a folder of saved models, which stands for its averaged model.
        changes: fields of the run. They must name the model and the data set if no file does.
    """
    path = user_path(saved)
    path = path / file_of(AVERAGED) if path.is_dir() else path
    if not path.is_file():
        raise ConfigError(f"{path} does not exist: name a .safetensors file, or a folder that --save-models wrote")
    changes |= {"init": str(path), "start_scaled": False}
    # A model in RESULTS/models is named after its run.
    key = re.search(r"-([0-9a-f]{12})\.worker-\d+$", path.stem)
    if key and (run := RunStore(path.resolve().parent.parent).find(key[1])):
        return from_record(run.config).but(**changes)
    try:
        about = json.loads(path.with_name("model.json").read_text(encoding="utf-8"))
        changes = {"model": about["model"], "dataset": about["data"]} | changes
    except (OSError, ValueError, KeyError, TypeError):
        pass
    if not (changes.get("model") and changes.get("dataset")):
        raise ConfigError(f"no model.json beside {path} names its network and data: add --model and --dataset")
    return RunConfig(**changes)
