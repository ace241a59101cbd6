"""Build the method that the options of a check name, find its base algorithm, and start reading their code."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

from aldsgd.baselines.dpsgd import DPSGD
from aldsgd.graphs.schedules import Schedule
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.checks import checked
from aldsgd.support.errors import ConfigError, plain
from aldsgd.theory.built_methods import WithEdgeWeight, build_method, options_of
from aldsgd.theory.check_options import LEADER_FIELDS, MODELLED_BASES, CheckOptions
from aldsgd.theory.graph_input import DEFAULT_WORKERS
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.sequence import check_worker_count

if TYPE_CHECKING:
    from aldsgd.theory.method_matrices import Reading


class CheckedMethod(CheckOptions):
    """The method that is checked, and its leaders. Modules that import torch are imported where they are needed."""

    def _build(self, name: str | type, options: Mapping[str, Any]) -> Algorithm:
        """Build a method on the graphs or the schedule."""
        schedule = self.named_schedule
        if isinstance(schedule, Schedule):
            if name != "dpsgd":
                raise ConfigError("build the method on this Schedule yourself, and pass the instance")
            return DPSGD(schedule)
        graphs = () if schedule else self.load_graphs(self.workers)
        workers = graphs[0].n if graphs else self.workers or DEFAULT_WORKERS
        rotation = self.rotation_name if len(graphs) > 1 else "uniform"
        return build_method(
            name, options, workers=workers, steps=self.steps, graphs=graphs, schedule=schedule, rotation=rotation
        )

    @cached_property
    def algorithm(self) -> Algorithm:
        """The method that the verdict is about, as training would build it."""
        method, options = self.method, dict(self.method_options or {})
        if self._is_aldsgd_on_base:
            core = self._named_base
            return build_method("aldsgd", options | self._leader_arguments, workers=core.n, steps=self.steps, core=core)
        if not self.has_custom_method:
            return self._named_base
        if isinstance(method, str | type):
            known = options_of(method, options)
            method = self._build(method, options | {k: v for k, v in self._leader_arguments.items() if k in known})
        assert method is not None
        method = method if getattr(method, "asynchronous", False) else checked(method)
        check_worker_count(method.n)
        return method

    @cached_property
    def _named_base(self) -> Algorithm:
        options = {} if (budget := self._of_base("budget", "budget")) is None else {"budget": budget}
        base = self._build(MODELLED_BASES[self.base_name], options)
        return base if self.alpha is None else WithEdgeWeight(base, self.alpha)

    @cached_property
    def reading(self) -> "Reading":
        """What the code of the method does."""
        from aldsgd.theory.method_matrices import Reading

        return Reading(self.algorithm, self.lr, self.steps)

    @cached_property
    def has_leaders(self) -> bool:
        """Whether the method's averaging depends on the losses, so that it differs from its base algorithm."""
        if not self.has_custom_method:
            return self._is_aldsgd_on_base and not (self.probed is not None and self.probed.fault)
        if not self.reading.has_leaders:
            return False
        if self._leader_arguments and not (isinstance(self.method, str | type) and self.reading.aldsgd):
            raise ConfigError(f"{plain(self.method_name)} has its own leaders: leave out the options of AL-DSGD")
        return True

    @cached_property
    def base_reading(self) -> "Reading | None":
        """The same for the method without its leaders; None if it has leaders, and no such method inside."""
        if not self.has_leaders:
            return self.reading
        inner = (replace(self.reading, method=each) for each in nested(getattr(self.algorithm, "core", None)))
        return next((reading for reading in inner if not reading.has_leaders), None)

    @property
    def is_judged_by_c(self) -> bool:
        """Whether the verdict on the method follows from ``led_phases``, because no fixed W describes its steps."""
        return self.has_leaders or self.matrix is None and bool(self.obstacle) and not self.reading.behaviour.obstacle

    @property
    def obstacle(self) -> str:
        """Why no matrices W describe the base algorithm or the probed code; empty if they do."""
        if self.matrix is not None:
            return "no mixing matrix describes the code" if self.probed is not None and self.probed.fault else ""
        return "the method has no base algorithm" if self.base_reading is None else self.base_reading.obstacle_to_w

    @cached_property
    def leader_options(self) -> dict[str, Any]:
        """The values of ``LEADER_FIELDS`` at the first step; empty for a method without AL-DSGD's leaders."""
        if not self.has_leaders or (method := self.reading.aldsgd) is None:
            return {}
        arguments = *method.coefficients_at(0), method.order, "lr" if method.scaled else "one"
        return dict(zip(LEADER_FIELDS, arguments, strict=True))

    @property
    def leading(self) -> Leading:
        """The leaders of the closed form."""
        return self.leading_with(list(self.leader_options.values())[:4]) if self.leader_options else CORE

    def leading_with(self, coefficients: Sequence[float]) -> Leading:
        """The same with other values of c1, c2, p1 and p2."""
        c1, c2, p1, p2 = coefficients
        if self.leader_options["order"] == "released":
            return Leading.released(c1, c2, p1, p2)
        return Leading.printed(c1, c2, p1, p2, scale=self.lr if self.leader_options["force_scale"] == "lr" else 1.0)
