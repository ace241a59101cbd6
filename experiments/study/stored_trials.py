"""Trials as JSON. A trial that is read back imports nothing, even if its method, model or data is a user's module."""

from collections.abc import Mapping, Sequence
from typing import Any

from aldsgd.method.catalogue import Method, Options
from aldsgd.support.as_python import tuples
from experiments.running.configuration import NAMES, RunConfig
from experiments.running.record import COMMON_OPTIONS
from experiments.shared.trials import Plan, Trial


class RecordedConfig(RunConfig):
    """A configuration that is given by its record. It can be shown and looked up, but not trained."""

    is_recorded = True

    def __init__(self, record: Mapping[str, Any]) -> None:
        values = {name: tuples(value) for name, value in record.items() if value is not None}
        vars(self).update({name: value for name, value in values.items() if name in NAMES})
        vars(self).update(options={name: value for name, value in values.items() if name not in NAMES})
        vars(self).update(_record=dict(record))

    def __getattr__(self, name: str) -> Any:
        if name not in COMMON_OPTIONS:
            raise AttributeError(f"a run has no {name!r}")
        return self.options.get(name)

    def record(self) -> dict[str, Any]:
        return dict(vars(self)["_record"])

    def but(self, **changes: Any) -> "RecordedConfig":
        return RecordedConfig(self.record() | changes)

    @property
    def parts(self) -> list[tuple[Method, Options]]:
        return [] if ":" in self.method else super().parts

    @property
    def uses_graph(self) -> bool:
        return self.record().get("graph") is not None


def store_plan(plan: Plan) -> list[dict[str, Any]]:
    fields = ("label", "comparison", "baseline")
    return [
        {name: getattr(trial, name) for name in fields} | {"run": trial.config.record(), "seeds": seeds}
        for trial, seeds in plan
    ]


def read_plan(stored: Sequence[Mapping[str, Any]], seeds: Sequence[int]) -> Plan:
    """Return the rows of ``store_plan``. Up to version 0.12, all had the same ``seeds``."""
    plan = []
    for row in stored:
        own = [*map(int, row.get("seeds", seeds))]
        config = RecordedConfig(row["run"]).but(seed=own[0])
        plan.append((Trial(str(row["label"]), config, str(row["comparison"]), row["baseline"]), own))
    return plan
