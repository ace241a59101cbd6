"""The table of a side study: a row for each label, and the columns that the study declares.

table = by_label([WORST, Measure("worst worker, minus MATCHA", "worst", versus(variant="MATCHA"))])
table = beside_dpsgd()  # the final accuracies, and their differences from D-PSGD under the same condition
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import pandas as pd

from aldsgd.logs import last_epoch, over_workers
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import WHEN
from aldsgd.tables.cells import Table
from aldsgd.tables.curves import Quantity
from aldsgd.tables.headings import shown_label
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure, paired_table
from aldsgd.tables.setting import describe_setting
from baselines.discovery import label_of, variant_of
from experiments.shared.scales import DPSGD, RELEASED
from experiments.study.fields import Record, condition_of

#: Sentences of a caption, or the function that makes them from the log.
Note = str | Callable[[pd.DataFrame], str]
PerRun = Callable[[pd.DataFrame], pd.Series]


def study_runs(log: pd.DataFrame) -> pd.DataFrame:
    """Return the final values of each run of a full log, with the columns by which studies select runs.

    ``variant`` names the method whatever its row is called, and ``family`` is its name on one graph. Rows have the same
    ``condition`` if the study says so, or else if they differ only in their methods.
    """
    Quantity.of(log.drop_duplicates("key")["run"])  # rejects runs with different metrics
    runs = over_workers(last_epoch(log), log["metric"].iloc[0], log["higher_is_better"].iloc[0])
    representatives: list[Record] = []
    conditions = {
        row.method: row.comparison or condition_of(row.run.config, representatives)
        for row in runs.drop_duplicates("method").itertuples()
    }
    return runs.assign(
        method=runs["method"].map(shown_label),
        variant=runs["run"].map(label_of),
        family=runs["run"].map(lambda run: variant_of(run.config | {"graphs": 1})),
        condition=pd.factorize(runs["method"].map(conditions))[0],
        megabytes=runs["logical_bytes"].astype(float) / 1e6,
        seconds=runs["modelled_compute_s"] + runs["modelled_communication_s"],
    )


def of_run(function: Callable[[Run], Any]) -> PerRun:
    """Return the values that a function reads from each run."""
    return lambda runs: runs["run"].map(function)


def versus(**fields: Any) -> PerRun:
    """Name for each run the first row of its condition that has these values, on as many graphs if there is a choice.

    In place of a value, a function gives the one that is wanted for each run.
    """

    def names(runs: pd.DataFrame) -> pd.Series:
        for name in fields.keys() - set(runs):
            raise ConfigError(f"the runs have no field {name!r} by which to find a baseline")
        wanted = runs[["condition", "graphs"]].assign(
            **{name: value(runs) if callable(value) else value for name, value in fields.items()}
        )
        found = pd.Series(index=runs.index, dtype=object)
        for columns in (list(wanted), ["condition", *fields]):
            partners = runs[[*columns, "method"]].drop_duplicates(columns)
            found = found.fillna(wanted.merge(partners, "left", on=columns)["method"].set_axis(runs.index))
        return found.fillna("")

    return names


def base_algorithm(runs: pd.DataFrame) -> pd.Series:
    """Name the method that each run's method is built on, on the same graphs. Most methods have none."""
    families = runs["core"].map(lambda core: core and variant_of({"method": core, "graphs": 1}))
    return versus(family=lambda _: families, graphs=lambda _: runs["graphs"])(runs)


def minus(name: str, baseline: PerRun) -> list[Measure]:
    """Return the differences of the worst worker and the averaged model from a baseline."""
    return [Measure(f"{end.heading}, minus {name}", end.value, baseline) for end in (WORST, AVERAGED)]


def learning_rate(run: Run) -> float:
    """Return the learning rate of a run, or the geometric mean if each worker has its own."""
    rate = run.config["lr"]
    return float(f"{np.exp(np.log(rate).mean()):.3g}") if isinstance(rate, list) else rate


