"""Extends ``main_result`` with AL-DSGD on graph A alone. Its table is named ``published``.

The pre-registered rules, quoted from commit e85b3fcf ("A less B" means A minus B):

    Claim under test: the published gain of AL-DSGD over D-PSGD is a gain of leaders, not of rotating graphs.

    Expect: written before the runs, on the worst worker's accuracy, 95 % intervals paired by seed. *Confirmed* (the
    gain is that of connecting the workers again) where D-PSGD's gain from rotation lies wholly above +1.5 points and
    what leaders add on the same rotating graphs has its upper end below +1.5. *Refuted* where what leaders add lies
    wholly above +1.5. Undecided otherwise. Beside it: on one graph workers 0 and 4 lie below the other six.

    long, on graph A alone: where leaders add more than +1.5 (the whole interval), the published gain can come from
    leaders, and the explanation above is *refuted*. Where the interval ends below +1.5, code without rotation, all that
    was public when the gain was first claimed, *cannot have produced it* at this scale. Else undecided. One seed: said
    as one run, without a verdict.

    long, D-PSGD on graphs A and B less D-PSGD on graph A, written before the run on A and B, seed 0: below 2.4 points
    (half of 4.8, the smallest gain announced for the worst worker), a second graph does not give the published gain at
    this length either, and every page that offers it as the reason says so. One run: a figure, no verdict. The runs
    recorded by then, in which the workers that are cut off end 1.6 points behind, make this outcome likely.
"""

from aldsgd.support.commands import call
from aldsgd.support.installation import folder
from aldsgd.support.statistics import MIN_PAIRS, Interval, position
from aldsgd.tables.cells import Cell, Table, mean_only, points
from experiments.report.captions import caption, title_of, words
from experiments.shared.scales import CIFAR10, IN_TURN, MID_SEEDS, SCHEDULED, Entry, method
from experiments.shared.setups.paper import LONG_SEEDS, MARGIN, islands
from experiments.study.measures import VALUES, Measure, without_workers
from experiments.study.results import Results

