"""The command line of the paper's scripts: train what is missing, print the table, draw the figure."""

import os
import shlex
import sys
from argparse import Namespace
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from aldsgd.records.listings import lists, shown, write_experiment
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, amount
from experiments.report.paper.effect import effect_table
from experiments.report.paper.results import Planned, Results, as_stored, load_rows
from experiments.report.paper.wording import group_name
from experiments.running import study_output
from experiments.running.absent_data import check_data_folder, without_absent_datasets
from experiments.running.command import Session, command
from experiments.running.options import OWN, RECORDED, Execution, Parser, add_wide, execution, parser, positive
from experiments.running.overrides import Overrides, add_override_options, read_overrides
from experiments.running.script import NO_RECORDED_RUNS, print_recorded, print_table
from experiments.running.study import DEFAULT_PRESETS, Details, Study
from experiments.shared.scales import conditions_of, entries_of, resized

COMMITTED = "results"
#: The learning rate of the MLP on the digits, as in quickstart.
DIGITS_LR = 0.1
#: How many of the preset's seeds are trained on the digits. With fewer, the intervals are too wide to be of use.
DIGITS_SEEDS = 3


@dataclass(frozen=True)
class Request:
    """What a command line asks for, with every default decided."""

    study: Study
    options: Namespace
    overrides: Overrides
    preset: str
    execution: Execution
    #: Where runs are looked up. New runs go into the first folder.
    folders: Sequence[str]
    #: The overrides that the user typed. They differ from ``overrides`` if the runs were moved to the digits.
    typed: Overrides

    @property
    def moved_to_digits(self) -> bool:
        return self.overrides != self.typed

    def with_default_coefficients(self) -> "Request":
        """Return the same request without the changed coefficients."""
        overrides, typed = (replace(each, coefficients={}) for each in (self.overrides, self.typed))
        return replace(self, overrides=overrides, typed=typed)

    def change_note(self) -> str:
        """Return the sentences that say what the user changed, and what was chosen for lack of data."""
        if not self.moved_to_digits:
            return self.typed.describe()
        digits = "No data was given, so these runs use the bundled digits; rankings on them need not hold on CIFAR."
        return f"{self.typed.describe()} {digits}".strip()

    @property
    def details(self) -> Details | None:
        """The further runs that belong to this request. Changed settings have none."""
        details = self.study.details
        if details is None or self.overrides or self.preset not in (details.presets or self.study.seeds):
            return None
        return details

    def load(self) -> Results:
        plan = self.study.plan(self.preset, overrides=self.overrides, seeds=self.options.seeds, link=self.options.link)
        extra_seeds = [] if self.options.seeds else self.study.extra_seeds(self.folders[0], self.preset)
        rows, changes = load_rows(plan, self.folders, extra_seeds), shlex.join(self.overrides.flags())
        return Results(self.preset, rows, changes, self.change_note(), self.options.seeds or ())

    def training_command(self) -> str:
        """Return the command that trains the runs of this request."""
        words = ["--preset", self.preset, *self.overrides.flags()]
        words += ["--seeds", *map(str, self.options.seeds)] if self.options.seeds else []
        words += ["--link", self.options.link] if self.options.link else []
        if self.preset in ("mid", "long") and not (self.overrides or self.options.link):
            words += ["--engine", "fused"]  # the running times in experiments/README.md assume it
        return call(self.study.name, *words, "--data", "DIR", results=self.options.results or COMMITTED)


def make_parser(study: Study, description: str) -> Parser:
    arguments = parser(description, None, preset=RECORDED, jobs=True, presets=study.seeds)
    for action in arguments._actions:
        if action.dest == "preset" and action.help:
            default = "the largest one that has results; with --data, mid; with --results or changed settings, cpu"
            action.help = action.help.replace(RECORDED, default)
    add_override_options(arguments)
    output = arguments.add_argument_group("output")
    output.add_argument(
        "--list", action="store_true", help="list the runs and whether they are recorded; train nothing"
    )
    output.add_argument(
        "--out",
        metavar="DIR",
        help=f"folder for the figure and the LaTeX table (default: that of --results, else {study_output.FOLDER})",
    )
    add_wide(arguments)
    arguments.set_defaults(details=False, workers=None)
    if study.details:
        output.add_argument("--details", action="store_true", help="also print the table of the further runs")
        arguments.add_argument(
            "--workers",
            type=positive,
            help=f"train the further runs with this many workers, on a ring; they are stored in {OWN}/workers_N",
        )
    return arguments


def data_is_named(options: Namespace) -> bool:
    return bool(options.data or options.download)


def data_is_available(options: Namespace) -> bool:
    return data_is_named(options) or bool(os.environ.get("ALDSGD_DATA")) or Path("data").is_dir()


