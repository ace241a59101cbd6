"""The workers' curves of any run: a complete one, an unfinished one, or one that another program has logged."""

import re
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from aldsgd.files.encodings import read_text
from aldsgd.files.rows import Rows, split_rows
from aldsgd.records.listings import all_lists, read_experiment
from aldsgd.records.runs import Run, visible_files
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, plain
from aldsgd.tables.cells import WORKER_COLUMNS, Cell, Table
from aldsgd.tables.curves import NAMES, Quantity, Summary
from aldsgd.tables.headings import shown_label
from aldsgd.tables.means import Line
from aldsgd.tables.setting import describe_setting
from aldsgd.tables.words import graph_letters, without_folder
from baselines.discovery import METHODS
from experiments.report.selections import Selection, log_of

#: The paper's names of the coefficients that records call as the authors' code does.
SYMBOLS = {"c1": "w_N", "c2": "w_tau", "p1": "lambda_N", "p2": "lambda_tau"}
MOST_BYTES = 2**28
#: A caption describes at most this many settings, and names at most this many logs for each.
MOST_DESCRIBED = 4


@dataclass(frozen=True)
class WorkerLog:
    """The measurements of one configuration.

    Attributes:
        name: What tables and figures call it.
        rows: The columns seed, epoch, worker, train_loss and value. An accuracy is in percent.
        metric: What the value is. It is NaN once a run has diverged, like the loss.
        about: The sentences with which a caption describes it.
        mark: What follows the name in parentheses, such as "external".
        dataset, graphs: For the source data; empty if unknown.
        curve_end: The last epoch of the curves, if a later evaluation used other test samples.
        folders: The folders above the name, which distinguish it from another log with the same name.
    """

    name: str
    rows: pd.DataFrame
    metric: Quantity
    about: str
    mark: str = ""
    dataset: str = ""
    graphs: str = ""
    curve_end: float = float("inf")
    folders: tuple[str, ...] = ()

    @property
    def label(self) -> str:
        return f"{self.name} ({self.mark})" if self.mark else self.name

    @property
    def quantity(self) -> str:
        return self.metric.label

    @property
    def last_epoch(self) -> int:
        """The last epoch that every worker has logged."""
        return int(self.rows.groupby("worker")["epoch"].max().min())

    @property
    def final(self) -> pd.DataFrame:
        return self.rows[self.rows["epoch"] == self.last_epoch]

    def until(self, epoch: float) -> "WorkerLog":
        rows = self.rows[self.rows["epoch"] <= epoch]
        if rows.empty:
            raise ConfigError(f"{self.name} has no evaluation up to epoch {epoch:g}: give a larger --until")
        return replace(self, rows=rows)


def quantity_of(column: str, higher_is_better: bool, samples: str = "test") -> Quantity:
    """Return the quantity in a column of the workers' rows."""
    return Quantity(NAMES.get(column) or re.sub("^test_", f"{samples} ", column), higher_is_better)


def _worker_column(metric: str | None, metrics: Sequence[str], place: object) -> str:
    """Return the column of the workers' rows that ``--metric`` names."""
    columns = [*(f"test_{name}" for name in metrics), "test_loss", "train_loss"]
    column = next((name for name in columns if metric in (None, name, name.removeprefix("test_"))), None)
    if column is None:
        raise ConfigError(f"the workers of {place} have no metric {metric!r}; they have: {', '.join(columns)}")
    return column


def _tidy(workers: pd.DataFrame, column: str, quantity: Quantity) -> pd.DataFrame:
    rows = workers[["seed", "epoch", "worker", "train_loss"]].astype({"epoch": int, "worker": int})
    return rows.assign(value=quantity.scale * workers[column])


def log_of_runs(row: Selection, metric: str | None = None) -> WorkerLog:
    """Return the log of complete runs that differ only in their seed."""
    log, first = log_of([row]), row.first
    column = _worker_column(metric, first.metrics, row.label)
    samples = "validation" if first.config.get("validation") else "test"
    quantity = quantity_of(column, Quantity.of(log["run"][:1], column).higher_is_better, samples)
    about, curve_end = describe_setting(log), float("inf")
    if not first.on_curve.all() and column != "train_loss":
        about += f" The curves use {first.config['interim_images']:,} test samples, and the last epoch uses all."
        curve_end = first.curve["epoch"].max()
    log = log.assign(**{name: log[name].mask(log["diverged"]) for name in (column, "train_loss")})
    return WorkerLog(
        shown_label(row.label),
        _tidy(log, column, quantity),
        quantity,
        about,
        mark="diverged" * bool(log["diverged"].any()),
        dataset=without_folder(first.config["dataset"]),
        graphs=graph_letters(first.config),
        curve_end=curve_end,
    )


