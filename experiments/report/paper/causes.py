"""The table and the two verdicts of the script ``causes``, by the rules of docs/preregistration.md."""

from collections.abc import Callable

from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Table
from aldsgd.tables.words import listed
from experiments.report.paper import wording
from experiments.report.paper.full_size import MATCHA, ON_MATCHA
from experiments.report.paper.main_seeds import exceeds
from experiments.report.paper.workers import result_cells
from experiments.study.measures import bytes_sent
from experiments.study.results import Results, Row

ROTATION = "MATCHA (control)"
DPSGD, CONNECTED = "D-PSGD", "D-PSGD, matchings exchanged"
#: The pre-registered seeds and thresholds: a percentage of AL-DSGD's gain, and a gain in points.
_SEEDS = (0, 1, 2, 3, 4)
_ROTATION_SHARE = 80
_CONNECTIVITY_GAIN = 3


def _judge_rotation(rotation: Interval, al_dsgd: Interval) -> str:
    gains = (
        f"Over MATCHA on graph A, the worst worker gains {wording.difference(rotation)} points from rotation alone, "
        f"and {wording.difference(al_dsgd)} from AL-DSGD"
    )
    if not exceeds(100 * al_dsgd.mean, 0):
        return f"There is no gain to explain. {gains}."
    share = 100 * rotation.mean / al_dsgd.mean
    return (
        f"{'No' if exceeds(_ROTATION_SHARE, share) else 'Yes'}. {gains}. Rotation gives {share:z.0f} % of AL-DSGD's "
        f"gain, and the pre-registered threshold is {_ROTATION_SHARE} %."
    )


def _judge_connectivity(gain: Interval) -> str:
    return (
        f"{'Yes' if exceeds(100 * gain.mean, _CONNECTIVITY_GAIN) else 'No'}. Exchanging two matchings connects all "
        f"workers, and the worst worker gains {wording.difference(gain)} points. The pre-registered threshold is "
        f"{_CONNECTIVITY_GAIN} points."
    )


def _apply_rule(results: Results, judge: Callable[..., str], baseline: str, *labels: str) -> str:
    """Judge the worst worker's gains over a baseline, or name the rows that lack a pre-registered seed."""
    rows = [next(row for row in results.rows if row.label == label) for label in (baseline, *labels)]
    if incomplete := [f'"{row.label}"' for row in rows if not row.runs.keys() >= set(_SEEDS)]:
        return f"No verdict yet: it needs seeds {_SEEDS[0]} to {_SEEDS[-1]} of {listed(incomplete)}."
    first, *others = (Row(row.trial, _SEEDS, {seed: row.runs[seed] for seed in _SEEDS}) for row in rows)
    return judge(*(row.minus(first, "worst") for row in others))


def verdicts(results: Results) -> list[str]:
    """Return the two verdicts from the results at preset mid. Further seeds do not count."""
    return [
        f"Is a gain over MATCHA due to rotation? {_apply_rule(results, _judge_rotation, MATCHA, ROTATION, ON_MATCHA)}",
        f"Is connectivity alone enough? {_apply_rule(results, _judge_connectivity, DPSGD, CONNECTED)}",
    ]


def causes_table(results: Results) -> Table:
    results = results.without_missing_rows()

    def line_of(row: Row) -> wording.Line:
        sent = wording.estimate(row.interval(bytes_sent), scale=1e-9)
        return {**wording.row_head(row), "GB sent": sent, **result_cells(results, row)}

    lines = wording.blocks(results, line_of)
    subject = "Final test accuracy (%) of the mean and the worst worker, and the bytes sent by all workers together."
    notes = "Gains are in points over the first row of the block. The control rotates graphs but has no leaders."
    return wording.study_table("Causes", results, lines, subject, notes)
