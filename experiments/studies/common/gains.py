"""What became of published gains: the tables and numbers of ``referee``."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from aldsgd.support.statistics import LEVEL, Interval, mean_interval
from experiments.report.captions import PRESETS, brief, span
from experiments.report.cells import PERCENT, Cell, Table, points
from experiments.studies.common.claimed import (
    AGAIN,
    BESIDE,
    BUDGET,
    CLAIMS,
    CONDITIONS,
    MARGIN,
    SEARCHES,
    UNREAD,
    Claim,
    claims_of,
    entries,
    looks,
    repeated,
    search_of,
)
from experiments.studies.common.verdicts import (
    CONFIRMED,
    Decision,
    best,
    decisions,
    difference,
    main_parameter,
    pair,
    verdicts,
)
from experiments.study.results import Results

#: Columns that only published claims have.
OF_PAPERS = (
    "each search (points)", "on CIFAR-10 (points)", "verdict there", "notes", "claimed at equal", "what was claimed",
    "source", "what it was shown on", "configurations on CIFAR-10",
)  # fmt: skip


def configuration(runs: Results, label: str, condition: str) -> str:
    """What a search chose, in words, and what of it lies at an edge of what was tried."""
    search = search_of(label, condition)
    tried = runs.under(search)
    if not tried:
        return ""
    chosen = best(runs, label, condition)
    config = tried.of(chosen).row.record
    words = chosen.removeprefix(f"{search}, ")  # "lr 0.1, k 4", also of a method whose search this process did not make
    names = [part.partition(" ")[0] for part in words.split(", ")]
    edges = [name for name in names if name in config and at_edge(config[name], tried.field(name))]
    return words + f" ({' and '.join(edges)} at the edge)" * bool(edges)


def at_edge(value: float, tried: list) -> bool:
    """Whether nothing lower, or nothing higher, was tried."""
    return len(tried) > 1 and None not in tried and value in (min(tried), max(tried))


def notes(claim: Claim) -> list[str]:
    """What a reader should know who doubts the verdict."""
    unread = [f"{label}: {UNREAD[label]}" for label in claim[:2] if label in UNREAD]
    said = {"baseline chosen here": claim.chosen_here, "amended": claim.first, claim.unlike: claim.unlike}
    return [*unread, *(note for note, holds in said.items() if holds), *filter(None, [claim.doubt])]


def claim_row(runs: Results, larger: Results, one: Decision, there: Decision | None) -> dict[str, Cell | str]:
    """Return a row of the full table. The runs are as from ``looks``, and the decisions as from ``verdicts``."""
    claim = one.claim
    return {
        "claim": claim.name,
        "verdict": one.word,
        "difference (points)": points(one.difference),
        "each search (points)": ", ".join(f"{100 * gain:+.1f}" for gain in one.each),
        "Holm's p": Cell(one.p, "{:.3g}".format),
        "half-way (points)": points(difference(runs, claim, share=0.5)),
        "on CIFAR-10 (points)": points(there.difference if there else None),
        "verdict there": there.word if there else "-",
        "at equal bytes": points(difference(runs, claim, "bytes") if claim.judged else None),
        "at equal time": points(difference(runs, claim, "time") if claim.judged else None),
        "notes": "; ".join(notes(claim)),
        "claimed at equal": claim.measure,
        "what was claimed": claim.says,
        "source": ", ".join(filter(None, (claim.paper, claim.place))),
        "what it was shown on": claim.scale + f" (needs {claim.needs})" * bool(claim.needs),
        "configurations": configurations(runs, claim),
        "configurations on CIFAR-10": configurations(larger, claim),
    }


def configurations(runs: Results, claim: Claim) -> str:
    return "; ".join(filter(None, (configuration(runs, label, claim.condition) for label in claim[:2])))


#: What an interval of published claims is over.
OVER = (
    f"the {SEARCHES} searches, so it includes the variance of tuning (if there are fewer searches, the interval is "
    "over the seeds of the first search)"
)
#: Title of a column -> its heading.
SHOWN = {
    "verdict there": "verdict on CIFAR-10",
    "what it was shown on": "the paper's setting",
    "compared with": "baseline",
    "with": "condition",
    "the other (%)": "baseline (%)",
    "points": "difference (points)",
    "what speaks against it": "limitation",
    "itself": "its accuracy",
    "compared first": "original comparison",
    "points then": "original difference (points)",
    "verdict then": "original verdict",
    "compared now": "redefined comparison",
}


def caption(runs: Results, published: bool) -> str:
    """How the claims were judged, and on what."""
    groups = [own for name in CONDITIONS for own in runs.under(name).by_label.values()]
    on = f"{brief(groups)}. {PRESETS.get(runs.preset, '')}" if groups else "Nothing has been measured yet."
    tried = [len(own.labels) for name, own in runs.by_name.items() if ", search of " in name]
    return (
        f"{'Published gains' if published else 'Gains of your method'} when method and baseline are each tuned over "
        f"the same number of configurations ({span(tried or [BUDGET])}, on validation images). {on} Differences are "
        "in percentage points of final test accuracy, paired by seed, mean ± half-width of the 95 % Student-t "
        "interval. They refer to the averaged model, and under label skew to the mean worker. The verdicts "
        f"'confirmed' and 'worse here' need a difference of at least {100 * MARGIN:g} points and p below {LEVEL} "
        "after Holm's correction over all judged claims. At equal bytes or time, the runs are compared where the "
        "cheaper one ends, by interpolating between two evaluations of the other; nan means that it was not yet "
        "evaluated there."
        + (
            f" The interval of the difference is over {OVER}. The p value is the largest of all searches, and the "
            "columns after it use the first search. The rules and their amendments: "
            "experiments/studies/other_methods/referee.py. We paraphrased the claims and conditions from the "
            "abstracts."
        )
        * published
    )


def table(results: Results) -> Table:
    """The published claims, or the methods of one's own, that an experiment judged."""
    root = results.folder
    runs, larger = looks(root, results.name)
    claims = claims_of(runs)
    published = claims[0] in CLAIMS
    others = repeated(root) if published else []
    found = [claim_row(runs, larger, *pair) for pair in verdicts(runs, larger, claims, others)]
    if not published:
        found = [{title: cell for title, cell in row.items() if title not in OF_PAPERS} for row in found]
    return Table.of(caption(runs, published), found, shown=SHOWN)


