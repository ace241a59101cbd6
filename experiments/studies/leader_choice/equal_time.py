"""Are fading leaders worth their extra computation, or is that time better spent on more epochs?

    python -m experiments.studies.leader_choice.equal_time --data DIR

With fading leaders (this repository's rule, ``baselines.related.fading_leaders``), each worker evaluates
every neighbour's model by a forward pass. The rule is compared with D-PSGD, all-reduce and the
paper's AL-DSGD, which all train for twice as many epochs. These runs take about the same modelled
time (10 ms per step, a third of that per forward pass, 10 Gb/s) and send twice the bytes. The
learning rate drops at the same fractions of every run.

Preset cpu uses the conditions and seeds of ``proposal``. Each method has the learning rate that
``leader_rates`` selected for its number of epochs.

Pre-registered rule: take the worst worker's accuracy, averaged over the conditions. The forward
passes are worth their time if fading leaders beat D-PSGD at twice the epochs, with a confidence
interval that excludes zero. The expectation was that they do not, when the network is not the
bottleneck.

Cost: one CPU core; 120 runs of 1.5 to 3 s, of which 30 are shared with ``proposal``.
"""

from experiments.report.columns import beside_dpsgd
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.rates import LEADERS
from experiments.shared.scales import PROPOSED, TWICE, Entry, twice
from experiments.studies.common.leader_studies import FRESH_SEEDS as FRESH
from experiments.studies.common.leader_studies import TRAINED_LONGER as LONGER
from experiments.studies.common.leader_studies import compared, conditions
from experiments.studies.common.who_leads_table import COLUMNS

SEEDS = {preset: FRESH[preset] for preset in ("smoke", "cpu")}


def longer(base: RunConfig) -> dict[str, RunConfig]:
    """The conditions at twice the epochs, by name."""
    return {name: twice(config) for name, config in conditions(base).items()}


def configurations(preset: str, seed: int) -> list[Entry]:
    """The rule as it is, and the others with twice the epochs, labelled "D-PSGD, skew 0.1"."""
    rates = {name.removesuffix(f", {TWICE}"): own for name, own in LEADERS.items() if name.endswith(TWICE)}
    return [*compared(preset, seed, (PROPOSED,)), *compared(preset, seed, LONGER, longer, rates=rates)]


table = beside_dpsgd(
    *COLUMNS,
    note="D-PSGD, all-reduce and AL-DSGD train for twice the epochs and send twice the bytes. This takes about the "
    "same modelled time as fading leaders, whose workers evaluate every model that they receive.",
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
