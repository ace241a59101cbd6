"""Any recorded runs side by side: at equal epochs, bytes or modelled time, with paired differences and intervals.

A selection of runs is named by a key, by fields of their configurations ("method=aldsgd,graph=ring"), by the label of
their method in tables, alone or before fields ("MATCHA,lr=0.1"), or by a folder of results, alone or before these
("my_results:method=dpsgd"); "NAME@" before it is what it is called. All runs of a selection must be one configuration
but for the seed. Nothing of a method or metric is known but what the runs say.
"""

import json
import re
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from os.path import exists, isdir, isfile
from pathlib import Path
from typing import Any

import numpy as np

from aldsgd.records.keys import key
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.cache import cache_dir
from aldsgd.support.choices import OF_BATCHNORM, UNNORMALISED
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import expand_home
from aldsgd.support.statistics import WHEN, by_seed, mean_interval, paired_by_seed
from baselines.discovery import variant_of
from experiments.report.captions import brief
from experiments.report.cells import Cell, Table, Unit
from experiments.report.headings import MODELS
from experiments.report.runs import REFERENCE
from experiments.running.configuration import DEFAULTS
from experiments.running.outdated import check_current
from experiments.study.fields import agree, own_fields
from experiments.study.listed import results_of

#: What is made equal -> the column of it, as a function of a run's rows, and its unit.
AXES = {
    "epochs": lambda rows: rows["epoch"].to_numpy(dtype=float),
    "bytes": lambda rows: rows["logical_bytes"].to_numpy(dtype=float),
    "time": lambda rows: modelled(rows).to_numpy(dtype=float),
}
#: What stands between two fields of a selection.
FIELDS = r",(?=\s*\w+=)"
UNITS = {"epochs": "epochs", "bytes": "logical bytes", "time": "modelled seconds"}


def modelled(rows: Any) -> Any:
    """Seconds by each test; in virtual time as the run has them, since a sum is rounded, and such runs end together."""
    return rows["virtual_s"] if "virtual_s" in rows else rows["modelled_compute_s"] + rows["modelled_communication_s"]


@dataclass(frozen=True)
class Selection:
    """Runs of one configuration: what they are called, and seed -> run."""

    name: str
    runs: Mapping[int, Run]

    @property
    def first(self) -> Run:
        return next(iter(self.runs.values()))


def fitting(root: Path, text: str) -> tuple[str, str, Path, list[Run]]:
    """What a text calls runs, what it asks for, the folder, and the complete runs there that fit."""
    parts = text.split("@")  # which the path of a folder may hold, too
    parts[:2] = map(expand_home, parts[:2])  # the path comes first, or after a name
    splits = [("@".join(parts[:i]), "@".join(parts[i:])) for i in range(len(parts))]
    name, query = next((split for split in splits if exists(split[1].partition(":")[0] or "@")), splits[-1])
    folder, fields = Path(root), query
    if ":" in query and isdir(query.partition(":")[0]):
        folder, fields = Path(query.partition(":")[0]), query.partition(":")[2]
    elif isdir(query):
        folder, fields = Path(query), ""
    elif isfile(query):
        home, fields = Path(query).resolve().parent.parent, Path(query).name
        folder = folder if home == cache_dir().resolve() else home  # there lie copies of single packed runs
    store = RunStore(folder)
    if named := re.fullmatch(r"(?:[^=]*-)?([0-9a-f]{12})(?:\.csv|\.json)?", fields):
        run = store.find(named[1])
        found = [run] if run else []
        if run:  # with its other seeds
            found = [other for other in store.runs() if same(other.config, run.config)]
    else:
        runs = store.runs()
        label, *others = re.split(FIELDS, fields, maxsplit=1)
        if label and not re.match(r"\s*\w+\s*=", label):
            runs, fields = [run for run in runs if variant_of(run.config) == label.strip()], "".join(others)
        wanted = parsed(fields)
        found = [run for run in runs if all(has(run.config, n, value) for n, value in wanted.items())]
    return name, query, folder, found


