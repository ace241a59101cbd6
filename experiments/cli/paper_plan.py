"""The runs of the paper's six scripts in one order, the most informative first, for ``paper_grid``."""

from collections.abc import Sequence
from enum import IntEnum

from aldsgd.tables.setting import level_name
from experiments.report.paper.full_size import AL_DSGD, BASELINE, CONTROL
from experiments.running.configuration import RunConfig
from experiments.shared.trials import Trial
from experiments.study.catalogue import study_named

PRESETS = ("smoke", "mid", "paper")
MAIN_SCRIPTS = ("main_result", "final_accuracy", "convergence", "communication")
SCRIPTS = (*MAIN_SCRIPTS, "sparsity", "ablation")


class Stage(IntEnum):
    PREREGISTERED = 1
    MAIN_TABLES = 2
    OTHER_TABLES = 3
    MAIN_RESULT_SEEDS = 4
    CIFAR100 = 5
    OTHER_SEEDS = 6
    CIFAR100_SEEDS = 7


TITLES = {
    Stage.PREREGISTERED: "the main result's three runs",
    Stage.MAIN_TABLES: "the first four scripts, seed 0",
    Stage.OTHER_TABLES: "sparsity and ablation, seed 0",
    Stage.MAIN_RESULT_SEEDS: "the rest of main_result",
    Stage.CIFAR100: "CIFAR-100, seed 0",
    Stage.OTHER_SEEDS: "CIFAR-10, other seeds",
    Stage.CIFAR100_SEEDS: "CIFAR-100, other seeds",
}
#: The stage, the label and the configuration of a run.
Line = tuple[Stage, str, RunConfig]


def stage_of(script: str, trial: Trial, seed: int) -> Stage:
    if trial.config.dataset == "cifar100":
        return Stage.CIFAR100_SEEDS if seed else Stage.CIFAR100
    if script == "main_result" and trial.label in (BASELINE, AL_DSGD, CONTROL):
        return Stage.PREREGISTERED
    if seed:
        return Stage.MAIN_RESULT_SEEDS if script == "main_result" else Stage.OTHER_SEEDS
    return Stage.MAIN_TABLES if script in MAIN_SCRIPTS else Stage.OTHER_TABLES


def grid(
    preset: str, *, seeds: Sequence[int] | None = None, precision: str | None = None, link: str | None = None
) -> list[Line]:
    """Return the runs that the six scripts train with these options, by stage and seed. A shared run appears once."""
    lines: dict[str, Line] = {}
    for script in SCRIPTS:
        for trial, own_seeds in study_named(script).plan(preset, seeds=seeds, link=link):
            task = trial.config.model if preset == "smoke" else trial.config.dataset  # there, both tasks use the digits
            label = f"{script}: {trial.label}, {task}, {level_name(trial.config.graph)}, {trial.comparison}"
            for seed in own_seeds:
                config = trial.config.but(seed=seed, precision=precision or trial.config.precision)
                lines.setdefault(config.key, (stage_of(script, trial, seed), label, config))
    return sorted(lines.values(), key=lambda line: (line[0], line[2].seed))
