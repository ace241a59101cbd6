"""Settings, data sets and trainers as programs of earlier versions use them."""

from collections.abc import Callable
from dataclasses import fields
from functools import partial, wraps
from itertools import takewhile
from typing import Any, TypeVar

from aldsgd.compat.methods import Read
from aldsgd.compat.names import told
from aldsgd.support.errors import ConfigError

Decorated = TypeVar("Decorated")
#: Place from which the fields of ``Settings`` had another order, type that its value has then, and that order.
ORDERS = (
    (3, (tuple, list), "lr_drops weight_decay seed start split dirichlet_alpha min_shard augment batchnorm bn_images "
     "eval_every precision link compute_seconds device engine"),
    (9, str, "schedule_per lr_drops warmup seed start split split_seed dirichlet_alpha min_shard augment batchnorm "
     "also personalised bn_images eval_every interim_images precision link compute_seconds clock real fault faulty "
     "lies fault_strength fault_from defence radius trim lead_cap device engine"),
)  # fmt: skip
#: Names of a data set in the first version, which knew images alone.
IMAGES = {
    f"{part}_{old}": f"{part}_{new}"
    for part in ("train", "test")
    for old, new in (("images", "inputs"), ("labels", "targets"))
}


def in_order(settings: Any) -> None:
    """Put what was given by its place of an earlier version where it belongs."""
    for place, kind, order in ORDERS:
        places = fields(settings)[place:]
        if isinstance(getattr(settings, places[0].name), kind):
            told("an argument of Settings by its place", "one to give by name", 5)
            given = list(takewhile(lambda entry: entry.name in settings.given, places))
            values = [getattr(settings, entry.name) for entry in given]
            for entry in given:
                object.__setattr__(settings, entry.name, entry.default)
            for name, value in zip(order.split(), values, strict=False):
                object.__setattr__(settings, name, value)
            names = settings.given - {entry.name for entry in given} | {*order.split()[: len(values)]}
            object.__setattr__(settings, "_given", tuple(names))


def formerly(names: dict[str, str]) -> Callable[[Decorated], Decorated]:
    """A decorator of a function, or of a class for its constructor and attributes, by their old names and new ones."""

    def decorate(function: Any) -> Any:
        if isinstance(function, type):
            for old, new in names.items():
                setattr(function, old, property(partial(got, old, new), partial(put, old, new)))
            setattr(function, "__init__", decorate(getattr(function, "__init__")))  # noqa: B009, B010
            return function

        @wraps(function)
        def called(*values: Any, **named: Any) -> Any:
            for old in names.keys() & named:
                named[told(old, names[old], 3)] = named.pop(old)
            return function(*values, **named)

        vars(called)["renamed"] = names
        return called

    def got(old: str, new: str, owner: Any) -> Any:
        return getattr(owner, told(old, new, 3))

    def put(old: str, new: str, owner: Any, value: Any) -> None:
        setattr(owner, told(old, new, 3), value)

    return decorate


class Earlier:
    """What a ``Trainer`` had."""

    meter = Read(lambda trainer: trainer.stepper.meter)
    evaluator = Read(lambda trainer: trainer.evaluators[""])

    def learning_rate(self: Any, epoch: int) -> Any:
        """The rate of an epoch, counted from 0, which a class of one's own may change: (w,) where workers differ."""
        from aldsgd.workers.optimizer import factor

        share, lr = factor(self.settings, self.steps, epoch * self.steps), self.settings.lr
        if isinstance(lr, tuple):
            return self.workers.parameters.new_tensor([lr[i] * share for i in self.workers.hosted])
        return lr * share


def set_rate(trainer: Any, epoch: int) -> None:
    """Give an epoch the rate of a ``learning_rate`` of one's own, or of settings that a trainer was given since."""
    if type(trainer).learning_rate is Earlier.learning_rate and trainer.settings is trainer.stepper.settings:
        return
    rate, local = trainer.learning_rate(epoch), trainer.local
    rates = rate.tolist() if getattr(rate, "ndim", 0) else [float(rate)] * len(local.own)
    if len(rates) != len(local.own):
        raise ConfigError("learning_rate gives each worker its own learning rate; give lr one value per worker too")
    for own, lr in zip(local.own, rates, strict=True):
        for group in own.optimizer.param_groups:
            group["lr"] = lr
    local._read()


def kept_by_place(place: Any, checkpoints: Any, every: Any, deadline: Any) -> tuple[Any, Any, Any, Any]:
    """Arguments of ``Trainer.run``, which had no place for a bar before the checkpoints once."""
    if place is None or hasattr(place, "folder"):
        told("argument checkpoints", "one to give by name", 5)
        usual = 10 if checkpoints is None else checkpoints
        return 0, place, usual, None if every == 10 else every
    return place, checkpoints, every, deadline