def adds_runs(study: Study, overrides: Overrides, preset: str) -> bool:
    """Return whether the overrides ask for runs that the study does not declare, and do not just select rows."""
    declared = {trial.config.key for trial, _ in study.plan(preset)}
    return any(trial.config.key not in declared for trial, _ in study.plan(preset, overrides=overrides))


def on_digits_if_no_data(study: Study, options: Namespace, overrides: Overrides) -> Overrides:
    """Move new runs to the bundled digits if there is no data to train them on, so that they still give a table."""
    if options.preset or overrides.dataset or data_is_available(options) or not adds_runs(study, overrides, "mid"):
        return overrides
    return replace(overrides, dataset="digits", model=overrides.model or "mlp", lr=overrides.lr or DIGITS_LR)


def choose_preset(study: Study, options: Namespace, overrides: Overrides) -> str:
    """Return the preset for a command line that names none."""
    if overrides and adds_runs(study, overrides, "mid"):
        return "cpu"
    if options.details and study.details and study.details.presets:
        return "cpu"
    if options.link or options.save_models or options.tensorboard or options.workers:
        return "cpu"
    if data_is_named(options):
        return "cpu" if options.results else "mid"
    if options.details and study.details and not options.results:
        # The main table may already have runs of a larger preset than the further runs have.
        listed = lists(COMMITTED, study.details.name)
        if largest := next((preset for preset in DEFAULT_PRESETS if preset in listed), None):
            return largest
    recorded = study.load(options.results or COMMITTED)
    return "cpu" if options.results and not recorded.recorded_share else recorded.preset


def read_request(study: Study, options: Namespace) -> Request:
    overrides = typed = read_overrides(options)
    if options.out == "":
        raise ConfigError("--out is empty; name a folder, or leave it out")
    if overrides and not (options.workers or options.details):
        overrides = on_digits_if_no_data(study, options, overrides)
    preset = options.preset or choose_preset(study, options, overrides)
    if overrides != typed and not options.seeds:
        options.seeds = list(study.seeds[preset][:DIGITS_SEEDS])
    folder = None
    if options.workers:
        folder = f"{OWN}/workers_{options.workers}"
    elif overrides and preset != "smoke":
        folder = OWN
    resolved = Namespace(**vars(options) | {"preset": preset})
    how = execution(resolved, folder)
    options.seeds = resolved.seeds  # without repeats
    folders = [str(how.results)]
    if folder == OWN and not options.results:
        folders.append(COMMITTED)  # runs that the change does not affect, such as the baselines, are not retrained
    request = Request(study, options, overrides, preset, how, folders, typed)
    if (options.workers or options.details) and request.details is None:
        flag = "--workers" if options.workers else "--details"
        if overrides:
            raise ConfigError(f"{flag} is for the further runs, whose settings are fixed; omit {overrides.flags()[0]}")
        raise ConfigError(f"{flag} is for the further runs, and preset {preset} has none; add --preset cpu")
    return request


def should_train(request: Request, results: Results) -> bool:
    options = request.options
    datasets = {row.config.dataset for row in results.rows}
    if data_is_named(options) or (options.results and not results.recorded_share):
        return True
    if not (options.preset or options.results or (request.overrides and request.preset == "cpu")):
        return False
    if all(dataset == "digits" or ":" in dataset for dataset in datasets):
        return True
    # Runs of preset long take hours, so a data folder that merely exists does not start them.
    return data_is_available(options) and (request.preset != "long" or bool(options.results))


def trial_entries(results: Results, folder: str) -> list[Planned]:
    """Return the runs of the table, seed by seed, except those that another folder provides."""
    entries = [
        (f"{row.label} ({group_name(results, row)})", seed, row.config.but(seed=seed))
        for row in results.rows
        for seed in row.seeds
        if seed not in row.runs or row.runs[seed].file.is_relative_to(folder)
    ]
    return as_stored(sorted(entries, key=lambda entry: entry[1]), folder)


def detail_entries(request: Request, details: Details) -> list[Planned]:
    options = request.options
    configurations = resized(details.configurations, options.workers) if options.workers else details.configurations
    seeds = options.seeds or request.study.seeds[request.preset]
    entries = entries_of(configurations, request.preset, seeds, options.link)
    return as_stored(sorted(entries, key=lambda entry: entry[0] in details.last), request.folders[0])


def entries_at(request: Request, preset: str) -> list[Planned]:
    """Return the runs that the same request would have at another preset, for the runner's estimates of time."""
    other = replace(request, preset=preset)
    further = detail_entries(other, other.details) if other.details else []
    return distinct([*trial_entries(other.load(), other.folders[0]), *further])


