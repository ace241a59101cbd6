"""An experiment's complete runs, found by the fields of their configurations; labels are only shown."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import cached_property, wraps
from operator import attrgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import numpy as np

from aldsgd.records.listings import MissingRuns, load_experiment, read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, by_seed, mean_interval, paired_by_seed
from baselines.discovery import VARIANTS, method_fields, variant_of
from experiments.running.configuration import NAMES, OPTIONS

if TYPE_CHECKING:
    import pandas as pd

T = TypeVar("T")
#: What each run had reached at its last epoch, of the first metric of its task: fractions, ||X - JX||^2/n, logical
#: bytes / 10^6, modelled computation plus communication; area is the mean over the tested epochs of the mean worker,
#: curve_end what its curve ends at, both on the samples of the curve;
#: under a further policy of BatchNorm, or on each worker's own labels, NaN where the run was not tested so.
VALUES = {
    **{which: lambda run, which=which: run.final[f"{which}_{run.metrics[0]}"]
       for which in ("worst", "mean", "best", "averaged")},
    "consensus": lambda run: run.final["consensus_distance"],
    "megabytes": lambda run: run.final["logical_bytes"] / 1e6,
    "seconds": lambda run: run.final["modelled_compute_s"] + run.final["modelled_communication_s"],
    "loss": lambda run: run.final["train_loss"],
    "curve_end": lambda run: float(run.curve[f"mean_{run.metrics[0]}"].iloc[-1]) if len(run.curve) else np.nan,
    "area": lambda run: float(run.curve[f"mean_{run.metrics[0]}"].mean(skipna=False)),
    **{f"{policy}_{which}": lambda run, column=f"{policy}_{which}": run.final.get(f"{column}_{run.metrics[0]}", np.nan)
       for policy in ("own", "fresh") for which in ("worst", "mean", "best", "averaged")},
    **{f"personalised_{which}": lambda run, which=which: run.final.get(f"{which}_personalised_accuracy", np.nan)
       for which in ("worst", "mean", "best", "averaged")},
}  # fmt: skip


class Entry(NamedTuple):
    """One complete run: its label and seed in the listing, the variant of the method, and the number of the condition.

    ``family`` is the variant that the method would be on one graph. Runs of one condition agree in every field that is
    not the method's own; a method without a graph joins the first condition that agrees in the rest. ``named``: the
    name that the listing gives the condition, if it does.
    """

    label: str
    seed: int
    run: Run
    variant: str
    family: str
    condition: int
    named: str | None = None

    @classmethod
    def of(cls, label: str, seed: int, run: Run, condition: int, named: str | None = None) -> "Entry":
        """With the variant and the family that its configuration says."""
        return cls(label, seed, run, variant_of(run.config), variant_of(run.config | {"graphs": 1}), condition, named)


#: What runs can be selected by, apart from the options of a custom method.
FIELDS = frozenset({*Entry._fields, *NAMES, *OPTIONS, "method_source", "model_source", "data_source"})


def remembered(method: Callable[..., T]) -> Callable[..., T]:
    """A method of ``Runs`` that works out each answer once: a table asks for the same of a reference in every row."""

    @wraps(method)
    def once(runs: "Runs", *given: Any, **named: Any) -> T:
        key = method.__name__, repr(given), repr(named)  # of lists, too
        if key not in runs.answers:
            runs.answers[key] = method(runs, *given, **named)
        return runs.answers[key]

    return once


class Runs(Sequence):
    """Some complete runs of an experiment, in its order."""

    def __init__(self, entries: Iterable[Entry]):
        self.entries = tuple(entries)
        self.answers: dict[tuple, Any] = {}

    def __len__(self) -> int:
        return len(self.entries)

    def __getitem__(self, place: Any) -> Any:
        return self.entries[place]

    def __iter__(self) -> Iterator[Entry]:
        return iter(self.entries)

    @property
    def configs(self) -> Iterator[dict]:
        return (entry.run.config for entry in self)

    @cached_property
    def by_label(self) -> dict[str, "Runs"]:
        """Label -> its runs, one for each seed."""
        grouped: dict[str, list[Entry]] = {}
        for entry in self:
            grouped.setdefault(entry.label, []).append(entry)
        return {label: Runs(entries) for label, entries in grouped.items()}

    @property
    def labels(self) -> list[str]:
        return list(self.by_label)

    def of(self, label: str) -> "Runs":
        return self.by_label.get(label, Runs(()))

    @property
    def first(self) -> "Runs":
        """Those of the first label."""
        return self.of(self[0].label) if self else self

    @property
    def by_name(self) -> dict[str, "Runs"]:
        """Name of a condition -> the runs made under it."""
        return {name: self.under(name) for name in dict.fromkeys(entry.named for entry in self) if name}

    @property
    def variants(self) -> list[str]:
        """Labels of the methods, in the order of the registry."""
        return _ordered(entry.variant for entry in self)

    @property
    def families(self) -> list[str]:
        """Labels of the methods on one graph each, in the order of the registry."""
        return _ordered(entry.family for entry in self)

    @property
    def cores(self) -> dict[str, str]:
        """Label of each method that wraps another -> the label of the wrapped one, families both."""
        wrapping = {e.family: e.run.config for e in self if e.run.config.get("core")}
        named = {label: variant_of({"method": config["core"], "graphs": 1}) for label, config in wrapping.items()}
        return {label: named[label] for label in _ordered(named)}

    @cached_property
    def conditions(self) -> dict[int, dict]:
        """Number of a condition -> a configuration made under it, with a graph if any has one."""
        found: dict[int, dict] = {}
        for entry in self:
            if not found.get(entry.condition, {}).get("graph"):
                found[entry.condition] = entry.run.config
        return found

    @cached_property
    def metric(self) -> str:
        """The metric that tables and figures show: the first of the task. ConfigError where runs have several."""
        found = dict.fromkeys(entry.run.metrics[0] for entry in self)
        if len(found) > 1:
            raise ConfigError(f"runs of {' and of '.join(found)} cannot share a table: list them separately")
        return next(iter(found), "accuracy")

    @cached_property
    def higher_is_better(self) -> bool:
        """Whether more of ``metric`` is better."""
        return all(entry.run.higher_is_better(self.metric) for entry in self)

    @remembered
    def field(self, name: str) -> list:
        """The values of one field of the configurations, each once, in the order of the runs."""
        self._check_field(name)
        values = []
        for config in self.configs:
            if config.get(name) not in values:
                values.append(config.get(name))
        return values

    @remembered
    def select(self, **fields: Any) -> "Runs":
        """Those runs in which every field has this value: ``label``, ``family``, ``condition``, or a recorded one.

        Raises ConfigError for a field that no run can have.
        """
        found: Sequence[Entry] = self.entries
        for name, wanted in fields.items():
            self._check_field(name)
            of = attrgetter(name) if name in Entry._fields else lambda entry, name=name: entry.run.config.get(name)
            found = [entry for entry in found if of(entry) == wanted]
        return Runs(found)

    def _check_field(self, name: str) -> None:
        """Raise ConfigError if ``name`` is neither a standard field nor recorded by any of these runs."""
        if not self or name in FIELDS or any(name in config for config in self.configs):
            return
        known = FIELDS.union(*self.configs, *map(method_fields, self.configs))
        if name not in known:
            similar = get_close_matches(name, known, 1)
            raise ConfigError(f"runs have no field {name!r}" + (f"; did you mean {similar[0]!r}?" if similar else ""))

    def under(self, condition: str) -> "Runs":
        """Those made under a condition of this name."""
        return self.select(named=condition)

    @property
    def by_seed(self) -> dict[int, Run]:
        """seed -> run. Raises ConfigError where a seed has several."""
        return by_seed((entry.seed, entry.run) for entry in self)

    @remembered
    def values(self, column: str) -> dict[int, float]:
        """seed -> one of ``VALUES``, of the first label among these runs."""
        check_same_data(entry.run for entry in self.first)
        return by_seed((entry.seed, VALUES[column](entry.run)) for entry in self.first)

    @remembered
    def interval(self, column: str) -> Interval | None:
        """Interval of the mean over seeds; None where there is no run. Raises ConfigError for several labels."""
        if len(labels := self.labels) > 1:
            raise ConfigError(
                f"these runs have {len(labels)} labels, such as {labels[0]!r} and {labels[1]!r}; "
                "choose one with .of(label), .select(...) or .first"
            )
        return mean_interval(list(self.values(column).values())) if self else None

    def best(self, column: str) -> "Runs":
        """Those of the label with the largest mean, the first of equal ones; a run that diverged to nan counts as 0."""
        return max(self.by_label.values(), key=lambda own: np.nan_to_num([*own.values(column).values()]).mean())

    def minus(self, other: "Runs", column: str) -> dict[int, float]:
        """seed -> one of ``VALUES`` less that of other runs, for the seeds that both have."""
        check_same_data(entry.run for entry in (*self.first, *other.first))
        ours, theirs = self.values(column), other.values(column)
        return {seed: ours[seed] - theirs[seed] for seed in sorted(ours.keys() & theirs.keys())}

    def less(self, other: "Runs", column: str) -> Interval | None:
        """Interval of the difference, paired by seed; None where no seed is shared or both are the same runs. Raises
        ConfigError where one side has several labels."""
        if not self or not other or self[0].label == other[0].label:
            return None
        if several := next((runs.labels for runs in (self, other) if len(runs.labels) > 1), None):
            raise ConfigError(
                f"{several[0]!r} and {several[1]!r} are different runs: narrow the selection, for example with variant="
            )
        check_same_data(entry.run for entry in (*self, *other))
        return paired_by_seed(self.values(column), other.values(column))

    @property
    def frame(self) -> "pd.DataFrame":
        """A row per run: label, seed, key, variant, family, condition, every recorded field, and ``VALUES``."""
        import pandas as pd

        return pd.DataFrame([
            {**e._asdict(), "run": e.run.key, **e.run.config, **{name: value(e.run) for name, value in VALUES.items()}}
            for e in self
        ]).rename(columns={"run": "key"})  # fmt: skip


class Experiment(Runs):
    """The complete runs of one experiment, and how many it lists. Raises ConfigError, naming the command, for none."""

    def __init__(self, root: Path, name: str, whole: bool = False):
        listing = read_experiment(root, name)
        self.name, self.preset, self.listed = name, listing["preset"], len(listing["runs"])
        found = load_experiment(root, name, partial=not whole)
        given = {entry["label"]: entry["condition"] for entry in listing["runs"] if entry["condition"] is not None}
        names, numbers = list(dict.fromkeys(given.values())), {}
        representatives: list[dict] = []
        for label, _, run in found:
            if label not in numbers:
                named = given.get(label)
                numbers[label] = (
                    len(names) + condition_of(run.config, representatives) if named is None else names.index(named)
                )
        super().__init__(Entry.of(label, seed, run, numbers[label], given.get(label)) for label, seed, run in found)

    def named(self, condition: int) -> str | None:
        """The name of a condition in the listing, None where it has none."""
        return next((e.named for e in self if e.condition == condition), None)

    def counterpart(self, label: str, variant: str, **fields: Any) -> Runs:
        """The runs of another method under the condition of ``label``, on as many graphs where there are such runs."""
        own = self.of(label)[0]
        found = self.select(family=variant, condition=own.condition, **fields)
        return (found.select(graphs=own.run.config.get("graphs")) or found).first


class Unmeasured(Experiment):
    """What stands for an experiment of which no run is complete."""

    preset, listed = None, 0

    def __init__(self, name: str):
        Runs.__init__(self, ())
        self.name = name


def experiment(root: Path, name: str) -> Experiment:
    """The experiment, or what stands for one that was not run. Raises ConfigError where its list is damaged."""
    try:
        return Experiment(root, name)
    except MissingRuns:
        return Unmeasured(name)


def mean_by_seed(parts: Sequence[Mapping[int, float]]) -> dict[int, float]:
    """seed -> the mean over several parts, such as conditions, for the seeds that all have."""
    seeds = set.intersection(*map(set, parts)) if parts else set()
    return {seed: float(np.mean([part[seed] for part in parts])) for seed in sorted(seeds)}


def _ordered(labels: Iterable[str]) -> list[str]:
    """Each label once: those that the registry knows in its order, then others as they come."""
    found = dict.fromkeys(labels)
    return [label for label in VARIANTS if label in found] + [label for label in found if label not in VARIANTS]


def own_fields(config: Mapping) -> set[str]:
    """Fields of a configuration that belong to its method; of a user's own also options that its file had once."""
    found = method_fields(config)
    if ":" in str(config.get("method")):
        found |= {name for name in config if name not in NAMES and not name.endswith(("_content", "_source"))}
    return found


def agree(a: Mapping, b: Mapping) -> bool:
    """Whether two configurations are one condition: equal in every field but the seed, the methods' own, and, where a
    method uses none, the graph."""
    own = own_fields(a) | own_fields(b) | {"seed"}
    if not (a.get("graph") and b.get("graph")):
        own |= {name for name in {*a, *b} if name.startswith("graph")}
    return all(a.get(name) == b.get(name) for name in {*a, *b} - own)


def condition_of(config: dict, representatives: list[dict]) -> int:
    """The number of a configuration's condition; new ones are added to ``representatives``."""
    for number, other in enumerate(representatives):
        if agree(config, other):
            if not other.get("graph"):
                representatives[number] = config
            return number
    representatives.append(config)
    return len(representatives) - 1


REFERENCE, LED = "D-PSGD", "AL-DSGD on D-PSGD"
RELEASED = "D-PSGD (released schedule)"


def rate_of(run: Run) -> float:
    """The rate of a run, of rates spread over the workers their geometric mean."""
    rate = run.config["lr"]
    return float(f"{np.exp(np.log(rate).mean()):.3g}") if isinstance(rate, list) else rate