def _only_at_mid(measure: Measure) -> Measure:
    def value(runs: pd.DataFrame) -> Any:
        is_mid = runs["preset"].iloc[0] == "mid"
        return np.nan if not is_mid else measure.value(runs) if callable(measure.value) else runs.get(measure.value)

    return measure._replace(value=value)


ENDS = Measure("worst worker", "worst"), Measure("mean worker", "mean"), Measure("averaged model", "averaged")
WORST, MEAN, AVERAGED = ENDS
RATE = Measure("learning rate", of_run(learning_rate), form="{:g}")
MEGABYTES = Measure("MB sent", "megabytes", form=Column(digits=None))
SECONDS = Measure("modelled time (s)", "seconds", form=Column(digits=None))
#: Accuracy on the labels of each worker's own shard.
PERSONALISED = [Measure(f"{end} worker, personalised", f"{end}_personalised_accuracy") for end in ("worst", "mean")]
MINUS_AUTHORS = minus("the authors' schedule", versus(family=RELEASED))
#: For studies whose preset mid tunes each method's learning rate, and evaluates several kinds of BatchNorm statistics.
AT_RATES = [
    _only_at_mid(RATE),
    _only_at_mid(Measure("worst worker, minus its base algorithm on the same graphs", "worst", base_algorithm)),
    _only_at_mid(Measure("worst worker, re-estimated BatchNorm statistics", "fresh_worst_accuracy")),
    _only_at_mid(Measure("mean worker, re-estimated BatchNorm statistics", "fresh_mean_accuracy")),
    _only_at_mid(Measure("averaged model, averaged BatchNorm statistics", "own_averaged_accuracy")),
]


def describe_values(runs: pd.DataFrame) -> str:
    """Return the sentences on the metric and its intervals."""
    quantity = Quantity.of(runs["run"])
    level, gain = (" in percent", "in percentage points, ") if quantity.scale == 100 else ("", "")
    return (
        f"{quantity.name[:1].upper()}{quantity.name[1:]} at the last epoch{level}, mean ± half-width of the 95 % "
        f"Student-t interval over seeds. Differences are {gain}paired by seed; {WHEN}."
    )


def by_label(
    measures: Sequence[Measure], note: Note = "", *, plotted: Sequence[str] = (), explain_unit: bool = True
) -> Callable[[pd.DataFrame], Table]:
    """Return the function that makes a study's table from its log.

    Args:
        measures: The columns after the label and the number of seeds.
        note: The sentences of the caption that explain them.
        plotted: The headings of the columns that the general figure shows, the most important one first.
        explain_unit: Whether the caption ends with the usual sentences on the metric and its intervals.
    """

    def table(log: pd.DataFrame) -> Table:
        runs = study_runs(log)
        sentences = describe_setting(log), note(log) if callable(note) else note, describe_values(runs) * explain_unit
        return paired_table(
            runs.assign(configuration=runs["method"]),
            measures,
            " ".join(filter(None, sentences)),
            ["configuration"],
            with_seeds=True,
            title=title_of(log),
            plotted=plotted,
            concise=False,
        )

    return table


def title_of(log: pd.DataFrame) -> str:
    return f"{log['study'].iloc[0]}, preset {log['preset'].iloc[0]}"


def beside_dpsgd(*measures: Measure, note: Note = "", **fields: Any) -> Callable[[pd.DataFrame], Table]:
    """Return the table of the final accuracies, their differences from D-PSGD with these fields, and more columns."""
    gains = minus(DPSGD, versus(family=DPSGD, **fields))
    plotted = [gains[0].heading, WORST.heading, AVERAGED.heading]
    return by_label([*ENDS, *gains, *PERSONALISED, *measures], note, plotted=plotted)


#: The table of a study that declares none.
methods = beside_dpsgd(
    Measure("consensus distance", "consensus_distance", form=Column(digits=None)),
    MEGABYTES,
    SECONDS,
    note="Consensus distance: ||X - JX||²/n. MB sent: 10⁶ bytes sent by all workers together in the whole run. "
    "Modelled time: computation plus communication, under the cost model of the runs.",
)
