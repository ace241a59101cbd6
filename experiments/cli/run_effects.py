"""Show a sweep of ``experiments.run``, or the effect of an edit, and remember it for the folder's page."""

import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from baselines.discovery import variant_of
from experiments.cli import output
from experiments.cli.arguments import FIGURE_FOLDER
from experiments.cli.effects import NO_UNEDITED_RUNS, show_effect
from experiments.cli.run_sweep import RunSweep
from experiments.running.configuration import RunConfig
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Trial
from experiments.study.changed import remember
from experiments.study.lookup import load_rows
from experiments.study.overrides import as_arguments, shareable
from experiments.study.results import Results
from experiments.study.sweep import CODE, edits_digest, make_sweep


def show_run_effect(runs: RunSweep, seeds: Sequence[int], folder: str, *, figures: str | None) -> None:
    """Compare the points with the default, or a single run of edited code with that of the unedited code."""
    first, destination = runs.points[0], output.Destination(folder=Path(figures or FIGURE_FOLDER))
    label = variant_of((runs.default or first).record())
    arguments = [word for name, value in shareable(runs.typed).items() for word in as_arguments(name, value)]
    edited = ["edited", edits_digest(first.record()["edits"])] if first.edited_files else []
    note = f"Edited code: {', '.join(first.edited_files)}." if edited else ""

    def load(config: RunConfig) -> Results:
        rows = load_rows([(Trial(label, config, ""), seeds)], [folder])
        return Results("", rows, shlex.join([*arguments, *edited]), note, chosen_seeds=seeds)

    points = [*map(load, runs.points)]
    if not runs.names:
        sweep = make_sweep(load(replace(first, edits=())), points, [CODE])
    elif runs.default is None:
        sweep = replace(make_sweep(points[0], points, runs.names), reference="first value")
    else:
        sweep = make_sweep(load(runs.default), points, runs.names)
    if not sweep.series:
        print(wrapped("These values all give the same run." if runs.names else NO_UNEDITED_RUNS))
        return
    name = output.file_stem("run", points[0])
    remember(folder, name, script="run", changes=arguments, points=points, sweeps=[sweep])
    show_effect(sweep, name, destination)
    if runs.names and edited:
        config = runs.default or first
        if (of_edit := make_sweep(load(replace(config, edits=())), [load(config)], [CODE])).series:
            show_effect(of_edit, name, destination)
