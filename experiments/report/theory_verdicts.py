"""The verdicts of the scripts in experiments/theory, whose ``statements`` functions judge their recorded tables."""

from importlib import import_module
from pathlib import Path

from aldsgd.support.commands import call, registry
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval
from aldsgd.theory import records
from experiments.report.cells import Table
from experiments.report.statements import Statement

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
        caption += " Preset smoke only shows that the code runs; no conclusion may be drawn from it."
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
