"""Claim under test: on a language model too, rare exchanges are the best use of slow links, and on unequal links gossip
beats DiLoCo.

What:     eight workers train a small GPT on Shakespeare's plays with AdamW, from one initial model: all-reduce, D-PSGD,
          AL-DSGD on one graph and on three, and adaptive consensus (DSGD-AC) exchange at every step; DiLoCo, Streaming
          DiLoCo, NoLoCo and SparseLoCo every 49 steps, five times an epoch. Nats a character on 256 held-out windows of
          64, each seed on the same ones, against steps, bytes and modelled time. The paper's 53.8 % graph, three seeds.
          mid: the whole text, 8 epochs of 245 steps. cpu: a quarter of it, 4 epochs, an exchange every 14 steps. smoke:
          a few words in any order, which need no file.
Links:    "slow": 0.1 Gb/s everywhere. "unequal": 1 Gb/s, but 0.01 Gb/s at one worker, as ``LINKS`` has them;
          10 ms a message, 10 ms of computation a step. Workers wait for those they hear and for nobody else. That a
          fragment of Streaming DiLoCo travels during a step is not counted.
Rates:    each method's own, of a search in shorter runs (``language_rates``).
Command:  python -m experiments.studies.other_methods.language --preset cpu --data DIR
          python -m experiments.studies.other_methods.language --preset mid --data DIR
Hardware: one CPU core; 30 runs of about 2 minutes. mid: as many of about 18 minutes, after
          ``language_rates --preset mid``, whose choices go into rates.csv; not run yet.
Expect:   written before the runs. Time and bytes are those until the mean worker comes within 5 % of what all-reduce
          ends at. (a) All-reduce ends lowest, D-PSGD within 0.02 nats of it, DiLoCo within 0.05. Wrong where an
          interval, paired by seed, lies wholly beyond that. (b) On slow links everything that exchanges rarely is there
          before everything that exchanges at every step. Wrong where one of the latter is sooner. (c) On unequal links
          NoLoCo, whose pairs do not wait for all, is there before DiLoCo: so where the interval of the difference lies
          below zero; refuted where it lies above, or NoLoCo does not get there. (d) Leaders follow the luckiest
          passage: AL-DSGD ends no lower than D-PSGD on the same graph. Wrong where the interval lies below zero.
          (e) added when AL-DSGD on three graphs had ended lower than D-PSGD on one: that is due to the graphs, and
          D-PSGD on the same three ends as low. Wrong where the interval of AL-DSGD's difference to it lies below zero.
"""

from typing import TYPE_CHECKING

from experiments.report.tables.language import table
from experiments.running.script import script
from experiments.shared.rates import chosen
from experiments.shared.scales import Entry, method
from experiments.shared.setups.language import BASES, compared

if TYPE_CHECKING:
    pass

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2), "mid": (0, 1, 2)}
#: What AL-DSGD on three graphs is without its leaders, at D-PSGD's rate.
CONTROL = "D-PSGD, three graphs"


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at its own rate. Raises NoRate where none has been chosen."""
    runs = compared(preset, BASES[preset].but(seed=seed))
    if preset == "smoke":
        return list(runs.items())
    found = {label: config.but(**chosen("language_rates", preset, label, preset)) for label, config in runs.items()}
    return [*found.items(), (CONTROL, method(found["D-PSGD"], CONTROL))]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