def settled(root: Path) -> list[tuple[Decision, Decision | None]]:
    """The verdicts on the published claims that are judged."""
    runs, larger = looks(root, "referee")
    return [pair for pair in verdicts(runs, larger, CLAIMS, repeated(root)) if pair[0].claim.judged]


def reached(searches: Sequence[Results], claim: Claim) -> list[Interval]:
    """Accuracy of a claim's method and of its baseline: over the searches where all are there, else over the seeds of
    the first."""
    tested = CONDITIONS[claim.condition].tested
    found = [[own.interval(tested) for own in pair(runs, claim)] for runs in searches]
    if len(found) < SEARCHES:
        return found[0]
    return [mean_interval([one.mean for one in own]) for own in zip(*found, strict=True)]


def in_short(root: Path) -> Table:
    """What became of each claim that was judged, the largest gain first, and what both methods reached."""
    runs, larger = looks(root, "referee")
    searches = [runs, *repeated(root)]
    judged: list[tuple[list[Results], Decision, Decision | None, str]] = [
        (searches, one, there, "") for one, there in settled(root) if one.difference
    ]
    judged += [([own], one, None, f", entered as {name}") for name, own in entries(root).items()
               for one in decisions(own, claims_of(own))]  # fmt: skip
    found = []
    untried = any(there is None for _, _, there, _ in judged)
    for own, one, there, by in sorted(judged, key=lambda each: each[1].difference.mean, reverse=True):
        claim = one.claim
        ours, theirs = map(PERCENT.show, reached(own, claim))
        row: dict[str, Cell | str] = {
            "method": claim.method + (f" ({UNREAD[claim.method]})" if claim.method in UNREAD else "") + by,
            "compared with": claim.baseline + " (chosen here)" * claim.chosen_here,
            "with": claim.condition,
        }
        row |= {"method (%)": ours, "the other (%)": theirs, "points": points(one.difference)}
        row["verdict"] = one.word
        row |= {"on CIFAR-10": points(there.difference if there else None)} if larger else {}
        found.append(row | {"what speaks against it": claim.doubt})
    on = f" {brief([pair(own[0], one.claim)[0] for own, one, *_ in judged])}." if judged else ""
    return Table.of(
        "Test accuracy of each method and its baseline after equal tuning. We report the averaged model, or the mean "
        "worker under label skew. 'Confirmed' means that the method is better by at least "
        f"{100 * MARGIN:g} points in every search, with p below {LEVEL} after Holm's correction. 'Worse here' means "
        f"the opposite, on this small network.{on} ± is the half-width of the 95 % interval over {OVER}."
        + (
            f" The column on CIFAR-10 repeats the comparison with a small CNN and one search; its ± is over {AGAIN} "
            "seeds" + ", and - means not run yet" * untried + "."
        )
        * bool(larger),
        found,
        shown=SHOWN,
    )


