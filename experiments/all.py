"""Train the missing runs of one preset, for all experiments or for selected ones.

A run that several experiments share is trained once. After Ctrl-C, --time-limit or a crash, the same command
resumes from the checkpoints. A run that fails is reported at the end and does not stop the others.

examples:
  python -m experiments.all --preset cpu --list        show the complete and missing runs, and the time needed
  python -m experiments.all --preset cpu --data DIR --results my_results --jobs 2
  python -m experiments.all --preset cpu --data DIR --results my_results --only sparsity ablation

On two CPU cores, preset smoke takes about a minute, and cpu and mid take many hours (see docs/commands.md). Preset
paper would take years on a GPU, so choose experiments with --only. Afterwards, paper_tables.py prints the tables and
figures.all draws the figures.
"""

import argparse
from collections.abc import Iterable
from dataclasses import replace
from types import ModuleType

import numpy as np

from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.commands import find
from aldsgd.support.errors import ConfigError
from aldsgd.training.watching import duration
from experiments.report.discovery import studies
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.estimate import roughly, run_seconds
from experiments.running.forecast import Forecast
from experiments.running.options import Execution, execution, launched, parser
from experiments.shared.rates import NoRate
from experiments.shared.scales import SEEDS, conditions_of, entries_of

#: (label, seed, configuration) of a run.
Runs = list[tuple[str, int, RunConfig]]


def experiments() -> dict[str, ModuleType]:
    """Name -> module of each study with runs of its own, by topic, in the order in which they are run."""
    return {
        name: study
        for name, study in studies().items()
        if "configurations" in vars(study) and "APART" not in vars(study)
    }


def plan(names: Iterable[str], options: argparse.Namespace) -> dict[str, Runs]:
    """Every run of each experiment that has the preset, seeds outermost; one whose rates are not chosen is left out."""
    found = {}
    for name in names:
        module = studies()[name]
        known = getattr(module, "SEEDS", SEEDS)
        if options.preset not in known:
            print(f"{name} is left out: it has no preset {options.preset}")
            continue
        seeds = options.seeds or known[options.preset]
        try:
            found[name] = entries_of(module.configurations, options.preset, seeds, options.link)
        except NoRate as error:
            print(f"{name} is left out: {error}")
    return found


def missing(entries: dict[str, Runs], store: RunStore) -> Runs:
    """Every run that the store lacks, once, under the first experiment that wants it."""
    tasks = {}
    for name, runs in entries.items():
        for label, seed, config in runs:
            config.hold()
            record = config.record()
            if (stem := store.stem(record)) not in tasks and store.load(record) is None:
                tasks[stem] = f"{name}: {label}", seed, config
    return list(tasks.values())


class Clock:
    """Seconds that a run will take: the median of complete runs of its kind, or an estimate if there is none."""

    def __init__(self, store: RunStore, how: Execution | None = None):
        self.known: dict[tuple, list[float]] = {}
        self.how = how or Execution()
        # The recorded times say nothing about another device or engine.
        for run in store.runs() if (self.how.device, self.how.engine) == ("cpu", "auto") else ():
            if seconds := run.meta.get("extra", {}).get("seconds_total"):
                self.add(run.config, seconds)

    @staticmethod
    def kind(config: dict) -> tuple:
        names = ("dataset", "model", "train_images", "test_images", "epochs", "eval_every", "workers", "batch")
        return tuple(config.get(name) for name in names)

    def add(self, config: dict, seconds: float) -> None:
        self.known.setdefault(self.kind(config), []).append(seconds)

    def __call__(self, config: RunConfig) -> float:
        if known := self.known.get(self.kind(config.record())):
            return float(np.median(known))
        return run_seconds(config, self.how)


def summary(entries: dict[str, Runs], tasks: Runs, store: RunStore, clock: Clock, jobs: int) -> str:
    """A line per experiment, runs complete and left, and the time that its ``tasks`` will take."""
    lines = []
    for name, runs in entries.items():
        left = sum(store.load(config.record()) is None for _, _, config in runs)
        seconds = sum(clock(config) for label, _, config in tasks if label.startswith(f"{name}: "))
        share = f"{len(runs) - left} of {len(runs)} runs"
        needed = f"about {roughly(seconds / jobs)} to go" if seconds else "  trained with those above"
        lines.append(f"  {name:16s} {share:>20s}   " + (needed if left else ""))
    return "\n".join(line.rstrip() for line in lines)


def listed_name(name: str) -> str:
    """Return the name under which an experiment's runs are listed, given either of its names."""
    script = find(name)
    return script.listed_as if script else name


def main(session: Session) -> None:
    p = parser(__doc__, None, jobs=True)
    known = list(experiments())
    p.add_argument("--only", nargs="+", type=listed_name, choices=known, default=known, metavar="EXPERIMENT",
                   help=f"train only these (default: all): {', '.join(known)}")  # fmt: skip
    p.add_argument("--list", action="store_true", help="show the complete and missing runs, and train nothing")
    options = p.parse_args()
    if launched() > 1:
        raise ConfigError(
            "under a launcher, every process would train all runs: start this command without one, and use --jobs"
        )
    how = execution(options)
    store = RunStore(how.results)
    print(f"preset {options.preset}, results in {how.results}", flush=True)
    entries = plan([name for name in known if name in options.only], options)
    tasks, clock = missing(entries, store), Clock(store, how)
    print(summary(entries, tasks, store, clock, how.jobs))
    forecast = Forecast(tasks, how, prior=clock)
    forecast.announce()
    if options.list:
        return
    from aldsgd.network.world import join
    from experiments.running.one_run import check
    from experiments.running.runner import absent, prepare_process
    from experiments.running.samples import started_in_file_order

    with join(how.device, how.timeout) as world:
        prepare_process(how, world)
    planned = [entry for runs in entries.values() for entry in runs]
    if started_in_file_order(store, planned, how):
        how = replace(how, file_order=True)
    absent(store, planned, how)
    for config in {config.dataset: config for _, _, config in tasks}.values():
        check(config, how)
    try:
        train(tasks, clock, how, started=session.started, forecast=forecast)
    finally:
        write_lists(entries, store, options.preset)


def write_lists(entries: dict[str, Runs], store: RunStore, preset: str) -> None:
    """List the runs of every experiment that has a complete one, so that its table and figure can be made."""
    for name, runs in entries.items():
        if any(store.load(config.record()) is not None for _, _, config in runs):
            conditions = conditions_of(studies()[name].configurations, preset)
            listed = [(label, seed, config.record()) for label, seed, config in runs]
            write_experiment(store.root, name, preset, listed, conditions)


def train(
    tasks: Runs, clock: Clock, how: Execution, *, started: float | None = None, forecast: Forecast | None = None
) -> None:
    """Train ``tasks`` in worker processes, saying what is left. Raises ConfigError at the end where some failed."""
    from experiments.running.runner import pooled, refuse_failed

    ended, forecast = [], forecast or Forecast(tasks, how, prior=clock)
    for task, _, error in pooled(tasks, how, started=started, forecast=forecast):
        ended.append((task, error))
        print(f"[{len(ended)}/{len(tasks)}] about {duration(forecast.seconds())} left", flush=True)
    refuse_failed(ended)


if __name__ == "__main__":
    command(main)
