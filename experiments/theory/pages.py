"""The tables and numbers of THEORY.md and docs/theory/results.md, from the records of the scripts in this folder.

Each script's ``statements`` function judges its recorded tables.
"""

import math
from collections.abc import Callable
from functools import partial
from importlib import import_module
from pathlib import Path

import pandas as pd

from aldsgd.graphs import paper_graph
from aldsgd.support.commands import call, registry
from aldsgd.support.errors import ConfigError, checked_choice
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.cells import Table
from aldsgd.tables.setting import SCALES
from aldsgd.tables.words import SPOKEN, listed
from aldsgd.theory import records
from aldsgd.theory.bounds import largest_window_step
from aldsgd.theory.leaders import README, pulls
from aldsgd.theory.rounding import round_down
from aldsgd.theory.windows import WindowSearch
from experiments.report.paper.connectivity import schedule_of
from experiments.report.paper.full_size import TRIALS
from experiments.report.statements import (
    CONFIRMED,
    LEARNING_RATES,
    LED,
    SECOND,
    Statement,
    allowed_step,
    at,
    interval,
    number,
    spread,
    step_limits,
)
from experiments.report.tables.theory_floor import floor_summary, floor_table, recorded_floors
from experiments.shared.theory_common import Frames

#: The models and data sets of the table of assumptions, where a sentence needs other words than a caption.
IN_WORDS = SPOKEN | {"mlp": "an MLP", "resnet_small": "a small ResNet", "digits": "the digits data set"}
#: What tells one run from another in the table of assumptions, whose first row of each is of its start.
RUN = ["dataset", "model", "split", "seed"]
#: Name of a script -> its module.
SCRIPTS = {name: script.module for name, script in registry().items() if ".theory." in script.module}


class NotMeasured(ConfigError):
    """A results folder has no tables of a script."""


def read_record(root: Path, script: str) -> tuple[dict, dict]:
    """Return the record and the tables of a script."""
    if records.described(root, script) is None:
        raise NotMeasured(f"not measured (run `{call(script)}`)")
    return records.read(root, script)


def judge(root: Path, script: str) -> tuple[dict, list[Statement]]:
    """Return the record of a script and its statements."""
    record, frames = read_record(root, script)
    return record, import_module(SCRIPTS[script]).statements(frames)


def verdicts(root: Path, script: str) -> Table:
    """Return the statements of a script, with a block for each test problem."""
    record, statements = judge(root, script)
    configuration = record["configuration"]
    seeds = f", {len(configuration['seeds'])} seeds" if configuration.get("seeds") else ""
    caption = (
        f"Computed by `{call(script)}` (preset {record['preset']}{seeds}, {configuration['cpu_seconds']:.0f} s on one "
        "core)."
    )
    if record["preset"] == "smoke":
        caption += f" {SCALES['smoke']}"
    rows = []
    for problem in dict.fromkeys(one.on for one in statements):
        rows.append({"Statement": f"**{problem}**", "Verdict": "", "Measurement": ""})
        rows += [
            {"Statement": one.text, "Verdict": one.verdict + " (proved)" * one.proved, "Measurement": one.number}
            for one in statements
            if one.on == problem
        ]
    return Table.of(caption, rows, concise=True, is_markdown=True)


def cases(root: Path) -> Table:
    """Return every case of every statement."""
    rows = []
    for script in [name for name in SCRIPTS if records.described(root, name)]:
        for one in judge(root, script)[1]:
            for case in one.cases:
                value = case.value
                numbers = (value.mean, value.low, value.high) if isinstance(value, Interval) else (value, None, None)
                texts = ["" if number is None else f"{number:.4g}" for number in numbers]
                rows.append((script, one.text, case.name, case.word, one.measured, *texts))
    columns = ("script", "statement", "case", "verdict", "measured", "value", "low", "high")
    return Table.of("Every case of the theory's statements.", [dict(zip(columns, row, strict=True)) for row in rows])


def read(root: Path, script: str) -> Frames:
    """Return the tables of the script ``experiments.theory.SCRIPT``."""
    return read_record(root, f"theory_{script}")[1]


def table_of(caption: str, lines: list[list[str]]) -> Table:
    """Return a table whose first line holds the titles."""
    return Table.of(caption, [dict(zip(lines[0], line, strict=True)) for line in lines[1:]], is_markdown=True)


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


