"""How a run trains: what ``aldsgd.Settings`` and the command line have in common. Loads no torch."""

from dataclasses import dataclass, fields
from typing import Any

from aldsgd.method.catalogue import option
from aldsgd.support import choices

#: The defaults of each optimizer: the paper's for SGD, and PyTorch's for the others.
OPTIMIZER_DEFAULTS: dict[str, dict[str, Any]] = {
    "sgd": {"lr": 0.4, "weight_decay": 5e-4},
    "adam": {"lr": 1e-3, "weight_decay": 0.0},
    "adamw": {"lr": 1e-3, "weight_decay": 1e-2},
    "muon": {"lr": 1e-3, "weight_decay": 0.1},
}


@dataclass(frozen=True)
class TrainingOptions:
    """Defaults are the paper's, except for the number of epochs; ``aldsgd/training/settings.py`` checks them."""

    epochs: int = option(10, "number of epochs")
    batch: int = option(16, "mini-batch size of each worker")
    lr: float | tuple[float, ...] = option(0.4, "learning rate; optimizers other than sgd default to 0.001")
    weight_decay: float = option(
        5e-4, "weight decay of all parameters; adam defaults to 0, adamw to 0.01, and muon to 0.1"
    )
    optimizer: str = option(
        "sgd",
        "each worker's optimizer; muon uses AdamW for parameters that are not matrices, and turns DiLoCo into MuLoCo",
        choices.OPTIMIZERS,
    )
    momentum: float = option(0.0, "momentum of SGD")
    nesterov: bool = option(False, "use Nesterov momentum")
    betas: tuple[float, float] = option((0.9, 0.999), "the two decay rates of Adam and AdamW")
    schedule: str = option("steps", "learning-rate schedule", choices.SCHEDULES)
    lr_drops: tuple[tuple[int, float], ...] = option(
        (),
        "EPOCH:FACTOR pairs for --schedule steps: multiply the learning rate by FACTOR from that epoch on, "
        "counting from 0",
    )
    warmup: float = option(0.0, "number of epochs over which the learning rate rises to its full value")
    seed: int = option(0, "seed of all random numbers")
    start: str = option(
        "different",
        "whether the workers start from different random models, the same one, or the mean of different ones",
        choices.STARTS,
    )
    split: str = option(
        "iid",
        "how the training set is divided among the workers; column:NAME splits a table by that column, with "
        "one value per worker",
        choices.SPLITS,
        more=True,
    )
    split_seed: int | None = option(None, "seed of the split; none uses the run's seed")
    dirichlet_alpha: float | None = option(
        None, "concentration of the Dirichlet split; smaller values make the shards less alike"
    )
    min_shard: int = option(1, "minimum number of samples per worker")
    augment: bool = option(False, "augment images with random crops and horizontal flips")
    batchnorm: str = option(
        "augmented",
        "which BatchNorm statistics are used for evaluation (see aldsgd/workers/evaluation.py)",
        choices.POLICIES,
    )
    also: tuple[str, ...] = option(
        (),
        "further choices of --batchnorm for each evaluation on the whole test set, recorded in extra columns",
        choices.POLICIES,
    )
    personalised: bool = option(
        False, "also evaluate each worker on test samples with the label distribution of its own shard"
    )
    bn_images: int = option(2048, "number of training samples from which BatchNorm statistics are re-estimated")
    eval_every: int = option(1, "epochs between evaluations; the last epoch is always evaluated")
    interim_images: int | None = option(
        None, "number of test samples, class-balanced, in the evaluations before the last; none uses all"
    )
    precision: str = option("float32", "floating-point precision of the forward and backward pass", choices.PRECISIONS)
    compute_seconds: float = option(0.01, "assumed computation time per step, in seconds, for the modelled time")
    real: bool = option(False, "run an asynchronous method in real time, with one torchrun process per worker")
    fault: str | None = option(None, "how the faulty workers misbehave (see aldsgd/network/faults.py)", choices.FAULTS)
    faulty: tuple[int, ...] = option((), "which workers are faulty, counting from 0")
    lies: bool = option(False, "make the faulty workers report a loss of 0")
    fault_strength: float | None = option(None, "strength of the fault; none uses the fault's default")
    fault_from: int = option(0, "step at which the fault begins")
    defence: str = option(
        "none",
        "how a worker protects itself when it combines its neighbours' models (see aldsgd/network/defences.py)",
        choices.DEFENCES,
    )
    radius: float = option(1.0, "with --defence clip, the maximum norm of the pull toward a neighbour")
    trim: int = option(1, "with --defence trimmed, the number of values that are dropped at each end")
    lead_cap: int | None = option(
        None, "maximum number of consecutive steps in which the same neighbour may lead a worker"
    )

    @property
    def unused(self) -> dict[str, str]:
        """Fields that have no effect -> what they would need."""
        found = {} if self.optimizer in ("adam", "adamw", "muon") else {"betas": "--optimizer adam or adamw"}
        found |= {} if self.optimizer == "sgd" else dict.fromkeys(("momentum", "nesterov"), "--optimizer sgd")
        found |= {} if self.schedule == "steps" else {"lr_drops": "--schedule steps"}
        found |= {} if self.schedule in choices.SCHEDULES else {"warmup": "--schedule by name"}
        found |= {} if self.fault else dict.fromkeys(("faulty", "lies", "fault_strength", "fault_from"), "--fault")
        found |= {} if self.defence == "clip" else {"radius": "--defence clip"}
        found |= {} if self.defence == "trimmed" else {"trim": "--defence trimmed"}
        return found | ({} if self.eval_every < self.epochs else {"interim_images": "--eval-every below --epochs"})

    @property
    def unreached(self) -> dict[str, float]:
        """Options of what happens in the course of a run -> the last epoch that they name, where it ends before."""
        last = max((epoch for epoch, _ in self.lr_drops), default=0)
        found = {"lr_drops": last} if last >= max(self.epochs, 1) else {}
        return found | ({"warmup": self.warmup} if self.warmup > self.epochs else {})


def described(options: type) -> str:
    """Name, default and meaning of each option, a line each."""
    return "\n".join(f"    {f.name} = {f.default!r}: {f.metadata['help']}" for f in fields(options))
