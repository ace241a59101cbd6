"""CLAIMS.md: each claim of the paper, what was measured about it, and how far that carries. No number by hand.

The claims C1 to C8 and their sources are those of abstracts, an author's CV and public summaries; the paper's own
tables could not be read. A difference confirms or refutes a claim in preset paper alone. In preset mid eight
comparisons, named before the runs, decide (``report.primary``); all that is here beside them is exploratory.
"""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from aldsgd.support.commands import call
from aldsgd.support.paths import user_path
from aldsgd.support.statistics import MIN_PAIRS, Interval, verdict
from experiments.report.captions import brief, trained_on
from experiments.report.cells import Cell, Estimate, Table, Unit, markdown, plus_minus, scaled
from experiments.report.claims import Claim, Measure, judge
from experiments.report.discovery import report_modules
from experiments.report.pages import ANSWERS, filled, template
from experiments.report.paper_numbers import from_tables
from experiments.report.primary_comparisons import LEVEL, NO_DIFFERENCE, NO_GAIN, THREE, points, primary
from experiments.report.primary_comparisons import needed as primary_needs
from experiments.report.runs import REFERENCE, Runs, experiment
from experiments.report.tables.final_accuracy import gained, headline, parts
from experiments.report.tables.published import against_margin
from experiments.report.tables.theory_floor import Theory
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import OTHERWISE
from experiments.shared.setups.paper import CONTROL


def on(runs: Any) -> str:
    """On what it was measured, in words."""
    if isinstance(runs, Theory):
        return runs.about
    if not runs:
        return "nothing yet"
    share = "" if len(runs) == runs.listed else f" {len(runs)} of {runs.listed} runs are complete."
    return f"preset {runs.preset}: {brief(runs.by_label.values())}.{share}"


@cache
def claims() -> list[Claim]:
    """Those that studies say they test, in the order of their numbers."""
    found = [claim for module in report_modules() for claim in vars(module).get("PAPER_CLAIMS", ())]
    return sorted(found, key=lambda claim: claim.name)  # fmt: skip


def cell_of(measure: Measure, interval: Interval | None) -> Estimate:
    """A difference; of how many pairs, where these are too few for a verdict."""

    def text(found: Interval) -> str:
        return f"{plus_minus(found, '+')} {measure.unit}" + f" (n = {found.n})" * (found.n < MIN_PAIRS)

    return Estimate(scaled(interval, 100), text, missing="-")


def covers(measure: Measure) -> str:
    """Whether the interval against D-PSGD reaches the claimed points; with too few seeds it would reach anything."""
    if measure.claimed is None or measure.real is None or measure.real.n < MIN_PAIRS:
        return "-"
    low, high = (100 * end for end in (measure.real.low, measure.real.high))
    return "yes" if low <= measure.claimed[1] and high >= measure.claimed[0] else "no"


def leading(measures: list[Measure]) -> Measure | None:
    """The measure that stands for a claim: the first that has been taken."""
    return next((m for m in measures if m.real is not None or m.shown), measures[0] if measures else None)


def commands(claim: Claim, first: Measure | None, preset: str | None) -> str:
    """What trains the runs of the leading measure."""
    name = first.experiment or claim.experiment if first else claim.experiment
    options = "" if preset == "theory" else f" --preset {preset or 'cpu'} --data DIR"
    return f"`{call(name)}{options}`"


def section(claim: Claim, runs: Mapping[str, Any]) -> dict[str, str]:
    """What the page says of one claim: its verdict, on what it was measured, the command, and a table of measures."""
    source = runs[claim.experiment]
    preset, measures = source.preset, claim.measure(runs)
    first = leading(measures)
    found = {"verdict": "not measured"}
    if first is not None and preset is not None:
        outside = "; the claimed gain lies outside the interval" * (covers(first) == "no")
        found["verdict"] = f"{judge(first, first.real, preset)} ({first.what}){outside}"
    shown = {
        "measured": [m.what for m in measures],
        "found": [m.shown or str(cell_of(m, m.real)) for m in measures],
        "claimed points in the interval": [covers(m) for m in measures],
        "verdict": [judge(m, m.real, preset).removeprefix(f"at {preset} scale: ") for m in measures],
        "difference to the released schedule": [str(cell_of(m, m.released)) for m in measures],
    }
    told = {head: column for head, column in shown.items() if set(column) != {"-"}}
    rows = "\n".join(markdown([list(told), *map(list, zip(*told.values(), strict=True))]))
    return found | {"on": on(source), "command": commands(claim, first, preset), "table": rows}


def needed(root: Path) -> dict[str, Any]:
    """The runs of every experiment that some claim needs, by name."""
    found = {
        name: experiment(root, name) for name in sorted({claim.experiment for claim in claims()} - {"theory_floor"})
    }
    return found | {"theory_floor": Theory.of(root)}


def overview(root: Path) -> Table:
    """One row a claim: its leading measure against D-PSGD (or the core named), the released schedule; the command."""
    runs, rows = needed(root), []
    for claim in claims():
        first = leading(claim.measure(runs))
        preset = runs[claim.experiment].preset
        rows.append(
            {
                "claim": f"{claim.name}: {claim.text}",
                "measured": first.what if first else "",
                "against D-PSGD, or the one named": first.shown or cell_of(first, first.real) if first else "-",
                "against the released schedule": cell_of(first, first.released) if first else "-",
                "verdict": judge(first, first.real, preset) if first else "not measured",
                "command": commands(claim, first, preset),
            }
        )
    caption = (
        "The paper's claims. Differences in percentage points of test accuracy where no unit is named, paired by seed, "
        "mean ± half-width of the 95 % Student-t interval. Every measure of each claim: CLAIMS.md."
    )
    return Table.of(caption, rows)


