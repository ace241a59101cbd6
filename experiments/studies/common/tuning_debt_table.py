"""How much of a published gain disappears as its baseline is tuned more (``tuning_debt``)."""

import math
from collections.abc import Iterable
from pathlib import Path

import numpy as np

from aldsgd.support.commands import call
from experiments.report.cells import Cell, Table
from experiments.studies.common.claimed import CONDITIONS, MARGIN, Claim, claims_of, looks, search_of
from experiments.study.results import Results

#: Title of a column -> how many configurations a baseline has tried.
TRIED = {f"{count} tried": count for count in (1, 2, 3, 6, 12)} | {"all tried": 10**6}
#: Its learning rates lie within so many times its best one: who tunes at all starts near.
WITHIN = 4


def searched(runs: Results, label: str, condition: str, within: float = math.inf) -> np.ndarray:
    """Accuracies (configurations, seeds) of a search, of the learning rates ``within`` so many times the best."""
    tried, column = runs.under(search_of(label, condition)), CONDITIONS[condition].tested
    own = tried.rows
    found = np.nan_to_num([[value for _, value in sorted(each.values(column).items())] for each in own])
    rates = np.array([each.record["lr"] for each in own])
    apart = np.abs(np.log(rates / rates[found.mean(axis=1).argmax()]))
    return found[apart <= math.log(within) + 1e-6] if within < math.inf else found


def best(found: np.ndarray) -> float:
    """Accuracy of the best of all configurations: chosen with all seeds but one, judged on that one, the mean over the
    seeds. found: (configurations, seeds)."""
    seeds = range(found.shape[1])
    return float(np.mean([found[np.delete(found, seed, axis=1).mean(axis=1).argmax(), seed] for seed in seeds]))


def drawn(found: np.ndarray) -> list[float]:
    """The same of 1, 2, ... and all configurations, drawn at random: the median over every draw of so many."""
    count, seeds = found.shape
    draws = np.arange(2**count)  # bit i: whether configuration i is in it
    sizes, judged = np.zeros(len(draws), dtype=int), np.zeros((seeds, len(draws)))
    for i in range(count):
        sizes += draws >> i & 1
    for seed in range(seeds):
        order = np.argsort(-np.delete(found, seed, axis=1).mean(axis=1), kind="stable")
        for i in order[::-1]:  # the best one that is in it comes last
            judged[seed, draws >> i & 1 == 1] = found[i, seed]
    reached = judged.mean(axis=0)
    return [float(np.median(reached[sizes == size])) for size in range(1, count + 1)]


def gains(runs: Results, claim: Claim) -> list[float]:
    """What a method gains on its baseline where that tried 1, 2, ... and all configurations; [] without a search, or
    where it has a single seed, which cannot both choose and judge."""
    searches = [runs.under(search_of(label, claim.condition)) for label in (claim.method, claim.baseline)]
    if any(len({entry.seed for entry in search}) < 2 for search in searches):
        return []
    ours = searched(runs, claim.method, claim.condition)
    theirs = searched(runs, claim.baseline, claim.condition, WITHIN)
    return [best(ours) - other for other in drawn(theirs)]


def every(runs: Results, claims: Iterable[Claim]) -> dict[Claim, list[float]]:
    """The gains of each claim that is judged."""
    found = {claim: gains(runs, claim) for claim in claims if claim.judged}
    return {claim: own for claim, own in found.items() if own}


def itself(runs: Results, claims: Iterable[Claim]) -> dict[Claim, list[float]]:
    """What a baseline with its whole search would gain on the same one that tried fewer: what no method adds."""
    return every(runs, [claim._replace(method=claim.baseline) for claim in claims])


def reaching(found: dict[Claim, list[float]], tried: int) -> int:
    """How many claims reach the least gain that counts where the baseline tried so many configurations."""
    return sum(own[min(tried, len(own)) - 1] >= MARGIN for own in found.values())


def table(root: Path) -> Table:
    """Return a row for each published claim, or for a method of one's own, sorted by the gain that is left."""
    runs, _ = looks(root, "referee")
    claims = claims_of(runs)
    found, rows = every(runs, claims), []
    if not found:
        return Table.of(
            "This table needs searches with several seeds, so that some seeds choose a configuration and another "
            f"evaluates it. Run {call('referee', '--preset', 'cpu')}, with --method for your own method.",
            [],
        )
    for claim, own in sorted(found.items(), key=lambda item: item[1][-1], reverse=True):
        cells = {title: Cell(100 * own[:tried][-1], "{:+.1f}".format) for title, tried in TRIED.items()}
        rows.append({"claim": claim.name} | cells)
    counted = f"gains of {100 * MARGIN:g} points or more"
    for name, each in ((counted, found), (f"{counted}, baseline against itself", itself(runs, claims))):
        rows.append({"claim": name} | {title: Cell(reaching(each, tried)) for title, tried in TRIED.items()})
    return Table.of(
        "Gain of a fully tuned method (18 configurations) over a baseline that tried only the given number of "
        "configurations, in percentage points of validation accuracy. The baseline's configurations are drawn at "
        f"random, with learning rates within a factor of {WITHIN} of its best one; we take the median over all "
        "draws. We select the configuration on two seeds, evaluate it on the third, and average over the three splits. "
        "Fashion-MNIST, narrow MLP, 8 workers. The counts use no significance test. The last row compares each "
        "fully tuned baseline with the same baseline after less tuning.",
        rows,
    )


#: Tables beside those of experiments.
TABLES = {"tuning_debt": table}
