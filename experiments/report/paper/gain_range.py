"""The three verdicts of ``sparsity`` on the paper's range of gains, by the rules of docs/preregistration.md."""

from dataclasses import replace

from aldsgd.records.runs import Run
from experiments.report.paper.base_gains import ON_MATCHA
from experiments.report.paper.full_size import (
    MATCHA,
    SINGLE_RUNS_NOTE,
    SPARSE_ANNOUNCED,
    SPARSE_BASELINE,
    apply_rule,
    judge_matcha_gain,
    mean_gain,
)
from experiments.report.paper.full_size_curves import MEDIUM, SPARSEST, select_level
from experiments.report.paper.main_result import exceeds
from experiments.report.paper.sparsity import TWO_GRAPHS
from experiments.study.results import Results

#: The labels of AL-DSGD and of its baseline in each pre-registered pair of runs.
_OVER_MATCHA, _OVER_DPSGD = (ON_MATCHA, MATCHA), (TWO_GRAPHS, SPARSE_BASELINE)
#: The gains that the curve of group sizes predicts, and the tolerance of two of the rules, in points.
_PREDICTED_OVER_MATCHA, _PREDICTED_OVER_DPSGD = 3.3, 5.6
_TOLERANCE = 1.0


def _is_within_tolerance(gain: float, expected: float) -> bool:
    return not exceeds(abs(gain - expected), _TOLERANCE)


def reproduces_upper_end(gain: float) -> bool:
    """Return whether the mean worker's gain, in points, matches the largest gain in the paper's public summary."""
    return _is_within_tolerance(gain, SPARSE_ANNOUNCED)


def _judge_sparsest_graph(al_dsgd: Run, matcha: Run) -> str:
    return (
        f"{judge_matcha_gain(al_dsgd, matcha)} This graph is disconnected, so MATCHA's optimisation problem is "
        "degenerate. We use the mixing weight α = 0.667, where the authors' code gives 0.41 to 0.45, depending on the "
        "solver."
    )


def _judge_upper_end(al_dsgd: Run, baseline: Run) -> str:
    gain = mean_gain(al_dsgd, baseline)
    outcome, position = ("Yes", "within") if reproduces_upper_end(gain) else ("No", "outside")
    return (
        f"{outcome}. On two graphs at 69.2 %, the mean worker gains {gain:+z.2f} points over the authors' D-PSGD, "
        f"which is {position} the pre-registered {SPARSE_ANNOUNCED} ± {_TOLERANCE}. We chose this level and two graphs "
        "because our curve of group sizes has its maximum for two graphs there."
    )


def _judge_predictions(on_matcha: Run, matcha: Run, on_dpsgd: Run, dpsgd: Run) -> str:
    over_matcha, over_dpsgd = mean_gain(on_matcha, matcha), mean_gain(on_dpsgd, dpsgd)
    pairs = (over_matcha, _PREDICTED_OVER_MATCHA), (over_dpsgd, _PREDICTED_OVER_DPSGD)
    outcome = "Yes" if all(_is_within_tolerance(gain, predicted) for gain, predicted in pairs) else "No"
    return (
        f"{outcome}. The mean worker gains {over_matcha:+z.2f} points over MATCHA at 38.5 % (predicted: "
        f"{_PREDICTED_OVER_MATCHA} ± {_TOLERANCE}), and {over_dpsgd:+z.2f} over the authors' D-PSGD at 69.2 % "
        f"(predicted: {_PREDICTED_OVER_DPSGD} ± {_TOLERANCE})."
    )


def range_verdicts(results: Results) -> list[str]:
    """Return the verdicts of ``sparsity`` from its results at preset paper."""
    rows = [*select_level(results, SPARSEST, *_OVER_MATCHA), *select_level(results, MEDIUM, *_OVER_DPSGD)]
    judged = replace(results, rows=rows)
    sparsest_graph = apply_rule(judged, _judge_sparsest_graph, *_OVER_MATCHA)
    upper_end = apply_rule(judged, _judge_upper_end, *_OVER_DPSGD)
    predictions = apply_rule(judged, _judge_predictions, *_OVER_MATCHA, *_OVER_DPSGD)
    return [
        f"Does AL-DSGD improve MATCHA on the sparsest graph? {sparsest_graph}",
        f"Does the upper end reproduce? {upper_end}",
        f"Does the curve predict the gains? {predictions}",
        SINGLE_RUNS_NOTE,
    ]