def beside(root: Path) -> Table:
    """What local SGD and all-reduce reach beside each gain that is confirmed."""
    runs, _ = looks(root, "referee")

    def reached(label: str, condition: str) -> Cell:
        rare = f"{label} every 16 steps"
        own = runs.under(condition).of(f"{rare if rare in BESIDE[condition] else label}, {condition}")
        return PERCENT.show(own.interval(CONDITIONS[condition].tested), "-")

    claims = [one.claim for one, _ in settled(root) if one.word == CONFIRMED]
    return Table.of(
        "Test accuracy (%) of each method whose gain is confirmed, and of the simplest methods under the same "
        "condition and with the same tuning. All values are from the first search. Local SGD averages all models "
        "every 16 steps. All-reduce averages at every step and has no momentum.",
        [
            {"confirmed": claim.method, "with": claim.condition, "itself": reached(claim.method, claim.condition)}
            | {label: reached(label, claim.condition) for label in ("local SGD", "local SGD, momentum", "all-reduce")}
            for claim in claims
        ],
        shown=SHOWN | {"confirmed": "method"},
    )


def at_first(root: Path) -> dict[Claim, Decision]:
    """Each claim that is judged -> what the first search says of it as it was compared first."""
    judged = [claim for claim in CLAIMS if claim.judged]
    runs, _ = looks(root, "referee")
    first = [Claim(*one.first.split(" | ")) if one.first else one for one in judged]  # type: ignore[arg-type]
    return dict(zip(judged, decisions(runs, first), strict=True))


def redefined(root: Path) -> Table:
    """The claims that were compared in another way after the first verdicts had been read, both ways."""
    now, rows = {one.claim: one for one, _ in settled(root)}, []
    for claim, then in at_first(root).items():
        if claim.first:
            row = {"compared first": then.claim.name, "points then": points(then.difference), "verdict then": then.word}
            rows.append(
                row | {"compared now": claim.name, "points": points(now[claim].difference), "verdict": now[claim].word}
            )
    return Table.of("Comparisons that were redefined after their first results were known.", rows, shown=SHOWN)


def count_confirmed(judged: Iterable[Decision]) -> str:
    """How many claims are confirmed, of how many that are judged: "7 of 23"."""
    words = [one.word for one in judged]
    return f"{words.count(CONFIRMED)} of {len(words)}"


def at_edges(root: Path) -> str:
    """For how many methods the best value of the main parameter was the least or the largest: "15 of 22"."""
    runs, _ = looks(root, "referee")
    places = {(label, claim.condition): None for claim in CLAIMS if claim.judged for label in claim[:2]}
    found = [
        at_edge(value, runs.under(search_of(*place)).field(name))
        for place in places
        if runs.under(search_of(*place))
        for name, value in main_parameter(runs, *place).items()
    ]
    return f"{sum(found)} of {len(found)}"


#: Numbers in sentences by name.
NUMBERS: dict[str, Callable[[Path], str]] = {
    "published gains that are confirmed": lambda root: count_confirmed(one for one, _ in settled(root)),
    "published gains that are confirmed as first compared": lambda root: count_confirmed(at_first(root).values()),
    "methods whose main parameter is at the edge": at_edges,
}
