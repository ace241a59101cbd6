"""List or train several studies with one command, as ``experiments.all`` and ``paper_grid`` do."""

from argparse import Namespace
from collections.abc import Callable, Sequence
from dataclasses import replace

from aldsgd.support.commands import registry
from aldsgd.support.errors import ConfigError, amount
from experiments.cli.changes import Changes
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.request import Action, Request
from experiments.cli.run_lists import add_list_options, distinct, lacking_runs
from experiments.cli.training import train_requests
from experiments.running.command import Session
from experiments.running.configuration import Planned, RunConfig
from experiments.running.cost import by_seed, describe_space, format_costs
from experiments.running.download_hint import print_download_hint
from experiments.running.gpus import check_gpus
from experiments.running.options import Execution, Parser, execution
from experiments.shared.rates import NoRate
from experiments.study.catalogue import paper_studies, study_named, with_extended
from experiments.study.definition import Study
from experiments.study.lookup import as_stored


def add_options(arguments: Parser) -> None:
    """Add the options of a command that trains several studies."""
    arguments.add_argument("--only", nargs="+", metavar="EXPERIMENT", help="train only these, such as sparsity")
    add_list_options(arguments)
    arguments.set_defaults(show=False, precision=None)


def select_studies(only: Sequence[str] | None = None, *, paper: bool = False) -> list[Study]:
    """Return the studies to train, the paper's first. Raises ConfigError if ``only`` has an unknown name."""
    studies = paper_studies()
    if not paper:
        studies += [study for name in registry() for study in with_extended(study_named(name)) if study.in_all]
    known = {study.name: study for study in studies}
    wanted = {study_named(name).name: name for name in only or ()}
    for name in wanted.keys() - known.keys():
        raise ConfigError(f"--only: invalid choice: {wanted[name]!r}; choose from {', '.join(known)}")
    return [study for name, study in known.items() if not only or name in wanted]


def plan_studies(studies: Sequence[Study], options: Namespace, how: Execution) -> tuple[list[Request], list[str]]:
    """Return the request for each study, and a note for each one that cannot be trained at this preset."""
    changes = Changes({} if options.precision in (None, RunConfig.precision) else {"precision": options.precision})
    requests, notes = [], []
    for study in studies:
        if options.preset not in study.seeds:
            notes.append(f"{study.name} is left out: it has no preset {options.preset}")
            continue
        request = Request(study, options, options.preset, how, Action.TRAIN, options.seeds, changes)
        try:
            request.plan()
        except NoRate as error:
            notes.append(f"{study.name} is left out: {error}")
        else:
            requests.append(request)
    return requests, notes


def labelled(requests: Sequence[Request]) -> list[Planned]:
    """Return every run once, with the name of the first study that needs it before its label."""
    runs = [
        (f"{each.study.output}: {label}", seed, config)
        for each in requests
        for label, seed, config in each.labelled_runs
    ]
    for _, _, config in runs:
        config.hold()
    return distinct(runs)


def train_studies(
    session: Session,
    name: str,
    studies: Sequence[Study],
    options: Namespace,
    *,
    select: Callable[[Sequence[Planned]], list[Planned]] = list,
    isolate: bool = False,
) -> None:
    """Say how many runs each study lacks, and train them unless the command only lists.

    Args:
        select: Chooses among the runs of all studies, and orders them.
        isolate: Train in worker processes, so that a failed run does not stop the others.
    """
    options.list |= options.measure
    how = execution(options)
    if not options.list:
        check_gpus(how)
    if isolate and not how.all_cores:
        how = replace(how, threads=how.threads or 1)  # its runs are in a pool even with --jobs 1
    requests, notes = plan_studies(studies, options, how)
    runs = select(labelled(requests))
    configs = [config for *_, config in runs]
    print_heading(f"Preset {options.preset}", configs)
    print_edits(configs)

    folders = dict.fromkeys(folder for request in requests for folder in reversed(request.folders))
    print(*notes, f"Results in {' and '.join(folders or [str(how.results)])}:", sep="\n")
    lacking: set[str] = set()
    selected = {config.key for config in configs}
    for request in requests:
        lacking |= {config.key for *_, config in request.missing}
        if own := selected & {config.key for config in request.configs}:
            print(f"  {request.study.output:24s} {len(own - lacking):5} of {len(own)} runs")
    missing = [config for config in configs if config.key in lacking]
    if options.list or not missing:
        print(format_costs(by_seed(missing), how, measure=options.measure) + describe_space(missing, how))
    print(f"Preset {options.preset}: {amount(len(runs), 'run')}, {len(missing)} missing.")
    storing = [] if options.list else [request for request in requests if request.stores_runs]
    new = {config.key for request in storing for *_, config in lacking_runs(request.runs, request.folders[1:])}
    if own_runs := as_stored([run for run in runs if run[2].key in new], str(how.results)):
        train_requests(
            session, name, storing, own_runs, list_if_interrupted=True, skip_absent_data=not isolate, isolate=isolate
        )
    else:
        print_download_hint(configs, how)
