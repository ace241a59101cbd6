"""We found no gain after 20 epochs. Is that due to having only five seeds, or to one of our choices?

    python -m experiments.studies.robustness.doubts --preset mid --data DIR

Preset mid trains an eight-layer ResNet on all of CIFAR-10 for 20 epochs, with 8 workers on the
paper's 53.8 % graph. For reference, a single worker with all the images reaches 79.8 % (table ``alone``).
The checks are:
- five more seeds for the main pair of ``final_accuracy``, each method at its own learning rate;
- AL-DSGD on three graphs at learning rate 0.8, which lies between its two recorded values and is
  the best for D-PSGD on the same graphs;
- the printed order (force first, then averaging, as summaries of the paper give it), with the force
  scaled by the learning rate;
- leaders as weak as the defaults of the authors' code (forces of 0.1, at every 40th batch).
The last two use three graphs and the learning rates that ``own_rates`` selects for them.

Pre-registered rule, on the worst worker's accuracy, with 95 % intervals paired by seed. There is no
correction for multiple comparisons, which favours finding a gain.
- A gain is reported if the interval of an AL-DSGD row minus D-PSGD on one graph lies above zero.
- That gain is attributed to leaders only if the interval against D-PSGD on three graphs also lies
  above zero. With weak leaders, 39 of 40 steps are D-PSGD steps, so the result is expected to be
  close to D-PSGD's.
- Leaders are said to be worse on the same graphs only for rows whose interval lies below zero.
- The primary comparisons keep their five seeds.

One comparison was added after two rows had shown a gain: D-PSGD at learning rate 1.6, which had
been recorded earlier and is more accurate.

Cost: one CPU core. Preset mid: 50 runs of 9 to 20 minutes, of which 25 are shared with
``final_accuracy`` and ``half_rates``.
"""

from aldsgd.tables.paired import Measure
from experiments.report.study_table import AVERAGED, MEGABYTES, RATE, WORST, by_label, versus
from experiments.running.script import script
from experiments.settings import MID, SMOKE
from experiments.shared.rates import OWN_RATES, at_own_rates, own_rate
from experiments.shared.scales import CONTROL, DPSGD, OTHERWISE, THREE, Entry, method

SEEDS = {"smoke": (0, 1), "mid": tuple(range(10))}
#: The rate at which D-PSGD ends highest on the test images, of those that are recorded, on one graph and on three.
LUCKIEST = 1.6


def configurations(preset: str, seed: int) -> list[Entry]:
    """The headline pair; with the first five seeds also the others."""
    base = (MID if preset == "mid" else SMOKE).but(seed=seed)
    if seed >= 5:
        return at_own_rates("resnet_small", base, (DPSGD, THREE))
    others = {(THREE, "rate 0.8"): base.but(lr=0.8)}
    others |= {(label, f"rate {LUCKIEST}"): base.but(lr=LUCKIEST) for label in (DPSGD, CONTROL)}
    others |= {(THREE, name): base.but(lr=own_rate(name, THREE), **changes) for name, changes in OTHERWISE.items()}
    return [
        *at_own_rates("resnet_small", base, (DPSGD, THREE, CONTROL)),
        *((f"{label}, {name}", method(config, label), OWN_RATES) for (label, name), config in others.items()),
    ]


def minus(end: Measure, variant: str, lr: float | None = None) -> Measure:
    """Return the difference from D-PSGD on one graph or on three, at its own learning rate or another."""
    rate = lr or own_rate("resnet_small", variant)
    return Measure(f"{end.heading}, minus {variant} at {rate:g}", end.value, versus(variant=variant, lr=rate))


GAINS = [minus(WORST, variant, lr) for variant in (DPSGD, CONTROL) for lr in (None, LUCKIEST)]
table = by_label([RATE, WORST, AVERAGED, MEGABYTES, minus(AVERAGED, DPSGD), *GAINS])


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
