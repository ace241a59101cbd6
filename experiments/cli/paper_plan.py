"""The runs of all of the paper's scripts in one order, the most informative first, for ``paper_grid``."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from itertools import product
from typing import Any

from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError
from baselines.discovery import VARIANTS
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL
from experiments.report.paper.wording import level_of
from experiments.running.configuration import RunConfig, linked
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import PAPER_CIFAR10, SCHEDULED
from experiments.shared.trials import Trial
from experiments.study.catalogue import load_study

#: (number of the stage, label, configuration)
Line = tuple[int, str, RunConfig]
PRESETS = ("smoke", "mid", "paper")

# The stages of the six scripts. Their numbers follow those of the additional stages, which were released first.
PREREGISTERED, MAIN_TABLES, OTHER_TABLES, OTHER_SEEDS, ON_CIFAR100 = 10, 11, 12, 13, 14
SCRIPT_STAGES = {
    PREREGISTERED: "the three runs of the main result, seed 0",
    MAIN_TABLES: "main_result, final_accuracy, convergence and communication on CIFAR-10, seed 0",
    OTHER_TABLES: "sparsity and ablation, seed 0",
    OTHER_SEEDS: "the other seeds of all of these",
    ON_CIFAR100: "final_accuracy on CIFAR-100",
}
MAIN_SCRIPTS = ("main_result", "final_accuracy", "convergence", "communication")
SCRIPTS = (*MAIN_SCRIPTS, "sparsity", "ablation")


@dataclass(frozen=True)
class Stage:
    """An additional stage: some methods in one setting, for some seeds.

    Attributes:
        number: By which ``--stages`` selects it. It never changes.
        changes: What differs from the paper's CIFAR-10 setting.
        graphs: The numbers of rotating graphs. If empty, each method has its own.
    """

    number: int
    title: str
    methods: tuple[str, ...]
    changes: Mapping[str, Any]
    seeds: tuple[int, ...]
    graphs: tuple[int, ...] = ()


SMOKE = RunConfig(
    dataset="digits",
    model="resnet_small",
    train_images=128,
    test_images=50,
    bn_images=64,
    batch=8,
    lr=0.1,
    epochs=2,
    graph="paper:53.8",
)
FOUR = ("D-PSGD (released schedule)", "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs")
FIVE = (*FOUR, "MATCHA")
#: A single 38.5 % graph leaves workers isolated, which is an error unless it is allowed.
APART = {"graph": "paper:38.5", "disconnected": True}
STAGES = (
    Stage(8, "CIFAR-10, 100 % A", SCHEDULED, {"graph": "paper:100"}, (0,), graphs=(1, 2, 3)),
    Stage(1, "CIFAR-10, 53.8 %", FOUR, {}, (0,)),
    Stage(2, "CIFAR-10, 100 % A", FIVE, {"graph": "paper:100"}, (0,)),
    Stage(9, "CIFAR-10, 100 % A", SCHEDULED, {"graph": "paper:100"}, (1, 2, 3, 4), graphs=(1, 2, 3)),
    Stage(3, "CIFAR-10, 53.8 %", FIVE, {}, (0, 1, 2, 3, 4)),
    Stage(4, "CIFAR-10, 100 % A", FIVE, {"graph": "paper:100"}, (1, 2, 3, 4)),
    Stage(5, "CIFAR-10, 38.5 %", FIVE, APART, (0, 1, 2, 3, 4)),
    Stage(6, "CIFAR-100, 53.8 %", FIVE, {"dataset": "cifar100"}, (0, 1, 2, 3, 4)),
    Stage(
        7, "CIFAR-100, WRN-28-10, 53.8 %", FIVE, {"dataset": "cifar100", "model": "wrn28_10_authors"}, (0, 1, 2, 3, 4)
    ),
)


def cifar10_stages() -> list[int]:
    """Return the stages that hold the CIFAR-10 runs of the paper's scripts, the most informative first."""
    return [number for number in SCRIPT_STAGES if number != ON_CIFAR100]


def stage_of(script: str, trial: Trial, seed: int) -> int:
    if trial.config.dataset == "cifar100":
        return ON_CIFAR100
    if seed != 0:
        return OTHER_SEEDS
    if script == "main_result" and trial.label in (BASELINE, AL_DSGD, CONTROL):
        return PREREGISTERED
    return MAIN_TABLES if script in MAIN_SCRIPTS else OTHER_TABLES


def script_lines(preset: str) -> list[Line]:
    """Return the runs of the six scripts, by stage and seed. A run that several of them share appears once."""
    lines: dict[str, Line] = {}
    for script in SCRIPTS:
        for trial, seeds in load_study(script).plan(preset):
            label = f"{script}: {trial.label}, {trial.config.dataset}, {level_of(trial.config)}, {trial.comparison}"
            for seed in seeds:
                config = trial.config.but(seed=seed)
                lines.setdefault(config.key, (stage_of(script, trial, seed), label, config))
    return sorted(lines.values(), key=lambda line: (line[0], line[2].seed))


def additional_lines(preset: str) -> Iterator[Line]:
    """Yield the runs of the additional stages. Preset smoke has a small version of the three with one seed."""
    for stage in {"smoke": STAGES[:3], "mid": (), "paper": STAGES}[preset]:
        base, title = PAPER_CIFAR10.but(**stage.changes), stage.title
        if preset == "smoke":
            base, title = SMOKE.but(graph=base.graph), f"smoke, {base.graph}"
        for seed, label, num_graphs in product(stage.seeds, stage.methods, stage.graphs or (0,)):
            config = base.but(**VARIANTS[label].changes, seed=seed)
            rotating = f", {num_graphs} graphs" if num_graphs > 1 else ""
            yield stage.number, f"{title}: {label}{rotating}", on_graphs(config, num_graphs or config.graphs)


def grid(
    preset: str, precision: str = "float32", stages: Collection[int] | None = None, link: str | None = None
) -> list[Line]:
    """Return every run in order, or those of some stages, each once. Raises ConfigError for an unknown preset."""
    if preset not in PRESETS:
        raise ConfigError(f"the grid has no preset {preset}; use smoke, mid or paper")
    lines: dict[str, Line] = {}
    for number, label, config in [*([] if preset == "smoke" else script_lines(preset)), *additional_lines(preset)]:
        if stages is None or number in stages:
            config = linked(config, link).but(precision=precision)
            lines.setdefault(config.key, (number, label, config))
    return list(lines.values())


def prepare_weights(lines: list[Line]) -> str:
    """Solve MATCHA's weights for these runs, so that the cache folder can serve a machine without cvxpy."""
    folder = cache_dir() / "matcha"
    for _, _, config in lines:
        if "matcha" in (config.method, config.core):
            config.algorithm(steps_per_epoch=1)
    if not any(folder.glob("*")):
        raise ConfigError(f"{folder} cannot be written; name another folder in ALDSGD_CACHE")
    return f"solved; copy {folder} to the same folder of the other checkout"
