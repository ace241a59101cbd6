"""Deal with the project's recorded runs that round otherwise than a change: retrain a cheap reference, or say so."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.tracking.certified import edits, file_of
from experiments.report.conditions import rounding_note
from experiments.report.paper.effect import paired_runs, pairs_by_seed
from experiments.running.arithmetic import Arithmetic, differences
from experiments.running.command import Session
from experiments.running.configuration import Planned
from experiments.running.estimate import tabulated_workload
from experiments.running.options import Execution, launched, may_start_processes
from experiments.running.placement import Job
from experiments.running.versions.unedited import unedited_sources
from experiments.running.wrapping import wrapped
from experiments.study.lookup import forget
from experiments.study.results import Results
from experiments.study.sweep import Sweep

#: A run is cheap if plain PyTorch needs at most this many seconds for it on one core, as at preset cpu.
CHEAP_SECONDS = 900.0


def note_on_gains(results: Results) -> str:
    """Return the sentences for gains of the user's runs over recorded ones. Baselines are never retrained for this."""
    pairs = ((row, other) for row in results.rows for other in (results.baseline_of(row), results.original_of(row)))
    mixed = [(row, other) for row, other in pairs if other is not None and row.borrowed != other.borrowed]
    return rounding_note((pair for row, other in mixed for pair in pairs_by_seed(row, other)), "gains")


def retrain_references(sweeps: Iterable[Sweep | None], execution: Execution) -> bool:
    """Train each such run into the user's folder, as the changed run was trained. Returns whether there was any."""
    if launched() > 1:
        return False

    def is_own(run: Run) -> bool:
        return run.file.resolve().is_relative_to(Path(str(execution.results)).resolve())

    wanted: dict[Arithmetic, dict[str, Planned]] = defaultdict(dict)
    for series in (series for sweep in sweeps if sweep for series in sweep.series):
        reference = series.default.row
        for changed, recorded in paired_runs(series) if reference.borrowed else ():
            config, arithmetic = reference.config.but(seed=recorded.config["seed"]), Arithmetic.of(changed)
            is_cheap = Job(config, tabulated_workload(config)).plain_seconds <= CHEAP_SECONDS
            is_mixed = is_own(changed) and not is_own(recorded)
            if is_mixed and is_cheap and not arithmetic.gpu and differences([(changed, recorded)]):
                wanted[arithmetic][config.key] = f"{reference.label}, reference", config.seed, config
    return any([_train(list(entries.values()), arithmetic, execution) for arithmetic, entries in wanted.items()])


def _train(entries: list[Planned], arithmetic: Arithmetic, execution: Execution) -> bool:
    from experiments.running.runner import train_missing

    files = {
        file_of(edit) for *_, config in entries for edit in replace(config, edits=edits()).record().get("edits", ())
    }
    unedited = unedited_sources(files) if files else None
    if arithmetic.layout is None or files and (unedited is None or not may_start_processes()):
        return False
    message = f"Retraining {amount(len(entries), 'recorded run')} of the project here, so that paired runs round alike."
    print(wrapped(message), flush=True)
    processes, threads = arithmetic.layout
    as_changed_run: dict[str, Any] = {
        "engine": arithmetic.engine or "auto",
        "engine_reason": "the engine of the changed run",
        "processes": processes,
        "threads": threads,
        "all_cores": False,
        "device": "cpu",
        "may_choose_gpu": False,
        "gpus": None,
        "extend": None,
    }
    train_missing(Session(), "reference", entries, replace(execution, **as_changed_run), unedited=unedited)
    forget()
    return True
