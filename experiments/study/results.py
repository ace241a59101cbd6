"""The recorded runs of a study, from which its table and figure are made.

``Results`` has a ``Row`` for each configuration, and a row has a run for each seed. ``Results.frame`` gives the same
runs to pandas. Differences between rows are always paired by seed.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.statistics import Interval, over_seeds, paired_by_seed
from baselines.discovery import VARIANTS, label_of, variant_of
from experiments.running.configuration import RunConfig, from_record
from experiments.shared.trials import Trial, is_variant, is_whole_al_dsgd
from experiments.study.fields import ROW_FIELDS, Record, check_field, condition_of
from experiments.study.measures import VALUES, Measure

if TYPE_CHECKING:
    import pandas as pd


def _family_of(run: Run) -> str:
    label_of(run)  # registers the label that a custom method has in its record
    return variant_of(run.config | {"graphs": 1})


class Entry(NamedTuple):
    """A run, with the label of its row."""

    label: str
    seed: int
    run: Run


@dataclass(frozen=True)
class ListedTrial:
    """A trial that is known only from a stored list. ``record`` is empty if none of its runs is complete."""

    label: str
    comparison: str
    record: Record
    baseline: None = None

    @property
    def config(self) -> RunConfig:
        """This imports a custom method, so code that only reads results uses ``record``."""
        return from_record(self.record)

    @property
    def group(self) -> tuple[str]:
        return (self.comparison,)


@dataclass(frozen=True)
class Row:
    """A trial, the seeds that are planned for it, and the recorded runs among them (seed -> run).

    ``borrowed`` says that its runs are the project's, and are shown beside the user's own.
    """

    trial: Trial | ListedTrial
    seeds: Sequence[int]
    runs: Mapping[int, Run]
    borrowed: bool = False

    @property
    def label(self) -> str:
        return self.trial.label

    @property
    def comparison(self) -> str:
        return self.trial.comparison

    @property
    def config(self) -> RunConfig:
        return self.trial.config

    @cached_property
    def record(self) -> Record:
        """The configuration as the first run recorded it, or nothing if there is no run."""
        return next((run.config for run in self.runs.values()), {})

    @cached_property
    def variant(self) -> str:
        """The name of the method, such as "AL-DSGD, three graphs", whatever the row is labelled."""
        return next(map(label_of, self.runs.values()), "")

    @cached_property
    def family(self) -> str:
        """The name that the method would have on one graph."""
        return next(map(_family_of, self.runs.values()), "")

    @property
    def missing_seeds(self) -> list[int]:
        return [seed for seed in self.seeds if seed not in self.runs]

    def values(self, measure: Measure | str) -> dict[int, float]:
        """Return seed -> value of a measure, which may be given by its name in ``VALUES``."""
        read = VALUES[measure] if isinstance(measure, str) else measure
        return {seed: read(run) for seed, run in self.runs.items()}

    def interval(self, measure: Measure | str) -> Interval | None:
        """Return the mean over seeds with its 95 % interval, or None if no run is recorded."""
        return over_seeds(self.values(measure))

    def minus(self, other: "Row | None", measure: Measure | str) -> Interval | None:
        """Return the difference to another row, paired by seed, or None if they share no seed."""
        return None if other is None else paired_by_seed(self.values(measure), other.values(measure))


NO_ROW = Row(ListedTrial("", "", {}), (), {})


def distinct_runs(rows: Iterable[Row]) -> list[tuple[Row, int]]:
    """Return the row and the seed of each planned run. A run that several rows share appears once."""
    runs: dict[tuple[str, int], tuple[Row, int]] = {}
    for row in rows:
        name = row.label if isinstance(row.trial, ListedTrial) else row.config.key
        runs |= {(name, seed): (row, seed) for seed in row.seeds}
    return list(runs.values())


def describe_missing(rows: Sequence[Row]) -> str:
    """Return the sentence with which a caption counts the missing runs of these rows, or "" if there are none."""
    if not any(row.missing_seeds for row in rows):
        return ""
    planned = distinct_runs(rows)
    missing = sum(seed not in row.runs for row, seed in planned)
    return f"Incomplete: {missing} of {amount(len(planned), 'planned run')} {'is' if missing == 1 else 'are'} missing."


@dataclass(frozen=True)
class Results:
    """The recorded runs of a study, arranged in the rows of its table. Its length is the number of runs.

    Attributes:
        preset: The scale of the runs.
        rows: One row per trial, including those without a recorded run.
        changes: The settings that the user changed, as command-line arguments. Empty for the study as declared.
        change_note: The sentences with which a caption states the changes. Selecting methods is not a change.
        chosen_seeds: The seeds that replace the preset's, if any.
        folder: The results folder.
        name: The name of the study's table, as NAME or NAME.PRESET.
        listed: Whether the folder has a list of the study's runs, which shows that it was trained there.
    """

    preset: str
    rows: Sequence[Row]
    changes: str = ""
    change_note: str = ""
    chosen_seeds: Sequence[int] = ()
    _: KW_ONLY
    folder: Path = Path("results")
    name: str = ""
    listed: bool = False

    def __len__(self) -> int:
        return sum(len(row.runs) for row in self.rows)

    def __iter__(self) -> Iterator[Entry]:
        return (Entry(row.label, seed, run) for row in self.rows for seed, run in row.runs.items())

    def __getitem__(self, index: int) -> Entry:
        return list(self)[index]

    @cached_property
    def log(self) -> "pd.DataFrame":
        return self._log(full=not all(isinstance(row.trial, Trial) for row in self.rows))

    @cached_property
    def full_log(self) -> "pd.DataFrame":
        return self._log(full=True)

    def _log(self, *, full: bool) -> "pd.DataFrame":
        from aldsgd.tables.run_log import make_log
        from experiments.study.catalogue import BUNDLED
        from experiments.study.log import keys_apart, planned_log

        name = self.name.partition(".")[0].removeprefix("paper_")
        shared = {"study": name, "preset": self.preset, "changes": self.changes, "change_note": self.change_note}
        folders = [self.folder, *[BUNDLED] * any(row.borrowed for row in self.rows)]
        if all(isinstance(row.trial, Trial) for row in self.rows):
            apart = keys_apart(folders) if self.preset == "paper" and not self.chosen_seeds else ()
            plan, seeds = [(row.trial, row.seeds) for row in self.rows], {seed for _, seed, _ in self}
            return planned_log(plan, folders, sorted(seeds), full=full, apart=apart, **shared)
        entries = [
            ({"method": row.label, "label": row.label, "comparison": row.comparison}, row.runs.get(seed))
            for row in self.rows
            for seed in row.seeds
        ]
        return make_log(entries, full=True, **shared)

    @property
    def frame(self) -> "pd.DataFrame":
        """A row per run: its label, seed, key, variant, family, recorded fields, ``VALUES`` and the ``run`` itself."""
        import pandas as pd

        lines = [
            {
                **run.config,
                **{name: getattr(row, name) for name in ROW_FIELDS},
                **{name: read(run) for name, read in VALUES.items()},
                "seed": seed,
                "key": run.key,
                "run": run,
            }
            for row in self.rows
            for seed, run in row.runs.items()
        ]
        return pd.DataFrame(lines, columns=None if lines else [*ROW_FIELDS, *VALUES, "seed", "key", "run"])

    # What is recorded, and what is missing.

    @property
    def has_runs(self) -> bool:
        return any(row.runs for row in self.rows)

    @cached_property
    def recorded_rows(self) -> list[Row]:
        return [row for row in self.rows if row.runs]

    @property
    def recorded_share(self) -> float:
        """The fraction of the rows that have at least one run."""
        return len(self.recorded_rows) / max(1, len(self.rows))

    @property
    def num_missing(self) -> int:
        return sum(len(row.missing_seeds) for row in self.rows)

    def without_missing_rows(self) -> "Results":
        """Return the rows that a table or figure shows. If nothing is recorded, all rows stay.

        Groups share runs, so an incomplete group is left out if it only repeats runs of the groups before it.
        """
        groups, keys = set(), set[str]()
        for rows in self.groups:
            recorded = {next(iter(row.runs.values())).key for row in rows if row.runs}
            if recorded - keys or all(row.runs for row in rows):
                groups.add(rows[0].trial.group)
            keys |= recorded
        shown = [row for row in self.rows if row.runs and row.trial.group in groups] or self.rows
        return replace(self, rows=shown)

    # The comparisons that a study declares.

    @property
    def groups(self) -> list[list[Row]]:
        """The rows, split into the groups within which they are compared."""
        groups: dict[tuple[str, ...], list[Row]] = {}
        for row in self.rows:
            groups.setdefault(row.trial.group, []).append(row)
        return list(groups.values())

    def find(self, label: str | None, comparison: str) -> Row | None:
        """Return the first row with this label in a comparison."""
        return next((row for row in self.rows if (row.label, row.comparison) == (label, comparison)), None)

    def baseline_of(self, row: Row) -> Row | None:
        wanted = row.trial.group, row.trial.baseline
        return next((other for other in self.rows if (other.trial.group, other.label) == wanted), None)

    def original_of(self, row: Row) -> Row | None:
        """Return the row of AL-DSGD beside a user's variant of it, or None for any other row."""
        if not is_variant(row.config):
            return None
        place = row.trial.group, row.config.core, row.config.graphs
        originals = (other for other in self.rows if is_whole_al_dsgd(other.label, other.config))
        return next(
            (each for each in originals if (each.trial.group, each.config.core, each.config.graphs) == place), None
        )

    def gain(self, row: Row, measure: Measure | str) -> Interval | None:
        """Return a row minus its baseline, paired by seed."""
        return row.minus(self.baseline_of(row), measure)

    # Selecting recorded rows. Each of these returns results again, which may be empty.

    def with_rows(self, rows: Iterable[Row]) -> "Results":
        return Results(self.preset, list(rows), folder=self.folder, name=self.name, listed=self.listed)

    def where(self, wanted: Callable[[Row], object]) -> "Results":
        return self.with_rows(filter(wanted, self.recorded_rows))

    def select(self, **fields: Any) -> "Results":
        """Return the runs in which every field has the given value. Raises ConfigError for a misspelled field.

        A field is one of the recorded configuration, or the ``label``, ``comparison``, ``variant`` or ``family``.
        """
        rows = self.recorded_rows
        for name, wanted in fields.items():
            check_field(name, self._records)
            if name in ROW_FIELDS:
                rows = [row for row in rows if getattr(row, name) == wanted]
            elif name == "seed":
                rows = [Row(row.trial, [wanted], {wanted: row.runs[wanted]}) for row in rows if wanted in row.runs]
            else:
                rows = [row for row in rows if row.record.get(name) == wanted]
        return self.with_rows(rows)

    def of(self, label: str) -> "Results":
        return self.select(label=label)

    def under(self, comparison: str) -> "Results":
        return self.by_name.get(comparison) or self.with_rows([])

    @property
    def first(self) -> "Results":
        return self.with_rows(self.recorded_rows[:1])

    def best(self, measure: Measure | str) -> "Results":
        """Return the first row with the best mean of the task's metric.

        A run that diverged to NaN counts as 0, or as infinite if a lower value is better.
        """
        run = self[0].run
        sign, diverged = (1, 0.0) if run.higher_is_better(run.metrics[0]) else (-1, np.inf)
        values = (np.array([*row.values(measure).values()]) for row in self.recorded_rows)
        means = [sign * np.where(np.isnan(each), diverged, each).mean() for each in values]
        return self.with_rows([self.recorded_rows[np.argmax(means)]])

    def _split(self, key: Callable[[Row], Any]) -> dict[Any, "Results"]:
        parts: dict[Any, list[Row]] = {}
        for row in self.recorded_rows:
            parts.setdefault(key(row), []).append(row)
        return {value: self.with_rows(rows) for value, rows in parts.items()}

    @property
    def by_label(self) -> dict[str, "Results"]:
        return self._split(lambda row: row.label)

    @cached_property
    def by_name(self) -> dict[str, "Results"]:
        """The rows of each comparison that has a name."""
        return {name: part for name, part in self._split(lambda row: row.comparison).items() if name}

    @cached_property
    def conditions(self) -> list["Results"]:
        """The rows of each named comparison. The others are split so that only the methods differ within a part."""
        representatives: list[Record] = []
        return list(self._split(lambda row: row.comparison or condition_of(row.record, representatives)).values())

    def condition(self, row: Row) -> "Results":
        """Return the one of ``conditions`` that has this row."""
        return next(part for part in self.conditions if any(other is row for other in part.rows))

    # Describing the recorded rows.

    @property
    def labels(self) -> list[str]:
        return [row.label for row in self.recorded_rows]

    @property
    def variants(self) -> list[str]:
        """The names of the methods: the built-in ones in the order of their registry, then the others."""
        names = dict.fromkeys(row.variant for row in self.recorded_rows)
        known = VARIANTS.of_paper if names.keys() <= VARIANTS.of_paper.keys() else VARIANTS
        return [name for name in known if name in names] + [name for name in names if name not in known]

    def field(self, name: str) -> list:
        """Return the distinct values of a recorded field. Raises ConfigError for a misspelled one."""
        check_field(name, self._records)
        values = []
        for row in self.rows:
            for run in row.runs.values():
                if run.config.get(name) not in values:
                    values.append(run.config.get(name))
        return values

    @cached_property
    def _records(self) -> list[Record]:
        return [row.record for row in self.recorded_rows]

    # The values of a selection of one row.

    @property
    def row(self) -> Row:
        """The only recorded row, or an empty one if there is none. Raises ConfigError if there are several."""
        if len(rows := self.recorded_rows) > 1:
            raise ConfigError(
                f"these runs have {len(rows)} labels, such as {rows[0].label!r} and {rows[1].label!r}; "
                "choose one with .of(label), .select(...) or .first"
            )
        return rows[0] if rows else NO_ROW

    def values(self, measure: Measure | str) -> dict[int, float]:
        return self.row.values(measure)

    def interval(self, measure: Measure | str) -> Interval | None:
        return self.row.interval(measure)

    def less(self, other: "Results", measure: Measure | str) -> Interval | None:
        """Return this row minus another one, paired by seed, or None if they share no seed or are the same row."""
        if not self.has_runs or not other.has_runs or self.row is other.row:
            return None
        return paired_by_seed(*self._paired_values(other, measure))

    def minus(self, other: "Results", measure: Measure | str) -> dict[int, float]:
        """Return seed -> this row's value minus another one's, for the seeds that both have."""
        ours, theirs = self._paired_values(other, measure)
        return {seed: ours[seed] - theirs[seed] for seed in sorted(ours.keys() & theirs.keys())}

    def _paired_values(self, other: "Results", measure: Measure | str) -> tuple[dict[int, float], dict[int, float]]:
        if not self.listed or (self.folder, self.name) != (other.folder, other.name):  # a list is checked when read
            check_same_data(run for *_, run in (*self, *other))
        return self.values(measure), other.values(measure)
