"""The table `published`: what rotation and leaders add on the authors' schedule, and the third party's log."""

from pathlib import Path
from typing import TYPE_CHECKING

from aldsgd.support.commands import call
from aldsgd.support.statistics import MIN_PAIRS, Interval, mean_interval, paired_by_seed, position
from experiments.report.captions import caption, words
from experiments.report.cells import Cell, Table, Unit, mean_only
from experiments.report.pages import ANSWERS
from experiments.report.primary_comparisons import points
from experiments.report.runs import Experiment, Runs, experiment
from experiments.report.tables.faults import ends as of_all_but
from experiments.shared.scales import IN_TURN, SCHEDULED
from experiments.shared.setups.paper import islands

if TYPE_CHECKING:
    import pandas as pd

#: Seeds that the rules of preset long need for a verdict on leaders.
LONG_SEEDS = 3
#: What a second graph must add over 200 epochs to give the published gain: half of the smallest that was announced.
HALF = 0.024
#: What a gain must exceed to count: 1.5 points, fixed before the runs (docs/preregistration.md).
MARGIN = 0.015
#: Presets that decide: runs of preset cpu are older than the rule.
DECIDING = ("mid", "paper")
PLAIN, LED = SCHEDULED
#: What is added -> (method, number of graphs) of the runs with it, and of those without.
ADDED = {
    "what rotation adds, without leaders": ((PLAIN, 2), (PLAIN, 1)),
    f"what leaders add, {IN_TURN[2]}": ((LED, 2), (PLAIN, 2)),
    f"what leaders add, {IN_TURN[1]}": ((LED, 1), (PLAIN, 1)),
    "AL-DSGD, graphs A and B, minus D-PSGD, graph A": ((LED, 2), (PLAIN, 1)),
}
ROTATION, LEADERS, ALONE, PAIRED = ADDED
WORST = "worst worker"
#: What was announced of the difference ``PAIRED`` would be, if the paper's baseline had one graph, by column.
ANNOUNCED = {WORST: "worst worker", "mean worker": "output model", "averaged model": "output model"}
#: Outcome of a rule -> its sentence.
REASONS, SECOND, LENGTHS = (ANSWERS[name] for name in ("reasons", "second", "lengths"))
#: A public log, as means over epochs and workers; its head says where it is from.
REPORTED = Path(__file__).resolve().parents[3] / "results" / "reported"
LOG = REPORTED / "released_code.csv"


def decide(rotation: Interval, leaders: Interval) -> str:
    """The rule of preset mid, for worst workers (fractions): what D-PSGD gains from rotation, and what
    leaders add on the same rotating graphs."""
    lie = tuple(position(gain, MARGIN, pairs=0) for gain in (rotation, leaders))
    return "refuted" if lie[1] == "above" else "confirmed" if lie == ("above", "below") else "undecided"


def cut_off(runs: Runs) -> list[int]:
    """The workers that the schedule cuts off from the others on graph A alone."""
    return min(islands(runs[0].run.config | {"graphs": 1}), key=len)


def ends(runs: Runs, apart: list[int]) -> dict[str, dict[int, float]]:
    """Column -> seed -> accuracy at the last epoch; ``apart``: as from ``cut_off``."""
    others = [worker for config in runs.configs for worker in range(config["workers"]) if worker not in apart]
    return {
        f"workers {' and '.join(map(str, apart))}": of_all_but(runs, others),
        "the others": of_all_but(runs, apart),
        WORST: runs.values("worst"),
        "mean worker": runs.values("mean"),
        "averaged model": runs.values("averaged"),
    }


def differences(runs: Runs) -> dict[str, dict[str, Interval | None]]:
    """What each of ``ADDED`` adds to each column, paired by seed; without those of which a side was not run."""
    apart = cut_off(runs)
    found = {}
    for name, cells in ADDED.items():
        sides = [runs.select(family=family, graphs=graphs) for family, graphs in cells]
        if all(sides):
            with_it, without = (ends(side, apart) for side in sides)
            found[name] = {column: paired_by_seed(with_it[column], without[column]) for column in with_it}
    return found


def against_margin(gain: Interval | None) -> str:
    """Where the interval of a gain over 200 epochs lies: "above" or "below" ``MARGIN``, "open" where it holds it; "few"
    with fewer seeds than ``LONG_SEEDS``, "" without any."""
    return position(gain, MARGIN, pairs=LONG_SEEDS) if gain else ""


def pairs(gain: Interval | None) -> str:
    """How many runs a difference is of, in words."""
    return "one run of each" if gain and gain.n == 1 else f"{gain.n if gain else 0} runs of each"


def second_graph(runs: Runs) -> str:
    """What a second graph adds to the worst worker over 200 epochs, by the rule of preset long."""
    alone = runs.select(family=PLAIN, graphs=1)
    if not alone:
        return ""
    apart, others, *_ = (mean_interval([*found.values()]).mean for found in ends(alone, cut_off(runs)).values())
    gain = differences(runs).get(ROTATION, {}).get(WORST)
    found = "" if gain is None else "small" if gain.mean < HALF else "large"
    return SECOND[found].format(second=points(gain), behind=f"{100 * (others - apart):.1f}")


