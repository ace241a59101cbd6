"""The local optimizer of the workers: any ``torch.optim`` optimizer, with any of its schedulers.

Each worker's optimizer does what it would do if the worker were alone (``aldsgd.workers.torch_optimizer``). For an
elementwise optimizer such as SGD or Adam, the models of all hosted workers are one parameter (w, P), which gives the
same numbers in one operation. If the learning rates differ, or only some workers are active, each worker has its own
optimizer. The weight decay of SGD and Adam is added to the gradient where that is computed; AdamW's is decoupled.
"""

import math
import warnings
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from inspect import signature, unwrap

import torch
from torch import Tensor, nn, optim

from aldsgd.support.choices import SCHEDULES
from aldsgd.support.errors import ConfigError, checked_choice, one_line
from aldsgd.workers.muon import Muon
from aldsgd.workers.torch_optimizer import OwnOptimizer

OPTIMIZERS = {"sgd": optim.SGD, "adam": optim.Adam, "adamw": optim.AdamW, "muon": Muon}
#: Optimizers, by their exact class, that move each number by its own gradient and by what they remember of it.
ELEMENTWISE = (
    optim.SGD, optim.Adam, optim.AdamW, optim.ASGD, optim.Adadelta, optim.Adagrad, optim.Adamax, optim.NAdam,
    optim.RAdam, optim.RMSprop, optim.Rprop,
)  # fmt: skip


class EagerSGD(optim.SGD):
    """torch's SGD without its wrappers for ``torch.compile``, whose import takes longer than a short run."""

    add_param_group = unwrap(optim.SGD.add_param_group)
    state_dict = unwrap(optim.SGD.state_dict)
    step = torch.no_grad()(unwrap(optim.SGD.step))


def remembered(optimizer: optim.Optimizer, p: Tensor) -> Iterator[Tensor]:
    """What an optimizer keeps for each number of a tensor that is part of one of its own, in place."""
    for q, state in optimizer.state.items():
        start = (p.data_ptr() - q.data_ptr()) // q.element_size()
        if 0 <= start < q.numel():
            kept = [value for value in state.values() if isinstance(value, Tensor) and value.shape == q.shape]
            yield from (value.view(-1)[start : start + p.numel()].view(p.shape) for value in kept)


