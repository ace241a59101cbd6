"""The models and methods of the study ``gossip_diloco``."""

from aldsgd.graphs.links import COUNTED
from experiments.running.configuration import RunConfig
from experiments.shared.scales import method

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2)}
TEXTS = "experiments.shared.four_texts"
SCRATCH = RunConfig(
    dataset=f"{TEXTS}:characters", model="gpt", workers=4, graph="matching", split="contiguous", start="same", epochs=4,
    batch=4, optimizer="adamw", betas=(0.9, 0.99), weight_decay=0.0, schedule="cosine", warmup=0.25, lr=0.001,
    latency=COUNTED.latency, bandwidth=COUNTED.bandwidth, options={"tau": 16},
)  # fmt: skip
TUNED = SCRATCH.but(dataset=f"{TEXTS}:tokens", model=f"{TEXTS}:Pretrained", epochs=3, lr=0.0001, tau=8)
#: Preset -> what is trained -> its run, at the rate about which the searches lie.
MODELS = {
    "smoke": {"from scratch": SCRATCH.but(train_images=8, test_images=4, epochs=2, batch=1, tau=2)},
    "cpu": {"from scratch": SCRATCH, "fine-tuned": TUNED},
}
METHODS = ("DiLoCo", "NoLoCo", "GASLoC", "local SGD", "DeMo", "D-PSGD", "all-reduce")


def compared(base: RunConfig) -> dict[str, RunConfig]:
    """Method -> its run, at the rate of ``base``."""
    return {label: method(base.but(optimizer="sgd") if label == "DeMo" else base, label) for label in METHODS}
