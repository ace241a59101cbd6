"""``compare``, and the result that it shares with ``experiments.run --methods``."""

import io
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import aldsgd.baselines.discovery as discovery
from aldsgd.graphs import Topology, as_graphs
from aldsgd.method.catalogue import Method
from aldsgd.method.ranges import Range
from aldsgd.plots.widths import PAGE_WIDTH, WIDTH_RANGE
from aldsgd.records.labels import numbered
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.as_python import python, scalar
from aldsgd.support.errors import ConfigError, brief, whole
from aldsgd.support.outputs import write_beside, write_output
from aldsgd.support.paths import user_path
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import to_latex, width_beside
from aldsgd.tables.layouts import to_csv, to_markdown
from aldsgd.training.options import TrainingOptions
from aldsgd.tuning.planning import (
    FINAL_SEEDS,
    TUNABLE,
    TUNING_SEEDS,
    combine_problems,
    option_names,
    parse_method,
    plan_search,
    value_name,
)
from aldsgd.tuning.search import Scores
from aldsgd.tuning.tables import main_table, search_table, trials_table

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.figure import Figure
    from torch import nn

    from aldsgd.data.datasets import Data
    from aldsgd.data.tasks import Loss


@dataclass(frozen=True, repr=False)
class Comparison:
    """The result of ``compare``. Printing it shows its table, and so does a notebook. It holds no models.

    Attributes:
        scores: The outcome of the search.
        runs: The logs of the final runs, as label -> seed -> run. With several problems, a label is "METHOD (PROBLEM)".
    """

    scores: Scores
    runs: Mapping[str, Mapping[int, Run]]

    @property
    def chosen(self) -> dict[str, dict[str, Any]]:
        """For each label, the best values of its searched options. A method whose trials all diverged is absent."""
        return {label: dict(point) for label, point in self.scores.chosen.items()}

    @property
    def frame(self) -> "pd.DataFrame":
        """All results as numbers, indexed by method, or by problem and method if there are several problems.

        A column such as "gain, worst" has a mean, low, high and n.
        """
        frame = _as_frame(main_table(self.scores, self.runs, as_numbers=True))
        return frame.set_index([name for name in ("problem", "method") if name in frame])

    @property
    def trials(self) -> "pd.DataFrame":
        """A row for each trial, with its options and its score on the validation samples."""
        return _as_frame(trials_table(self.scores, as_numbers=True))

    def plot(self, width: float = PAGE_WIDTH) -> "Figure":
        """Draw the training curves, and the final gains over the first method and AL-DSGD. ``width`` is in inches."""
        from aldsgd.plots import sheets, style
        from aldsgd.tuning.figure import plot_tuned

        with sheets.sheet(_checked_width(width)):
            style.lay_out(figure := plot_tuned(self.scores.search, self.runs))
        return figure

    def plot_leaders(self, *names: str, seed: int | None = None, width: float = PAGE_WIDTH) -> "Figure":
        """Draw who leads in the final runs of AL-DSGD and its variants. ``names`` select a method or a problem.

        Where each seed has its own split, the figure shows one ``seed``, by default the first.
        """
        from aldsgd.tuning.figure import plot_who_leads

        return plot_who_leads(self.scores.search, self.runs, names, _checked_width(width), seed)

    def to_latex(self, width: float = PAGE_WIDTH, *, label: str = "tuned", with_bytes: bool = False) -> str:
        r"""Return the table for the package booktabs, with ``\label{tab:LABEL}``. A width of 3.15 fits one column.

        ``with_bytes`` adds the bytes sent beside each result.
        """
        table = main_table(self.scores, self.runs, with_bytes=with_bytes)
        return to_latex(table, label, width_beside(_checked_width(width)))

    def save(self, name: str | Path, width: float = PAGE_WIDTH, *, with_bytes: bool = False) -> list[Path]:
        """Write the files that the command writes, and return their paths.

        NAME.tex is the table, NAME.search.tex has the ranges and the chosen values, and NAME.csv all numbers.
        NAME.pdf and NAME.leaders.pdf are the figures, each with a PNG file and a caption. The latter shows only the
        last method if not all fit. ``with_bytes`` is as in ``to_latex``.
        """
        from aldsgd.plots import sheets, style

        stem = user_path(name)
        stem = stem.with_suffix("") if stem.suffix in (".tex", ".csv", ".pdf", ".png") else stem
        drawn = {stem: self.plot(width)}
        for names in ([], [self.scores.search.methods[-1].label]):
            with suppress(ConfigError):  # no method has leaders, or too many have
                drawn[Path(f"{stem}.leaders")] = self.plot_leaders(*names, width=width)
                break
        with sheets.sheet(width):
            files = [file for name, each in drawn.items() for file in write_beside(name, style.save(each, name), {})]
        texts = {
            ".tex": self.to_latex(width, label=stem.name, with_bytes=with_bytes),
            ".search.tex": to_latex(search_table(self.scores, self.runs), f"{stem.name}.search", width_beside(width)),
            ".csv": to_csv(main_table(self.scores, self.runs, as_numbers=True)),
            ".trials.csv": to_csv(trials_table(self.scores, as_numbers=True)),
        }
        return files + [write_output(Path(f"{stem}{suffix}"), f"{text}\n".encode()) for suffix, text in texts.items()]

    def __repr__(self) -> str:
        return "\n\n".join(to_markdown(table(self.scores, self.runs)) for table in (main_table, search_table))

    def _repr_html_(self) -> str:
        from markdown_it import MarkdownIt

        return str(MarkdownIt("commonmark", {"html": False}).enable("table").render(repr(self)))