#: Columns of the eight comparisons that are shown.
DECIDING = (
    "comparison",
    "difference",
    "claimed",
    "all-reduce",
    "corrected p",
    "verdict",
    "by the rule before the runs",
)


def render(root: Path | str = "results") -> str:
    """CLAIMS.md as text, from the store alone. Claims without complete runs are called not measured."""
    root = user_path(root)
    runs = needed(root)
    sections = [(claim, section(claim, runs)) for claim in claims()]
    overview = [[claim.name, claim.text, said["verdict"]] for claim, said in sections]
    eight = primary(root) if any(primary_needs(root).values()) else None
    deciding = [[str(eight.column(name).name), *map(str, eight.column(name))] for name in DECIDING if eight]
    further = []
    if (typed := from_tables(root)).rows.shape[1] > 1:
        further.append(("The paper's own tables", typed))
    return filled(
        template("CLAIMS.md"),
        compared="\n".join(markdown(zip(*deciding, strict=True))) if deciding else "",
        overview="\n".join(markdown([["", "claim", "verdict"], *overview])),
        sections=sections,
        further=further,
        rows=lambda table: "\n".join(markdown(table.text)),
        **{"LEVEL": LEVEL, "MIN_PAIRS": MIN_PAIRS, "NO_DIFFERENCE": NO_DIFFERENCE, "NO_GAIN": NO_GAIN},
    )


#: What the first table of the README compares -> the two methods.
COMPARED = {
    "AL-DSGD on three graphs, plain gossip on one": (THREE, REFERENCE),
    "both on the same three graphs": (THREE, CONTROL),
}
#: Column -> what is measured, and the claim that gives its published points.
COLUMNS = {"worst worker": ("worst", "C2"), "averaged model": ("averaged", "C1")}


def claimed(points: tuple[float, float] | None) -> str:
    """ "+5.5 to 5.8", "+2.1", or "-" where no number is published."""
    return "+" + " to ".join(dict.fromkeys(map("{:g}".format, points))) if points else "-"


def published_points(runs: Mapping) -> dict[str, str]:
    """Claim -> the points that it names."""
    found = {claim.name: leading(claim.measure(runs)) for claim in claims()}
    return {name: claimed(measure.claimed if measure else None) for name, measure in found.items()}


def gain(root: Path) -> Table:
    """What AL-DSGD gains over D-PSGD, beside what is published; runs of the paper's length first, where recorded."""
    source, long = experiment(root, "final_accuracy"), experiment(root, "final_accuracy.long")
    published, unit, head = published_points(needed(root)), Unit.of(source), "gain over plain gossip (points)"
    (_, short, _), *_ = parts(source, (0, 0))
    rows: list[dict] = [{head: "published", "epochs": "", "seeds": ""}]
    rows[0] |= {column: published[claim] for column, (_, claim) in COLUMNS.items()}
    apart, same = COMPARED
    for runs, text in ((long, apart), (short, apart), (short, same)):
        ours, theirs = (runs.select(variant=method) for method in COMPARED[text])
        if worst := ours.less(theirs, "worst"):
            gains = {title: unit.gain(ours.less(theirs, column)) for title, (column, _) in COLUMNS.items()}
            rows.append({head: text, "epochs": Cell(ours.field("epochs")[0]), "seeds": Cell(worst.n)} | gains)
    on = f"{trained_on(short)}; each method at its own learning rate" if short else "Not measured"
    return Table.of(on + ", over 200 epochs both at plain gossip's" * bool(long) + "; 95 % intervals.", rows)


def answer(root: Path) -> str:
    """Whether AL-DSGD beats plain gossip, as the README says it."""
    short, long = (experiment(root, f"final_accuracy.{preset}") for preset in ("mid", "long"))
    runs = short.under(OWN_RATES)
    same = runs.select(variant=THREE).less(runs.select(variant=CONTROL), "worst")
    if same is None:
        return "That is not measured yet."
    return (
        f"{ANSWERS['beats'][against_margin(gained(long))]} The paper reports {published_points(needed(root))['C2']} "
        f"points of accuracy for the worst worker on CIFAR-10. {headline(long)} On the same three graphs, "
        f"after 20 epochs {ANSWERS['same'][verdict(same)]}. {otherwise(experiment(root, 'doubts.mid'))}"
    ).strip()


def otherwise(runs: Runs) -> str:
    """What AL-DSGD gains over plain gossip where it is set otherwise; nothing where it gains in no such setting."""
    gains = {name: runs.of(f"{THREE}, {name}").less(runs.of(REFERENCE), "worst") for name in OTHERWISE}
    told = [f"{ANSWERS['otherwise'][name]} {points(gain)}" for name, gain in gains.items() if verdict(gain) == "better"]
    return ANSWERS["otherwise"]["sentence"].format(gains=", ".join(told)) if told else ""


#: Further tables by name.
TABLES = {"claims": overview, "gain": gain}