def select(root: Path, text: str) -> Selection:
    """The runs that a text names. Raises ConfigError where there are none, or of several configurations."""
    name, query, folder, found = fitting(root, text)
    if not found:
        raise ConfigError(
            f"no complete run in {folder} fits {query!r}; name a key, fields such as method=dpsgd, a method as tables "
            "call it, such as D-PSGD, or a folder"
        )
    if other := next((run for run in found if not same(run.config, found[0].config)), None):
        names = sorted(n for n in {*other.config, *found[0].config} if n != "seed" and
                       other.config.get(n) != found[0].config.get(n))  # fmt: skip
        shown = ", ".join(f"{n}={json.dumps(found[0].config.get(n))}" for n in names[:3])
        raise ConfigError(f"{query!r} fits runs that differ in {', '.join(names[:6])}; add fields, such as {shown}")
    return Selection(name or variant_of(found[0].config), by_config(found))


def has(config: Mapping, name: str, value: object) -> bool:
    """Whether a field has this value; one that is not recorded has its default."""
    return config.get(name) == value or name not in config and name in DEFAULTS and DEFAULTS[name] == value


def latest(root: Path) -> list[Selection]:
    """What is compared where nothing is named: every configuration on the data of the newest run, D-PSGD's first; and
    no other than of the newest one's condition, if it is not alone there. Raises ConfigError without a run."""
    runs = sorted(RunStore(root).runs(), key=lambda run: run.file.stat().st_mtime_ns)
    for alike in (at_any_rate, lambda a, b: a.get("dataset") == b.get("dataset")):
        found = gathered(run for run in runs if alike(run.config, runs[-1].config))
        if len(found) > 1:
            left = len({key({**run.config, "seed": None}) for run in runs}) - len(found)
            if left:
                told = f"{left} configurations under other conditions are left out; name what to compare (--help)"
                warnings.warn(told, stacklevel=2)
            return sorted(told_apart(found), key=otherness)
    if runs:
        return found
    if altered := instead(root, ""):
        raise ConfigError(f"{root} has no run as it was recorded: {altered}")
    raise ConfigError(
        f"{root} has no complete run: train more first, such as {call('run', '--method', 'dpsgd', results=root)}"
    )


def gathered(runs: Iterable[Run]) -> list[Selection]:
    """Runs that are one configuration but for the seed together, under the label of their method."""
    found: dict[str, list[Run]] = {}
    for run in runs:
        found.setdefault(key({**run.config, "seed": None}), []).append(run)
    return [Selection(variant_of(own[0].config), by_config(own)) for own in found.values()]


def at_any_rate(a: Mapping, b: Mapping) -> bool:
    """Whether two configurations are one condition, in which each method may have a learning rate of its own."""
    a, b = ({**one, "lr": None} | dict.fromkeys(idle(one)) for one in (a, b))
    return agree(a, b)


def otherness(selection: Selection) -> int:
    """0 for D-PSGD as it is, 1 for a form of it, 2 for another method: the least is what others are compared with."""
    variant = variant_of(selection.first.config)
    return 0 if variant == REFERENCE else 1 if variant.partition(",")[0] == REFERENCE else 2


def by_config(runs: Sequence[Run]) -> dict[int, Run]:
    """seed -> run, in the order of the seeds."""
    return dict(sorted(by_seed((run.config.get("seed", 0), run) for run in runs).items()))


def told_apart(selections: Sequence[Selection]) -> list[Selection]:
    """The same, with what their configurations differ in behind names that come twice."""
    found = []
    for one in selections:
        others = [other.first.config for other in selections if other.name == one.name and other is not one]
        own = one.first.config
        differing = [n for n in own if n != "seed" and any(own[n] != other.get(n) for other in others)]
        differing = [n for n in differing if n not in idle(own)] or differing
        name = ", ".join([one.name, *filter(None, (shown(own, n) for n in differing))])
        found.append(Selection(name, one.runs) if differing else one)
    return found


def idle(config: Mapping) -> frozenset[str]:
    """Fields that change no number of a run, since its model has no BatchNorm; of a user's own model that is not
    known."""
    return OF_BATCHNORM if config.get("model") in UNNORMALISED else frozenset()


