"""Carry out ``experiments.run --methods``: search, choose, retrain, and show one table and one figure."""

from argparse import Namespace
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from aldsgd.support.as_python import digest
from aldsgd.support.errors import amount
from experiments.cli import output, training
from experiments.cli.heading import print_edits
from experiments.cli.run_lists import lacking_runs
from experiments.cli.tuning_options import read_methods, read_tuning
from experiments.report.captions import describe_runs, listed
from experiments.report.cells import Table, Unit
from experiments.report.latex_tables import width_beside
from experiments.report.layouts import print_table, to_csv, to_latex
from experiments.report.paper.effect import effect_table
from experiments.report.tuned import describe_tuning, search_table, tuned_table
from experiments.running.command import Session
from experiments.running.configuration import Planned
from experiments.running.forecast import announce
from experiments.running.gpus import with_working_gpus
from experiments.running.options import OWN, Execution, execution
from experiments.running.runner import as_present
from experiments.running.wrapping import wrapped
from experiments.study.earlier_version import against_earlier_version
from experiments.study.results import Results
from experiments.study.tuning import Tuning
from figures import sheets, style
from figures.compare import plot_comparison
from figures.options import OWN_FIGURES


def compare_methods(session: Session, options: Namespace) -> None:
    """Train the runs that the results folder lacks, so that the same command resumes after an interruption."""
    methods = read_methods(options)
    how = with_working_gpus(execution(options, OWN))
    folder = Path(options.out or options.results or OWN_FIGURES)
    with sheets.requested(options.figure_width, options.figure_style) as width:
        tuning = read_tuning(options, methods, how)
        style.check_out(folder)
        planned = _as_held(tuning.search_runs(), how)
        _print_plan(tuning, planned, how)

        training.train(session, "search", planned, how)
        search = tuning.search_results(planned, str(how.results))
        chosen = tuning.choose(search)
        print()
        print_table(search_table(tuning, search, chosen))
        print()

        planned = _as_held(tuning.final_runs(chosen), how)
        training.train(session, "final runs", planned, how)
        results = tuning.final_results(planned, str(how.results))
        table = tuned_table(tuning, chosen, results)
        print()
        print_table(table)
        _print_edges(tuning, chosen)
        if of_edit := against_earlier_version(results, str(how.results)):
            print()
            print_table(effect_table(of_edit))
        destination = output.Destination(folder=folder, strict=True)
        destination.pending.append(partial(_write_files, tuning, results, table, folder, width))
        output.write_pending(destination)


def _as_held(planned: list[Planned], how: Execution) -> list[Planned]:
    """Return the runs of the code as it is now. They keep their keys if the user edits a file during the training."""
    planned = as_present(planned, how)
    for *_, config in planned:
        config.hold()
    return planned


def _print_plan(tuning: Tuning, search: list[Planned], how: Execution) -> None:
    """Print the setting, and the cost of both stages. The time of a run does not depend on its learning rate."""
    final = tuning.final_runs(dict.fromkeys(tuning.methods, tuning.rates[0]))
    print(f"Setting: {describe_runs(list(tuning.methods.values()))}")
    print_edits(config for *_, config in search)
    plan = (
        f"The search has {amount(len(search), 'run')}: {len(tuning.methods)} methods, {len(tuning.rates)} learning "
        f"rates and {amount(len(tuning.tuning_seeds), 'seed')}, evaluated on {tuning.validation:,} held-out training "
        f"samples. Then {amount(len(final), 'final run')} use all training samples and the test set."
    )
    print(wrapped(plan), flush=True)
    if lacking_runs(search, [str(how.results)]):
        announce("search and final runs", [*search, *final], how)


def _print_edges(tuning: Tuning, chosen: Mapping[str, float]) -> None:
    if not (labels := tuning.at_edge(chosen)):
        return
    lower = [tuning.rates[0] / 2] * (tuning.rates[0] in chosen.values())
    higher = [tuning.rates[-1] * 2] * (tuning.rates[-1] in chosen.values())
    note = (
        f"The best learning rate of {listed(labels)} is at the edge of the grid. To widen it, repeat the command with"
    )
    print(f"\n{wrapped(note)}\n  --lr {' '.join(f'{rate:g}' for rate in (*lower, *tuning.rates, *higher))}")


def _write_files(tuning: Tuning, results: Results, table: Table, folder: Path, width: float) -> list[Path]:
    """Write the figure and the table. Their name follows from the runs, so no other comparison replaces them."""
    stem = folder / f"tuned_{digest(repr([run.key for *_, run in results]))[:8]}"
    with style.sheet(width):
        subject = f"{Unit.of(results).label} during training, with {amount(len(tuning.seeds), 'seed')}"
        figure = plot_comparison(results.rows, subject=subject)
        style.caption(figure, style.verbatim(describe_tuning(tuning)))
        figures = style.save(figure, stem)
    texts = {".tex": to_latex(table, stem.name, width_beside(width)), ".csv": to_csv(table)}
    return output.write_beside(stem, figures, texts)
