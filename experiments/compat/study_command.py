"""What ``experiments.running.study_command`` offered in version 0.6."""

from argparse import Namespace
from dataclasses import replace
from functools import partial

from experiments.cli import arguments, study_command
from experiments.cli import request as requests
from experiments.cli.decision import Action, decide
from experiments.cli.heading import print_heading
from experiments.cli.request import Request
from experiments.compat.study import Details, as_study, with_details
from experiments.report.paper.wording import group_name
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.study.catalogue import RESULTS
from experiments.study.definition import Study
from experiments.study.lookup import Planned, as_stored
from experiments.study.overrides import Overrides
from experiments.study.results import Results

COMMITTED = RESULTS


def main(study: Study, description: str | None) -> None:
    command(partial(run_study, study, description or study.name))


def run_study(study: Study, description: str, session: Session) -> None:
    study_command.run_studies(with_details(study), description, session)


def make_parser(study: Study, description: str) -> Parser:
    return arguments.make_parser(with_details(study), description)


def read_request(study: Study, options: Namespace) -> Request:
    return requests.read_request(with_details(study), options)


def requested_details(request: Request) -> Details | None:
    return request.study.details if len(request.studies) > 1 else None


def choose_preset(study: Study, options: Namespace, overrides: Overrides) -> str:
    return decide(requests.read_situation(with_details(study), options, overrides))[1]


def should_train(request: Request, results: Results) -> bool:
    return decide(requests.read_situation(request.studies, request.options, request.overrides))[0] is Action.TRAIN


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
    return list(study_command.plan(replace(request, extended=[as_study(details, request.study)]))[-1].runs)


def train(session: Session, request: Request, results: Results) -> None:
    study_command.train_request(session, request, study_command.plan(request))


def print_details(request: Request, details: Details) -> None:
    study = as_study(details, request.study)
    study_command.show_stored_list(request, study, study_command.plan(replace(request, extended=[study]))[-1])


def print_preset_notice(study: Study) -> None:
    results = study.load(RESULTS)
    print_heading(results.preset, [row.config for row in results.rows], [study.name])
