"""The workers' curves of any run: a complete one, an unfinished one, or one that the authors' code has logged."""

import io
import re
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pandas as pd

from aldsgd.files.encodings import content_of, reading, text_of
from aldsgd.records.listings import lists, names, read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount, plain
from baselines.discovery import METHODS
from experiments.report import comparison
from experiments.report.cells import Cell, Table, Unit, shown_text

#: The paper's names of the coefficients that records call as the authors' code does.
SYMBOLS = {"c1": "w_N", "c2": "w_tau", "p1": "lambda_N", "p2": "lambda_tau"}


@dataclass(frozen=True)
class WorkerLog:
    """The measurements of one configuration.

    Attributes:
        name: What tables and figures call it.
        rows: The columns seed, epoch, worker, train_loss and value. The value is the metric, an accuracy in percent.
        unit: The metric.
        about: The sentences with which a caption describes it.
        dataset, graphs: For the source data; empty if unknown.
        curve_end: The last epoch of the curves, if a later evaluation used other test samples.
        workers: How many workers the run had, if some of them may lack values; otherwise 0.
    """

    name: str
    rows: pd.DataFrame
    unit: Unit
    about: str
    dataset: str = ""
    graphs: str = ""
    curve_end: float = float("inf")
    workers: int = 0

    @property
    def label(self) -> str:
        """The name, with a mark if some workers have no value at the last epoch."""
        complete = self.final["worker"].nunique()
        if complete >= self.workers:
            return self.name
        name, external = self.name.removesuffix(" (external)"), " (external)" * self.name.endswith(" (external)")
        return f"{name}, only {amount(complete, 'complete worker')}{external}"

    @property
    def last_epoch(self) -> int:
        return int(self.rows["epoch"].max())

    @property
    def final(self) -> pd.DataFrame:
        return self.rows[self.rows["epoch"] == self.last_epoch]

    @property
    def quantity(self) -> str:
        return f"{self.unit.on} {self.unit.metric}" + " (%)" * (self.unit.scale == 100)

    def until(self, epoch: float) -> "WorkerLog":
        rows = self.rows[self.rows["epoch"] <= epoch]
        if rows.empty:
            raise ConfigError(f"{self.name} has no evaluation up to epoch {epoch:g}: give a larger --until")
        return replace(self, rows=rows)


def _tidy(workers: pd.DataFrame, unit: Unit, seed: int | None) -> pd.DataFrame:
    values = unit.scale * workers[f"test_{unit.metric}"]
    return (
        workers[["epoch", "worker", "train_loss"]].astype({"epoch": int, "worker": int}).assign(seed=seed, value=values)
    )


def log_of_runs(selection: comparison.Selection, metric: str | None = None) -> WorkerLog:
    """Return the log of complete runs that differ only in their seed."""
    first = selection.first
    metric = comparison.columns_of([selection], metric)[0].partition("_")[2]
    unit = Unit(metric, first.higher_is_better(metric), on=comparison.samples_of([selection]))
    rows = pd.concat([_tidy(run.workers, unit, seed) for seed, run in selection.runs.items()])
    about = f"{comparison.setting([selection])}."
    if len(first.curve) < len(first.network):
        about += f" The curves use {first.config['interim_images']:,} test samples, and the last epoch uses all."
    graphs = comparison.graph_letters(first.config)
    return WorkerLog(selection.name, rows, unit, about, first.config["dataset"], graphs, first.curve["epoch"].max())


def with_changed_options(selection: comparison.Selection) -> comparison.Selection:
    """Add to a name the method's numeric options that differ from their defaults."""
    config = selection.first.config
    method = METHODS.get(config.get("method", ""))
    changed = [
        f"{SYMBOLS.get(name, name)} {config[name]:g}"
        for name, default in (method.defaults if method else {}).items()
        if isinstance(config.get(name), int | float) and config[name] != default
    ]
    return replace(selection, name=", ".join([selection.name, *changed]))


