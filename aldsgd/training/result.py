"""What a run leaves: its records and its models."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from torch import Tensor, nn

from aldsgd.support.errors import ConfigError, amount, package
from aldsgd.training.resuming.final_state import FinalState
from aldsgd.training.watching import metric_of, size
from aldsgd.workers.units import in_units
from aldsgd.workers.virtual_workers import Workers, initial_model

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.figure import Figure

    import aldsgd
    from aldsgd.records.runs import Run

#: What is printed of a run.
TESTED = {"worst": "worst worker", "mean": "mean worker", "averaged": "averaged model"}


def shown(value: float, metric: str) -> str:
    """A metric as tables have it: accuracy in percent."""
    return f"{100 * value:.2f} %" if metric == "accuracy" else f"{value:.4g}"


@dataclass(repr=False)
class Result:
    """The log and the trained models of a run. Printing it shows the final metrics.

    In a job with several processes, each rank has the models of the workers that it hosts. Only rank 0 gets the rows
    from ``Trainer.run``; ``train`` gives them to every rank.

    Attributes:
        rows: The log, as one dict per row. ``results/FORMAT.md`` describes the columns.
        workers: The trained workers. ``workers.modules`` are their models.
        build: The function that built each model.
        average: The ``state_dict`` of the averaged model. It is None on ranks other than 0.
        about: A description of the data and the model (``aldsgd.workers.saved_models.describe``).
        trainer: The ``Trainer`` that has finished. It is not pickled.
        state: What ``aldsgd.extend`` continues from. It is not pickled either.
    """

    rows: list[dict]
    workers: Workers
    build: Callable[[], nn.Module]
    average: dict[str, Tensor] | None
    about: dict
    trainer: "aldsgd.Trainer | None" = None
    state: FinalState | None = None

    def __post_init__(self) -> None:
        if self.trainer is not None and self.state is None:
            self.state = self.trainer.final_state(self.rows)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"trainer": None, "state": None}

    def __repr__(self) -> str:
        if not self.rows:
            return f"{self.workers.n} workers, whose records rank 0 has"
        row, metric = self.final, metric_of(self.final)
        tested = [f"{name} {shown(row[f'{which}_{metric}'], metric)}" for which, name in TESTED.items()]
        setting = f"{self.about['data']}, {amount(self.workers.n, 'worker')}, {amount(row['epoch'], 'epoch')}"
        return f"{setting}: {metric} of the {', the '.join(tested)}; {size(row['logical_bytes'])} sent"

    @property
    def final(self) -> dict:
        """The log row that summarises all workers after the last epoch, with keys such as "worst_accuracy"."""
        return next(row for row in reversed(self.rows) if row["worker"] is None)

    @property
    def frame(self) -> "pd.DataFrame":
        """The log as a tidy DataFrame, with the columns that ``aldsgd.read_results`` gives a results folder.

        An unpickled result no longer knows its configuration, and has only the columns of the log.
        """
        from aldsgd.records.frames import tidy_frame

        if self.trainer is None and self.rows:
            return package("pandas", "a frame of runs").DataFrame(self.rows).astype({"worker": "Int64"})
        run = self.as_run()
        return tidy_frame([(run.meta["extra"]["label"], run)])

    def plot(self) -> "Figure":
        """Draw the test metric and the training loss against the epochs. A notebook displays the returned figure.

        Single workers are grey. Raises ConfigError on a rank that does not have the log.
        """
        from aldsgd.support.inline_figure import InlineFigure

        log, metric = self.frame, metric_of(self.final)
        summary, workers = log[log["worker"].isna()], log[log["worker"] < self.workers.n]
        scale, unit = (100, " (%)") if metric == "accuracy" else (1, "")
        figure = InlineFigure(figsize=(7, 2.8), layout="constrained")
        of_metric, of_loss = figure.subplots(1, 2, sharex=True)
        for _, worker in workers.groupby("worker"):
            of_metric.plot(worker["epoch"], scale * worker[f"test_{metric}"], ".-", color="0.8", linewidth=0.8)
            of_loss.plot(worker["epoch"], worker["train_loss"], ".-", color="0.8", linewidth=0.8)
        for which, name in TESTED.items():
            of_metric.plot(summary["epoch"], scale * summary[f"{which}_{metric}"], ".-", label=name)
        of_loss.plot(summary["epoch"], summary["train_loss"], ".-", color=of_metric.lines[-2].get_color())
        of_metric.set(xlabel="epoch", ylabel=f"test {metric}{unit}")
        of_loss.set(xlabel="epoch", ylabel="training loss")
        of_loss.locator_params(axis="x", integer=True, min_n_ticks=1)
        figure.legend(loc="outside lower center", ncols=len(TESTED), frameon=False)
        return figure

    def plot_leaders(self) -> "Figure":
        """Draw how many neighbours follow each worker per step, as the loss leader and as the degree leader.

        The graph shows the mean of the run, and a heat map shows its course. Raises ConfigError without leaders.
        """
        from aldsgd.plots.leaders import draw_leaders

        run = self.as_run()
        return draw_leaders([(run.meta["extra"]["label"], run)])

    def save_run(self, folder: str | Path = "my_results", *, name: str | None = None) -> Path:
        """Store the log in a results folder, where ``compare`` and the page treat it like any run. Return its CSV.

        Runs with the same name, settings and code count as seeds of one configuration. A stored run is never replaced.

        Args:
            folder: The results folder.
            name: The label in tables and figures; by default the class of the method.

        Raises:
            ConfigError: The folder has a run with the same name, settings and seed, but other numbers.
        """
        from aldsgd.records.store import RunStore
        from aldsgd.training.recording import store_run

        run, trainer = self.as_run(name), self.trainer
        assert trainer is not None
        return store_run(run, self.rows, RunStore(folder), trainer)

    def as_run(self, name: str | None = None) -> "Run":
        """Return the record that ``save_run`` stores, without writing it."""
        from aldsgd.training.recording import as_run

        if not self.rows:
            raise ConfigError("the log is on rank 0 alone; ask for it there")
        if self.trainer is None or self.trainer.history is None:
            raise ConfigError("an unpickled result no longer knows its configuration; call save_run before pickling")
        return as_run(self.rows, self.trainer, name=name, model=self.about.get("model"))

    def averaged_model(self) -> nn.Module:
        """Return the model whose parameters are the mean of the workers' parameters, in evaluation mode.

        Its BatchNorm statistics follow the ``batchnorm`` setting of the run. Its outputs are in the units of the
        targets. Raises ConfigError on ranks other than 0, which do not have this model.
        """
        if self.average is None:
            raise ConfigError("the averaged model is on rank 0 alone; ask for it there")
        model = initial_model(self.build, self.workers.seed, 0).to(self.workers.dtype)
        model.load_state_dict(self.average)
        in_units(model, self.about)
        return model.eval()

    def save(self, folder: str | Path) -> Path:
        """Write this process's models, and on rank 0 also the averaged model, for ``load_model``. Return the folder.

        Plain modules, such as ``averaged_model()`` and ``workers.modules``, do not preprocess. Use the values in the
        folder's ``model.json``:

        - Images: pixels become ``(x / 255 - mean) / std``.
        - Tables: numeric and date columns come first, then text columns, each in the order of ``columns``. A date is
          the number of days since 1970. Text is one-hot encoded over its ``values``, with one more input if the column
          has a ``rest``. All inputs are then standardised with ``mean`` and ``std``, and missing numbers become 0.
        - Regression: the prediction is ``output * scale[1] + scale[0]``. Only ``averaged_model()`` applies this itself.
        """
        from aldsgd.workers.saved_models import AVERAGED, save_models

        hosted = zip(self.workers.hosted, self.workers.modules, strict=True)
        states: dict[str | int, dict[str, Tensor]] = {worker: module.state_dict() for worker, module in hosted}
        about = self.about | {"workers": self.workers.n}
        if self.average is not None:  # rank 0, which writes model.json; the other ranks may have no log rows
            states[AVERAGED] = self.average
            about["final"] = self.final
        return save_models(folder, about, states)
