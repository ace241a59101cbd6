"""Show the runs of changed settings or edited code beside the original ones."""

import shlex
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

import pandas as pd

from aldsgd.plots.options import OWN_FIGURES
from aldsgd.records.labels import edit_hash
from aldsgd.support.errors import amount
from aldsgd.support.outputs import write_beside
from aldsgd.tables.cells import Table
from aldsgd.tables.headings import shown_label
from aldsgd.tables.latex_tables import width_beside
from aldsgd.tables.layouts import to_csv
from aldsgd.tables.words import listed, without_folder
from baselines.discovery import variant_of
from experiments.cli import output
from experiments.cli.references import note_on_gains, retrain_references
from experiments.cli.request import Action, Request
from experiments.cli.run_sweep import RunSweep
from experiments.report.effect import effect_name, effect_table
from experiments.report.layouts import print_table, to_latex
from experiments.running.cost import describe_cost
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Plan, Trial, runs_of
from experiments.study.changed import ChangedExperiment, changed_experiments
from experiments.study.earlier_version import against_earlier_version
from experiments.study.lookup import missing_configs
from experiments.study.overrides import as_flags, describe
from experiments.study.sweep import Sweep, make_sweep

NO_UNEDITED_RUNS = (
    "The unedited code has no runs with these settings and seeds. To compare with it, undo the edit (git stash), run "
    "this command, restore the edit (git stash pop), and run it again."
)


def _comparisons(points: Sequence[Plan], defaults: Sequence[Plan], swept: Sequence[str], folder: str) -> list[Sweep]:
    """Return the comparison with each default, and that with the unedited code. There, a sweep has its default."""
    sweeps = [make_sweep(default, points, swept) for default in defaults]
    if swept and not defaults:
        sweeps = [make_sweep(None, points, swept)]
    of_code = against_earlier_version((defaults if swept and defaults else points)[0], folder)
    return [*sweeps, *([of_code] if of_code else [])]


def _describe_edits(plan: Plan) -> tuple[list[str], str]:
    """Return the words that file names get for edited code, and the sentence that captions get."""
    if not (edits := sorted({edit for trial, _ in plan for edit in trial.config.record().get("edits", ())})):
        return [], ""
    return ["edited", edit_hash(edits)], f"Edited code: {listed(edit.partition(':')[0] for edit in edits)}."


def changed_experiment(request: Request) -> ChangedExperiment:
    """Return what a request has changed. Without ``--seeds``, it has those for which its command was run before."""
    study, changes, folder = request.study, request.changes, request.own_folder
    points = [*map(request.plan, changes.points)]
    sweeps = _comparisons(points, [*map(request.plan, request.defaults)], changes.swept, folder)
    words, note_on_edits = _describe_edits(points[0])
    notes = [describe(changes.typed), note_on_edits]
    if epochs := request.execution.extend:
        notes.insert(1, f"The runs were extended by {amount(epochs, 'epoch')} at their last learning rate.")
        shorter = replace(request, execution=replace(request.execution, extend=0))
        sweeps += [] if changes.swept else [make_sweep(shorter.plan(), points, reference="shorter run")]

    arguments = [*changes.flags(without_folders=True), *request.other_flags()]
    seeds = [] if request.seeds else study.extra_seeds(folder, request.preset)
    for earlier in () if request.options.seeds else changed_experiments(Path(folder)):
        if (earlier.script, earlier.preset, earlier.changes) == (
            study.name,
            request.preset,
            [*map(without_folder, arguments)],
        ):
            seeds += earlier.seeds
    typed = shlex.join([*changes.flags(), *request.other_flags(), *words])
    return ChangedExperiment(
        name=output.file_stem(study.output, request.preset, typed, request.seeds or ()),
        script=study.name,
        preset=request.preset,
        changes=arguments,
        change_note=" ".join(filter(None, notes)),
        seeds=seeds,
        points=points,
        comparisons=sweeps,
        # Nobody has asked to train a default or the unedited code, so their runs may also be the project's.
        uses_recorded_runs=request.reuses_recorded_runs,
    )


