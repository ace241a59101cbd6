"""The runs of the study ``field``, before ``field_rates`` has chosen their learning rates."""

from collections.abc import Iterator
from dataclasses import asdict

from aldsgd.graphs.links import COUNTED
from experiments.running.configuration import RunConfig
from experiments.shared.modern_gossip import NESTEROV, Row
from experiments.shared.scales import method

#: Of each family, in the order of the registry.
COMPARED = (
    "no exchange", "D-PSGD (released schedule)", "D-PSGD", "D-PSGD, three graphs", "D-PSGD, combine while adapting",
    "MATCHA", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs", "AL-DSGD on DSGD-AC",
    "fading leaders", "DPPF", "EAMSGD", "EASGD", "LGD", "LGRAWA", "LSGD", "LSGD+", "LSGD (released code)", "MGRAWA",
    "WASGD", "WASGD+", "QG-DSGDm", "DecentLaM", "gradient tracking", "exact diffusion",
    "exact diffusion with momentum", "D2", "momentum tracking", "DeMuon", "DSGD-AC", "RelaySGD", "SGP",
    "Epidemic Learning", "Teleportation", "local SGD", "SlowMo", "DiLoCo", "NoLoCo", "Streaming DiLoCo", "SparseLoCo",
    "GASLoC", "DeMo", "DFedSAM", "K-GT", "CHOCO-SGD", "BEER", "MoTEF",
)  # fmt: skip
WITH_MOMENTUM = ("D-PSGD", "AL-DSGD on D-PSGD", "all-reduce")
TAU = 16
#: What exchanges every ``TAU`` steps.
RARE = ("local SGD", "SlowMo", "DiLoCo", "NoLoCo", "Streaming DiLoCo", "SparseLoCo", "GASLoC", "DFedSAM", "K-GT")
#: Rows whose search is that of ``local_steps``.
IN_LOCAL_STEPS = ("local SGD", "SlowMo", "DiLoCo", "NoLoCo")
#: Methods whose gossip weights are not those that they have by themselves.
WEIGHTS = {"D-PSGD, combine while adapting": "equal", "CHOCO-SGD": "equal", "DSGD-AC": "metropolis"}
#: Rows whose search another experiment has.
SHARED = ("D-PSGD", "DSGD-AC", "AL-DSGD on D-PSGD", "AL-DSGD on DSGD-AC")
#: Method -> a close one whose search serves it as well.
CLOSE = {
    "D-PSGD, three graphs": "D-PSGD", "SGP": "D-PSGD", "AL-DSGD, three graphs": "AL-DSGD on D-PSGD",
    "LSGD (released code)": "LSGD", "LGRAWA": "MGRAWA", "WASGD+": "WASGD",
}  # fmt: skip


def rows(base: RunConfig) -> Iterator[Row]:
    """One row a method, and those with momentum."""
    base = base.but(eval_every=1, **asdict(COUNTED))
    for label in COMPARED:
        config = method(base, label)
        known = CLOSE.get(label, label)
        search = f"schedules, static, {known}" if known in SHARED else f"field, {known}"
        if label in RARE:
            config = config.but(tau=TAU)
        if label in IN_LOCAL_STEPS:
            search = f"local_steps, {label}, tau = {TAU}"
        if label in WEIGHTS:
            config = config.but(weights=WEIGHTS[label])
        if label == "CHOCO-SGD":
            config = config.but(compressor="topk", share=0.1)
        yield Row(label, config, "plain", search)
    for label in WITH_MOMENTUM:
        shared = f"schedules, static, momentum, {label}" if label in SHARED else f"field, {label}, momentum"
        yield Row(f"{label}, momentum", method(base.but(**NESTEROV), label), "momentum", shared)
