"""Show the runs of changed settings or edited code beside the original ones, and remember them for the page."""

import shlex
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from aldsgd.records.labels import edit_hash
from aldsgd.support.errors import amount
from aldsgd.support.outputs import write_beside
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import width_beside
from aldsgd.tables.layouts import to_csv
from aldsgd.tables.words import listed
from baselines.discovery import variant_of
from experiments.cli import output
from experiments.cli.references import note_on_gains, retrain_references
from experiments.cli.request import Action, Request
from experiments.cli.run_lists import reuses_recorded_runs
from experiments.cli.run_sweep import RunSweep
from experiments.report.layouts import print_table, to_latex
from experiments.report.paper.effect import effect_name, effect_table
from experiments.report.paper.wording import SETTING
from experiments.running.configuration import RunConfig
from experiments.running.cost import describe_cost
from experiments.running.wrapping import wrapped
from experiments.shared.trials import Trial
from experiments.study.catalogue import default_folder
from experiments.study.changed import changed_experiments, remember
from experiments.study.earlier_version import against_earlier_version
from experiments.study.lookup import load_rows
from experiments.study.overrides import Overrides, as_flags
from experiments.study.results import Results
from experiments.study.sweep import CODE, Sweep, make_sweep
from figures.options import OWN_FIGURES

NO_UNEDITED_RUNS = (
    "The unedited code has no runs with these settings and seeds. To compare with it, undo the edit (git stash), run "
    "this command, restore the edit (git stash pop), and run it again."
)


def _arguments(request: Request) -> list[str]:
    return [*request.changes.flags(without_folders=True), *request.other_flags()]


def _further_seeds(request: Request) -> Sequence[int]:
    """Return the seeds for which the same command was run before. ``--seeds`` selects only its own."""
    if request.options.seeds:
        return ()
    command = request.study.name, request.preset, _arguments(request)
    experiments = changed_experiments(Path(request.own_folder))
    return [seed for each in experiments if (each.script, each.preset, each.changes) == command for seed in each.seeds]


def _described(results: Results, flags: Sequence[str], notes: Sequence[str] = ()) -> Results:
    """Return results with the sentences that say what is changed, and with the words for their file names."""
    if edits := sorted({edit for row in results.rows for edit in row.config.record().get("edits", ())}):
        flags = [*flags, "edited", edit_hash(edits)]
        notes = [*notes, f"Edited code: {listed(edit.partition(':')[0] for edit in edits)}."]
    return replace(results, changes=shlex.join(flags), change_note=" ".join(filter(None, notes)))


def _load_changed(request: Request, overrides: Overrides, seeds: Sequence[int]) -> Results:
    notes = [request.changes.note()]
    if epochs := request.execution.extend:
        notes.append(f"The runs were extended by {amount(epochs, 'epoch')} at their last learning rate.")
    results = request.load(overrides, seeds)
    return _described(results, [*request.changes.flags(), *request.other_flags()], [*notes, note_on_gains(results)])


def _compare_settings(request: Request, points: Sequence[Results], seeds: Sequence[int]) -> tuple[Sweep | None, str]:
    """Return the comparison with the closest default that has runs, and advice if that default lacks any."""
    swept = request.changes.swept
    if not request.defaults:
        return make_sweep(None, points, swept) if swept else None, ""
    pairs = [(default, make_sweep(request.load(default, seeds), points, swept)) for default in request.defaults]
    default, sweep = next((pair for pair in pairs if pair[1].series), pairs[0])
    if swept or not (sweep.series or request.changes.asks_question) or not _lacks_default_runs(sweep):
        return sweep, ""
    command = request.training_command(as_flags(default))
    missing = [row.config.but(seed=seed) for row in sweep.default.results.rows for seed in row.missing_seeds]
    advice = f"To compare with the default setting, train it and repeat this command: {command}"
    return sweep, f"{advice}\n{describe_cost(missing, request.execution)}".strip()


def _lacks_default_runs(sweep: Sweep) -> bool:
    changed = {row.config.key for row in sweep.points[0].results.rows}
    return any(row.missing_seeds and row.config.key not in changed for row in sweep.default.results.rows)


def _original(request: Request, overrides: Overrides, seeds: Sequence[int]) -> Results:
    """Return the runs of a request that nobody has asked to train, from wherever the command may take runs."""
    study, folders = request.study, [request.own_folder]
    folders += [default_folder([study], request.preset)] * reuses_recorded_runs(request.options, request.execution)
    return Results(
        request.preset, load_rows(study.plan(request.preset, **request.selection(overrides)), folders, seeds)
    )