class LocalRule:
    """The optimizer and the learning rate schedule of some workers. Calling it updates their models in place.

    Args:
        parameters: The models (w, P) of the hosted workers.
        hosted: The numbers of these workers.
        settings: An ``aldsgd.Settings``, whose optimizer, learning rate and schedule are used.
        steps: The number of steps in an epoch.
        shapes: The shapes of the model's tensors, in their order within a row. By default a row is one tensor.
        again: Returns the gradients of the same mini-batches at the present models.
        unused: For each worker, the tensors that have no gradient, and are therefore not updated.

    Attributes:
        lr: The learning rate of the next step. It is a number, (w,) if workers differ, or (w, P) if tensors do.
        decay: The weight decay that is added to the gradient.
        acting: The positions of the workers that are active in this step, or None for all.
        workers: The numbers (w,) of the hosted workers.
        own: The optimizer of each worker, or one for all.

    Raises:
        ConfigError: The optimizer or the schedule cannot be built, or cannot take a step.
    """

    acting: Sequence[int] | None = None

    def __init__(
        self,
        parameters: Tensor,
        hosted: Sequence[int],
        settings,
        steps: int,
        shapes: Sequence[torch.Size] | None = None,
        again: Callable[[], Tensor] | None = None,
        unused: Mapping[int, Sequence[Tensor]] | None = None,
    ):
        self.again, self.unused = again, {} if unused is None else unused
        self.parameters, self.shapes = parameters, shapes or [parameters.shape[1:]]
        self.workers = torch.tensor(list(hosted), dtype=torch.int64, device=parameters.device)
        self.rates = [settings.lr[i] for i in hosted] if isinstance(settings.lr, Sequence) else None
        self.first_rate = self.rates[0] if self.rates else float(settings.lr)
        self.lr: float | Tensor = parameters.new_zeros(len(parameters)) if self.rates else self.first_rate
        self.factory, self.decay = optimizer_factory(settings, parameters.device)
        self.scheduler, self.every = schedule_factory(settings, steps)
        self.constant = self.every == steps
        users, on_gpu = callable(settings.optimizer), parameters.device.type == "cuda"
        self.quick = settings.optimizer == "sgd" and not on_gpu
        self.taken = self.built = 0
        try:
            #: Whether an optimizer looks at whole tensors, and so must see those of one worker only.
            self.whole = settings.optimizer == "muon" or users and not self._elementwise()
            # On a GPU torch may write into the gradient, which can be what a method remembers.
            self.writes = self.whole or on_gpu and (users or settings.nesterov)
            self._build(per_worker=self.whole or self.rates is not None)
            own = [group["weight_decay"] for group in self._groups() if "weight_decay" in group]
            if users and own and (any(own) or "weight_decay" in settings.left_to_optimizer):
                self.decay = 0.0  # it says by itself how much it decays
            #: ``state_dict`` of an optimizer after its first steps: what there is to keep of each worker's.
            self.kept = self._beside().optimizer.state_dict()
        except (MemoryError, OSError):
            raise
        except Exception as error:
            raise ConfigError(f"the optimizer or schedule cannot be used ({one_line(error)})") from None
        #: Name -> (P,) or number, all zero, of each tensor that an optimizer keeps for a row that is one parameter.
        self.layout = {
            name: torch.zeros_like(parameters[0] if value.ndim else value)
            for name, value in self.kept["state"].get(0, {}).items()
            if isinstance(value, Tensor)
        }

    def _elementwise(self) -> bool:
        """Whether the optimizer of the user's is known to move each number by itself, whatever tensor it lies in."""
        tensors = self._tensors(self.parameters[0])
        own = self.factory(tensors, lr=self.first_rate)
        hooked = type(own) not in ELEMENTWISE or own._optimizer_step_pre_hooks or own._optimizer_step_post_hooks
        if hooked or "step" in vars(own) or [len(group["params"]) for group in own.param_groups] != [len(tensors)]:
            return False
        one = self.factory([nn.Parameter(self.parameters)], lr=self.first_rate)
        return type(one) is type(own) and options_of(one) == options_of(own)

    def _tensors(self, row: Tensor) -> list[nn.Parameter]:
        """The tensors of a worker's model, which lie in its row (P,)."""
        parts = row.split([math.prod(shape) for shape in self.shapes])
        return [nn.Parameter(part.view(shape)) for part, shape in zip(parts, self.shapes, strict=True)]

    def _optimizer(self, rows: Tensor, rate: float) -> OwnOptimizer:
        """That of one worker's row (P,), or of all rows (w, P)."""
        tensors = self._tensors(rows) if self.whole else [nn.Parameter(rows)]
        optimizer = self.factory(tensors, lr=rate)
        with warnings.catch_warnings(action="ignore"):
            return OwnOptimizer(optimizer, tensors, self.scheduler(optimizer))

    def _build(self, per_worker: bool) -> None:
        self.per_worker, self.built = per_worker, self.built + 1
        self.rows = list(self.parameters) if per_worker else [self.parameters]
        rates = self.rates or [self.first_rate] * len(self.rows)
        self.own = [self._optimizer(row, rate) for row, rate in zip(self.rows, rates, strict=True)]
        self._read()

    def _groups(self) -> list[dict]:
        return [group for own in self.own for group in own.optimizer.param_groups]

    def _read(self) -> None:
        vars(self).pop("options", None)
        rates = [own.lr for own in self.own]
        if any(isinstance(rate, Tensor) for rate in rates):
            self.lr = torch.stack([torch.zeros_like(self.parameters[0]) + rate for rate in rates])
        elif self.rates is None:
            self.lr = rates[0]
        else:
            if self.lr.ndim > 1:  # until now groups of parameters had rates of their own
                self.lr = self.parameters.new_zeros(len(rates))
            # In place: a recorded step reads this very tensor.
            self.lr.copy_(torch.tensor(rates, dtype=self.lr.dtype))
        # A schedule may set these too, as OneCycleLR does.
        self.plain = self.quick and not any(group["momentum"] or group["weight_decay"] for group in self._groups())

    @cached_property
    def options(self) -> Hashable | None:
        """All that a step depends on until the epoch ends, beside tensors that stay where they are. None where a step
        cannot be recorded, since the rate changes, or the optimizer takes numbers from the host."""
        replayable = all(
            type(own.optimizer) in (optim.SGD, EagerSGD) or own.optimizer.param_groups[0].get("capturable")
            for own in self.own
        )
        if not self.constant or self.whole or not replayable:
            return None
        return self.built, *(options_of(own.optimizer) for own in self.own)

    def __call__(self, direction: Tensor) -> None:
        """Update the active workers, with ``direction`` (w, P) as the gradient. Plain SGD is X <- X - eta G."""
        acting = self.acting
        if direction.numel() != self.parameters.numel():
            given, models = tuple(direction.shape), tuple(self.parameters.shape)
            raise ConfigError(f"a direction of shape {given} for models of shape {models}; give one row per worker")
        if acting is not None and not self.per_worker:  # from now on, each worker has its own optimizer
            self.restore([self.saved(i) for i in range(len(self.parameters))], self.taken, per_worker=True)
        if self.writes:
            direction = direction.clone()
        frozen = self._unused_tensors() if any(self.unused.values()) else ()
        for i in range(len(self.own)) if acting is None else acting:
            own, gradient = self.own[i], direction[i] if self.per_worker else direction
            if self.plain and own.stepped:
                # What SGD does, in a tenth of the time that torch's wrapper takes for one small row. The first step
                # goes through that, so that the schedule has seen one.
                self.rows[i].add_(gradient, alpha=-(own.lr if self.per_worker else self.lr))
            else:
                own(gradient)
        for place, value in frozen:
            place.copy_(value)

    def _unused_tensors(self) -> list[tuple[Tensor, Tensor]]:
        """Return each tensor without a gradient, and each of its optimizer states, with a copy of its value."""
        unused = [(self.own[i if self.per_worker else 0], p) for i, each in self.unused.items() for p in each]
        return [(place, place.clone()) for own, p in unused for place in (p.data, *remembered(own.optimizer, p))]

    def next(self) -> None:
        """Advance the schedule to the next step."""
        self.taken += 1
        if self.taken % self.every == 0:
            for own in self.own:
                own.next()
            self._read()

    def reach(self, taken: int) -> None:
        """Advance the schedule until it has taken at least so many steps."""
        while self.taken < taken:
            self.next()

    def rehearse(self, steps: int) -> list[float]:
        """Take the schedule through a run of so many steps, beside it: its rates, the largest of each step. Raises
        ConfigError where it does not get there, or gives a rate that is none."""
        own, many, found = self._beside(), steps // self.every, list[float]()
        for k in range(1, many + 1):
            try:
                own.next()
                rates = [float(group["lr"]) for group in own.optimizer.param_groups]
            except Exception as error:
                raise ConfigError(
                    f"the schedule fails at step {k} of the {many} that it takes in this run ({one_line(error)}); give "
                    "one that steps that often, and by itself"
                ) from None
            if not all(0 <= rate < math.inf for rate in rates):
                raise ConfigError(f"the schedule gives the learning rate {min(rates)} after {k} of its {many} steps")
            found.append(max(rates))
        return found

    def _beside(self) -> OwnOptimizer:
        """An optimizer like those of the workers, which has taken two steps along zeros and moves nothing of theirs."""
        row = self.parameters[0].clone() if self.whole else self.parameters.new_zeros(1, 2)
        own = self._optimizer(row, self.first_rate)
        for _ in range(2):
            own(torch.zeros_like(row))
        return own

    def saved(self, i: int) -> dict[str, Tensor]:
        """The optimizer's state of one hosted worker, in the same places before and after its first step: its tensors,
        numbers, and whether there is any."""
        if self.whole:
            return self.own[i].saved(self.kept)
        own = self.own[i if self.per_worker else 0]
        state = own.optimizer.state.get(own.parameters[0], {})
        found = {"present": torch.tensor(float(bool(state)))}
        for name, empty in self.layout.items():
            value = state.get(name, empty)
            found[name] = value[i] if state and empty.ndim and not self.per_worker else value
        return found

    def restore(self, state: Sequence[dict[str, Tensor]], taken: int, per_worker: bool = False) -> None:
        """Go back to what ``saved`` of every hosted worker was after ``taken`` steps.

        With ``per_worker``, each worker has its own optimizer from now on, as it does if their step counts differ.
        """
        numbers = [{name: value.item() for name, value in own.items() if not value.ndim} for own in state]
        per_worker = per_worker or self.whole or self.rates is not None or any(own != numbers[0] for own in numbers)
        self.taken = 0
        self._build(per_worker)
        self.reach(taken)
        for i, own in enumerate(self.own):
            if self.whole:
                own.restore(state[i], self.kept)
            elif state[i]["present"]:
                for name, empty in self.layout.items():
                    value = state[i][name]
                    if empty.ndim and not per_worker:
                        value = torch.stack([each[name] for each in state])
                    own.optimizer.state[own.parameters[0]][name] = value.clone().to(empty.device)


