"""How a run trains: what ``aldsgd.Settings`` and the command line have in common. Loads no torch."""

from dataclasses import dataclass, fields

from aldsgd.method.catalogue import option
from aldsgd.support import choices


@dataclass(frozen=True)
class TrainingOptions:
    """Defaults are the paper's, except for the number of epochs; ``aldsgd/training/settings.py`` checks them."""

    epochs: int = option(10, "epochs")
    batch: int = option(16, "samples per worker and step")
    lr: float | tuple[float, ...] = option(0.4, "learning rate eta; one number, or one per worker")
    weight_decay: float = option(5e-4, "weight decay, on every parameter")
    optimizer: str = option(
        "sgd", "local rule; muon, with adamw for all but matrices, makes MuLoCo of diloco", choices.OPTIMIZERS
    )
    momentum: float = option(0.0, "momentum of sgd")
    nesterov: bool = option(False, "Nesterov's form of the momentum")
    betas: tuple[float, float] = option((0.9, 0.999), "the two averages of adam and adamw")
    schedule: str = option("steps", "of the learning rate", choices.SCHEDULES)
    lr_drops: tuple[tuple[int, float], ...] = option(
        (), "EPOCH:FACTOR of schedule steps: times this from that epoch on, the first being 0"
    )
    warmup: float = option(0.0, "epochs in which the rate grows to its value")
    seed: int = option(0, "seed of everything random")
    start: str = option("different", "initial models", choices.STARTS)
    split: str = option(
        "iid", "how the training set is dealt to the workers: column:NAME, each value of a table's column to one, or "
        "by name", choices.SPLITS, more=True,
    )  # fmt: skip
    split_seed: int | None = option(None, "seed of the shards; none: that of everything else")
    dirichlet_alpha: float | None = option(None, "concentration of the dirichlet split; small is skewed")
    min_shard: int = option(1, "least number of samples of a worker")
    augment: bool = option(False, "random crop and horizontal flip")
    batchnorm: str = option("augmented", "BatchNorm statistics of tested models", choices.POLICIES)
    also: tuple[str, ...] = option(
        (),
        "further policies for the last test, in columns of their own",
        choices.POLICIES,
    )
    personalised: bool = option(False, "test each worker also on test samples mixed as the labels of its own shard")
    bn_images: int = option(2048, "training samples for re-estimated statistics")
    eval_every: int = option(1, "epochs between tests; the last is always tested")
    interim_images: int | None = option(
        None, "test samples of the tests before the last, spread over the classes; none for all"
    )
    precision: str = option("float32", "arithmetic, as in aldsgd/workers/precision.py", choices.PRECISIONS)
    compute_seconds: float = option(0.01, "modelled seconds of computation per step")
    real: bool = option(False, "run an asynchronous method in real time, one process of torchrun for each worker")
    fault: str | None = option(None, "what is wrong with the faulty workers", choices.FAULTS)
    faulty: tuple[int, ...] = option((), "numbers of the faulty workers, from 0 on")
    lies: bool = option(False, "the faulty workers report losses of 0")
    fault_strength: float | None = option(None, "of a fault, as in aldsgd/network/faults.py; none: its own")
    fault_from: int = option(0, "step at which the fault begins")
    defence: str = option(
        "none", "how a worker combines what it hears, as in aldsgd/network/defences.py",
        choices.DEFENCES,
    )  # fmt: skip
    radius: float = option(1.0, "length to which defence clip cuts a pull")
    trim: int = option(1, "largest and smallest numbers that defence trimmed leaves out, each")
    lead_cap: int | None = option(None, "steps on end that one neighbour may lead a worker")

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
