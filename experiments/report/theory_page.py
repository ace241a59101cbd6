"""The numbers of THEORY.md, from the tables of the theory; its text is in pages/THEORY.md."""

import math
from collections.abc import Callable, Iterable, Mapping

import pandas as pd

from aldsgd.graphs import paper_graph
from aldsgd.support.commands import call
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.theory.leaders import README, pulls
from experiments.report.cells import markdown
from experiments.report.pages import filled, template
from experiments.report.statements import (
    CONFIRMED,
    LED,
    SECOND,
    allowed_step,
    at,
    interval,
    number,
    spread,
    step_limits,
)
from experiments.report.tables.theory_floor import statements as floor_statements
from experiments.shared.theory_common import Frames

#: Table that this page needs -> the script that makes it.
SOURCES = {
    "assumptions": "theory_assumptions", "floor": "theory_floor", "leader_mixing": "theory_leader_mixing",
    "leader_runs": "theory_leader_mixing", "selection_points": "theory_selection", "selection_sets": "theory_selection",
}  # fmt: skip

#: What tells one run from another in the table of assumptions, whose first row of each is of its start.
RUN = ["dataset", "model", "split", "seed"]


def pick(rows: pd.DataFrame, **where: object) -> pd.DataFrame:
    """The rows with these values."""
    for name, value in where.items():
        rows = rows[rows[name] == value]
    return rows


def one(rows: pd.DataFrame, column: str) -> float:
    """The value of a column in the only row; NaN without one."""
    return float(rows[column].iloc[0]) if len(rows) else math.nan


def over(rows: pd.DataFrame, column: str) -> str:
    """Mean of a column and its interval."""
    return interval(mean_interval(rows[column].to_numpy())) if len(rows) else number(math.nan)


def agreement(rows: pd.DataFrame) -> str:
    """The rates of the paper's graphs."""
    rows = pick(rows, core="dpsgd", graphs=1)
    lines = [["graph", "D-PSGD: ρ", "AL-DSGD: r", "norm of a step", "r, worst leaders"]]
    for level in [level for level in dict.fromkeys(rows["level"]) if level[0].isdigit()]:
        own = pick(rows, level=level)
        led, worst = pick(own, coefficients="README", leaders="random ranks"), pick(own, leaders="adversarial")
        high = one(worst, "high")
        lines.append([
            f"{level} %", number(one(pick(own, coefficients="core alone"), "low")), number(one(led, "low")),
            number(one(led, "one_step")),
            f"at least {number(one(worst, 'low'))}" if math.isnan(high) else spread([one(worst, "low"), high]),
        ])  # fmt: skip
    return "\n".join(markdown(lines))


def assumptions(frames: Mapping[str, Frames], limits: dict[tuple[str, str], Interval]) -> str:
    """Each assumption of the proof, whether AL-DSGD meets it, why, and a number."""
    mixing, runs = (frames["theory_leader_mixing"][name] for name in ("leader_mixing", "leader_runs"))
    training = frames["theory_assumptions"]["assumptions"]
    led = pick(mixing, core="dpsgd", graphs=1, coefficients="README", leaders="random ranks")
    seen = pick(runs, core="dpsgd", graphs=1)
    seen = pick(seen, level=seen["level"].iloc[0])  # the densest graph
    own = pick(led, level=seen["level"].iloc[0])
    steep, each = (training["lr"] * training["curvature"]).max(), training.groupby(RUN)
    grown, spread_out = ((training[name] / each[name].transform("first")).max() for name in ("variance", "zeta2"))
    chance = float((1 / (paper_graph("100").degrees + 1)).mean())
    equal = "quadratics, zeta = 0"
    second = limits[equal, SECOND]
    without = "none" if at(second, 0) == CONFIRMED else number(second.mean)
    rows = [
        ["the proof needs", "met by AL-DSGD", "why", "measured"],
        ["rows of C_t sum to one", "yes", "a + b + c = 1", f"{sum(pulls(*README)):g}"],
        ["columns sum to one, so that the mean is kept", "no", "a worker that leads many counts more often",
         f"typical error of a column sum on the 100 % graph: {number(one(own, 'column_rms'))}"],
        ["C_t is independent of the past", "no", "models determine the losses, and losses the leaders",
         f"{'not seen: ' * (at(mean_interval(seen['repeats'].to_numpy()), chance) == CONFIRMED)}workers with the best "
         f"leader of the step before, at 100 %: {over(seen, 'repeats')}; by chance {number(chance)}"],
        ["C_t is independent of the gradients that it mixes", "no", "loss and gradient are of the same mini-batch",
         f"floor on quadratics, workers alike: {interval(limits[equal, LED])}; {without} if another makes the loss"],
        ["each graph connects all workers: ρ < 1", "as D-PSGD", "leaders are neighbours",
         f"ρ {number(one(pick(mixing, core='dpsgd', graphs=1, level='53.8', coefficients='core alone'), 'low'))} "
         "at 53.8 %"],
        ["L-smooth losses and a small step", "not at usual rates", "the condition is strict on sparse graphs",
         f"ηL up to {number(steep)}; allowed {number(allowed_step())}"],
        ["σ² is bounded", "not testable at this scale", "runs are finite",
         f"at most {number(grown)} times that at the start"],
        ["ζ² is bounded", "as D-PSGD", "a matter of the data",
         f"at most {number(spread_out)} times that at the start"],
    ]  # fmt: skip
    return "\n".join(markdown(rows))


def lacking(script: str) -> str:
    """What stands in the place of numbers that no script has made."""
    return f"not measured (`{call(script)}` does it)"


def render(frames: Mapping[str, Frames], more: Iterable[tuple[str, str]]) -> str:
    """THEORY.md. frames: of the scripts that have tables; more: name and title of pages that its text does not list."""
    tables = {name: table for own in frames.values() for name, table in own.items()}

    def said(make: Callable[[], str], *needed: str) -> str:
        """What the tables say, or that one of those it needs is lacking."""
        script = next((SOURCES[name] for name in needed if name not in tables), None)
        return lacking(script) if script else make()

    limits = step_limits(tables["floor"], ["problem", "method"]) if "floor" in tables else {}

    def answer() -> str:
        words = {one.verdict for one in floor_statements(frames["theory_floor"]) if one.text.startswith(f"{LED}: ")}
        return f"{' or '.join(sorted(words)).capitalize()} on logistic regression and noisy quadratics"

    def share(method: str) -> str:
        return over(pick(tables["selection_points"], graph="complete", eta=0.4, method=method), "share")

    def recall() -> str:
        found = pick(tables["selection_sets"], graph="complete")
        found = found.pivot(index="data_set", columns="method", values="recall")
        return over((found["D-PSGD"] - found["AL-DSGD"]).to_frame("recall"), "recall")

    return filled(
        template("THEORY.md"),
        answer=said(answer, "floor"),
        weights=", ".join(map("{:.2g}".format, pulls(*README))),
        assumptions=said(lambda: assumptions(frames, limits), "leader_mixing", "leader_runs", "assumptions", "floor"),
        agreement=said(lambda: agreement(tables["leader_mixing"]), "leader_mixing"),
        drift=said(lambda: number(tables["leader_runs"]["drift"].max()), "leader_runs"),
        mixture=said(lambda: share("AL-DSGD"), "selection_points"),
        second=said(lambda: share("second draw"), "selection_points"),
        recall=said(recall, "selection_sets"),
        steps=math.ceil(8 / allowed_step() ** 2),
        floor=said(lambda: interval(limits["logistic", LED]), "floor"),
        more=more,
    )