def with_changed_options(row: Selection) -> Selection:
    """Add to a label the method's numeric options that differ from their defaults."""
    config = row.record
    method = METHODS.get(config.get("method", ""))
    changed = [
        f"{SYMBOLS.get(name, name)} {config[name]:g}"
        for name, default in (method.defaults if method else {}).items()
        if isinstance(config.get(name), int | float) and config[name] != default
    ]
    return row._replace(label=", ".join([row.label, *changed]))


def read_csv_log(path: Path, metric: str | None = None) -> WorkerLog:
    """Read the CSV of one run without its configuration, up to its last complete evaluation."""
    text, is_unfinished = read_text(path, MOST_BYTES), path.suffix == ".part"
    # The last line of a running job may be half written.
    table = split_rows(text[: text.rfind("\n") + 1] if is_unfinished else text, plain(str(path)))
    metrics = [name.removeprefix("test_") for name in table.header if name.startswith("test_") and name != "test_loss"]
    if not metrics or not {"epoch", "worker", "train_loss"} <= set(table.header):
        raise ConfigError(f"{path} needs the columns epoch, worker, train_loss and test_accuracy, or another metric")
    column = _worker_column(metric and metric.lower(), metrics, path)
    workers = _worker_rows(table, column, is_unfinished=is_unfinished)

    tested = column.removeprefix("test_")
    is_higher_better = tested in metrics
    if is_higher_better and {f"worst_{tested}", f"best_{tested}"} <= set(table.header):
        is_higher_better = not (table.column(f"worst_{tested}") > table.column(f"best_{tested}")).any()
    quantity = quantity_of(column, is_higher_better)
    if quantity.scale == 100 and (workers[column] > 1).any():
        raise ConfigError(f"{path} has a {column} above 1: write accuracies from 0 to 1, or with a percent sign")
    return WorkerLog(
        re.sub(r"(\.[0-9a-f]{12})?\.csv(\.part)?$", "", path.name).replace("-", " "),
        _tidy(workers.assign(seed=None), column, quantity),
        quantity,
        "Read from a log without its configuration.",
        mark="unfinished" * is_unfinished,
        folders=path.resolve().parent.parts[1:],
    )


def _worker_rows(table: Rows, column: str, *, is_unfinished: bool) -> pd.DataFrame:
    """Return the rows of the workers at the complete evaluations. Raises ConfigError if a value is missing."""
    names = dict.fromkeys(("epoch", "worker", "train_loss", column))
    rows = pd.DataFrame({name: table.column(name) for name in names}).assign(line=table.lines[1:])
    is_blank = {
        name: np.array([not cells[table.header.index(name)] for cells in table.cells[1:]], bool) for name in names
    }
    rows = rows.assign(trains=~is_blank["train_loss"], is_blank=is_blank["epoch"] | is_blank[column])
    workers = rows[rows["worker"].notna()]
    if is_unfinished:  # the summary row of an epoch is written after those of its workers
        workers = workers[workers["epoch"].isin(rows.loc[rows["worker"].isna(), "epoch"])]
    workers = workers[workers.groupby("worker")["trains"].transform("any")]  # a central model does not train
    if workers.empty:
        raise ConfigError(f"{table.place} holds no complete evaluation yet")
    if workers["is_blank"].any():
        line = workers.loc[workers["is_blank"], "line"].iloc[0]
        raise ConfigError(f"line {line} of {table.place} lacks its epoch or its {column}")
    if workers.duplicated(["epoch", "worker"]).any():
        raise ConfigError(f"{table.place} holds several runs: name one by its key")
    return workers


def unfinished_logs(folder: Path, metric: str | None = None) -> list[WorkerLog]:
    """Return the logs of a results folder's unfinished runs. One without an evaluation gives a warning."""
    logs, store = [], RunStore(folder)
    for path in visible_files(store.folder, "*.csv.part"):
        key = re.search(r"-([0-9a-f]{12})\.", path.name)
        if key is None or store.find(key[1]) is None:
            try:
                logs.append(read_csv_log(path, metric))
            except ConfigError as error:
                warnings.warn(f"{error}, so it is left out", stacklevel=2)
    return logs


