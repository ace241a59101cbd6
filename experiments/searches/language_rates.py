"""Tune the learning rate of each method in the language-model study, ``language``.

    python -m experiments.searches.language_rates --preset cpu --data DIR
    python -m experiments.searches.language_rates --preset mid --data DIR

The search runs are shorter and use less text than the study: two epochs instead of four (preset
cpu) or eight (preset mid). They use seed 100, which no experiment uses. The search selects the
highest mean worker accuracy in predicting the next character, on 256 windows held out of the
training text. The test text is not used. If a best learning rate is at an end of its grid, the grid
is extended for all methods.

Cost: one CPU core; 45 runs of about 1 minute. Preset mid: 36 runs of about 3.5 minutes.
"""

from experiments.report.tables.searches import table
from experiments.running.script import script
from experiments.shared.scales import TUNING_SEED, Entry
from experiments.shared.setups.language import BASES, compared

SEEDS = dict.fromkeys(("smoke", "cpu", "mid"), (TUNING_SEED,))
#: Higher ones for shorter runs.
RATES = {"cpu": (0.0005, 0.001, 0.002, 0.004, 0.008), "mid": (0.0005, 0.001, 0.002, 0.004)}
#: Whole periods of the rare exchanges make an epoch, as in the runs that are searched for.
WINDOWS = {"cpu": 2688, "mid": 12544}


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per method and rate, labelled "DiLoCo, lr 0.001"."""
    base = BASES[preset].but(seed=seed, validation=8 if preset == "smoke" else 256)
    if preset != "smoke":
        base = base.but(train_images=WINDOWS[preset], epochs=2, eval_every=2)
    return [
        (f"{label}, lr {lr:g}", config.but(lr=lr), preset)
        for label, config in compared(preset, base).items()
        for lr in RATES.get(preset, RATES["mid"])
        if preset != "smoke" or label == "D-PSGD"
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