def _compare_code(request: Request, seeds: Sequence[int]) -> Sweep | None:
    """Return the edited code beside the unedited code, if there is an edit. A sweep has its default settings here."""
    overrides = (request.defaults if request.changes.swept and request.defaults else request.changes.points)[0]
    edited = _load_changed(request, overrides, seeds)
    if (of_custom_code := against_earlier_version(edited, request.own_folder)) or not request.edited_files:
        return of_custom_code
    return make_sweep(_original(replace(request, with_edits=False), overrides, seeds), [edited], [CODE])


def show_changes(request: Request, destination: output.Destination) -> None:
    """Print the study's table, unless the command is a sweep, and then the effect of each kind of change."""
    study, changes, seeds = request.study, request.changes, _further_seeds(request)
    points = [_load_changed(request, overrides, seeds) for overrides in changes.points]
    of_settings, advice = _compare_settings(request, points, seeds)
    if request.execution.extend and not changes.swept and not (of_settings and of_settings.series):
        shorter = replace(request, execution=replace(request.execution, extend=0))
        of_settings = make_sweep(_original(shorter, changes.points[0], seeds), points, reference="shorter run")
    sweeps = [of_settings] if of_settings else []
    of_edit = _compare_code(request, seeds)
    if request.action is Action.TRAIN and retrain_references([of_settings, of_edit], request.execution):
        show_changes(replace(request), destination)  # a copy has not yet looked for the runs
        return
    if of_edit and not changes.swept:
        sweeps.append(of_edit)
        advice = advice if of_edit.series else wrapped(NO_UNEDITED_RUNS)

    name = output.file_stem(study.output, points[0])
    has_own_runs = request.folders[study.output][0] == request.own_folder
    is_new = request.edited_files or request.other_flags() or changes.adds_runs(study, request.preset)
    if request.action is Action.TRAIN and has_own_runs and is_new:
        remember(request.own_folder, name, script=study.name, changes=_arguments(request), points=points, sweeps=sweeps)
    if not changes.swept and (results := request.results_of(study, changes.points[0], seeds)).has_runs:
        output.show(study, replace(results, changes=points[0].changes, change_note=points[0].change_note), destination)
    _show_effects([of_settings, of_edit], name, destination)
    if advice and points[0].has_runs:
        print(f"\n{advice}")


def show_run_effect(runs: RunSweep, seeds: Sequence[int], folder: str, *, figures: str | None) -> None:
    """Compare the points of ``experiments.run`` with the default, and its edited code with the unedited code."""
    reference = runs.default or runs.points[0]

    def load(config: RunConfig) -> Results:
        rows = load_rows([(Trial(variant_of(reference.record()), config, ""), seeds)], [folder])
        return Results("", rows, chosen_seeds=seeds)

    points, sweeps = [_described(load(config), runs.flags) for config in runs.points], []
    if runs.names:
        sweeps.append(make_sweep(load(runs.default) if runs.default else None, points, runs.names))
    edited = _described(load(reference), runs.flags)
    if of_custom_code := against_earlier_version(edited, folder):
        sweeps.append(of_custom_code)
    elif reference.edited_files:
        sweeps.append(make_sweep(load(replace(reference, edits=())), [edited], [CODE]))
    if not sweeps:
        return
    if not sweeps[0].series:
        print(wrapped("These values all give the same run." if runs.names else NO_UNEDITED_RUNS))
        return
    name, destination = output.file_stem("run", points[0]), output.Destination(folder=Path(figures or OWN_FIGURES))
    remember(folder, name, script="run", changes=runs.flags, points=points, sweeps=sweeps[:1])
    _show_effects(sweeps, name, destination)
    output.write_pending(destination)


def _write_effect(sweep: Sweep, table: Table, stem: Path, width: float) -> list[Path]:
    from figures.paper.effect import save_effect  # only here, since it loads matplotlib

    # One column of a page has room for only one of the gains. The figure shows the worst worker's.
    table = table._replace(secondary=[title for title in table.rows if title == "gain, mean"])
    texts = {".tex": to_latex(table, stem.name, width_beside(width)), ".csv": to_csv(table)}
    return write_beside(stem, save_effect(sweep, stem, width), texts)


def _show_effects(sweeps: Sequence[Sweep | None], name: str, destination: output.Destination) -> None:
    """Print the table of each sweep that has runs, and leave its files to ``write_pending``. ``name`` is their stem."""
    for sweep in (sweep for sweep in sweeps if sweep and sweep.series):
        table = effect_table(sweep)
        subject, marker, notes = table.caption.partition(f" {SETTING} ")
        print()
        print_table(table._replace(caption=subject), destination.wide)
        print(f"\n{wrapped(f'{marker}{notes}'.strip())}", flush=True)
        if destination.folder is not None:
            stem = destination.folder / effect_name(name, sweep)
            destination.pending.append(partial(_write_effect, sweep, table, stem, destination.width))