def _as_frame(table: Table) -> "pd.DataFrame":
    import pandas as pd

    return pd.read_csv(io.StringIO(to_csv(table)), comment="#", dtype={"problem": str, "method": str})


def _checked_width(width: float) -> float:
    if not (isinstance(scalar(width), int | float) and width in Range(*WIDTH_RANGE)):
        raise ConfigError(f"the width must be a number of inches from {Range(*WIDTH_RANGE)}, not {brief(width)}")
    return float(width)


def _read_method(method: object) -> tuple[Method, dict[str, Any]]:
    """Return the entry of one of the ``methods`` of ``compare``, and its own options."""
    match method:
        case (inner, Mapping() as options):
            entry, implied = _read_method(inner)
            return entry, implied | dict(options)
        case str():
            return parse_method(method)
        case Method():
            return method, {}
        case type():
            return discovery.entry_of_class(method), {}
    raise ConfigError(
        f"compare builds each method anew for each trial, and cannot use {brief(method)}; give its class, or a pair "
        'such as (ALDSGD, {"core": "matcha", "p1": 0.1})'
    )


def _is_sequence(value: object) -> bool:
    return isinstance(value, list | tuple | range) or getattr(value, "ndim", None) == 1


def _read_values(entry: Method, options: Mapping[str, Any]) -> dict[str, Any]:
    """Turn each sequence into a list of values to try. A tuple is one value if the option's default is a tuple."""

    def read(name: str, value: Any) -> Any:
        is_one_tuple = isinstance(value, tuple) and isinstance(entry.defaults.get(name), tuple)
        return [*python(value)] if _is_sequence(value) and not is_one_tuple else scalar(value)

    return {name: read(name, value) for name, value in options.items()}


def _distribute(methods: Iterable[object], shared: Mapping[str, Any]) -> list[tuple[Method, dict[str, Any]]]:
    """Return each method with its own options, and with those of the shared ones that it has."""
    found, unused = [], set(shared)
    for entry, own in map(_read_method, methods):
        names = option_names(entry, {**shared, **own}) - ({"label"} - entry.defaults.keys())
        found.append((entry, _read_values(entry, {name: shared[name] for name in shared if name in names} | own)))
        unused -= names
    if unused:
        raise ConfigError(f"{min(unused)} is neither a field of Settings nor an option of any of these methods")
    return found


def _is_value(name: str, value: Any) -> bool:
    """Return whether something has the form of one value of a setting, and not of a part of one, such as a shard."""
    if name == "split":
        return not _is_sequence(value) or all(hasattr(part, "__len__") and getattr(part, "ndim", 1) for part in value)
    return not isinstance(getattr(TrainingOptions, name, None), tuple) or _is_sequence(value) or hasattr(value, "ndim")


