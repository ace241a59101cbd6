"""Show the runs of changed settings beside those of the default, and remember them for the folder's page."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from experiments.cli import output
from experiments.cli.decision import Action
from experiments.cli.request import Request
from experiments.study.changed import changed_experiments, remember
from experiments.study.definition import Study
from experiments.study.overrides import Overrides
from experiments.study.results import Results
from experiments.study.sweep import Sweep, make_sweep


def _further_seeds(request: Request, study: Study) -> Sequence[int]:
    """Return the seeds for which the same command was run before. ``--seeds`` selects only its own."""
    if request.options.seeds:
        return ()
    command = study.name, request.preset, _arguments(request)
    experiments = changed_experiments(Path(request.own_folder))
    return [seed for each in experiments if (each.script, each.preset, each.changes) == command for seed in each.seeds]


def _arguments(request: Request) -> list[str]:
    return [*request.changes.flags(), *(["--link", request.options.link] if request.options.link else [])]


def _closest_comparison(
    request: Request, points: Sequence[Results], seeds: Sequence[int]
) -> tuple[Overrides, Sweep] | None:
    """Return the closest default that has runs, or else the closest default, and the comparison with it."""
    names = list(request.changes.axes)
    if names and not request.defaults:
        return request.changes.points[0], replace(make_sweep(points[0], points, names), reference="first value")
    pairs = [(each, make_sweep(request.load(request.study, each, seeds), points, names)) for each in request.defaults]
    return next((pair for pair in pairs if pair[1].series), pairs[0] if pairs else None)


def _print_default_command(request: Request, default: Overrides, sweep: Sweep) -> None:
    """Say how to train the runs with the default setting, if the comparison lacks any."""
    changed = {row.config.key for row in sweep.points[0].results.rows}
    if any(row.missing_seeds and row.config.key not in changed for row in sweep.default.results.rows):
        command = request.training_command(default.flags())
        print(f"\nTo compare with the default setting, train it and repeat this command: {command}")


def show_changes(request: Request, study: Study, destination: output.Destination) -> None:
    """Print the study's table, unless the command is a sweep, and then the comparison with the default."""
    changes, seeds = request.changes, _further_seeds(request, study)
    points = [request.load(study, overrides, seeds) for overrides in changes.points]
    name = output.file_stem(study.output, points[0])
    default, sweep = _closest_comparison(request, points, seeds) or (changes.typed, None)
    is_own = request.folders[study.output][0] == request.own_folder
    if request.action is Action.TRAIN and is_own and changes.adds_runs(study, request.preset):
        sweeps = [sweep] if sweep else []
        remember(request.own_folder, name, script=study.name, changes=_arguments(request), points=points, sweeps=sweeps)
    if not changes.axes and points[0].has_runs:
        output.show(study, points[0], destination)
    if sweep and sweep.series:
        output.show_effect(sweep, name, destination)
    if sweep and not changes.axes and points[0].has_runs and (sweep.series or changes.asks_question):
        _print_default_command(request, default, sweep)
