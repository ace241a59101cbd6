"""How a run trains, checked before anything is built."""

import inspect
import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, Any

import torch

from aldsgd.engines import ENGINE_CHOICES
from aldsgd.graphs.links import Link
from aldsgd.support.as_python import python
from aldsgd.support.choices import POLICIES, PRECISIONS, STARTS
from aldsgd.support.errors import ConfigError, checked_choice, checked_numbers, checked_switches, whole
from aldsgd.training.given import RecordsGiven, derived_default
from aldsgd.training.options import OPTIMIZER_DEFAULTS, TrainingOptions, described
from aldsgd.workers.optimizer import OPTIMIZERS, check_local

if TYPE_CHECKING:
    from aldsgd.network.clocks import Clock

LARGEST = 10**9
CHOICES = {"precision": PRECISIONS, "start": STARTS, "batchnorm": POLICIES, "engine": ENGINE_CHOICES}
#: The fields whose defaults depend on the optimizer.
OF_THE_OPTIMIZER = frozenset({"lr", "weight_decay"})
#: The fields that ask for a fault or describe a defence.
OF_FAULTS = ("fault", "defence", "radius", "trim", "lead_cap")


@dataclass(frozen=True)
class Settings(TrainingOptions, RecordsGiven):
    """The hyperparameters of a run. ``train`` takes the same fields as keyword arguments.

    Some fields accept more kinds of value in Python than on the command line, and some exist only in Python:

    Args:
        lr: One learning rate, or a sequence with one per worker. The default is 0.4 for SGD, 0.001 for the other named
            optimizers, and otherwise that of the optimizer's class.
        optimizer: A name, or a function (parameters, lr) -> ``torch.optim.Optimizer`` that is called once per worker.
            Such an optimizer keeps its own weight decay. If that is zero, you may pass a ``weight_decay``. The
            classes ``SGD``, ``Adam`` and ``AdamW`` stand for their names, with PyTorch's default weight decay.
        schedule: A name, or a function that takes the optimizer and returns a learning-rate scheduler.
        schedule_per: Whether that scheduler is stepped once per "step" or once per "epoch".
        split: A name, or a list with one array of sample indices per worker. The default is "iid", or "dirichlet" if
            ``dirichlet_alpha`` is given.
        link: The latency and bandwidth from which communication time is modelled.
        clock: Train in virtual time, as the asynchronous methods do (``aldsgd.asynchronous.virtual_time``).
        device: The torch device on which this process trains.
        engine: How the gradients of this process's workers are computed (``aldsgd.workers.engines``).

    ``given`` holds the names of the fields that the caller passed. It survives ``pickle``, ``copy`` and
    ``dataclasses.replace``. With a custom optimizer, two ``Settings`` are equal only if they also agree on whether
    ``lr`` and ``weight_decay`` were passed.

    Raises:
        ConfigError: A value is invalid, or would have no effect.

    The fields that the command line also has, with their defaults:
    """

    if TYPE_CHECKING:  # the inherited annotations describe the command line, which takes no functions or lists
        lr: Any = ...
        optimizer: Any = ...
        schedule: Any = ...
        split: Any = ...

    schedule_per: str = "epoch"
    link: Link = field(default_factory=Link)
    clock: "Clock | None" = None
    device: str = "cpu"
    engine: str = "auto"

    @property
    def left_to_optimizer(self) -> frozenset[str]:
        """Names of the fields for which a custom optimizer keeps its own default."""
        return OF_THE_OPTIMIZER - self.given if callable(self.optimizer) else frozenset()

    @property
    def unused(self) -> dict[str, str]:
        found = super().unused | ({} if isinstance(self.split, str) else {"split_seed": "a split by name"})
        return found | ({} if callable(self.schedule) else {"schedule_per": "a scheduler as schedule"})

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Settings) or type(other) is not type(self):
            return NotImplemented
        mine, theirs = ([getattr(each, entry.name) for entry in fields(self)] for each in (self, other))
        return mine == theirs and self.left_to_optimizer == other.left_to_optimizer

    def __post_init__(self):
        for entry in fields(self):
            if entry.name != "split":  # whose arrays may be large
                object.__setattr__(self, entry.name, python(getattr(self, entry.name)))
        object.__setattr__(self, "device", str(self.device))
        object.__setattr__(self, "precision", str(self.precision).removeprefix("torch."))
        if self.dirichlet_alpha is not None and "split" not in self.given:
            object.__setattr__(self, "split", "dirichlet")
        if callable(self.augment):
            raise ConfigError(
                "augment = True crops and flips, and takes no function; apply yours in the model's forward"
            )
        checked_switches(
            {each.name: getattr(self, each.name) for each in fields(self) if isinstance(each.default, bool)}
        )
        for name in ("epochs", "batch", "eval_every", "bn_images", "min_shard"):
            value = getattr(self, name)
            least = 2 if name == "bn_images" else 1  # of a single one there is no variance
            if isinstance(value, bool) or not isinstance(value, int) or not least <= value < LARGEST:
                raise ConfigError(f"{name} = {value} must be a whole number, {least} or more and below {LARGEST:,}")
        if self.interim_images is not None and not 1 <= whole(self.interim_images, "interim_images") < LARGEST:
            raise ConfigError(f"interim_images = {self.interim_images} must be 1 or more, below {LARGEST:,}, or none")
        object.__setattr__(self, "also", tuple(self.also))
        for name in self.also:
            if name not in POLICIES or self.also.count(name) > 1 or name == self.batchnorm:
                others = ", ".join(policy for policy in POLICIES if policy != self.batchnorm)
                raise ConfigError(f"also = {', '.join(map(str, self.also))} must be distinct values from: {others}")
        for name in ("seed",) if self.split_seed is None else ("seed", "split_seed"):
            value = getattr(self, name)
            if isinstance(value, bool) or not isinstance(value, int) or not 0 <= value < 2**32:
                raise ConfigError(f"{name} = {value} must be a whole number, not negative and below 2^32")
        object.__setattr__(self, "lr", tuple(self.lr) if several(self.lr) else self.lr)
        for rate in self.lr if several(self.lr) else (self.lr,):
            if isinstance(rate, bool) or not isinstance(rate, int | float) or not (math.isfinite(rate) and rate >= 0):
                raise ConfigError(f"lr = {self.lr} must be finite and not negative: one number, or one per worker")
        checked_numbers({key: getattr(self, key) for key in ("weight_decay", "compute_seconds", "momentum", "warmup")})
        for drop in self.lr_drops:
            epoch, share = drop if several(drop) and len(drop) == 2 else (-1, math.nan)
            # An array holds epochs as fractions, like the factors.
            whole_epoch = isinstance(epoch, int | float) and epoch >= 0 and float(epoch).is_integer()
            if not (whole_epoch and math.isfinite(share) and share >= 0):
                raise ConfigError(f"lr_drops = {self.lr_drops} must be pairs (epoch, factor), neither of them negative")
        for name, known in CHOICES.items():
            checked_choice(name, getattr(self, name), known)
        if not isinstance(self.link, Link):
            raise ConfigError(f"link = {self.link!r:.80} must be an aldsgd.links.Link")
        if self.clock is not None:
            from aldsgd.network.clocks import Clock

            if not isinstance(self.clock, Clock):
                raise ConfigError(f"clock = {self.clock!r:.80} must be an aldsgd.clocks.Clock")
            if not self.compute_seconds > 0:
                raise ConfigError("virtual time needs compute_seconds above 0, the mean seconds of a gradient")
        self._take_optimizer_defaults()
        check_local(self)
        if "schedule_per" in self.given:  # a new object, so that ``dataclasses.replace`` cannot take it for the default
            object.__setattr__(self, "schedule_per", self.schedule_per.encode().decode())
        object.__setattr__(self, "faulty", tuple(self.faulty))
        if any(getattr(self, name) != getattr(TrainingOptions, name) for name in OF_FAULTS):
            from aldsgd.network.defences import Defence
            from aldsgd.network.faults import fault_of

            fault_of(self)
            Defence(self.defence, self.radius, self.trim, self.lead_cap)
        self._reject_unused()

    def __setstate__(self, state: dict[str, Any]) -> None:
        super().__setstate__(state)
        if "_derived" not in state and self.optimizer in OPTIMIZER_DEFAULTS.keys() - {"sgd"}:
            self._keep_through_replace(OF_THE_OPTIMIZER)  # up to version 0.8, these had the defaults of SGD

    def _keep_through_replace(self, names: Iterable[str]) -> None:
        """Give these fields new objects, so that ``dataclasses.replace`` cannot take them for defaults."""
        vars(self).update({name: value + 0.0 for name in names if isinstance(value := getattr(self, name), float)})

    def _take_optimizer_defaults(self) -> None:
        is_class_sgd = self.optimizer is torch.optim.SGD
        name = next((name for name, kind in OPTIMIZERS.items() if self.optimizer in (name, kind)), None)
        if name is not None:
            object.__setattr__(self, "optimizer", name)
            defaults = OPTIMIZER_DEFAULTS[name] | ({"weight_decay": 0.0} if is_class_sgd else {})
        else:
            defaults = {"weight_decay": 0.0} | ({} if "lr" in self.given else {"lr": _default_lr(self.optimizer)})
        vars(self).update({key: derived_default(value) for key, value in defaults.items() if key not in self.given})
        self._keep_through_replace(OF_THE_OPTIMIZER & self.given | ({"weight_decay"} if is_class_sgd else set()))

    def _reject_unused(self) -> None:
        unused = self.unused
        unused.pop("interim_images", None)  # it applies to all evaluations before the last, even if there is none
        for name, needs in unused.items():
            value = getattr(self, name)
            if (tuple(value) if several(value) else value) != getattr(Settings, name):
                needs = needs.replace("--", "").replace("-", "_")
                raise ConfigError(f"{name} has no effect without {needs}; leave it out")


Settings.__doc__ = f"{inspect.getdoc(Settings)}\n\n{described(TrainingOptions)}"


def _default_lr(optimizer: Any) -> float:
    """Return the default learning rate of the class that a function makes. SGD keeps the paper's."""
    lr = getattr(optimizer, "keywords", {}).get("lr")  # of a partial
    if lr is None:
        with suppress(Exception):  # a function may fit only its model; the trainer then asks for lr
            kind = type(optimizer([torch.nn.Parameter(torch.zeros(2, 2))], lr=TrainingOptions.lr))
            lr = None if kind is torch.optim.SGD else inspect.signature(kind.__init__).parameters["lr"].default
    return float(lr) if isinstance(lr, int | float) else OPTIMIZER_DEFAULTS["sgd"]["lr"]


def several(value) -> bool:
    """Whether a value is a sequence of numbers rather than one."""
    return isinstance(value, Sequence) and not isinstance(value, str)
