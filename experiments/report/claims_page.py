"""CLAIMS.md and the tables on the paper's claims, computed from the recorded results.

The claims C1 to C8 come from the abstract, an author's CV and public summaries, because the paper could not be read.
"""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

from aldsgd.support.commands import call
from aldsgd.support.paths import user_path
from aldsgd.support.statistics import MIN_PAIRS, Interval, verdict
from experiments.report import claim_verdicts
from experiments.report.captions import brief, trained_on
from experiments.report.cells import Cell, Estimate, Table, Unit, markdown, plus_minus, scaled
from experiments.report.claim_summary import summary_table
from experiments.report.claims import Claim, Measure, judge
from experiments.report.pages import ANSWERS, filled, template
from experiments.report.paper_numbers import from_tables
from experiments.report.primary_comparisons import THREE, points
from experiments.report.runs import REFERENCE, Runs, experiment
from experiments.report.tables.final_accuracy import gained, headline, parts
from experiments.report.tables.published import against_margin
from experiments.report.tables.theory_floor import Theory
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import OTHERWISE
from experiments.shared.setups.paper import CONTROL
from experiments.study.catalogue import report_modules


def on(runs: Any) -> str:
    """On what it was measured, in words."""
    if isinstance(runs, Theory):
        return runs.about
    if not runs:
        return "nothing yet"
    share = "" if len(runs) == runs.listed else f" {len(runs)} of {runs.listed} runs are complete."
    return f"{brief(runs.by_label.values())} (preset {runs.preset}).{share}"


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
        "mean ± half-width of the 95 % Student-t interval. Each verdict is for the measure shown. CLAIMS.md has the "
        "verdict on each claim, and the table claim_evidence has further measurements."
    )
    return Table.of(caption, rows, is_markdown=True)


def finding(claim: Claim, root: Path, runs: Mapping[str, Any]) -> claim_verdicts.Finding:
    if claim.name in ("C1", "C2"):
        return claim_verdicts.accuracy_gain(root, "mean" if claim.name == "C1" else "worst")
    if claim.name == "C4":
        return claim_verdicts.convergence_rate(root)
    source = runs[claim.experiment]
    measures = claim_verdicts.Measures(claim.measure(runs), source.preset)
    names = dict.fromkeys(measure.experiment or claim.experiment for measure in measures.taken) or [claim.experiment]
    command = ", ".join(f"`{call(name)} --details`" for name in names)
    result = claim_verdicts.from_measures(claim.name, measures, on(source), command)
    if claim.name == "C7" and source.preset == "mid":
        return claim_verdicts.with_same_graphs(result, root)
    if claim.name == "C3":
        return claim_verdicts.with_all_levels(claim_verdicts.with_rotation(result, source), root)
    if claim.name == "C8":
        return claim_verdicts.with_short_matcha_runs(claim_verdicts.with_rotating_matcha(result, root), root)
    return result


def verdict_table(root: Path) -> Table:
    """One row per claim, with its source and the long form of its verdict."""
    runs, rows = needed(root), []
    for claim in claims():
        verdict, evidence, command = claim_verdicts.with_full_size(finding(claim, root, runs), claim.name, root)
        text = f"**{claim.name}.** {claim.text}"
        rows.append(
            {"Claim": text, "Source": claim.source, "Verdict": verdict, "Evidence": evidence, "Command": command}
        )
    return Table.of(
        "The paper's claims. Gains are in percentage points of test accuracy, with 95 % intervals.",
        rows,
        is_markdown=True,
    )


def evidence_table(root: Path) -> Table:
    """Every measure of every claim."""
    runs, rows, methods = needed(root), [], []
    for claim in claims():
        source = runs[claim.experiment]
        methods.append(f"{claim.name} measures {claim.how}. Setting: {on(source).rstrip('.')}.")
        rows += [
            {
                "measured": f"{claim.name}: {measure.what}",
                "result": measure.shown or cell_of(measure, measure.real),
                "claimed gain in the interval": covers(measure),
                "verdict": judge(measure, measure.real, source.preset),
                "against the authors' schedule": cell_of(measure, measure.released),
            }
            for measure in claim.measure(runs)
        ]
    caption = (
        "Measurements for the paper's claims, paired by seed, with 95 % intervals and no correction for multiple "
        "comparisons. D-PSGD means standard D-PSGD; the last column compares with the schedule of the authors' code, "
        f"which alternates between two matchings and disconnects some workers. Better and worse need {MIN_PAIRS} seeds "
        "and an interval that excludes zero. Confirmed and refuted are used only in the paper's setting, for counts, "
        "and for one named problem. The runs that decide C1 and C2 are not included here; see table main_result."
    )
    return Table.of(" ".join([caption, *methods]), rows)


def render(root: Path | str = "results") -> str:
    """CLAIMS.md as text. Claims without complete runs are called not measured."""
    root = user_path(root)
    typed = from_tables(root)
    return filled(
        template("CLAIMS.md"),
        verdicts=summary_table(claims(), root, needed(root)),
        further=[("The paper's own tables", typed)] if typed.rows.shape[1] > 1 else [],
        rows=lambda table: "\n".join(markdown(table.text)),
    )


#: What the table `gain` compares -> the two methods.
COMPARED = {
    "AL-DSGD on three graphs, plain gossip on one": (THREE, REFERENCE),
    "both on the same three graphs": (THREE, CONTROL),
}
#: Column -> what is measured, and the claim that gives its published points.
COLUMNS = {"worst worker": ("worst", "C2"), "averaged model": ("averaged", "C1")}


def claimed(points: tuple[float, float] | None) -> str:
    """Format the announced gain, such as "+5.8", or "-" if there is none."""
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
    on = f"{trained_on(short)}. Over 20 epochs, each method has its tuned learning rate" if short else "Not measured"
    shown = {
        head: "AL-DSGD minus D-PSGD (points)",
        "published": "reported by the authors (worst worker; output model)",
        apart: "AL-DSGD on three graphs, D-PSGD on one",
    }
    return Table.of(on + "; over 200 epochs, both have D-PSGD's" * bool(long) + ".", rows, shown=shown)


def answer(root: Path) -> str:
    """Whether AL-DSGD beats a D-PSGD that uses every edge, in a few sentences."""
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
TABLES = {"claims": overview, "claim_verdicts": verdict_table, "claim_evidence": evidence_table, "gain": gain}
