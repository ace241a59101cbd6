"""Does the gain of fading leaders, the rule that ``who_leads`` selected, replicate on fresh seeds?

    python -m experiments.studies.leader_choice.proposal --data DIR

With fading leaders (``baselines.related.fading_leaders``), each worker evaluates its neighbours on its own
batch, and the coefficients decay with the learning rate. They are compared with D-PSGD, DSGD-AC
with equal and with Metropolis weights, all-reduce, and the paper's AL-DSGD. The presets, conditions
and learning rates are those of ``who_leads``. Preset cpu uses seeds 20 to 29, which were used
neither to select the rule nor to tune it.

Pre-registered rule: one method beats another if the 95 % interval of the difference in the worst
worker's accuracy, paired by seed, lies above zero. The hypotheses are that fading leaders beat:
- F1: D-PSGD, on average over the conditions;
- F2: the paper's AL-DSGD, on average over the conditions;
- F3 to F5: the best of D-PSGD, DSGD-AC and all-reduce, under each of the three conditions. These
  methods send the same bytes on this graph.

Cost: one CPU core; 180 runs of about 1.5 s.
"""

from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.support.statistics import Interval
from experiments.report.cells import Table, points
from experiments.report.claims import Measure, judge
from experiments.report.runs import LED, REFERENCE, experiment
from experiments.running.script import script
from experiments.shared.scales import PROPOSED, Entry
from experiments.studies.common.leader_studies import FRESH_SEEDS as SEEDS
from experiments.studies.common.leader_studies import compared
from experiments.studies.common.who_leads_table import mean_gain, table
from experiments.study.results import Results

COMPARED = ("D-PSGD", "DSGD-AC", "DSGD-AC, Metropolis", "all-reduce", "AL-DSGD on D-PSGD", PROPOSED)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition."""
    return compared(preset, seed, COMPARED)


#: The bar where workers are alike, at equal bytes; and elsewhere.
BAR = (REFERENCE, "DSGD-AC", "DSGD-AC, Metropolis", "all-reduce")
PLACES = {
    "F3": ("Where workers are alike", "identical"),
    "F4": ("With 60 % wrong labels at four of eight", "noise at 4"),
    "F5": ("Under Dirichlet skew 0.1", "skew 0.1"),
}


def less_best(runs: Results, condition: str) -> tuple[str, Interval | None]:
    """(the best of the bar under a condition, by its mean over seeds; the proposal's worst worker less that one's)."""
    bar = runs.under(condition).where(lambda row: row.variant in BAR)
    if not bar:
        return "none", None
    rival = bar.best("worst")
    return rival.row.variant, runs.under(condition).select(variant=PROPOSED).less(rival, "worst")


def promises(root: Path) -> Table:
    """One row a promise; without runs each is called not measured."""
    runs = experiment(root, "proposal")
    promised, mean = {}, "In the mean over the conditions its worst worker is better than"
    for name, whose, against in (("F1", "D-PSGD's", REFERENCE), ("F2", "under the paper's rule", LED)):
        promised[f"{name}: {mean} {whose}."] = against, mean_gain(runs, PROPOSED, against)
    best = "its worst worker is better than the best of D-PSGD, DSGD-AC (on either weights) and all-reduce"
    promised |= {f"{name}: {where} {best}.": less_best(runs, under) for name, (where, under) in PLACES.items()}
    rows = [
        {
            "promise": promise,
            "against": against,
            "difference (points)": points(gap),
            "seeds": str(gap.n if gap else 0),
            "verdict": judge(Measure("", gap), runs.preset),
            "command": f"`{call('proposal')} --data DIR`",
        }
        for promise, (against, gap) in promised.items()
    ]
    seeds = ", ".join(map(str, sorted({entry.seed for entry in runs})))
    caption = (
        f"Pre-registered predictions for fading leaders ({PROPOSED}), on seeds that were not used to choose this "
        f"method ({seeds or 'none yet'}). Differences are in percentage points of the worst worker's test accuracy, "
        "paired by seed, mean ± half-width of the 95 % Student-t interval. All methods send the same bytes, but "
        "fading leaders take about twice as long and lose to D-PSGD in equal time (`experiments.equal_time`). The "
        "best of several rivals is chosen on the same runs, which favours the rival."
    )
    return Table.of(caption, rows, shown={"promise": "prediction"}, is_markdown=True)


#: Further tables by name.
TABLES = {"promises": promises}


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
