"""Every recorded CIFAR comparison of AL-DSGD with the same method without leaders.

The pairs are found from the configurations of all runs, so that no list of ours decides which of them are shown.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from aldsgd.records.store import RunStore
from aldsgd.support.statistics import Interval, mean_interval, verdict
from aldsgd.tables.setting import level_name
from aldsgd.tables.words import plain_name, without_folder
from experiments.report.paper import batchnorm
from experiments.running.configuration import RunConfig, from_record
from experiments.shared.trials import BASE_NAMES
from experiments.study.log import keys_apart

#: The replication's seeds are kept apart from those that suggested its hypotheses.
REPLICATION_SEEDS = range(10, 20)
#: (c1, c2, p1, p2, period) -> the name of that variant. The coefficients of the authors' README need none.
VARIANTS = {
    (0.3, 0.1, 0.2, 0.2, 1): "",
    (0.3, 0.1, 0.1, 0.1, 40): "weak leaders",
    (0.3, 0.1, 0, 0, 1): "weights only",
    (0, 0, 0.2, 0.2, 1): "pull only",
    (0.3, 0, 0.2, 0, 1): "lowest loss only",
    (0, 0.1, 0, 0.2, 1): "highest degree only",
}


@dataclass(frozen=True)
class Effect:
    """AL-DSGD minus its base algorithm, in the worst worker's final test accuracy.

    ``gains`` is keyed by seed, and is NaN where either run diverged.
    """

    config: RunConfig
    base: RunConfig
    gains: Mapping[int, float]
    replication: bool

    @property
    def interval(self) -> Interval:
        return mean_interval(list(self.gains.values()))

    @property
    def diverged(self) -> bool:
        return math.isnan(self.interval.mean)

    @property
    def same_learning_rate(self) -> bool:
        return bool(self.config.lr == self.base.lr)

    @property
    def setting(self) -> str:
        config = self.config
        return f"{plain_name(config.dataset)}, {plain_name(config.model)}, {config.epochs} epochs"

    @property
    def label(self) -> str:
        """Name the base algorithm, the graphs, the learning rate, and whatever else is unusual."""
        config = self.config
        coefficients = config.c1, config.c2, config.p1, config.p2, config.period
        details = {
            VARIANTS.get(coefficients, "other coefficients"): True,
            "printed order": config.order == "printed",
            "fading leaders": config.options.get("timing") == "rate",
            "momentum": config.momentum,
            "label skew": config.split == "dirichlet",
            "label noise": config.label_noise,
            f"{config.start} start": config.start != "different",
            "scaled start": config.start_scaled,
            f"{config.batchnorm} BN": config.batchnorm in ("own", "averaged"),
            config.precision: config.precision != RunConfig.precision,
            "new seeds": self.replication,
        }
        graphs = f"{level_name(without_folder(config.graph))} {'ABC'[: config.graphs]}"
        learning_rate = f"lr {config.lr}" + ("" if self.same_learning_rate else f" vs {self.base.lr}")
        parts = [BASE_NAMES.get(config.core, config.core), graphs, learning_rate]
        return ", ".join([*parts, *(text for text, applies in details.items() if text and applies)])


def find_effects(root: Path) -> list[Effect]:
    """Return the comparisons, the longest runs first. Learning-rate searches have no test accuracy."""

    def order(effect: Effect) -> tuple:
        return (
            -effect.config.epochs,
            effect.setting,
            math.inf if effect.diverged else -effect.interval.mean,
            effect.label,
        )

    return sorted(_pair_runs(root), key=order)


def _pair_runs(root: Path) -> Iterator[Effect]:
    """Pair AL-DSGD with its base algorithm at the same learning rate, or else at each one that is recorded."""
    configs: dict[str, RunConfig] = {}
    accuracies: dict[str, dict[int, float]] = defaultdict(dict)
    # The study of BatchNorm repeats a recorded comparison with its seeds, which must not count twice.
    apart = keys_apart([root]) | batchnorm.KEYS
    for run in (run for run in RunStore(root).runs() if run.key not in apart):
        record = run.config
        on_test_set = record["dataset"] in ("cifar10", "cifar100") and not record.get("validation")
        # Code or data of the user's own is left out, also because reading its configuration would import it.
        is_custom = any(name.endswith(("_content", "_source", "edits")) for name in record)
        is_custom |= any(":" in str(record.get(name)) for name in ("model", "core"))
        if on_test_set and not is_custom and record["method"] in ("aldsgd", *BASE_NAMES):
            # Evaluations before the last one do not change the final accuracy.
            config = from_record(record).but(seed=0, eval_every=1, interim_images=None, also=())
            configs[key := config.key] = config
            accuracies[key][record["seed"]] = math.nan if run.has_diverged[-1] else run.final["worst_accuracy"]
    at_any_learning_rate = defaultdict(list)
    for config in configs.values():
        at_any_learning_rate[config.but(lr=1.0).key].append(config)
    for config in (config for config in configs.values() if config.method == "aldsgd"):
        bases = at_any_learning_rate[config.but(method=config.core, lr=1.0).key]
        for base in [base for base in bases if base.lr == config.lr] or bases:
            ours, theirs = accuracies[config.key], accuracies[base.key]
            paired = ours.keys() & theirs.keys()
            repeated = paired.intersection(REPLICATION_SEEDS) if paired > set(REPLICATION_SEEDS) else set()
            for seeds in filter(None, (paired - repeated, repeated)):
                gains = {seed: ours[seed] - theirs[seed] for seed in sorted(seeds)}
                yield Effect(config, base, gains, replication=seeds == repeated)


def count_verdicts(root: Path) -> str:
    """Return in how many comparisons at equal learning rates the leaders are significantly better and worse."""
    effects = [effect for effect in find_effects(root) if effect.same_learning_rate]
    words, diverged = [verdict(effect.interval) for effect in effects], sum(effect.diverged for effect in effects)
    counts = f"better in {words.count('better')} and worse in {words.count('worse')} of {len(words)}"
    return f"{counts} ({diverged} with a diverged run)" if diverged else counts
