"""The optimizer of a user's loop, as its schedulers and frameworks see it, and as the local rule of a method."""

import gc
import sys
from collections.abc import Callable
from traceback import walk_stack
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel

from aldsgd.asynchronous import Asynchronous
from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.checks import checked
from aldsgd.method.leader_variants import Variants
from aldsgd.method.step import Step
from aldsgd.support.errors import ConfigError
from aldsgd.workers.torch_optimizer import copies_of, rate_of


def of_wrapped(name: str) -> Any:
    """An attribute that is the wrapped optimizer's own, which schedulers and frameworks read and change."""
    return property(
        lambda self: getattr(self.optimizer, name), lambda self, value: setattr(self.optimizer, name, value)
    )


class OptimizerProxy(torch.optim.Optimizer):
    """Groups, state and hooks are those of ``optimizer``; derive from it, and override ``step``."""

    # A gradient scaler hands over its scale, so that a worker whose gradients overflow still exchanges.
    _step_supports_amp_scaling = True

    optimizer: torch.optim.Optimizer

    param_groups, state, defaults = map(of_wrapped, ("param_groups", "state", "defaults"))
    add_param_group, register_state_dict_pre_hook, register_state_dict_post_hook = map(
        of_wrapped, ("add_param_group", "register_state_dict_pre_hook", "register_state_dict_post_hook")
    )
    register_load_state_dict_pre_hook, register_load_state_dict_post_hook = map(
        of_wrapped, ("register_load_state_dict_pre_hook", "register_load_state_dict_post_hook")
    )

    def zero_grad(self, set_to_none: bool = True) -> None:
        """As that of the wrapped optimizer."""
        self.optimizer.zero_grad(set_to_none)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or name == "optimizer":
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        found = getattr(self.optimizer, name)  # such as ``train`` and ``eval`` of a schedule-free one
        if name.endswith("step") and callable(found):
            raise AttributeError(
                f"{name} of {type(self.optimizer).__name__} moves the model without an exchange; call step(closure), "
                "in which it may look at the loss as often as it likes"
            )
        return found


class Move:
    """The local rule of one step, as a method sees it: the wrapped optimizer along a direction (1, P).

    A closure is the optimizer's to call, as often and wherever it likes; only what needs the loss or the gradients
    before that takes the first look itself.

    lost: whether the gradients overflowed, so that the optimizer takes no step. losses: (1,), the mini-batch loss once
    it is known. first: what the first look gives. result: what the optimizer gives.
    """

    acting = first = result = None
    looked = False
    decay = 0.0  # the wrapped optimizer adds its own to the gradients

    def __init__(self, owner: Any, step: Step, closure: Callable[[], Any] | None, loss: Any):
        check_step(step)
        self.owner, self.model, self.optimizer = owner, owner.exchanged, owner.optimizer
        self.workers = torch.full((1,), owner.world.rank, device=self.model.buffer.device)
        self.shapes = self.model.shapes
        self.step, self.loss, self.losses = step, loss, self.model.buffer.new_full((1,), torch.nan)
        self.closure = None if closure is None else torch.enable_grad()(closure)
        self.in_place = along_gradients(owner.algorithm)
        scale, overflow = getattr(owner, "grad_scale", None), getattr(owner, "found_inf", None)
        if scale is not None:
            gradients = [p.grad for p in self.model.parameters if p.grad is not None]
            factor = scale.double().reciprocal()
            torch._foreach_mul_([g._values() if g.is_sparse else g for g in gradients], factor)
        self.skipped = overflow is not None and bool(overflow)
        self.lost = self.skipped and owner.taken > 0  # at first there is nothing to keep
        if closure is None or step.before or not self.in_place:
            self.look()

    def look(self) -> Any:
        """What the first look gives, with which the loss is known."""
        if not self.looked:
            self.looked, self.first = True, None if self.closure is None else self.closure()
            self.loss = next((each for each in (self.loss, self.owner.observed, self.first) if each is not None), None)
            if isinstance(self.loss, Tensor):
                if self.loss.numel() != 1:
                    raise ConfigError(f"the loss has {self.loss.numel()} numbers; give one, such as their mean")
                self.losses.copy_(self.loss.detach().reshape(1))
            elif self.loss is not None:  # the device writes a number itself, so that nobody waits for a copy
                self.losses.fill_(float(self.loss))
        return self.first

    def need_loss(self) -> None:
        """The method reads ``losses``. Raises ConfigError where the loop has left out the loss of this step."""
        self.look()
        if self.loss is None and not isinstance(self.step.judge, tuple):  # which needs no loss
            raise ConfigError("the method compares losses: call step(loss=loss) in every step, or observe(loss)")

    @property
    def lr(self) -> float | Tensor:
        """The rate, as ``rate_of`` gives it, of a row (1, P); in place it only weighs an exchange, which all share."""
        rate = rate_of(self.optimizer, self.model.parameters, each=not self.in_place)
        return rate if isinstance(rate, float) else rate[None]

    def gradients(self) -> Tensor | None:
        """Those of all parameters as a row (1, P), zeros where there is none; None where the optimizer reads them
        itself."""
        if self.in_place:
            return None
        row = torch.zeros_like(self.model.buffer)
        for p, part in zip(self.model.parameters, self.model.parts(row), strict=True):
            if p.grad is not None and not self.skipped:
                part.copy_(p.grad.to_dense() if p.grad.is_sparse else p.grad)
        return row

    def __call__(self, direction: Tensor | None) -> None:
        lent = self.model.lent
        self.model.give_back()
        if not self.skipped:
            self._step(direction)
        if lent:  # who has the row sees the move
            self.model.lend()

    def _step(self, direction: Tensor | None) -> None:
        """A step of the wrapped optimizer; what has no gradient stays without one, and so where it is."""
        kept = {}
        if direction is not None:  # a copy, since optimizers may write into gradients; fused ones read it as p lies
            for p, part in zip(self.model.parameters, self.model.parts(direction), strict=True):
                if p.grad is not None:
                    kept[p], part = p.grad, torch.empty_like(p).copy_(part)
                    p.grad = part.to_sparse(p.grad.sparse_dim()) if p.grad.is_sparse else part
        if self.closure is None:
            self.result = self.optimizer.step()
        else:
            self.seen = self._place() if self.looked else None
            self.result = self.optimizer.step(self._loss)
        if not (self.model.direct or self.owner.taken):
            if any(copy.dtype != p.dtype for copy, p in copies_of(self.optimizer)):
                raise ConfigError(
                    "the optimizer steps from its own copies of the weights in full precision, which no exchange "
                    "reaches; keep the model in float32, under torch.autocast"
                )
        for p, gradient in kept.items():
            p.grad = gradient

    def _place(self) -> list:
        """What tells whether the model and its gradients are those of the first look."""
        return [(p._version, p.grad is None) for p in self.model.parameters]

    def _loss(self) -> Any:
        """The loss, for the optimizer; the first look may have been taken, if it is from where the model is."""
        if not self.looked or self.seen == self._place():
            self.seen = None
            return self.look()
        if self.seen is not None or not self.in_place:
            raise ConfigError(
                "this optimizer evaluates the loss more than once per step, or at another point, but the method needs "
                "the gradient before the update; choose another optimizer or another method"
            )
        return self.closure()