def _read_problems(settings: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the problems of the settings that have several values: a dictionary of them, or a list."""
    axes: dict[str, Mapping[str, Any]] = {}
    for name, value in settings.items():
        if isinstance(value, Mapping) and all(_is_value(name, each) for each in value.values()):
            axes[name] = dict(zip(numbered([*map(str, value)]), value.values(), strict=True))
        elif _is_sequence(value) and name != "graph" and not isinstance(getattr(TrainingOptions, name, None), tuple):
            if name != "split" or all(isinstance(each, str) for each in value):  # otherwise it is a partition
                values = [each for i, each in enumerate(python(value)) if each not in python(value)[:i]]
                axes[name] = dict(zip(numbered([value_name(name, each) for each in values]), values, strict=True))
    return combine_problems(axes)


def compare(
    methods: Sequence[Any],
    build: "Callable[[], nn.Module] | str",
    data: "Data",
    *,
    graph: Topology | Sequence[Topology] | Mapping[str, Topology | Sequence[Topology]],
    trials: int | None = None,
    validation: int | None = None,
    tuning_seeds: Sequence[int] = TUNING_SEEDS,
    seeds: Sequence[int] = FINAL_SEEDS,
    rank_by: str = "mean",
    folder: str | Path | None = None,
    jobs: int | None = None,
    allow_disconnected: bool = False,
    loss: "Loss | None" = None,
    progress: bool = False,
    **settings: Any,
) -> Comparison:
    """Tune each method with the same number of trials, retrain its best one, and return a ``Comparison``.

    This gives the numbers of ``experiments.run --methods``.

    A setting with several values, such as ``dirichlet_alpha=[0.1, 1]``, makes several problems. Each combination is
    tuned by itself, and is a column of the table. Graphs and partitions need names: ``graph={"ring": ring(8), ...}``.

    Args:
        methods: Classes, or names such as "dpsgd". The first is the baseline. A pair gives a method its own options, as
            in ``(ALDSGD, {"core": "matcha", "p1": [0, 0.1]})``. One value is fixed; a list or a ``Range`` is searched.
            It may also give the method a "label" and an "optimizer".
        build, data, loss: As in ``train``.
        graph: The communication graph, or several that rotate. It determines the number of workers.
        trials: The number of trials of each method, over the learning rate and every option that has a ``Range``. The
            default is 16 if you give any range, or a list for another option than ``lr``. Otherwise only six learning
            rates are tried. A grid that exceeds the number is sampled, like ranges: the first trial has the defaults,
            and the others form a Latin hypercube. AL-DSGD's coefficients range from 0 to twice their defaults, unless
            a variant presets them, and MATCHA's budget from 0.1 to 1.
        validation: The number of training samples on which trials are evaluated. The default is a tenth.
        tuning_seeds: The seeds of each trial.
        seeds: The seeds of the final runs, which train on all samples and are evaluated on the test set.
        rank_by: Whose final metric ranks the trials: the "mean" or "worst" worker's, or the "averaged" model's. A trial
            that diverges with any seed loses.
        folder: A results folder that stores each finished run. A later call trains only the runs that it lacks, and
            those for which anything that they can reach has changed: code, constants, files, data or settings. It
            does not reuse the command's runs, nor the reverse.
        jobs: Train so many runs at once, each on one thread, so that the results do not depend on this number. By
            default, one run at a time may use several threads, which can round differently.
        allow_disconnected: Accept graphs on which the workers cannot reach consensus.
        progress: Whether to show how many runs have finished.
        **settings: Fields of ``Settings``, and options for all methods that have them. ``lr``, ``weight_decay``,
            ``momentum``, ``nesterov``, ``batch`` and ``warmup`` can be searched or set per method, like options.

    Raises:
        ConfigError: An argument is unknown or invalid.
    """
    from aldsgd.data.datasets import Data  # only here, since the command may need no torch
    from aldsgd.network.cluster import launched
    from aldsgd.training.settings import Settings
    from aldsgd.tuning.training import Setup, train_comparison

    if not isinstance(methods, list | tuple):
        raise ConfigError(f"methods must be a list, such as [DPSGD, ALDSGD], not {brief(methods)}")
    if not isinstance(data, Data):
        raise ConfigError(f"data is a {type(data).__name__}; make it by load, Data.from_arrays or Data.from_dataset")
    if "seed" in settings:
        raise ConfigError("compare repeats its runs; give seeds=[...] in place of seed")
    if jobs is not None and (whole(jobs, "jobs") < 1 or jobs > 1 and launched()[1] > 1):
        raise ConfigError(f"jobs = {jobs} must be 1 or more, and 1 under a launcher such as torchrun")
    of_problem = {field.name for field in fields(Settings)} - {*TUNABLE}
    common = {name: value for name, value in settings.items() if name in of_problem}
    if isinstance(common.get("optimizer"), Mapping | list):
        raise ConfigError('name a method once for each optimizer, as in (DPSGD, {"optimizer": "adam"})')
    varied = _read_problems({"graph": graph, **common})
    by_problem = {name: dict[str, Any](common, graph=graph) | values for name, values in varied.items()}
    graphs = {name: as_graphs(values.pop("graph"), allow_disconnected=True) for name, values in by_problem.items()}
    named = _distribute(methods, {name: value for name, value in settings.items() if name not in common})
    if len({entry.asynchronous for entry, _ in named}) > 1 and common.get("clock") is None:
        raise ConfigError("an asynchronous method can be compared with the others only in virtual time; give a clock")
    search = plan_search(
        named,
        Settings(**next(iter(by_problem.values()))),
        samples=len(data.train_inputs),
        trials=trials,
        validation=validation,
        tuning_seeds=tuning_seeds,
        seeds=seeds,
        rank_by=rank_by,
        problems=varied,
    )
    entries = {contender.label: entry for contender, (entry, _) in zip(search.methods, named, strict=True)}
    setup = partial(Setup, build=build, loss=loss, allow_disconnected=allow_disconnected)
    of_problems = {
        name: dict[str, Any](data=data.for_split(values.get("split")), graphs=graphs[name], settings=values)
        for name, values in by_problem.items()
    }
    setups = {each.key: setup(entry=entries[each.label], **of_problems[each.problem]) for each in search.contenders}
    store = None if folder is None else RunStore(folder)
    return Comparison(*train_comparison(search, setups, store, jobs=jobs, progress=progress))
