"""``--list``: the runs of a command, whether they are recorded, and what the missing ones cost."""

import shlex
from collections.abc import Sequence

from aldsgd.support.errors import amount
from aldsgd.tables.words import COEFFICIENTS, listed, symbol
from experiments.cli.request import Request
from experiments.running.configuration import RunConfig
from experiments.running.cost import by_seed, format_costs
from experiments.running.wrapping import wrapped


def print_plan(request: Request) -> None:
    """Print one line per run, with its status, key, seed and label, then the costs, and a line of counts."""
    missing = {config.key: config for *_, config in request.missing}
    print(wrapped(describe_hyperparameters(request.configs)))
    for label, seed, config in request.labelled_runs:
        print(f"  {'missing' if config.key in missing else 'recorded':8}  {config.key}  seed {seed:<2}  {label}")
    if missing:
        costs = format_costs(by_seed([*missing.values()]), request.execution, measure=request.options.measure)
        print(f"\n{costs}\n")
    changes = f" with {shlex.join(request.changes.flags())}" if request.changes else ""
    print(f"Preset {request.preset}{changes}: {amount(len(request.runs), 'run')}, {len(missing)} missing.")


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