def apart(one: Selection, selections: Sequence[Selection]) -> str:
    """What beside the method and the seed tells a selection from others, where its name does not say it already; a
    graph only from those that use one."""
    own, others = one.first.config, [other.first.config for other in selections]

    def differs(name: str, config: Mapping) -> bool:
        unused = name.startswith("graph") and None in (own[name], config.get(name))
        left_out = own_fields(own) | own_fields(config) | idle(own)
        return config.get(name) != own[name] and not unused and name not in left_out

    found = [
        shown(own, name)
        for name in own
        if name != "seed" and any(differs(name, config) for config in others) and shown(own, name) not in one.name
    ]
    return f" ({'; '.join(filter(None, found))})" if any(found) else ""


def shown(config: Mapping, name: str) -> str:
    """A field that tells a configuration from others."""
    if name.endswith("_content"):  # of files that bore the same name
        return f"{name.removesuffix('_content')} files {config[name][:6]}"
    if not name.endswith("_source"):
        return f"{name} {config[name]}"
    return f"{name.removesuffix('_source')} version {config[name][:6]}"


def same(a: Mapping, b: Mapping) -> bool:
    """Whether two configurations are one but for the seed."""
    return {**a, "seed": None} == {**b, "seed": None}


def parsed(fields: str) -> dict:
    """ "method=dpsgd,graphs=3" -> {"method": "dpsgd", "graphs": 3}. Raises ConfigError where it is no such text."""
    found: dict[str, Any] = {}
    for part in re.split(FIELDS, fields) if fields else ():
        name, equals, value = (piece.strip() for piece in part.partition("="))
        if not equals or not name:
            raise ConfigError(f"{part!r} is not of the form field=value; write, for example, method=dpsgd,graphs=3")
        try:
            found[name] = None if value == "none" else json.loads(value)
        except ValueError:
            found[name] = value
    return found


def distinct(selections: Sequence[Selection]) -> list[Selection]:
    """The same; names that come twice say what their configurations differ in, or at least have a number."""
    selections = told_apart(selections)
    names, found = [selection.name for selection in selections], []
    for i, selection in enumerate(selections):
        if names.count(selection.name) > 1:
            selection = Selection(f"{selection.name} ({names[: i + 1].count(selection.name)})", selection.runs)
        found.append(selection)
    return found


def setting(selections: Sequence[Selection]) -> str:
    """On what they were made, in words."""
    return brief(results_of((one.name, seed, run) for seed, run in one.runs.items()) for one in selections)


def graph_letters(config: Mapping) -> str:
    """Return the graphs that a recorded run rotates through, such as "A, B"."""
    count = config.get("graphs") or 1
    return "none" if not config.get("graph") else ", ".join("ABC"[:count]) if count <= 3 else f"{count} graphs"


def samples_of(selections: Sequence[Selection]) -> str:
    """ "validation" where all runs were tested on training samples that they left out, else "test"."""
    runs = [run for selection in selections for run in selection.runs.values()]
    return "validation" if all(run.config.get("validation") for run in runs) else "test"


def columns_of(selections: Sequence[Selection], metric: str | None) -> list[str]:
    """The columns to show, "worst_accuracy" and so on. Raises ConfigError for a metric that not every run has."""
    known = [set(selection.first.metrics) for selection in selections]
    metric = metric or selections[0].first.metrics[0]
    if not all(metric in metrics for metrics in known):
        raise ConfigError(
            f"not every run has the metric {metric!r}; all have: {', '.join(sorted(set.intersection(*known)))}"
        )
    return [f"{which}_{metric}" for which in ("worst", "mean", "averaged")]


def common_end(selections: Sequence[Selection], axis: str) -> float:
    """The largest number of epochs, bytes or seconds that every run reached: at its end if all end there, else by the
    last test of its curve."""
    runs = [run for selection in selections for run in selection.runs.values()]
    ends = {float(AXES[axis](run.network)[-1]) for run in runs}
    return ends.pop() if len(ends) == 1 else min(float(AXES[axis](run.curve)[-1]) for run in runs)


