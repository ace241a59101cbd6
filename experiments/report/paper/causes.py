"""The table and the two verdicts of the script ``causes``, by the rules of docs/preregistration.md."""

from collections.abc import Callable

import pandas as pd

from aldsgd.logs import final_values, paired_gains, with_gains
from aldsgd.tables.cells import Table
from aldsgd.tables.means import GAIN, Column
from aldsgd.tables.setting import listed
from experiments.report.paper.full_size import MATCHA, ON_MATCHA
from experiments.report.paper.rules import exceeds
from experiments.report.paper.workers import FINAL_COLUMNS, method_lines, paper_table

ROTATION = "MATCHA (control)"
DPSGD, CONNECTED = "authors' D-PSGD", "authors' D-PSGD (matchings exchanged)"
#: The pre-registered seeds and thresholds: a percentage of AL-DSGD's gain, and a gain in points.
_SEEDS = (0, 1, 2, 3, 4)
_ROTATION_SHARE = 80
_CONNECTIVITY_GAIN = 3


def _judge_rotation(rotation: pd.Series, al_dsgd: pd.Series) -> str:
    gains = (
        f"Over MATCHA on graph A, the worst worker gains {GAIN.of(rotation)} points from rotation alone, "
        f"and {GAIN.of(al_dsgd)} from AL-DSGD"
    )
    if not exceeds(100 * al_dsgd.mean(), 0):
        return f"There is no gain to explain. {gains}."
    share = 100 * rotation.mean() / al_dsgd.mean()
    return (
        f"{'No' if exceeds(_ROTATION_SHARE, share) else 'Yes'}. {gains}. Rotation gives {share:z.0f} % of AL-DSGD's "
        f"gain, and the pre-registered threshold is {_ROTATION_SHARE} %."
    )


def _judge_connectivity(gain: pd.Series) -> str:
    return (
        f"{'Yes' if exceeds(100 * gain.mean(), _CONNECTIVITY_GAIN) else 'No'}. Exchanging two matchings connects all "
        f"workers, and the worst worker gains {GAIN.of(gain)} points. The pre-registered threshold is "
        f"{_CONNECTIVITY_GAIN} points."
    )


def _apply_rule(runs: pd.DataFrame, judge: Callable[..., str], baseline: str, *methods: str) -> str:
    """Judge the worst worker's gains over a baseline, or name the rows that lack a pre-registered seed."""
    runs = runs[runs["seed"].isin(_SEEDS) & runs["method"].isin([baseline, *methods])]
    if incomplete := [f'"{name}"' for name in (baseline, *methods) if runs["method"].eq(name).sum() < len(_SEEDS)]:
        return f"No verdict yet: it needs seeds {_SEEDS[0]} to {_SEEDS[-1]} of {listed(incomplete)}."
    if runs["diverged"].any():
        return f"No verdict: a run of {listed(runs['method'][runs['diverged']].unique())} diverged."
    gains = paired_gains(runs, ["worst"])
    return judge(*(gains["worst"][gains["method"] == name] for name in methods))


def verdicts(log: pd.DataFrame) -> list[str]:
    """Return the two verdicts from the log of preset mid. Further seeds do not count."""
    runs = final_values(log)
    return [
        f"Is a gain over MATCHA due to rotation? {_apply_rule(runs, _judge_rotation, MATCHA, ROTATION, ON_MATCHA)}",
        f"Is connectivity alone enough? {_apply_rule(runs, _judge_connectivity, DPSGD, CONNECTED)}",
    ]


def causes_table(log: pd.DataFrame) -> Table:
    runs = with_gains(final_values(log)).rename(columns={"logical_bytes": "GB sent"})
    lines = method_lines(runs, {"GB sent": Column(1e-9), **FINAL_COLUMNS})
    subject = "Final test accuracy (%) of the mean and the worst worker, and the bytes sent by all workers together."
    notes = "Gains are in points over the first row of the block. The control rotates graphs but has no leaders."
    return paper_table("Causes", log, lines, subject, notes)
