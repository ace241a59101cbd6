"""Tune the learning rates for the studies of other methods, at preset cpu.

    python -m experiments.searches.field_rates --data DIR

This covers every search that ``schedules``, ``skew``, ``compression``, ``local_steps`` and
``field`` use. Each grid has at least five learning rates. If a method has a parameter gamma, the
learning rates are tried at one value of gamma, and three or more values of gamma at one learning
rate. A grid is extended if its best value is at either end (``MORE`` in the source).

The search uses seed 100, which no experiment uses. It selects the highest final mean worker
accuracy on 1,000 validation images, held out of the training set. The test set is not used. A test
checks that each best learning rate lies inside its grid and is the one that the studies use.

Cost: one CPU core; 648 runs of about 2 s.
"""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from importlib import import_module

from aldsgd.graphs.links import Link
from aldsgd.support.commands import registry as scripts
from baselines import discovery as registry
from experiments.report.tables.searches import table
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import SMOKE, TUNING_SEED, Entry, method
from experiments.studies.common.modern_gossip import CPU_TODAY, Row, heavy

SEEDS = dict.fromkeys(("smoke", "cpu"), (TUNING_SEED,))
#: The studies whose ``rows`` are tuned, and the Dirichlet alpha at which those with label skew are.
STUDIES, SKEW = ("schedules", "field", "local_steps", "skew", "compression"), 0.1
RATES = (0.05, 0.1, 0.2, 0.4, 0.8)
#: Of runs whose momentum multiplies steps by ten.
HEAVY = (0.005, 0.01, 0.02, 0.04, 0.08)
#: Consensus step sizes where messages are compressed: the first has the whole grid of rates, the others that in ``AT``.
GAMMAS = {
    "topk": (0.1, 0.025, 0.4),
    "randomk": (0.05, 0.0125, 0.2),
    "sign": (0.4, 0.1, 0.8),
    "qsgd": (0.1, 0.025, 0.4),
}
AT = 0.2
#: Search -> further rates, or gammas, where the best was at an edge.
MORE: dict[str, tuple[float, ...]] = {
    "schedules, one peer, momentum, D-PSGD": (0.16, 0.32),
    "schedules, one peer, momentum, AL-DSGD on D-PSGD": (0.16, 0.32),
    "schedules, 16 workers, static, momentum, D-PSGD": (0.16,),
    "schedules, 16 workers, static, momentum, AL-DSGD on D-PSGD": (0.16,),
    "schedules, 16 workers, one peer, momentum, D-PSGD": (0.16, 0.32),
    "schedules, 16 workers, one peer, momentum, AL-DSGD on D-PSGD": (0.16, 0.32),
    "field, QG-DSGDm": (0.16, 0.32),
    "field, D-PSGD, combine while adapting": (0.025, 0.0125),
    "field, DeMuon": (0.025, 0.0125),
    "skew, 53.8 %, QG-DSGDm": (0.16, 0.32),
    "skew, 53.8 %, gradient tracking": (0.025, 0.0125),
    "skew, ring of 16, QG-DSGDm": (0.16, 0.32),
    "skew, ring of 16, DecentLaM": (0.16, 0.32),
    "skew, ring of 16, gradient tracking": (0.025, 0.0125),
    "skew, ring of 16, D-PSGD, momentum": (0.16, 0.32),
    "skew, ring of 16, AL-DSGD on D-PSGD, momentum": (0.16, 0.32),
    "skew, ring of 16, all-reduce, momentum": (0.16, 0.32),
}
MORE_GAMMAS: dict[str, tuple[float, ...]] = {
    "compression, CHOCO-SGD, top-k 1 %": (0.00625,),
    "compression, CHOCO-SGD, random-k 1 %": (0.003125, 0.0008, 0.0002, 0.00005),
    "field, MoTEF": (0.8,),
}


def searches() -> dict[str, Row]:
    """The first row of every search."""
    found: dict[str, Row] = {}
    for study in STUDIES:
        for row in import_module(scripts()[study].module).rows(CPU_TODAY):
            if row.config.split == "iid" or row.config.dirichlet_alpha == SKEW:
                found.setdefault(row.search, row)
    return found


def grid(row: Row) -> Iterator[Mapping[str, float]]:
    """What a search tries: field -> value."""
    rates = (*(HEAVY if heavy(row.config) else RATES), *MORE.get(row.search, ()))
    if "gamma" not in registry.method(row.config.method).defaults:
        yield from ({"lr": rate} for rate in rates)
        return
    first, *others = GAMMAS[row.config.options.get("compressor", "topk")]
    others += MORE_GAMMAS.get(row.search, ())
    yield from ({"lr": rate, "gamma": first} for rate in rates)
    yield from ({"lr": AT, "gamma": gamma} for gamma in others)


def held_out(config: RunConfig) -> RunConfig:
    """The same run, tested once, on training images that it does not train on."""
    return config.but(validation=1000, eval_every=config.epochs, **asdict(Link()))


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per search and point of its grid, labelled "field, MATCHA, lr 0.2"."""
    if preset == "smoke":
        base = SMOKE.but(validation=64, seed=seed)
        return [(f"field, D-PSGD, lr {lr:g}", method(base.but(lr=lr), "D-PSGD"), "field, D-PSGD") for lr in (0.1, 0.2)]
    return [
        (
            f"{name}, " + ", ".join(f"{field} {value:g}" for field, value in point.items()),
            held_out(row.config).but(seed=seed, **point),
            name,
        )
        for name, row in searches().items()
        for point in grid(row)
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
