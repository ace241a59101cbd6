"""Do the authors' learning rates meet the step-size condition for the paper's network?

The script estimates L, sigma and zeta on CIFAR-10, at the network's initial weights and at the stored AL-DSGD model.
A learning rate fails the condition if it exceeds the limit that the larger of the two values of L gives for standard
D-PSGD on the 100 % graph A. Preset smoke uses an untrained MLP on the digits data set instead.

Command:  python -m experiments.theory.constants --data DIR
          An interrupted run resumes when you repeat the command.
Hardware: one CPU core. Time: about an hour and a half.
"""

import argparse
import sys
from functools import partial
from pathlib import Path

from aldsgd.graphs import paper_graph
from aldsgd.theory.bounds import largest_step
from aldsgd.theory.spectra import fastest_rho, spectrum
from experiments.report.statements import LEARNING_RATES, Case, Statement, said
from experiments.running.configuration import RunConfig
from experiments.shared.theory_common import Frames, kept, script

USES_IMAGES = True
SEEDS = (0,)
STORED_MODEL = Path("results", "models", "cifar10-aldsgd-b989406a4139.worker-2.safetensors")


def runs_by_weights(preset: str) -> dict[str, RunConfig]:
    from experiments.shared.theory.network_constants import run_of_saved_model

    if preset == "smoke":
        return {"initialization": RunConfig(train_images=160)}
    trained = run_of_saved_model(STORED_MODEL)
    return {"initialization": trained.but(init=None), "stored AL-DSGD model": trained}


def measure(config: RunConfig, data_folder: str | None) -> list[list[dict]]:
    from experiments.shared.theory.network_constants import constants_of_run

    constants = constants_of_run(config, data_folder, progress=sys.stderr.isatty())
    largest_lr = largest_step(constants.smoothness, fastest_rho(spectrum(paper_graph("100"))))
    run = {"dataset": config.dataset, "model": config.model, "seed": config.seed}
    return [[run | constants._asdict() | {"largest_lr": largest_lr}]]


def tables(options: argparse.Namespace) -> dict[str, list[dict]]:
    rows = []
    for weights, run in runs_by_weights(options.preset).items():
        for config in (run.but(seed=seed) for seed in options.seeds):
            [[row]] = kept(options, {"constants": config.key}, partial(measure, config, options.data))
            rows.append({"weights": weights, **row})
    return {"constants": rows}


def statements(frames: Frames) -> list[Statement]:
    rows = frames["constants"]
    limit = rows["largest_lr"].min()
    return [
        Statement(
            f"The learning rate {lr:g} meets the step-size condition at all measured weights",
            "learning rate divided by its limit",
            [Case("D-PSGD on the 100 % graph A", said(lr <= limit), lr / limit)],
            f"The model {rows['model'].iloc[0]} on {rows['dataset'].iloc[0]}",
        )
        for lr in LEARNING_RATES
    ]


if __name__ == "__main__":
    script(globals())