def at_length(runs: Runs) -> str:
    """Both rules of preset long, each in one sentence."""
    gain = differences(runs).get(ALONE, {}).get(WORST) if runs else None
    told = LENGTHS[against_margin(gain)].format(gain=points(gain), runs=pairs(gain))
    return f"Leaders over 200 epochs on graph A alone, worst worker: {told} {second_graph(runs)}".strip()


def verdict(runs: Experiment) -> tuple[str, dict[str, str]]:
    """("confirmed", "refuted" or "undecided"; the two intervals that decide, in points).

    "" until all runs of a preset that decides are complete, and with fewer seeds than a verdict needs.
    """
    if not runs or len(runs) < runs.listed or runs.preset not in DECIDING:
        return "", {}
    gains = differences(runs)
    rotation, leaders = (gains[which][WORST] for which in (ROTATION, LEADERS))
    if min(rotation.n, leaders.n) < MIN_PAIRS:
        return "", {}
    return decide(rotation, leaders), {"rotation": str(points(rotation)), "leaders": str(points(leaders))}


def reason(root: Path) -> str:
    """What may have made the published gain, as the README says it."""
    found, gains = verdict(experiment(root, "published"))
    return f"{REASONS[found].format(**gains)} {second_graph(experiment(root, 'published.long'))}".strip()


def sentence(runs: Experiment) -> str:
    """The verdict on the hypothesis, with its intervals."""
    if runs.preset == "long":
        return at_length(runs)
    found, gains = verdict(runs)
    hypothesis = "The hypothesis that the gain comes from reconnecting the workers, and not from leaders,"
    if not found:
        return f"{hypothesis} is not decided: it needs all runs of preset {' or '.join(DECIDING)}, {MIN_PAIRS} seeds."
    return (
        f"{hypothesis} is {found} by the pre-registered rule: rotation adds {gains['rotation']} points to D-PSGD's "
        f"worst worker, and leaders {gains['leaders']} on the same rotating graphs."
    )


def table(root: Path, name: str) -> Table:
    """One row a label, then what rotation and leaders add; before there are runs, the command that makes them."""
    runs = experiment(root, name)
    if not runs:
        script, _, preset = name.partition(".")
        command = call(script, "--preset", preset or "mid", "--data", "DIR")
        return Table.of(f"{name}: not measured; `{command}` trains these runs.", [], is_markdown=True)
    unit, apart, rows = Unit.of(runs), cut_off(runs), []
    for label, own in runs.by_label.items():
        accuracies = {column: unit.show(mean_interval([*found.values()])) for column, found in ends(own, apart).items()}
        rows.append(
            {name: label, "seeds": Cell(len(own)), **accuracies, "logical MB": mean_only(own.interval("megabytes"))}
        )
    for what, gains in differences(runs).items():
        seeds = gains[WORST].n if gains[WORST] else 0
        rows.append(
            {name: what, "seeds": Cell(seeds), **{column: unit.gain(gain) for column, gain in gains.items()}}
            | {"logical MB": Cell(None)}
        )
    if rows[-1][name] == PAIRED:
        blank: dict[str, Cell | str] = dict.fromkeys(rows[-1], Cell(None))
        rows.append({**blank, name: "the gain that was announced", **announced()})
    note = (
        "D-PSGD uses the authors' schedule here. On graph A alone, it disconnects workers "
        f"{' and '.join(map(str, apart))} from the others. MB sent: 10⁶ bytes sent by all workers together."
    )
    return Table.of(caption(runs, note, words(unit), sentence(runs)), rows)


def announced() -> dict[str, str]:
    """Column -> the points that were claimed of it, over time: "+4.8 to 5.8"."""
    import pandas as pd

    claims = pd.read_csv(REPORTED / "announced.csv", comment="#")
    found = {}
    for column, measure in ANNOUNCED.items():
        points = claims.loc[claims["measure"] == measure, "points"]
        found[column] = "+" + " to ".join(f"{value:g}" for value in sorted({points.min(), points.max()}))
    return found


def log() -> "pd.DataFrame":
    """The public log: a row for each range of epochs, accuracies in percent."""
    import pandas as pd

    return pd.read_csv(LOG, comment="#")


def reported(root: Path) -> Table:
    """The public log as a table: the workers that the schedule cuts off, and the others."""
    rows = [
        {
            "epochs": f"{row.first_epoch} to {row.last_epoch}"
            if row.first_epoch < row.last_epoch
            else str(row.last_epoch),
            "workers 0 and 4 (%)": Cell(row.workers_0_and_4, "{:.2f}".format),
            "the others (%)": Cell(row.other_six, "{:.2f}".format),
            "difference (points)": Cell(row.workers_0_and_4 - row.other_six, "{:+.2f}".format),
        }
        for row in log().itertuples()
    ]
    caption = (
        "Test accuracy in a third party's log of the authors' AL-DSGD code, on graph A alone, with the paper's "
        "network and number of epochs. Values are means over epochs and workers of one run "
        "(github.com/tomasz-kanas/Adjacent_Leader_Dencentralized_SGD, commit 05bd9f9, `results/LLDSGD_8_athena`)."
    )
    return Table.of(caption, rows, is_markdown=True)


#: Further tables by name.
TABLES = {"reported": reported}
