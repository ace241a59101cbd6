"""The numbers of THEORY.md, from the tables of the theory; its text is in pages/THEORY.md."""

import math
from collections.abc import Callable, Iterable, Mapping
from functools import cache

import numpy as np
import pandas as pd

from aldsgd.graphs import paper_graph
from aldsgd.support.commands import call
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.leaders import README, pulls
from aldsgd.theory.rounding import round_down
from aldsgd.theory.setting import Setting
from experiments.report.assumptions_summary import paper_verdict
from experiments.report.assumptions_table import as_labelled_lines, as_text
from experiments.report.captions import listed
from experiments.report.cells import markdown
from experiments.report.pages import filled, template
from experiments.report.statements import (
    CONFIRMED,
    LEARNING_RATES,
    LED,
    SECOND,
    allowed_step,
    at,
    interval,
    number,
    spread,
    step_limits,
)
from experiments.report.tables.theory_floor import floor_rows, floor_summary
from experiments.shared.theory_common import Frames

#: Table that this page needs -> the script that makes it.
SOURCES = {
    "constants": "theory_constants",
    "assumptions": "theory_assumptions", "floor": "theory_floor", "leader_mixing": "theory_leader_mixing",
    "leader_runs": "theory_leader_mixing", "selection_points": "theory_selection", "selection_sets": "theory_selection",
}  # fmt: skip

#: The models and data sets of the table of assumptions, in words.
IN_WORDS = {
    "logistic": "logistic regression",
    "mlp": "an MLP",
    "resnet_small": "a small ResNet",
    "digits": "the digits data set",
    "fashionmnist": "Fashion-MNIST",
    "cifar10": "CIFAR-10",
}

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
    lines = [["Graph", "r for D-PSGD", "r with random leaders", "One-step norm", "r with worst-case leaders"]]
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


def describe_repeats(runs: pd.DataFrame) -> str:
    """Say how often a worker keeps its leader on each recorded graph, and how often it would by chance."""
    parts = []
    for level, own in runs.groupby("level", sort=False):
        chance = float((1 / (paper_graph(str(level)).degrees + 1)).mean())
        parts.append(f"{over(own, 'repeats')} on the {level} % graph ({number(chance)} with uniformly random leaders)")
    return f"In training, the fraction of workers that keep their leader for the next step is {' and '.join(parts)}."


def assumptions(frames: Mapping[str, Frames], limits: dict[tuple[str, str], Interval]) -> str:
    """Each assumption of the proof, whether AL-DSGD meets it, why, and a number."""
    mixing, runs = (frames["theory_leader_mixing"][name] for name in ("leader_mixing", "leader_runs"))
    training = frames["theory_assumptions"]["assumptions"]
    led = pick(mixing, core="dpsgd", graphs=1, coefficients="README", leaders="random ranks")
    seen = pick(runs, core="dpsgd", graphs=1)
    seen = pick(seen, level=seen["level"].iloc[0])  # the densest graph
    own = pick(led, level=seen["level"].iloc[0])
    steepest = training.iloc[(training["lr"] * training["curvature"]).argmax()]
    model, dataset = (IN_WORDS.get(steepest[name], steepest[name]) for name in ("model", "dataset"))
    each = training.groupby(RUN)
    grown, spread_out = ((training[name] / each[name].transform("first")).max() for name in ("variance", "zeta2"))
    equal = "quadratics, zeta = 0"
    second = limits[equal, SECOND]
    without = "there is none" if at(second, 0) == CONFIRMED else f"it is {number(second.mean)}"
    sparse_rho = one(pick(mixing, core="dpsgd", graphs=1, level="53.8", coefficients="core alone"), "low")
    rows = [
        ["Assumption", "Met by AL-DSGD?", "Reason", "Measurement"],
        ["The rows of C sum to 1.", "yes", "a + b + c = 1", f"The sum is {sum(pulls(*README)):g}."],
        [
            "The columns of C sum to 1, so the mean model is preserved.",
            "no",
            "A worker that leads many others gets more weight.",
            "With all edges of the 100 % graph active, the RMS error of a column sum is "
            f"{number(one(own, 'column_rms'))}.",
        ],
        [
            "C is independent of earlier steps.",
            "no",
            "Earlier steps determine the models, whose losses determine the leaders.",
            describe_repeats(pick(runs, core="dpsgd", graphs=1)),
        ],
        [
            "C is independent of the gradients that it mixes.",
            "no",
            "The loss and the gradient come from the same mini-batch.",
            f"On quadratics with ζ = 0, the gradient floor is {interval(limits[equal, LED])}. With leaders chosen on a "
            f"second mini-batch, {without}.",
        ],
        [
            "Every step connects all workers, so ρ < 1.",
            "connected like D-PSGD, but C need not contract",
            "Leaders are neighbours, so they add no edges, but they change the weights.",
            f"D-PSGD has ρ = {number(sparse_rho)} on the 53.8 % graph.",
        ],
        [
            "The losses are L-smooth and η is small enough.",
            "not at usual learning rates",
            "The condition on η is strict on sparse graphs.",
            f"When {model} trains on {dataset} with the 53.8 % graph and η = {steepest['lr']:g}, ηL reaches "
            f"{number(steepest['lr'] * steepest['curvature'])}. The bound allows {round_down(allowed_step()):g}.",
        ],
        [
            "σ² is bounded.",
            "not testable",
            "A finite run cannot prove that a bound exists.",
            f"In all training runs on that graph, σ² reaches at most {number(grown)} times its initial value.",
        ],
        [
            "ζ² is bounded.",
            "same as D-PSGD",
            "It depends on the data.",
            f"In the same runs, ζ² reaches at most {number(spread_out)} times its initial value.",
        ],
    ]
    return "\n".join(markdown(rows))


