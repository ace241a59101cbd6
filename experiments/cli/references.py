"""Deal with the project's recorded runs that round otherwise than a change: retrain a cheap reference, or say so."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pandas as pd

from aldsgd.logs import BLOCK
from aldsgd.support.errors import amount
from aldsgd.tables.curves import one_row_per_run
from aldsgd.tracking.certified import edits, file_of
from experiments.report.conditions import paired_runs, rounding_note
from experiments.running.arithmetic import Arithmetic, differences
from experiments.running.command import Session
from experiments.running.configuration import Planned, from_record
from experiments.running.estimate import tabulated_workload
from experiments.running.options import Execution, launched, may_start_processes
from experiments.running.placement import Job
from experiments.running.versions.unedited import unedited_sources
from experiments.running.wrapping import wrapped
from experiments.study.lookup import forget

#: A run is cheap if plain PyTorch needs at most this many seconds for it on one core, as at preset cpu.
CHEAP_SECONDS = 900.0


def note_on_gains(log: pd.DataFrame) -> str:
    """Return the sentences for gains of the user's runs over recorded ones. Baselines are never retrained for this."""
    runs = one_row_per_run(log)
    borrowed = set(runs.loc[runs["borrowed"], "key"])
    pairs = [
        pair for _, own in runs.groupby(BLOCK) for over in ("baseline", "original") for pair in paired_runs(own, over)
    ]
    return rounding_note(
        [(one, other) for one, other in pairs if (one.key in borrowed) != (other.key in borrowed)], "gains"
    )


def retrain_references(sweeps: Iterable[pd.DataFrame], execution: Execution) -> bool:
    """Train such runs of the sweeps' logs into the user's folder, as the changed ones were. Return if there was any."""
    if launched() > 1:
        return False
    wanted: dict[Arithmetic, dict[str, Planned]] = defaultdict(dict)
    for runs in map(one_row_per_run, sweeps):
        borrowed = dict(runs.loc[runs["borrowed"], ["key", "label"]].to_numpy())
        for changed, recorded in paired_runs(runs, "default"):
            if recorded.key in borrowed and changed.key not in borrowed and differences([(changed, recorded)]):
                config, arithmetic = from_record(recorded.config), Arithmetic.of(changed)
                if not arithmetic.gpu and Job(config, tabulated_workload(config)).plain_seconds <= CHEAP_SECONDS:
                    wanted[arithmetic][config.key] = f"{borrowed[recorded.key]}, reference", config.seed, config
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
    as_changed_run: dict[str, Any] = {
        "engine": arithmetic.engine or "auto",
        "engine_reason": "the engine of the changed run",
        **arithmetic.layout._asdict(),
        "all_cores": False,
        "device": "cpu",
        "may_choose_gpu": False,
        "gpus": None,
        "extend": None,
    }
    train_missing(Session(), "reference", entries, replace(execution, **as_changed_run), unedited=unedited)
    forget()
    return True