SEEDS = MID_SEEDS | {"long": (0,)}
PLAIN, LED = SCHEDULED
#: What is added -> (method, number of graphs) of the runs with it, and of those without it.
ADDED = {
    "what rotation adds, without leaders": ((PLAIN, 2), (PLAIN, 1)),
    f"what leaders add, {IN_TURN[2]}": ((LED, 2), (PLAIN, 2)),
    f"what leaders add, {IN_TURN[1]}": ((LED, 1), (PLAIN, 1)),
    "AL-DSGD, graphs A and B, minus D-PSGD, graph A": ((LED, 2), (PLAIN, 1)),
}
ROTATION, LEADERS, ALONE, PAIRED = ADDED
#: Over 200 epochs, a second graph explains the published gain if it adds half of the smallest one that was announced.
HALF = 0.024
#: Column -> the measure under which the authors announced its gain.
ANNOUNCED = {"worst worker": "worst worker", "mean worker": "output model", "averaged model": "output model"}
REPORTED = folder() / "results" / "reported"


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: both methods on graph A, and on graphs A and B. Preset long omits the last one."""
    base = CIFAR10[preset].but(seed=seed, graph="paper:100")
    entries: list[Entry] = [
        (f"{label}, {graph_names}", method(base, label).but(graphs=num_graphs))
        for num_graphs, graph_names in IN_TURN.items()
        for label in SCHEDULED
    ]
    return entries[:-1] if preset == "long" else entries


def added(results: Results, what: str, measure: Measure | str = "worst") -> Interval | None:
    with_it, without = (results.select(family=family, graphs=graphs) for family, graphs in ADDED[what])
    return with_it.less(without, measure)


def decide(rotation: Interval, leaders: Interval) -> str:
    """Apply the pre-registered rule of preset mid to what rotation and leaders add to the worst worker."""
    sides = tuple(position(gain, MARGIN, pairs=0) for gain in (rotation, leaders))
    return "refuted" if sides[1] == "above" else "confirmed" if sides == ("above", "below") else "undecided"


def verdict(results: Results) -> str:
    """State the verdict on the hypothesis. The runs of preset cpu are older than its rule, and decide nothing."""
    hypothesis = "The hypothesis that the gain comes from reconnecting the workers, and not from leaders,"
    rotation, leaders = added(results, ROTATION), added(results, LEADERS)
    decides = results.preset in ("mid", "paper") and not results.num_missing
    if not (decides and rotation and leaders and min(rotation.n, leaders.n) >= MIN_PAIRS):
        return f"{hypothesis} is not decided: it needs all runs of preset mid or paper, {MIN_PAIRS} seeds."
    return (
        f"{hypothesis} is {decide(rotation, leaders)} by the pre-registered rule: rotation adds {points(rotation)} "
        f"points to D-PSGD's worst worker, and leaders {points(leaders)} on the same rotating graphs."
    )


def long_verdicts(results: Results) -> str:
    """Apply the two pre-registered rules of preset long."""
    sentences = []
    if leaders := added(results, ALONE):
        conclusions = {
            "few": f"there is no verdict with fewer than {LONG_SEEDS} seeds",
            "above": "the published gain can come from leaders, and the explanation by a second graph is refuted",
            "below": "code without rotation cannot have produced the published gain at this scale",
            "open": "whether the published gain can come from them stays open",
        }
        conclusion = conclusions[position(leaders, MARGIN, pairs=LONG_SEEDS)]
        sentences.append(f"On graph A, leaders add {points(leaders)} points to the worst worker: {conclusion}.")
    if rotation := added(results, ROTATION):
        conclusion = ", too little to explain the published gain" if rotation.mean < HALF else ""
        sentences.append(f"Without leaders, a second graph adds {points(rotation)} points{conclusion}.")
    return " ".join(sentences)


def announced() -> dict[str, str]:
    """Return column -> the range of the gains that the authors announced over time, such as "+4.8 to 5.8"."""
    import pandas as pd

    gains = pd.read_csv(REPORTED / "announced.csv", comment="#").groupby("measure")["points"]
    ranges = {measure: " to ".join(f"{end:g}" for end in sorted({own.min(), own.max()})) for measure, own in gains}
    return {column: f"+{ranges[measure]}" for column, measure in ANNOUNCED.items()}


def table(results: Results) -> Table:
    """Return a line for each label, and then what rotation and leaders add."""
    if not results.has_runs:
        command = call("main_result", "--preset", results.name.partition(".")[2] or "mid", "--details", "--data", "DIR")
        return Table.of(f"{results.name}: not measured; `{command}` trains these runs.", [], is_markdown=True)
    record, unit = results.first.row.record, results.unit
    apart = min(islands({**record, "graphs": 1}), key=len)
    names = " and ".join(map(str, apart))
    measures = {
        f"workers {names}": without_workers(set(range(record["workers"])) - set(apart)),
        "the others": without_workers(apart),
        "worst worker": VALUES["worst"],
        "mean worker": VALUES["mean"],
        "averaged model": VALUES["averaged"],
    }
    rows: list[dict[str, Cell | str]] = []
    for row in results.recorded_rows:
        cells = {title: unit.show(row.interval(measure)) for title, measure in measures.items()}
        sent = mean_only(row.interval("megabytes"))
        rows.append({results.name: row.label, "seeds": Cell(len(row.runs)), **cells, "logical MB": sent})
    blank = dict.fromkeys(rows[0], Cell(None))
    for what in ADDED:
        if gain := added(results, what):
            cells = {title: unit.gain(added(results, what, measure)) for title, measure in measures.items()}
            rows.append({**blank, results.name: what, "seeds": Cell(gain.n), **cells})
    if added(results, PAIRED):
        rows.append({**blank, results.name: "the gain that was announced", **announced()})
    note = (
        f"D-PSGD uses the authors' schedule here. On graph A alone, it disconnects workers {names} from the others. "
        "MB sent: 10⁶ bytes sent by all workers together."
    )
    conclusion = long_verdicts(results) if results.preset == "long" else verdict(results)
    return Table.of(caption(results, note, words(unit), conclusion), rows, title=title_of(results))