def show_changes(request: Request, destination: output.Destination) -> None:
    """Print the study's table, unless the command is a sweep, and then the effect of each kind of change."""
    study, experiment = request.study, changed_experiment(request)
    compared = experiment.compare(request.own_folder)
    if request.action is Action.TRAIN:
        if retrain_references([log for _, log in compared], request.execution):
            show_changes(replace(request), destination)  # a copy has not yet looked for the runs
            return
        if request.stores_runs:
            experiment.save(request.own_folder)
    if not request.changes.swept:
        if (log := request.log(experiment.seeds, full=True)).empty:
            return
        note = f"{experiment.change_note} {note_on_gains(log)}".strip()
        log = log.assign(changes=shlex.join(experiment.changes), change_note=note)
        output.show(study, log, destination, experiment.name)
    _show_effects([log for _, log in compared], experiment.name, destination)
    if not request.changes.swept and (advice := _advice(request, experiment, [sweep for sweep, _ in compared])):
        print(f"\n{advice}")


def show_run_effect(runs: RunSweep, seeds: Sequence[int], folder: str, *, figures: str | None) -> None:
    """Compare the points of ``experiments.run`` with the default, and its edited code with the unedited code."""
    label = shown_label(variant_of((runs.default or runs.points[0]).record()))
    plans: list[Plan] = [[(Trial(label, config, ""), seeds)] for config in runs.configs]
    points, defaults = plans[: len(runs.points)], plans[len(runs.points) :]
    words, note = _describe_edits(points[0])
    experiment = ChangedExperiment(
        name=output.file_stem("run", "", shlex.join([*runs.flags, *words]), seeds),
        script="run",
        changes=runs.flags,
        change_note=note,
        points=points,
        comparisons=_comparisons(points, defaults, runs.names, folder),
    )
    if logs := [log for _, log in experiment.compare(folder)]:
        experiment.save(folder)
        destination = output.Destination(folder=Path(figures or OWN_FIGURES))
        _show_effects(logs, experiment.name, destination)
        output.write_pending(destination)
    elif runs.names or words:
        print(wrapped("These values all give the same run." if runs.names else NO_UNEDITED_RUNS))


def _advice(request: Request, experiment: ChangedExperiment, shown: Sequence[Sweep]) -> str:
    """Return how to train the runs that a comparison lacks."""
    if request.edited_files and not any(sweep.is_of_code for sweep in shown):
        return wrapped(NO_UNEDITED_RUNS)
    # The comparisons begin with one for each default.
    defaults = list(zip(request.defaults, experiment.comparisons, strict=False))
    wanted = [each for each in defaults if each[1] in shown] or defaults * request.changes.asks_question
    if not wanted:
        return ""
    overrides, sweep = wanted[0]
    missing = missing_configs([sweep.default.plan], experiment.folders(request.own_folder))
    if {config.key for config in missing} <= {run.config.key for run in runs_of(experiment.points[0])}:
        return ""
    command = request.training_command(as_flags(overrides))
    advice = f"To compare with the default setting, train it and repeat this command: {command}"
    return f"{advice}\n{describe_cost(missing, request.execution)}".strip()


def _write_effect(log: pd.DataFrame, table: Table, stem: Path, width: float) -> list[Path]:
    from aldsgd.plots import style  # only here, since they load matplotlib
    from figures.effect import plot

    texts = {".tex": to_latex(table, stem.name, width_beside(width)), ".csv": to_csv(table)}
    return write_beside(stem, style.draw(plot, log, stem, width), texts)


def _show_effects(logs: Sequence[pd.DataFrame], name: str, destination: output.Destination) -> None:
    """Print the table of each sweep's log, and leave its files to ``write_pending``. ``name`` is their stem."""
    for log in logs:
        table = effect_table(log)
        subject, marker, notes = table.caption.partition(" Setting: ")
        print()
        print_table(table._replace(caption=subject), destination.wide)
        print(f"\n{wrapped(f'{marker}{notes}'.strip())}", flush=True)
        if destination.folder is not None:
            stem = destination.folder / effect_name(name, log)
            destination.pending.append(partial(_write_effect, log, table, stem, destination.width))