def options_of(optimizer: optim.Optimizer) -> tuple:
    """The numbers and switches of an optimizer's groups of parameters."""
    return tuple((name, value) for group in optimizer.param_groups for name, value in group.items() if name != "params")


def at_rate(factory: Callable, asked: bool, parameters: Sequence[Tensor], lr: float) -> optim.Optimizer:
    """The optimizer of the user's; where it passes over a rate that was ``asked`` for, it would train at torch's
    default. Raises ConfigError where it was made for other tensors, and so would not train these."""
    optimizer = factory(parameters, lr=lr)
    given = {id(p) for p in parameters}
    if any(id(p) not in given for group in optimizer.param_groups for p in group["params"]):
        raise ConfigError("it holds other parameters than those of the worker, which are its first argument")
    rate = signature(type(optimizer).__init__).parameters.get("lr")
    # One group alone may have that rate on purpose.
    if asked and rate is not None and all(group.get("lr") == rate.default for group in optimizer.param_groups):
        for group in optimizer.param_groups:
            group["lr"] = lr
    return optimizer


def optimizer_factory(settings, device) -> tuple[Callable, float]:
    """(what makes the optimizer from parameters and lr, the weight decay that belongs to the gradient)."""
    if callable(settings.optimizer):
        asked = "lr" not in settings.left_to_optimizer
        return partial(at_rate, settings.optimizer, asked), settings.weight_decay
    if settings.optimizer == "sgd":
        return partial(EagerSGD, momentum=settings.momentum, nesterov=settings.nesterov), settings.weight_decay
    kind = OPTIMIZERS[settings.optimizer]
    if settings.optimizer == "muon":
        return partial(kind, weight_decay=settings.weight_decay, betas=tuple(settings.betas)), 0.0
    # A capturable Adam computes its bias correction in float32, whatever the type of the parameters.
    is_capturable = torch.device(device).type == "cuda" and settings.precision != "float64"
    options = {"betas": tuple(settings.betas), "capturable": is_capturable}
    if settings.optimizer == "adamw":
        return partial(kind, weight_decay=settings.weight_decay, **options), 0.0
    return partial(kind, **options), settings.weight_decay