def train(session: Session, request: Request, results: Results) -> None:
    """Train the table's missing runs, then the further runs, and list the latter. Changed settings list nothing."""
    from experiments.running.runner import train_missing  # only here, so that showing results does not load torch

    study, folder = request.study, request.folders[0]
    session.presets = {preset: partial(entries_at, request, preset) for preset in study.seeds}
    trials = [] if request.options.workers else trial_entries(results, folder)
    if request.details:
        name, listed = request.details.name, detail_entries(request, request.details)
        conditions = conditions_of(request.details.configurations, request.preset)
    elif study.details is None and not request.overrides:
        name, listed, conditions = study.name, trials, None
    else:
        needed = [results]
        if request.moved_to_digits and request.overrides.coefficients:
            needed.append(request.with_default_coefficients().load())  # to show what the change did
            trials += trial_entries(needed[-1], folder)
        if any(each.missing() for each in needed):
            if request.moved_to_digits:
                print_digits_notice(request)
            check_data_folder(trials, request.execution)
            train_missing(session, study.name, distinct(trials), request.execution, select=without_absent_datasets)
        return
    entries = distinct([*trials, *listed])
    check_data_folder(entries, request.execution)
    table_keys = {config.key for _, _, config in trials}
    further = sum(config.key not in table_keys for _, _, config in entries)
    if trials and further and results.missing() and os.environ.get("RANK", "0") == "0":
        print(f"The table has {amount(len(table_keys), 'run')}, which come first. --details adds {further} more.")
    train_missing(session, name, entries, request.execution, request.preset, select=without_absent_datasets)
    records = [(label, seed, config.record()) for label, seed, config in listed]
    write_experiment(folder, name, request.preset, records, conditions)


def print_digits_notice(request: Request) -> None:
    seeds = amount(len(request.options.seeds), "seed")
    print(
        f"No --data was given, so this trains on the bundled digits, with {seeds} (--seeds chooses others).\n"
        "For CIFAR-10, add --data DIR, and --download if DIR does not have it yet.\n",
        file=sys.stderr,
    )


def distinct(entries: Sequence[Planned]) -> list[Planned]:
    """Keep the first entry of each run."""
    by_key: dict[str, Planned] = {}
    for entry in entries:
        by_key.setdefault(entry[2].key, entry)
    return list(by_key.values())


def print_details(request: Request, details: Details) -> None:
    folder = request.folders[0]
    if request.preset == "long" and folder == COMMITTED:
        print_recorded(details.table, details.name, detail_entries(request, details), request.options.wide)
    else:
        print_table(details.table, shown(folder, details.name, request.preset), folder, request.options.wide)


def run_study(study: Study, description: str, session: Session) -> None:
    options = make_parser(study, description).parse_args()
    request = read_request(study, options)
    results = request.load()
    if options.list:
        request.overrides.warn_if_unusual()  # in training, AL-DSGD itself warns
        further = detail_entries(request, request.details) if request.details else []
        print(study_output.run_list(results, further, request.folders[0]))
        return
    if options.workers and request.details:
        train(session, request, results)
        print_details(request, request.details)
        return
    if should_train(request, results):
        try:
            train(session, request, results)
        except ConfigError as error:
            if str(error).startswith("no cifar"):
                error.args = (f"{error}. {study_output.WITHOUT_DATA}",)
            raise
        results = request.load()
        print()
    elif not (options.results or Path(COMMITTED).is_dir()):
        print(NO_RECORDED_RUNS, file=sys.stderr)

    if request.preset == "cpu" and not (options.preset or options.results or request.overrides):
        print_preset_notice(study)
    if study.verdicts and not request.overrides:
        study_output.print_paragraphs(study.verdicts(study.load(request.folders[0], "paper")))
        if request.preset != "paper":
            notice = f"The verdicts use only preset paper. The table below shows preset {request.preset}."
            study_output.print_paragraphs([notice])
    study_output.show(study, results, wide=options.wide, out=options.out or options.results, strict=bool(options.out))
    if request.overrides.coefficients:
        print_effect(request, results)
    if request.details and (options.details or request.preset == "long"):  # the rules of preset long are in that table
        print()
        print_details(request, request.details)
    if results.missing():
        print(f"\n{study_output.missing_runs(results, request.training_command())}")


def print_effect(request: Request, results: Results) -> None:
    """Compare the changed coefficients with the default ones, and say how to train the latter if they are missing."""
    default_request = request.with_default_coefficients()
    defaults = default_request.load()
    if (table := effect_table(results, defaults)) is not None:
        print()
        study_output.print_table(table, request.options.wide)
    if any(row.missing_seeds for row in defaults.rows if row.config.method == "aldsgd"):
        print(f"\nTo train the default coefficients in the same setting: {default_request.training_command()}")


def print_preset_notice(study: Study) -> None:
    """Say why the default is not preset mid."""
    if study.load(COMMITTED).preset == "cpu" and (missing := study.load(COMMITTED, "mid").missing()):
        print(f"Showing preset cpu, because the larger preset mid lacks {amount(len(missing), 'run')}.")
        print(f"To train those: {call(study.name, '--data', 'DIR', '--engine', 'fused')}\n")


def main(study: Study, description: str | None) -> None:
    """Run a study's script. ``description`` is its help text."""
    command(partial(run_study, study, description or study.name))
