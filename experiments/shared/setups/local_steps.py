"""The runs of the study ``local_steps``, before ``field_rates`` has chosen their learning rates."""

from collections.abc import Iterator

from experiments.running.configuration import RunConfig
from experiments.shared.modern_gossip import Row
from experiments.shared.scales import method

TAUS = (4, 16)
EVERY_STEP = ("all-reduce", "D-PSGD", "AL-DSGD on D-PSGD")


def rows(base: RunConfig) -> Iterator[Row]:
    """Every method at every period."""
    local = base.but(method="local_sgd")
    found = [(label, method(base, label), label) for label in EVERY_STEP]
    for tau in TAUS:
        inside = {
            "local SGD": local.but(tau=tau),
            "local D-PSGD": local.but(inner="dpsgd", tau=tau),
            "local AL-DSGD": local.but(inner="aldsgd", core="dpsgd", tau=tau),
            **{label: method(base, label).but(tau=tau) for label in ("SlowMo", "DiLoCo", "NoLoCo")},
        }
        found += [(f"{label}, tau = {tau}", config, f"{label}, tau = {tau}") for label, config in inside.items()]
    late = local.but(inner="dpsgd", tau=1, late=1 / max(TAUS), merge=True)
    found += [
        ("post-local SGD", local.but(tau=max(TAUS), post_epoch=base.epochs // 2), "post-local SGD"),
        ("D-PSGD late, then a merge", late, "late"),
        ("a merge at the end alone", late.but(late=0.0), "late"),
    ]
    common = {
        "local D-PSGD, tau = 16": local.but(inner="dpsgd", tau=16),
        "D-PSGD late, then a merge": late,
        "a merge at the end alone": late.but(late=0.0),
    }
    found += [
        (
            f"{label}, common start",
            config.but(start="same"),
            "late, common start" if config.options.get("merge") else label,
        )
        for label, config in common.items()
    ]
    for label, config, search in found:
        known = "schedules, static" if label in EVERY_STEP[1:] else "local_steps"
        yield Row(label, config, "one graph", f"{known}, {search}")
