"""Show the runs of changed settings or edited code beside the original ones, and remember them for the page."""

import shlex
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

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
from experiments.cli.run_lists import reuses_recorded_runs
from experiments.cli.run_sweep import RunSweep
from experiments.report.effect import effect_name, effect_table
from experiments.report.layouts import print_table, to_latex
from experiments.running.configuration import RunConfig
from experiments.running.cost import describe_cost
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Plan, Trial
from experiments.study.catalogue import default_folder
from experiments.study.changed import changed_experiments, remember
from experiments.study.earlier_version import against_earlier_version
from experiments.study.lookup import find_runs
from experiments.study.overrides import as_flags
from experiments.study.sweep import CODE, Sweep, make_sweep, planned_runs

NO_UNEDITED_RUNS = (
    "The unedited code has no runs with these settings and seeds. To compare with it, undo the edit (git stash), run "
    "this command, restore the edit (git stash pop), and run it again."
)


def _arguments(request: Request) -> list[str]:
    return [*request.changes.flags(without_folders=True), *request.other_flags()]


def _further_seeds(request: Request) -> list[int]:
    """Return the seeds for which the same command was run before. ``--seeds`` selects only its own."""
    if request.options.seeds:
        return []
    command = request.study.name, request.preset, [*map(without_folder, _arguments(request))]
    experiments = changed_experiments(Path(request.own_folder))
    return [seed for each in experiments if (each.script, each.preset, each.changes) == command for seed in each.seeds]


def _describe(plan: Plan, flags: Sequence[str], *notes: str) -> dict[str, Any]:
    """Return the columns of a log that say what is changed: as words for its file names, and as sentences."""
    if edits := sorted({edit for trial, _ in plan for edit in trial.config.record().get("edits", ())}):
        flags = [*flags, "edited", edit_hash(edits)]
        notes = *notes, f"Edited code: {listed(edit.partition(':')[0] for edit in edits)}."
    return {"changes": shlex.join(flags), "change_note": " ".join(filter(None, notes))}


def _describe_request(request: Request) -> dict[str, Any]:
    epochs = request.execution.extend
    extension = f"The runs were extended by {amount(epochs, 'epoch')} at their last learning rate." if epochs else ""
    flags = [*request.changes.flags(), *request.other_flags()]
    return _describe(request.plan(request.changes.points[0]), flags, request.changes.note(), extension)


def _stem(request: Request) -> str:
    changes = _describe_request(request)["changes"]
    return output.file_stem(request.study.output, request.preset, changes, request.seeds or ())


def _sweeps_of_settings(request: Request) -> list[Sweep]:
    """Return the comparisons with each default, the closest first, and with the runs that were extended."""
    changes, points = request.changes, [*map(request.plan, request.changes.points)]
    sweeps = [make_sweep(request.plan(default), points, changes.swept) for default in request.defaults]
    if changes.swept:
        return sweeps or [make_sweep(None, points, changes.swept)]
    if request.execution.extend:
        shorter = replace(request, execution=replace(request.execution, extend=0))
        sweeps.append(make_sweep(shorter.plan(changes.points[0]), points, reference="shorter run"))
    return sweeps


def _sweep_of_code(request: Request) -> Sweep | None:
    """Return the edited code beside the unedited code, if there is an edit. A sweep has its default settings here."""
    overrides = (request.defaults if request.changes.swept and request.defaults else request.changes.points)[0]
    edited = request.plan(overrides)
    if (of_custom_code := against_earlier_version(edited, request.own_folder)) or not request.edited_files:
        return of_custom_code
    return make_sweep(replace(request, with_edits=False).plan(overrides), [edited], [CODE])


def remember_changes(request: Request, sweeps: Sequence[Sweep] | None = None) -> None:
    """Let the page of the user's folder show this command. It is called before training, which may be interrupted."""
    if (folders := request.folders[request.study.output])[0] == request.own_folder:
        remember(
            folders,
            _stem(request),
            [*map(request.plan, request.changes.points)],
            _sweeps_of_settings(request)[:1] if sweeps is None else sweeps,
            script=request.study.name,
            preset=request.preset,
            changes=_arguments(request),
            change_note=_describe_request(request)["change_note"],
        )