def consensus(root: Path) -> Table:
    """The rates of the paper's graphs."""
    rows = pick(read(root, "leader_mixing")["leader_mixing"], core="dpsgd", graphs=1)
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
    caption = (
        "Graph A at the paper's five levels of density, with all edges active. At 38.5 % it is disconnected. The "
        "one-step norm is ‖E[Cᵀ(I − J)C]‖."
    )
    return table_of(caption, lines)


def describe_repeats(runs: pd.DataFrame) -> str:
    """Say how often a worker keeps its leader on each recorded graph, and how often it would by chance."""
    parts = []
    for level, own in runs.groupby("level", sort=False):
        chance = float((1 / (paper_graph(str(level)).degrees + 1)).mean())
        parts.append(f"{over(own, 'repeats')} on the {level} % graph ({number(chance)} with uniformly random leaders)")
    return f"In training, the fraction of workers that keep their leader for the next step is {' and '.join(parts)}."


def assumptions(root: Path) -> Table:
    """Each assumption of the proof, whether AL-DSGD meets it, why, and a number."""
    mixing, runs = (read(root, "leader_mixing")[name] for name in ("leader_mixing", "leader_runs"))
    training = read(root, "assumptions")["assumptions"]
    limits = step_limits(read(root, "floor")["floor"], ["problem", "method"])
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
            "The expected graph of each step is connected, so ρ < 1.",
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
    return table_of("The assumptions of the proof for MATCHA (arXiv 1905.09435).", rows)


def constants(root: Path) -> Table:
    """The estimated constants, and which of the authors' learning rates meet the step-size condition."""
    rows = read(root, "constants")["constants"]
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
    return table_of(f"The limit on η is for D-PSGD on graph A. {verdict}", lines)


def best_window(_root: Path) -> str:
    """Return the window of the authors' schedule on two graphs that allows the largest learning rate."""
    windows, _ = WindowSearch(schedule_of(TRIALS["control"].config)).useful(0.0)
    tau, q = max(windows, key=lambda window: largest_window_step(1.0, *window))
    return f"τ = {tau} and q = {number(q)} allow ηL ≤ {round_down(largest_window_step(1.0, tau, q)):g}"


def position(root: Path, method: str) -> str:
    """Return where a method ends between the minimum of F and the minimum of the mixture."""
    return over(pick(read(root, "selection")["selection_points"], graph="complete", eta=0.4, method=method), "share")


def lost_recall(root: Path) -> str:
    """Return D-PSGD's recall on the rare class minus AL-DSGD's."""
    rows = pick(read(root, "selection")["selection_sets"], graph="complete")
    recall = rows.pivot(index="data_set", columns="method", values="recall")
    return over((recall["D-PSGD"] - recall["AL-DSGD"]).to_frame("recall"), "recall")


TABLES: dict[str, Callable[[Path], Table]] = {
    **{f"verdicts:{script}": partial(verdicts, script=script) for script in SCRIPTS},
    "theory:cases": cases,
    "theory:assumptions": assumptions,
    "theory:consensus": consensus,
    "theory:constants": constants,
    "theory:floors": lambda root: floor_table(read(root, "floor") | read(root, "floor_matcha")),
}
NUMBERS: dict[str, Callable[[Path], str]] = {
    "theory:floors": lambda root: floor_summary(recorded_floors(root)),
    "theory:weights": lambda root: ", ".join(map("{:.2g}".format, pulls(*README))),
    "theory:drift": lambda root: number(read(root, "leader_mixing")["leader_runs"]["drift"].max()),
    "theory:mixture": lambda root: position(root, "AL-DSGD"),
    "theory:second": lambda root: position(root, "second draw"),
    "theory:recall": lost_recall,
    "theory:window": best_window,
    "theory:steps": lambda root: str(math.ceil(8 / allowed_step() ** 2)),
}


def named_table(name: str, root: Path) -> Table:
    """Return a table, or an empty one whose caption names the script that has not been run."""
    checked_choice("table", name, tuple(TABLES))
    try:
        return TABLES[name](root)
    except NotMeasured as missing:
        return Table.of(f"This is {missing}.", [], is_markdown=True)


def named_number(name: str, root: Path) -> str:
    """Return a number as text, or name the script that has not been run."""
    checked_choice("number", name, tuple(NUMBERS))
    try:
        return NUMBERS[name](root)
    except NotMeasured as missing:
        return str(missing)