def pretended(optimizer: torch.optim.Optimizer) -> bool:
    """Whether torch.distributed.checkpoint takes this step, of rate zero, only to make the optimizer's state."""
    if any(group.get("lr") is None or group["lr"] != 0 for group in optimizer.param_groups):
        return False
    # A worker's own step can have that rate, too, as where it warms up.
    callers = (frame.f_globals.get("__name__", "") for frame, _ in walk_stack(sys._getframe()))
    return any(name.startswith("torch.distributed.checkpoint") for name in callers)


def along_gradients(algorithm: Any) -> bool:
    """Whether workers move along their own gradients, so that the optimizer finds them in place."""
    update = getattr(algorithm.update, "__func__", None)
    is_of_core = update in (Wrapper.update, Variants.update)
    return along_gradients(algorithm.core) if is_of_core else update is Algorithm.update


def fitting(algorithm: Any) -> Algorithm:
    """The method, where it fits one worker a process; else ConfigError, naming the way on."""
    algorithm = checked(algorithm)
    name = type(algorithm).__name__
    if isinstance(algorithm, Asynchronous):
        raise ConfigError(f"{name} is asynchronous: its workers do not step together; use aldsgd.train(real=True)")
    if algorithm.centres:
        raise ConfigError(f"{name} keeps a centre that no process here trains; use aldsgd.train, or LSGD without one")
    check_step(algorithm.step(0))
    return algorithm


def check_step(step: Step) -> None:
    """Raise ConfigError for a step that needs more than a mini-batch of every worker."""
    if step.acting is not None:
        raise ConfigError("only some workers act in a step of this method; use aldsgd.train")
    if step.gradients > 1:
        raise ConfigError("this method takes a second gradient at another model in each step; use aldsgd.train")
    if step.judge in ("second", "shared", "receiver"):
        raise ConfigError(f"judge {step.judge!r} needs batches beside the loop's own; take judge='batch'")


def check_wrapped(optimizer: Any, model: Any) -> None:
    """Raise ConfigError where these are no optimizer of one whole model and the model."""
    if not (isinstance(optimizer, torch.optim.Optimizer) and isinstance(model, nn.Module)):
        given = f"{type(optimizer).__name__} and {type(model).__name__}"
        raise ConfigError(f"give an optimizer of torch.optim and its model, in this order, not {given}")
    if any(isinstance(each, OptimizerProxy) for each in (optimizer, getattr(optimizer, "optimizer", None))):
        raise ConfigError(
            "the optimizer exchanges models already; wrap it only once, either yourself or through the framework "
            "integration"
        )
    if type(optimizer).__module__.startswith("torch.distributed."):
        # As ZeroRedundancyOptimizer, which moves a part of the model in each process.
        name = type(optimizer).__name__
        raise ConfigError(f"{name} shards the update among the processes; wrap the optimizer inside it")
    # The part of a model that each process holds has nothing in common with the others'.
    kinds = {*map(type, model.modules()), *map(type, model.parameters())}
    if any(
        base.__module__.startswith(("torch.distributed.fsdp", "torch.distributed.tensor"))
        for kind in kinds
        for base in kind.__mro__
    ):
        raise ConfigError(
            "each process holds a part of the model, as with FullyShardedDataParallel, and only whole ones can be "
            "averaged; leave the wrapper out"
        )


def instances(kind: type) -> list[Any]:
    """All objects of a class that there are: what wraps a model, or schedules an optimizer, is not known to it."""
    kinds = [kind]
    for each in kinds:
        kinds += each.__subclasses__()
    return [found for found in gc.get_referrers(*kinds) if type(found) in kinds]  # objects refer to their classes


def check_unwrapped(parameter: nn.Parameter) -> None:
    """Raise ConfigError where a DistributedDataParallel holds the parameter: frameworks wrap models without a word, and
    then all have the same gradient."""
    if any(p is parameter for found in instances(DistributedDataParallel) for p in found.parameters()):
        raise ConfigError(
            "DistributedDataParallel averages the gradients of this model, so that nothing is left to gossip; "
            "leave it out (docs/training_loop.md)"
        )