def common_start(selections: Sequence[Selection], axis: str) -> float:
    """The first place on an axis at which every run was tested."""
    return max(float(AXES[axis](run.network)[0]) for selection in selections for run in selection.runs.values())


def value_at(run: Run, column: str, axis: str, x: float) -> float:
    """A column at x: at the end of the run, or on the line between two tests of its curve; NaN before the first."""
    whole = x == AXES[axis](run.network)[-1]
    rows = run.network if whole else run.curve
    return float(np.interp(x, AXES[axis](rows), rows[column], left=np.nan))


def values_at(selection: Selection, column: str, axis: str, x: float) -> dict[int, float]:
    """seed -> a column at x."""
    return {seed: value_at(run, column, axis, x) for seed, run in selection.runs.items()}


def compared(
    selections: Sequence[Selection], axis: str = "epochs", metric: str | None = None, until: float | None = None
) -> Table:
    """One row a selection; differences are to the first, paired by seed. until: of the axis, where not at the end that
    all reach. Raises ConfigError where not all come so far."""
    selections = distinct(selections)
    check_same_data(
        (run for one in selections for run in one.runs.values()),
        "use one copy of the data, and --file-order to match runs of earlier versions",
    )
    check_current(run for one in selections for run in one.runs.values())
    if axis == "time" and (real := [one.name for one in selections if one.first.config.get("real")]):
        raise ConfigError(f"{real[0]} ran in real time, so it has no modelled time: choose another --at")
    columns, x = columns_of(selections, metric), common_end(selections, axis)
    told = "the furthest point that every run has reached"
    if x < (first := common_start(selections, axis)):
        others = [name for name in AXES if common_start(selections, name) <= common_end(selections, name)]
        way = f"take --at {' or '.join(others)}" if others else "train them for as long"
        raise ConfigError(f"at {x:g} {UNITS[axis]} not every run had been evaluated yet, only at {first:g}: {way}")
    if until is not None:
        if not first <= until <= x:
            where = f"from {first:g} to {x:g} {UNITS[axis]}, where every run was tested"
            raise ConfigError(f"--until {until:g} must be {where}")
        x, told = until, "as asked"
    named, rows = columns[0].partition("_")[2], []
    higher = all(run.higher_is_better(named) for each in selections for run in each.runs.values())
    unit = Unit(named, higher, max(len(selection.runs) for selection in selections))
    for selection in selections:
        if not selection.runs.keys() & selections[0].runs.keys():
            told_seeds = f"{selection.name} has no seed in common with {selections[0].name}"
            warnings.warn(f"{told_seeds}, so no difference is shown: train both with the same --seeds", stacklevel=2)
        row: dict[str, Cell | str] = {
            "runs": selection.name + apart(selection, selections),
            "seeds": Cell(len(selection.runs)),
        }
        for column in columns:
            own = values_at(selection, column, axis, x)
            row[column.partition("_")[0]] = unit.show(mean_interval(list(own.values())))
        for column in columns if selection is not selections[0] else ():
            theirs = values_at(selections[0], column, axis, x)
            difference = paired_by_seed(values_at(selection, column, axis, x), theirs)
            row[f"{column.partition('_')[0]}, less {selections[0].name}'s"] = unit.gain(difference)
        rows.append(row)
    titles = list(dict.fromkeys(title for row in rows for title in row))
    rows = [{title: row.get(title, "") for title in titles} for row in rows]
    points = "in percent, differences in percentage points" if unit.scale == 100 else "in its own unit"
    caption = (
        f"{samples_of(selections).capitalize()} {named} {points}, at {x:g} {UNITS[axis]}, {told} "
        "(interpolated between evaluations where necessary); "
        f"mean ± half-width of the 95 % Student-t interval over seeds. {setting(selections)}. "
        f"Differences are paired by seed; {WHEN}."
    )
    first_name = selections[0].name
    headings = {f"{model}, less {first_name}'s": f"{heading}, minus {first_name}" for model, heading in MODELS.items()}
    return Table.of(caption, rows, shown=headings)
