"""``--list``: the runs of a command, whether they are recorded, and what the missing ones cost."""

import shlex
from collections.abc import Mapping, Sequence

from aldsgd.support.errors import amount
from aldsgd.tables.words import COEFFICIENTS, listed, symbol
from experiments.cli.request import Request
from experiments.running.configuration import Planned, RunConfig
from experiments.running.cost import by_seed, format_costs
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Plan, block_names


def print_plan(request: Request) -> None:
    """Print every run of the request, and whether it is recorded."""
    study, changes = request.study, request.changes
    first, *others = request.run_lists
    sections = {first.name: first.runs}
    if not study.is_listed:
        sections = {}
        for overrides in [*changes.points, *(request.defaults[:1] if changes.swept else [])]:
            blocks = sections_of(request.plan(overrides))
            sections |= {heading + changes.point_name(overrides): runs for heading, runs in blocks.items()}
    title = f"Preset {request.preset}" + (f" with {shlex.join(changes.flags())}" if changes else "")
    extended = [run for run_list in others for run in run_list.runs]
    missing = {config.key: config for each in request.run_lists for *_, config in request.missing_runs(each)}
    of_table = {config.key for *_, config in first.runs}
    stages = by_seed([config for key, config in missing.items() if key in of_table])
    stages["extended study"] = [config for key, config in missing.items() if key not in of_table]
    costs = format_costs(stages, request.execution, measure=request.options.measure)
    print(wrapped(describe_hyperparameters([config for *_, config in first.runs])))
    print(format_plan(title, sections, extended, set(missing), costs))


def sections_of(plan: Plan) -> dict[str, list[Planned]]:
    """Return the runs of a table under the heading of each of its blocks."""
    names = block_names(trial for trial, _ in plan)
    sections: dict[str, list[Planned]] = {name: [] for name in names.values()}
    for trial, seeds in plan:
        sections[names[trial.group]] += [(trial.label, seed, trial.config.but(seed=seed)) for seed in seeds]
    return sections


def describe_hyperparameters(configs: Sequence[RunConfig]) -> str:
    """Return the sentence with the values that these runs have."""

    def values(name: str) -> str:
        distinct = dict.fromkeys(record[name] for record in records if record[name] is not None)
        return listed(f"{value:g}" if isinstance(value, float) else value for value in distinct)

    records = [config.record() | {"momentum": config.momentum, "optimizer": config.optimizer} for config in configs]
    words = {"workers": "workers", "optimizer": "optimizer", "batch": "batch size", "lr": "learning rate"}
    words |= {"momentum": "momentum", "weight_decay": "weight decay", "budget": "MATCHA's budget"}
    words |= {name: symbol(name) for name in COEFFICIENTS}
    parts = [f"{word} {values(name)}" for name, word in words.items() if any(r[name] is not None for r in records)]
    drops = dict.fromkeys(f"{factor:g} after epoch {epoch}" for config in configs for epoch, factor in config.lr_drops)
    return f"Hyperparameters: {'; '.join(parts)}." + (
        f" The learning rate is multiplied by {listed(drops)}." if drops else ""
    )


def format_plan(
    title: str, sections: Mapping[str, Sequence[Planned]], extended: Sequence[Planned], missing: set[str], costs: str
) -> str:
    """Return one line per run, with its status, key, seed and label, then the costs, and a line of counts."""
    keys = {config.key for runs in sections.values() for _, _, config in runs}
    if extended := [run for run in extended if run[2].key not in keys]:
        sections = {**sections, "Extended study, for --details": extended}
    lines = []
    for heading, runs in sections.items():
        lines.append(f"{heading}:")
        for label, seed, config in runs:
            status = "missing" if config.key in missing else "recorded"
            lines.append(f"  {status:8}  {config.key}  seed {seed:<2}  {label}")
    summary = f"{title}: {amount(len(keys), 'run')}, {len(missing & keys)} missing."
    if more := {config.key for _, _, config in extended}:
        summary += f" Extended study: {len(more)} more, {len(missing & more)} missing."
    return "\n".join([*lines, *(["", costs, ""] if missing else []), summary])