def read_csv_log(path: Path, metric: str | None = None) -> WorkerLog:
    """Read the CSV of one run without its configuration, up to its last complete evaluation."""
    text = text_of(content_of(path), path)[0]
    unfinished = path.suffix == ".part"
    with reading(path):
        # The last line of a running job may be half written.
        rows = pd.read_csv(io.StringIO(text[: text.rfind("\n") + 1] if unfinished else text))
        metrics = [name.removeprefix("test_") for name in rows if name.startswith("test_") and name != "test_loss"]
        if not metrics or not {"epoch", "worker", "train_loss"} <= set(rows) or metric not in (None, *metrics):
            raise ConfigError(f"{path} needs the columns epoch, worker, train_loss and test_{metric or 'accuracy'}")
        summaries = rows[rows["worker"].isna()]  # each is written after the workers of its epoch
        workers = rows[rows["worker"].notna() & rows["epoch"].isin(summaries["epoch"])]
        workers = workers[workers.groupby("worker")["train_loss"].transform("count") > 0]  # not a central model
        if workers.empty:
            raise ConfigError(f"{path} holds no complete evaluation yet")
        if workers.duplicated(["epoch", "worker"]).any():
            raise ConfigError(f"{path} holds several runs: name one by its key")
        metric = metric or metrics[0]
        unit = Unit(metric, not (summaries[f"worst_{metric}"] > summaries[f"best_{metric}"]).any())
        tidy = _tidy(workers.apply(pd.to_numeric, errors="coerce"), unit, None)
    name = re.sub(r"(\.[0-9a-f]{12})?\.csv(\.part)?$", "", path.name).replace("-", " ")
    about = f"the log ends at epoch {tidy['epoch'].max()}."
    return WorkerLog(f"{name} (unfinished)" if unfinished else name, tidy, unit, about)


def unfinished_logs(folder: Path, metric: str | None = None) -> list[WorkerLog]:
    """Return the logs of a results folder's unfinished runs. One without an evaluation gives a warning."""
    logs, store = [], RunStore(folder)
    for path in sorted(store.folder.glob("*.csv.part")):
        key = re.search(r"-([0-9a-f]{12})\.", path.name)
        if key is None or store.find(key[1]) is None:
            try:
                logs.append(read_csv_log(path, metric))
            except ConfigError as error:
                warnings.warn(f"{error}, so it is left out", stacklevel=2)
    return logs


def unlisted_runs(folder: Path) -> list[Run]:
    """Return the complete runs that no experiment lists: those of ``experiments.run``, or with changed settings."""
    try:
        experiments = [f"{name}.{preset}" for name in names(folder) for preset in lists(folder, name)]
    except ConfigError:
        experiments = []
    listed = {entry["key"] for name in experiments for entry in read_experiment(folder, name)["runs"]}
    store = RunStore(folder)
    return sorted(store.found(store.stored_keys() - listed).values(), key=lambda run: run.stem)


def describe_logs(logs: Sequence[WorkerLog]) -> str:
    """Return a sentence for each log, or one for several that have the same setting."""
    by_setting: dict[str, list[str]] = {}
    for log in logs:
        partial = " Final values include only the workers that have the last epoch." * (log.label != log.name)
        by_setting.setdefault(log.about + partial, []).append(plain(shown_text(log.label)))
    return " ".join(f"{'; '.join(labels)}: {about}" for about, labels in by_setting.items())


def final_table(logs: Sequence[WorkerLog], *, title: str = "") -> Table:
    """Return each worker's result at the last epoch of each log."""
    if len({log.quantity for log in logs}) > 1:
        raise ConfigError(f"these runs measure different things: {', '.join(sorted({log.quantity for log in logs}))}")
    workers = sorted({worker for log in logs for worker in log.rows["worker"]})
    text = ("{:.1f}" if logs[0].unit.scale == 100 else "{:.4g}").format
    lines = []
    for log in logs:
        by_seed = log.final.pivot(index="seed", columns="worker", values="value")
        worst = by_seed.agg("min" if log.unit.higher_is_better else "max", axis=1, skipna=False)
        values = {"mean": by_seed.to_numpy().mean(), "worst": worst.mean(skipna=False), **by_seed.mean(skipna=False)}
        cells = {
            str(key): Cell(float(values[key]), text) if key in values else "" for key in ("mean", "worst", *workers)
        }
        lines.append({"runs": log.label, "epoch": Cell(log.last_epoch), **cells})
    subject = f"The {logs[0].quantity} of the mean worker, the worst worker and each worker."
    if any(log.rows["seed"].nunique() > 1 for log in logs):
        subject += " Values are means over the seeds."
    return Table.of(f"{subject} {describe_logs(logs)}", lines, concise=True, title=title)
