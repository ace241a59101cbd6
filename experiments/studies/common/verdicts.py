"""The rule by which ``referee`` judges a claim: which configuration a search chose, the difference between
method and baseline, and what is said of it."""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from aldsgd.support.statistics import Interval, corrected, mean_interval, paired_by_seed, position
from experiments.report.cells import UNKNOWN
from experiments.report.curves import common_end, value_at
from experiments.report.primary_comparisons import NO_DIFFERENCE
from experiments.studies.common.claimed import AGAIN, CONDITIONS, MARGIN, SEARCH, SEARCHES, SEEDS, Claim, search_of
from experiments.study.results import Results

CONFIRMED, REFUTED = "confirmed", "worse here"
TOO_SMALL, ANOTHER = "not testable at this scale", "made for another condition"
UNLIKE = "not run as published"


class Decision(NamedTuple):
    """What a claim came to. difference: the one that is judged; p: Holm's, None before all seeds are there; each: the
    difference in every search, where there were several."""

    claim: Claim
    difference: Interval | None
    p: float | None
    word: str
    each: tuple[float, ...] = ()


def best(runs: Results, label: str, condition: str) -> str:
    """The run label of the configuration that a search chose."""
    return runs.under(search_of(label, condition)).best(CONDITIONS[condition].tested).row.label


def pair(runs: Results, claim: Claim) -> tuple[Results, Results]:
    """The judged runs of a claim's method and baseline."""
    here = runs.under(claim.condition)
    return here.of(f"{claim.method}, {claim.condition}"), here.of(f"{claim.baseline}, {claim.condition}")


def difference(runs: Results, claim: Claim, axis: str = "epochs", share: float = 1.0) -> Interval | None:
    """Method less baseline, paired by seed: at the end, or at equal "bytes" or "time", where who spends less ends, on
    the line between two tests; share: of the way there. None where either was not run."""
    ours, theirs = pair(runs, claim)
    if not (ours and theirs):
        return None
    tested = CONDITIONS[claim.condition].tested
    if axis == "epochs" and share == 1:
        a, b = ({seed: float(np.nan_to_num(v)) for seed, v in own.values(tested).items()} for own in (ours, theirs))
        return paired_by_seed(a, b)
    end = share * common_end([run for *_, run in (*ours, *theirs)], axis)
    return ours.row.minus(theirs.row, lambda run: value_at(run, f"{tested}_{run.metrics[0]}", axis, end))


def word(claim: Claim, found: Interval | None, p: float | None, seeds: int = SEEDS) -> str:
    """The verdict; p: Holm's; seeds: how many it takes."""
    if not claim.judged:
        return UNLIKE if claim.unlike else TOO_SMALL if claim.needs else ANOTHER
    if found is None:
        return UNKNOWN
    if found.n < seeds or p is None:
        return f"open: {found.n} of {seeds} seeds"
    return {"above": CONFIRMED, "below": REFUTED}.get(position(found, near=MARGIN, p=p, pairs=0), NO_DIFFERENCE)


def decisions(runs: Results, claims: Iterable[Claim], seeds: int = SEEDS, tests: int | None = None) -> list[Decision]:
    """Each claim, corrected over all that are judged, or over so many ``tests``."""
    claims = list(claims)
    found = {claim.name: difference(runs, claim) for claim in claims if claim.trained}
    judged = {claim.name: found[claim.name] for claim in claims if claim.judged}
    enough = {name: one if one is not None and one.n >= seeds else None for name, one in judged.items()}
    adjusted = corrected(enough, tests)
    return [
        Decision(claim, one := found.get(claim.name), p := adjusted.get(claim.name), word(claim, one, p, seeds))
        for claim in claims
    ]


def verdicts(
    runs: Results, larger: Results, claims: Iterable[Claim], others: Sequence[Results] = ()
) -> list[tuple[Decision, Decision | None]]:
    """Each claim as all searches judge it, and as it came out on CIFAR-10, None where it was not tried there; runs as
    from ``looks``, others as from ``repeated``."""
    claims = list(claims)
    judged = [*map(together, zip(*(decisions(search, claims) for search in (runs, *others)), strict=True))]
    second: dict[str, Decision] = {}
    for was_confirmed in (True, False):  # corrected apart, over those as well that are still to be tried
        tried = [one.claim for one in judged if one.claim.judged and (one.word == CONFIRMED) == was_confirmed]
        found = decisions(larger, [claim for claim in tried if difference(larger, claim)], AGAIN, len(tried))
        second |= {one.claim.name: one for one in found}
    return [(one, second.get(one.claim.name)) for one in judged]


def together(found: Sequence[Decision]) -> Decision:
    """What the searches, the first one first, say of a claim; the interval is over them once all are there."""
    first, words = found[0], [one.word for one in found]
    if len(set(words)) > 1:
        said = [word for word in (CONFIRMED, REFUTED) if word in words] or [first.word]
        told = ", ".join(f"{word} in {words.count(word)}" for word in said)
        first = first._replace(word=f"{told} of {len(words)} searches")
    gains = tuple(one.difference.mean for one in found if one.difference)
    if len(gains) == SEARCHES:
        first = first._replace(difference=mean_interval(gains))
    p = [one.p for one in found]
    return first._replace(each=gains, p=None if None in p else max(p))


def main_parameter(runs: Results, label: str, condition: str) -> dict[str, Any]:
    """Name and value, as a search chose it; {} for a method that has none."""
    config = runs.of(best(runs, label, condition)).row.record
    return {name: config[name] for name in SEARCH.get(label, ())}