def unlisted_runs(folder: Path) -> list[Run]:
    """Return the complete runs that no experiment lists: those of ``experiments.run``, or with changed settings."""
    listings = (read_experiment(folder, f"{name}.{preset}") for name, preset in all_lists(folder))
    listed, store = {entry["key"] for listing in listings for entry in listing["runs"]}, RunStore(folder)
    return sorted(store.found(store.stored_keys() - listed).values(), key=lambda run: run.stem)


def describe_logs(logs: Sequence[WorkerLog]) -> str:
    """Return a few sentences on the settings of the logs. LaTeX cannot set a caption of any length."""
    by_setting: dict[str, list[str]] = {}
    for log in logs:
        by_setting.setdefault(log.about, []).append(plain(log.label))
    if len(by_setting) == 1:
        return logs[0].about
    sentences = []
    for about, labels in list(by_setting.items())[:MOST_DESCRIBED]:
        more = f" and {len(labels) - MOST_DESCRIBED} more" * (len(labels) > MOST_DESCRIBED)
        sentences.append(f"{'; '.join(label[:80] for label in labels[:MOST_DESCRIBED])}{more}: {about}")
    return " ".join(sentences) + " The other runs have other settings." * (len(by_setting) > MOST_DESCRIBED)


def final_table(logs: Sequence[WorkerLog], summary: Summary | None = None, *, title: str = "") -> Table:
    """Return the result of each worker of each log: at the last epoch, or as ``summary`` says."""
    if len({log.quantity for log in logs}) > 1:
        raise ConfigError(f"these runs measure different things: {', '.join(sorted({log.quantity for log in logs}))}")
    summary = summary or Summary()
    workers = map(str, sorted({worker for log in logs for worker in log.rows["worker"].unique()}))
    headings = {"mean": f"mean{summary.mark}", "worst": f"worst{summary.mark}"} | {name: name for name in workers}
    form = "{:.4g}" if summary.target is not None or logs[0].metric.scale != 100 else "{:.1f}"
    lines: list[Line] = []
    for log in logs:
        missing = "diverged" if summary.target is None or log.final["value"].isna().any() else "not reached"
        values = _summarise(log, summary)
        cells = {name: Cell(None if np.isnan(value) else value, form.format, missing) for name, value in values.items()}
        lines.append({"runs": log.label, "epoch": Cell(log.last_epoch)})
        lines[-1] |= {heading: cells.get(name, "") for name, heading in headings.items()}
    subject = f"{logs[0].quantity} of the mean and the worst worker"
    if summary.target is not None:
        subject = f"first epoch at which the {subject} reaches {summary.target:g}"
    averaged = "Values are means over the seeds." * any(log.rows["seed"].nunique() > 1 for log in logs)
    caption = " ".join(
        filter(None, [f"The {subject}.", WORKER_COLUMNS, summary.description, averaged, describe_logs(logs)])
    )
    return Table.of(caption, lines, concise=True, title=title)


def _summarise(log: WorkerLog, summary: Summary) -> dict[str, float]:
    """Return the summary of the curves of the mean worker, the worst worker and each worker, averaged over seeds."""
    end = log.last_epoch if summary.is_endpoint else min(log.last_epoch, log.curve_end)
    by_seed = []
    for _, rows in log.rows[log.rows["epoch"] <= end].groupby("seed", dropna=False):
        table = rows.pivot(index="epoch", columns="worker", values="value")
        values = table.to_numpy(dtype=float)
        worst = values.min(axis=1) if log.metric.higher_is_better else values.max(axis=1)
        curves = {"mean": values.mean(axis=1), "worst": worst, **dict(zip(map(str, table), values.T, strict=True))}
        if summary.target is None:
            by_seed.append({name: summary.of(curve, log.metric) for name, curve in curves.items()})
        else:
            reached = {name: summary.first_reached(curve, log.metric) for name, curve in curves.items()}
            by_seed.append({name: np.nan if at is None else table.index[at] for name, at in reached.items()})
    return {name: float(np.mean([values[name] for values in by_seed])) for name in by_seed[0]}
