"""For a language model, is rare communication best on slow links, and does gossip beat DiLoCo on unequal links?

    python -m experiments.studies.other_methods.language --preset cpu --data DIR
    python -m experiments.studies.other_methods.language --preset mid --data DIR

Eight workers train a small GPT on Shakespeare's plays with AdamW, from one initial model, on the
paper's 53.8 % graph, with three seeds. All-reduce, D-PSGD, AL-DSGD (one graph and three) and
DSGD-AC communicate at every step. DiLoCo, Streaming DiLoCo, NoLoCo and SparseLoCo communicate
rarely. The loss, in nats per character on 256 fixed held-out windows of 64 characters, is shown
against steps, bytes and modelled time. Each method's learning rate is tuned in shorter runs
(``language_rates``).

Preset mid uses the whole text for 8 epochs of 245 steps, with rare communication every 49 steps. It
has not been run yet: first run ``language_rates --preset mid`` and enter its choices in rates.csv.
Preset cpu uses a quarter of the text for 4 epochs, with rare communication every 14 steps. Preset
smoke uses random words and needs no file.

Time is modelled for "slow" links of 0.1 Gb/s, and for "unequal" links of 1 Gb/s with 0.01 Gb/s at
one worker. A message takes 10 ms, and so does a step's computation. A worker waits only for the
workers from which it receives. The model ignores that Streaming DiLoCo overlaps communication with
computation.

Pre-registered rule: time and bytes are counted until the mean worker reaches the target, which is
within 5 % of all-reduce's final loss. Confidence intervals are paired by seed.
- (a) All-reduce has the lowest final loss, D-PSGD is within 0.02 nats of it, and DiLoCo within
  0.05. Refuted if an interval lies wholly beyond its limit.
- (b) On slow links, every method that communicates rarely reaches the target before every method
  that communicates at each step. Refuted if one of the latter is earlier.
- (c) On unequal links, NoLoCo, whose pairs do not wait for all workers, reaches the target before
  DiLoCo. Confirmed if the interval of the difference lies below zero. Refuted if it lies above zero
  or NoLoCo never reaches the target.
- (d) The leader is merely the worker that drew the easiest passage, so AL-DSGD's final loss is no
  lower than D-PSGD's on the same graph. Refuted if the interval lies below zero.

One claim was added after AL-DSGD on three graphs had beaten D-PSGD on one:
- (e) That gain is due to the graphs, and D-PSGD on the same three does as well. Refuted if the
  interval of AL-DSGD's loss minus D-PSGD's lies below zero.

Cost: one CPU core; 30 runs of about 2 minutes. Preset mid has as many runs, which take about 18
minutes each.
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
