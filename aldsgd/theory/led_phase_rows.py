"""The checks on the matrices C that a method's own code gives in each phase, where no closed form equals them."""

import math
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.theory import worst_case
from aldsgd.theory.adversary import greedy_rate
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE
from aldsgd.theory.intervals import BATCHES, rate_interval, rate_of_choices
from aldsgd.theory.leader_verdicts import (
    LEADER_ROWS,
    RANGE_ROWS,
    REMEMBERED,
    as_column_error,
    as_upper_bound,
    as_worst_case,
    judge_consensus,
)
from aldsgd.theory.phase_rows import PhaseResult, check_connectivity, check_sampled_rate, join_phases, worst_phase
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import Result, as_rate, largest_error, undefined

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedPhase

#: A sample counts as complete if each of its values came up this many times.
FEWEST_REPEATS = 4
#: The adversary does not play longer periods.
LONGEST_PLAYED = 1024


def check_led_phases(setting: Setting) -> dict[str, Result]:
    """The rows on C, from the matrices that the method's own step gives in each phase."""
    phases = setting.reading.led_phases
    if isinstance(phases, str):
        return dict.fromkeys((*LEADER_ROWS, "consensus"), undefined(phases))
    found, steps = [_check_phase(setting, phase) for phase in phases], [phase.steps for phase in phases]
    rows = dict.fromkeys(RANGE_ROWS, undefined("it needs the closed form of unedited AL-DSGD"))
    for key in ("mixing_rows", "mixing_columns", "worst_rate"):
        rows[key] = worst_phase([each[key] for each in found], steps)
    if rows["worst_rate"].holds:  # the phase with the largest lower bound need not have the largest upper bound
        worst, high = rows["worst_rate"], max(each["worst_rate"].largest for each in found)
        rows["worst_rate"] = worst if high == worst.largest else as_worst_case(worst.low, high)
    for key in ("random_rate", "consensus"):
        judged = [
            PhaseResult(phase.steps, phase.groups(setting.worker_count), each["connected"], each[key])
            for phase, each in zip(phases, found, strict=True)
        ]
        rows["connected"], rows[key], rows["steady"] = join_phases(judged)
    return rows


def _check_phase(setting: Setting, phase: "LedPhase") -> dict[str, Result]:
    n, behaviour = setting.worker_count, setting.reading.behaviour
    groups = phase.groups(n)
    is_split = len(groups.sources) > 1
    # The workers' mean stays if their rows give each worker the total weight 1, and centres and copies none.
    kept = np.arange(phase.choices[0].shape[1]) < n
    variances = [np.square(each[:, :n].sum(axis=1) - kept).sum(axis=1).mean() / n for each in phase.choices]
    rows = {
        "connected": check_connectivity(groups, setting.worker_names, phase.sample),
        "mixing_rows": largest_error((each.sum(axis=2) - 1 for each in phase.choices), is_sample=not phase.is_exact),
        "mixing_columns": as_column_error([variances[k] for k in phase.period], phase.is_exact),
    }
    if not rows["mixing_rows"].holds:
        return rows | dict.fromkeys(
            ("random_rate", "worst_rate", "consensus"), undefined("the rows of C do not sum to 1")
        )

    is_fixed = all(len(matrices) == 1 for matrices in phase.choices)
    remembers = behaviour.remembers_scores and not is_fixed
    rate = REMEMBERED if remembers else _check_random_rate(phase, is_split)
    worst = rate if is_fixed else _check_worst_case(phase, rate, needs_upper_bound=remembers)
    consensus = judge_consensus(rate, worst, remembers=remembers, is_split=is_split)
    if (
        consensus.holds
        and phase.sample is not None
        and phase.sample.drifts
        and _some_losses_diverge(phase.sample.matrices)
    ):
        consensus = undefined(f"it depends on the losses: random ones give {rate.value}, but others may diverge")
    if behaviour.copies and not is_split:
        # These rates hold for any values of the copies, whereas a run starts with particular ones.
        doubt = undefined("its stored copies do not contract from every state, but a run may not reach such a state")
        worst = worst if worst.holds is not False else doubt
        consensus = as_upper_bound(consensus) if consensus.holds else doubt if consensus.holds is False else consensus
    return rows | {"random_rate": rate, "worst_rate": worst, "consensus": consensus}


def _check_random_rate(phase: "LedPhase", is_split: bool) -> Result:
    if phase.sample is not None:
        return check_sampled_rate(phase.sample)
    if phase.is_exact:
        low = high = rate_of_choices(phase.choices, phase.period)
    else:
        low, high = rate_interval(phase.choices, phase.period)
    if is_split:  # such groups keep their difference, whatever rounding or sampling suggests
        low, high = max(low, 1.0), max(high, 1.0)
    return as_rate(low, high, "exact" if phase.is_exact else "estimate")


def _check_worst_case(phase: "LedPhase", random_rate: Result, *, needs_upper_bound: bool) -> Result:
    if phase.sample is not None:
        return undefined("the worst case is computed only for steps that repeat")
    choices, counts = zip(*map(_distinct_matrices, phase.choices), strict=True)
    low = 0.0 if random_rate.method == "none" else random_rate.low
    if len(phase.period) <= LONGEST_PLAYED:
        low = max(
            low, greedy_rate([choices[k][:1024] for k in phase.period], starts=2 if len(phase.period) < 64 else 1)
        )
    high = math.inf
    if low < BELOW_ONE and (phase.is_exact or needs_upper_bound):
        is_complete = phase.is_exact or all(len(each) == 1 or each.min() >= FEWEST_REPEATS for each in counts)
        if is_complete or all(map(_has_every_pair_of_rows, phase.choices)):
            high = worst_case.pairwise_bound(choices, phase.period)
        if is_complete:
            high = min(high, worst_case.listed_upper_bound(choices, phase.period))
    is_estimate = not phase.is_exact and high < math.inf
    return as_worst_case(low, max(low, high), "estimate" if is_estimate else "bounds")


def _distinct_matrices(matrices: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the different matrices of a sample, and how often each came up."""
    _, first, counts = np.unique(_fingerprints(matrices.reshape(len(matrices), -1)), True, return_counts=True)
    return matrices[first], counts


def _fingerprints(rows: np.ndarray) -> np.ndarray:
    """Return one number for each row (..., m), which is the same for rows that differ only by rounding."""
    weights = np.random.default_rng(0).random(rows.shape[-1:])
    return (rows @ weights).round(9)


def _has_every_pair_of_rows(matrices: np.ndarray) -> bool:
    """Return whether the pairs of rows in a sample came up so often that no other is to be expected."""
    rows = _fingerprints(matrices)
    pairs = (rows[:, i] + 1j * rows[:, j] for i in range(rows.shape[1]) for j in range(i))
    return len(matrices) == 1 or all(np.unique(each, return_counts=True)[1].min() >= FEWEST_REPEATS for each in pairs)


def _some_losses_diverge(sample: np.ndarray) -> bool:
    """Return whether an adversary who picks among the matrices of one window of a sample drives the workers apart."""
    windows = (window for window in np.array_split(sample, BATCHES) if window.min() < 0)
    return any(greedy_rate([window], starts=2) > AT_MOST_ONE for window in windows)
