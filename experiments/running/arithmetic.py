"""What decides the rounding of a run, and so whether a paired difference is due to its cause alone. Loads no torch."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from experiments.running.configuration import RunConfig
from experiments.running.interrupted import Layout


class Arithmetic(NamedTuple):
    """Runs in which these are equal round alike. None stands for what a record does not say."""

    engine: str | None
    layout: Layout | None
    torch: str | None
    release: str | None
    processor: str | None
    gpu: str | None

    @classmethod
    def of(cls, run: Run) -> "Arithmetic":
        extra, environment = run.meta.get("extra", {}), run.meta.get("environment", {})
        hardware = environment.get("hardware", {})
        counts = extra.get("processes", 1), hardware.get("threads")
        is_known = all(isinstance(count, int) and count > 0 for count in counts)
        layout = Layout(*counts, "divides_threads" in extra) if is_known else None
        torch, release = map(environment.get("versions", {}).get, ("torch", "aldsgd"))
        return cls(extra.get("engine"), layout, torch, release, hardware.get("cpu"), hardware.get("device"))


_WORDS = {
    "engine": "engine",
    "layout": "number of processes or threads",
    "torch": "version of PyTorch",
    "release": "version of this package",  # an engine may round differently in another one
    "processor": "processor",
    "gpu": "GPU",
}


def differences(pairs: Iterable[tuple[Run, Run]]) -> list[str]:
    """Return in words what makes the runs of any of these pairs round differently."""
    found = set()
    for pair in pairs:
        one, other = map(Arithmetic.of, pair)
        found |= {word for name, word in _WORDS.items() if getattr(one, name) != getattr(other, name)}
        if one.gpu and other.gpu and not all(run.meta.get("extra", {}).get("deterministic") for run in pair):
            found.add("order of the GPU's sums (see --deterministic)")
    return sorted(found)


class Partners:
    """Finds the stored run with which a new one will be compared.

    That is its unedited run, or else a ``complete`` run of the same command that differs only in its settings.
    """

    def __init__(self, store: RunStore, complete: Sequence[RunConfig]) -> None:
        self.store, self.complete = store, {self._place(config): config for config in reversed(complete)}

    @staticmethod
    def _place(config: RunConfig) -> tuple:
        return config.method, config.model, config.dataset, config.precision, config.seed

    def of(self, config: RunConfig) -> Arithmetic | None:
        partners = [config.but(edits=()) if config.edited_files else None, self.complete.get(self._place(config))]
        runs = (self.store.load(partner.record()) for partner in partners if partner is not None)
        return next((Arithmetic.of(run) for run in runs if run is not None), None)