def factor(settings, steps: int, step: int) -> float:
    """The share of ``lr`` at a global step of a named schedule with ``steps`` steps an epoch.

    "steps": the product of the factors of ``lr_drops`` whose epoch has come; "cosine": (1 + cos(pi t / T)) / 2 over the
    whole run; "constant": 1. With ``warmup`` epochs the rate first grows linearly from 1/(steps of the warm-up) of
    itself.
    """
    share = 1.0
    if settings.schedule == "steps":
        share = math.prod(f for start, f in settings.lr_drops if step // steps >= start)
    elif settings.schedule == "cosine":
        share = (1 + math.cos(math.pi * min(1.0, step / (settings.epochs * steps)))) / 2
    if settings.warmup:
        share *= min(1.0, (step + 1) / (settings.warmup * steps))
    return share


def schedule_factory(settings, steps: int) -> tuple[Callable, int]:
    """(what makes the scheduler of an optimizer, after how many steps it steps)."""
    if callable(settings.schedule):
        return settings.schedule, 1 if settings.schedule_per == "step" else steps
    every = 1 if settings.schedule == "cosine" or settings.warmup else steps
    return lambda optimizer: torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda k: factor(settings, steps, k * every)
    ), every


def check_local(settings) -> None:
    """Raise ConfigError for an optimizer or a schedule that makes no sense."""
    for name, known in (("optimizer", OPTIMIZERS), ("schedule", SCHEDULES)):
        if not callable(value := getattr(settings, name)):
            checked_choice(name, value, known)
    if not 0 <= settings.momentum < 1:
        raise ConfigError(f"momentum = {settings.momentum} must be 0 or more and below 1")
    if settings.nesterov and not settings.momentum:
        raise ConfigError("nesterov needs a momentum above 0; give one, such as momentum = 0.9")
    if len(settings.betas) != 2 or not all(0 <= beta < 1 for beta in settings.betas):
        raise ConfigError(f"betas = {settings.betas} must be two numbers, 0 or more and below 1")
    if settings.schedule_per not in ("step", "epoch"):
        raise ConfigError(f"schedule_per = {settings.schedule_per!r} must be 'step' or 'epoch'")