def _advice_on_default(request: Request, default: Plan, folders: Sequence[str]) -> str:
    """Return how to train the runs that a comparison with the default lacks."""
    changed = {config.key for config in planned_runs(request.plan(request.changes.points[0]))}
    wanted = planned_runs(default)
    missing = [config for config, run in zip(wanted, find_runs(wanted, folders), strict=True) if run is None]
    flags = next((as_flags(each) for each in request.defaults if request.plan(each) == default), None)
    if flags is None or all(config.key in changed for config in missing):
        return ""
    advice = f"To compare with the default setting, train it and repeat this command: {request.training_command(flags)}"
    return f"{advice}\n{describe_cost(missing, request.execution)}".strip()


def show_changes(request: Request, destination: output.Destination) -> None:
    """Print the study's table, unless the command is a sweep, and then the effect of each kind of change."""
    study, changes, seeds = request.study, request.changes, _further_seeds(request)
    # Nobody has asked to train a default or the unedited code, so their runs may also be the project's.
    folders = [request.own_folder]
    folders += [default_folder([study], request.preset)] * reuses_recorded_runs(request.options, request.execution)
    paired_seeds = seeds + ([] if request.seeds else study.extra_seeds(request.own_folder, request.preset))
    described = _describe_request(request)

    def with_log(sweep: Sweep) -> tuple[Sweep, pd.DataFrame]:
        return sweep, sweep.log(folders, paired_seeds, study=study.name, preset=request.preset, **described)

    candidates = [*map(with_log, _sweeps_of_settings(request))]
    of_settings = [pair for pair in candidates if len(pair[1])][:1] or candidates[:1]
    of_edit = [with_log(sweep)] if (sweep := _sweep_of_code(request)) else []
    logs = [log for _, log in (*of_settings, *of_edit) if len(log)]
    if request.action is Action.TRAIN:
        if retrain_references(logs, request.execution):
            show_changes(replace(request), destination)  # a copy has not yet looked for the runs
            return
        remember_changes(request, [sweep for sweep, _ in of_settings + of_edit * (not changes.swept)])

    advice = ""
    if not changes.swept:
        shown = replace(study, output=request.run_list_of(study).stored_name) if study.is_listed else study
        if study.is_listed:
            log = shown.load_log(request.folders[study.output], request.preset)
        else:
            log = request.log(changes.points[0], seeds, full=True)
        if log.empty:
            return
        note = f"{described['change_note']} {note_on_gains(log)}".strip()
        output.show(shown, log.assign(**described | {"change_note": note}), destination, request.seeds or ())
        if request.edited_files and of_edit[0][1].empty:
            advice = wrapped(NO_UNEDITED_RUNS)
        elif of_settings and (len(of_settings[0][1]) or changes.asks_question):
            advice = _advice_on_default(request, of_settings[0][0].default.plan, folders)
    _show_effects(logs, _stem(request), destination)
    if advice:
        print(f"\n{advice}")


def show_run_effect(runs: RunSweep, seeds: Sequence[int], folder: str, *, figures: str | None) -> None:
    """Compare the points of ``experiments.run`` with the default, and its edited code with the unedited code."""
    reference = runs.default or runs.points[0]

    def plan(config: RunConfig) -> Plan:
        return [(Trial(shown_label(variant_of(reference.record())), config, ""), seeds)]

    points, sweeps = [*map(plan, runs.points)], []
    if runs.names:
        sweeps.append(make_sweep(plan(runs.default) if runs.default else None, points, runs.names))
    if of_custom_code := against_earlier_version(plan(reference), folder):
        sweeps.append(of_custom_code)
    elif reference.edited_files:
        sweeps.append(make_sweep(plan(replace(reference, edits=())), [plan(reference)], [CODE]))
    described = _describe(points[0], runs.flags)
    logs = [sweep.log([folder], study="run", **described) for sweep in sweeps]
    if not logs or logs[0].empty:
        if runs.names or reference.edited_files:
            print(wrapped("These values all give the same run." if runs.names else NO_UNEDITED_RUNS))
        return
    name = output.file_stem("run", "", described["changes"], seeds)
    remember([folder], name, points, sweeps[:1], script="run", preset="", **described | {"changes": runs.flags})
    destination = output.Destination(folder=Path(figures or OWN_FIGURES))
    _show_effects([log for log in logs if len(log)], name, destination)
    output.write_pending(destination)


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
