"""The language model, text and methods of the study ``language``."""

from typing import TYPE_CHECKING

from experiments.running.configuration import RunConfig
from experiments.shared.scales import GRAPH, method

if TYPE_CHECKING:
    from aldsgd.data.datasets import Data

EVERY_STEP = ("all-reduce", "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "DSGD-AC, Metropolis")
RARE = ("DiLoCo", "Streaming DiLoCo", "NoLoCo", "SparseLoCo")
#: Whole periods of the rare exchanges make an epoch, so that tests follow an exchange.
MID = RunConfig(
    dataset="tinyshakespeare", model="gpt", train_images=15680, test_images=256, epochs=8, batch=8, graph=GRAPH,
    start="same", optimizer="adamw", betas=(0.9, 0.99), weight_decay=0.1, schedule="cosine", warmup=0.4, lr=0.001,
)  # fmt: skip
SMOKE = MID.but(dataset="experiments.shared.setups.language:words", train_images=32, test_images=8, epochs=1, batch=2)
BASES = {"smoke": SMOKE, "cpu": MID.but(train_images=3584, epochs=4), "mid": MID}
TAU = {"smoke": 2, "cpu": 14, "mid": 49}


def words() -> "Data":
    """A text of a few words in any order."""
    from aldsgd.data.datasets import Data
    from aldsgd.files.loading import windows
    from aldsgd.support.streams import FIXED_SEED, rng

    text = " ".join(rng("fixed choice", FIXED_SEED).choice(["to", "be", "or", "not", "that"], 2000))
    (inputs, targets, test_inputs, test_targets), _ = windows(text)
    return Data.from_arrays(inputs, targets, test_inputs, test_targets, name="words")


def compared(preset: str, base: RunConfig) -> dict[str, RunConfig]:
    """Method -> its run, at the rate of ``base``."""
    rare = {label: method(base, label).but(tau=TAU[preset]) for label in RARE}
    if preset == "smoke":  # too short a period for fragments
        rare["Streaming DiLoCo"] = rare["Streaming DiLoCo"].but(fragments=1)
    return {label: method(base, label) for label in EVERY_STEP} | rare