@cache
def default_check() -> str:
    """The output of ``experiments.check_assumptions`` without options."""
    setting = Setting()
    checks = check_assumptions(setting)
    return f"{as_labelled_lines(paper_verdict(checks).items())}\n{as_text(setting, checks)}"


@cache
def example_check() -> str:
    """The answer for the page's example, in which two pairs of workers never meet."""
    steps = np.array([np.eye(4), np.eye(4)])
    steps[0, :2, :2] = steps[1, 2:, 2:] = 0.5
    setting = Setting(matrix=steps, graph="ring")
    return as_text(setting, check_assumptions(setting)).partition("\n\n")[0]


def network_constants(rows: pd.DataFrame) -> str:
    """The estimated constants, and which of the authors' learning rates meet the step-size condition."""
    lines = [["Weights", "L", "σ", "ζ", "Largest η that the bound allows"]]
    for row in rows.itertuples():
        lines.append([row.weights, *map(number, (row.smoothness, row.sigma, row.zeta, round_down(row.largest_lr, 2)))])

    def meeting(limit: float) -> str:
        allowed = [lr for lr in LEARNING_RATES if lr <= limit]
        return listed(allowed) if allowed else "none of them"

    everywhere, somewhere = meeting(rows["largest_lr"].min()), meeting(rows["largest_lr"].max())
    smallest = "That holds for each row." if everywhere == somewhere else f"The smallest L would allow {somewhere}."
    verdict = (
        f"The authors' learning rates are {listed(LEARNING_RATES)}. **The step-size condition is met by "
        f"{everywhere}.** {smallest} The condition is sufficient for convergence, but not necessary."
    )
    return "\n".join([*markdown(lines), "", verdict])


def lacking(script: str) -> str:
    """What stands in the place of numbers that no script has made."""
    return f"not measured (run `{call(script)}`)"


def render(frames: Mapping[str, Frames], more: Iterable[tuple[str, str]]) -> str:
    """THEORY.md. frames: of the scripts that have tables; more: name and title of pages that its text does not list."""
    tables = {name: table for own in frames.values() for name, table in own.items()}

    def said(make: Callable[[], str], *needed: str) -> str:
        """What the tables say, or that one of those it needs is lacking."""
        script = next((SOURCES[name] for name in needed if name not in tables), None)
        return lacking(script) if script else make()

    limits = step_limits(tables["floor"], ["problem", "method"]) if "floor" in tables else {}

    def floors() -> str:
        rows = floor_rows(tables, "**{}**")
        return "\n".join(markdown([list(rows[0]), *(list(row.values()) for row in rows)]))

    def share(method: str) -> str:
        return over(pick(tables["selection_points"], graph="complete", eta=0.4, method=method), "share")

    def recall() -> str:
        found = pick(tables["selection_sets"], graph="complete")
        found = found.pivot(index="data_set", columns="method", values="recall")
        return over((found["D-PSGD"] - found["AL-DSGD"]).to_frame("recall"), "recall")

    return filled(
        template("THEORY.md"),
        example=example_check(),
        constants=said(lambda: network_constants(tables["constants"]), "constants"),
        output=default_check(),
        answer=floor_summary(tables),
        weights=", ".join(map("{:.2g}".format, pulls(*README))),
        assumptions=said(lambda: assumptions(frames, limits), "leader_mixing", "leader_runs", "assumptions", "floor"),
        agreement=said(lambda: agreement(tables["leader_mixing"]), "leader_mixing"),
        drift=said(lambda: number(tables["leader_runs"]["drift"].max()), "leader_runs"),
        mixture=said(lambda: share("AL-DSGD"), "selection_points"),
        second=said(lambda: share("second draw"), "selection_points"),
        recall=said(recall, "selection_sets"),
        steps=math.ceil(8 / allowed_step() ** 2),
        floors=said(floors, "floor"),
        more=more,
    )
