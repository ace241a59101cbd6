"""The command line that the experiments share: train what is missing, print the table."""

import sys
from argparse import Namespace
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from pathlib import Path

from aldsgd.records.keys import key
from aldsgd.records.listings import lists, read_experiment, shown, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from experiments.report.columns import Maker, methods
from experiments.report.layouts import LAYOUTS, layout
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import OWN, RECORDED, add_wide, execution, parser, positive
from experiments.shared.scales import SEEDS, Entry, conditions_of, entries_of, resized

NO_RECORDED_RUNS = (
    "note: the recorded runs are not here. They are in the folder results/ of the repository and are not installed "
    "with the package; run this command in a clone to print their table without training."
)


def script(
    file: str,
    doc: str,
    configurations: Callable[[str, int], list[Entry]],
    seeds: Mapping[str, Sequence[int]] = SEEDS,
    last: Collection[str] = (),
    table: Maker = methods,
    **defaults: object,
) -> None:
    """The command line of the experiment in ``file``: train what is missing, print its table.

    Seed after seed, the labels in ``last`` after all others. Preset long, whose runs take hours, is printed as far as
    it is recorded, and trained only where --data or --results say so. table: that of the study. ``defaults``: of its
    options, such as ``threads=1``.
    """

    def main(session: Session) -> None:
        p, name = parser(doc, None, preset=RECORDED, jobs=True, presets=seeds), Path(file).stem
        add_wide(p)
        p.add_argument("--workers", type=positive, help="train with this many workers; a ring replaces the paper's "
                       f"8-worker graphs, and the runs are stored in {OWN}/workers_N")  # fmt: skip
        p.set_defaults(**defaults)
        options = p.parse_args()
        made = resized(configurations, options.workers) if options.workers else configurations
        if options.preset is None and (preset := recorded(name, options, made)):
            choices = "|".join(seeds)
            print(f"{name}: recorded results of preset {preset}; to retrain, use --results DIR --preset {choices}")
            return print_table(table, name, "results", options.wide)
        asks_to_train = any((options.preset, options.results, options.seeds, options.data, options.workers))
        if not asks_to_train and not Path("results", "experiments").is_dir():
            print(NO_RECORDED_RUNS, file=sys.stderr)
        if options.preset is None and "cpu" not in seeds:
            raise ConfigError(f"choose what to train: --preset {' or '.join(seeds)}")
        options.preset = options.preset or "cpu"
        options.seeds = options.seeds or list(seeds[options.preset])
        how = execution(options, f"{OWN}/workers_{options.workers}" if options.workers else None)
        entries = entries_of(made, options.preset, options.seeds, options.link)
        entries.sort(key=lambda entry: entry[0] in last)
        if options.preset == "long" and not (options.data or options.results):
            return print_recorded(table, name, entries, options.wide)
        from experiments.running.runner import run_experiment

        session.presets = {preset: partial(entries_of, made, preset, seeds[preset], options.link) for preset in seeds}
        run_experiment(session, name, entries, how, options.preset, conditions_of(made, options.preset))
        print_table(table, shown(how.results, name, options.preset), how.results, options.wide)
        if how.results != "results":
            drawn = call("figures", "--only", name, "--results", how.results, "--out", how.results)
            print(f"figure: {drawn}", file=sys.stderr)  # what is printed is the table alone

    command(main)


def recorded(name: str, options: Namespace, configurations: Callable[[str, int], list[Entry]]) -> str | None:
    """The preset of which the committed results hold most; None where there is none, or other runs are asked for, as by
    a script that was edited since."""
    other = options.results, options.seeds, options.link, options.save_models, options.tensorboard
    preset = None if any(other) else next(reversed(lists("results", name)), None)
    if preset is None:
        return None
    listed = read_experiment("results", f"{name}.{preset}")["runs"]
    entries = entries_of(configurations, preset, sorted({run["seed"] for run in listed}), None)
    return preset if {config.key for *_, config in entries} <= {run["key"] for run in listed} else None


def print_recorded(table: Maker, name: str, entries: Sequence[tuple[str, int, RunConfig]], wide: bool | None) -> None:
    """The table of preset long as far as it is recorded, then what is missing, in the order in which it is trained."""
    listed = [(label, seed, config.record()) for label, seed, config in entries]
    found = RunStore("results").found([key(record) for *_, record in listed])
    if found:
        if "long" not in lists("results", name):
            write_experiment("results", name, "long", listed)
        print_table(table, f"{name}.long", "results", wide)
    if missing := [f"{label}, seed {seed}" for label, seed, record in listed if key(record) not in found]:
        print(f"not recorded yet: {'; '.join(missing)}")
        print(f"{call(name, '--preset', 'long', '--data', 'DIR')} trains them in this order; each run takes hours")


def print_table(table: Maker, name: str, results: str, wide: bool | None) -> None:
    """A table of a folder of results, as it fits the terminal."""
    try:
        print(LAYOUTS[layout(wide)](table(Path(results), name)))
    except ImportError as error:
        print(f"every run is complete; their table needs {error.name}, which is not installed here")
