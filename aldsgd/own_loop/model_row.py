"""A model whose tensors belong to a user's loop, as the row (1, P) that methods and networks work on.

The tensors stay where they are, with their own storage. The row is filled when somebody asks for it, and what was made
of it is written back before anybody else looks at the tensors.
"""

from collections.abc import Collection, Iterable
from functools import reduce
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.support.errors import ConfigError
from aldsgd.workers.flat_models import check_sizes, check_ties
from aldsgd.workers.torch_optimizer import second_model

#: What is left on a parameter once all workers have begun with it alike. Its module notes its name under the same word,
#: for copies, and for one that is loaded into its place.
BEGUN = "_begun_with"
#: What stands in the names of parameters that are trained beside the model, as by a loss.
BESIDE = " beside the model"


class Gathered:
    """``parameters``, one after another, as a row of float32, or of float64 where one of them is.

    Attributes:
        buffer: the row (1, P). lent: whether somebody has it, and may have changed it, so that it is newer than the
        parameters. sent: whether it is under way to other processes, and so must stay as it is.
        message: The memory (P + 1,) of the row and of a loss, so that both can be sent without a copy.
    """

    def __init__(self, parameters: Iterable[nn.Parameter]):
        self.parameters = list(parameters)
        self.sizes, self.shapes = [p.numel() for p in self.parameters], [p.shape for p in self.parameters]
        dtype = reduce(torch.promote_types, (p.dtype for p in self.parameters), torch.float32)
        device = self.parameters[0].device if self.parameters else None
        self.message = torch.empty(sum(self.sizes) + 1, dtype=dtype, device=device)
        self.buffer = self.message.data[None, :-1]  # with a version of its own, which writing the loss leaves alone
        self.places = self.parts(self.buffer)
        self.direct = all(p.dtype == dtype for p in self.parameters)  # else they would round at each operation
        self.lent = self.sent = False
        self.filled = 0  # the version of the row when it was

    def parts(self, row: Tensor) -> list[Tensor]:
        """Views of a row (1, P) in the shapes of the parameters."""
        return [part.view(shape) for part, shape in zip(row[0].split(self.sizes), self.shapes, strict=True)]

    def lend(self) -> Tensor:
        """The row, to be read and changed until ``give_back``."""
        if not (self.lent or self.sent):
            self.gather()
        self.lent = True
        return self.buffer

    @torch.no_grad()
    def gather(self) -> None:
        """Fill the row anew."""
        torch._foreach_copy_(self.places, self.parameters)
        self.filled = 0 if self.buffer.is_inference() else self.buffer._version

    def update(self) -> None:
        """Write the row back where somebody has changed it, as a method may after the move, and keep it lent."""
        if self.lent and self.buffer._version != self.filled:
            self.write(self.buffer)
            self.filled = self.buffer._version

    @torch.no_grad()
    def write(self, row: Tensor) -> None:
        """Give the parameters the values of a row (1, P)."""
        torch._foreach_copy_(self.parameters, self.places if row is self.buffer else self.parts(row))

    def give_back(self) -> None:
        """Write the row back where somebody had it."""
        if self.lent:
            self.write(self.buffer)
            self.lent = self.sent = False


class Trained(Gathered):
    """The parameters that were ``chosen``, by name; others may be added, thawed and frozen at any time.

    Attributes:
        looks: of all parameters of the optimizer, as they were when somebody last chose.
    """

    def __init__(self, named: dict[str, nn.Parameter]):
        super().__init__(named.values())
        self.named, self.looks = named, dict[int, tuple]()
        self.beside = [p for name, p in named.items() if name.endswith(BESIDE)]

    def changed(self, optimizer: torch.optim.Optimizer) -> bool:
        """Whether there are others to choose than before. Raises ConfigError where one is not what it was."""
        if (now := looks(optimizer)) == self.looks:
            return False
        if any(look[:3] != now.get(key, look)[:3] for key, look in self.looks.items()):
            raise ConfigError(
                "the model was resized, moved or converted since; make the DecentralizedOptimizer afterwards"
            )
        return True

    def mark(self) -> int:
        """What tells one trained model from another."""
        return sum(bit_sum(p) for p in self.parameters if isinstance(p, nn.Parameter)) % 2**24

    def check(self, model: nn.Module, removed: bool = False) -> None:
        """Raise ConfigError where the model no longer holds a parameter that was chosen and has no gradient; with
        ``removed`` where it has another one in the place of any."""
        doubtful = [name for name, p in self.named.items() if (removed or p.grad is None) and BESIDE not in name]
        named = dict(model.named_parameters()) if doubtful else {}
        there = {id(p) for p in named.values()}  # under whatever name, since pruning gives a new one
        for name in doubtful:
            if id(self.named[name]) not in there and (name in named or not removed):
                raise ConfigError(
                    f"{name!r} of the model is no longer what this optimizer trains; create both optimizers again"
                )


def held(optimizer: torch.optim.Optimizer) -> list[Any]:
    """All parameters of an optimizer, and the second model that it may keep of them."""
    return [*(p for group in optimizer.param_groups for p in group["params"]), *second_model(optimizer)]


def looks(optimizer: torch.optim.Optimizer) -> dict[int, tuple]:
    """id -> type, device, shape and whether it is trained, of all that is ``held``."""
    return {id(p): (p.dtype, p.device, p.shape, p.requires_grad) for p in held(optimizer)}


def chosen(optimizer: torch.optim.Optimizer, model: nn.Module, known: Iterable[Tensor]) -> dict[str, nn.Parameter]:
    """What is trained now, and what is ``known``, by name: in the order of the model, as in ``aldsgd.train``, then what
    is beside it. Raises ConfigError where that cannot travel."""
    known = {*known, *second_model(optimizer, [p for p in held(optimizer) if p.requires_grad])}
    if {*model.parameters()}.isdisjoint(held(optimizer)):
        raise ConfigError("the optimizer holds parameters that are not the model's; make it from the model")
    found = dict.fromkeys(p for p in held(optimizer) if p.requires_grad or p in known)
    check_travelling(found)
    named = {name: p for name, p in model.named_parameters() if p in found}
    inside = {*named.values()}
    return named | {f"parameter {k}{BESIDE}": p for k, p in enumerate(p for p in found if p not in inside)}


def check_travelling(parameters: Collection[nn.Parameter]) -> None:
    """Raise ConfigError where these cannot be sent."""
    check_sizes(parameters)
    if not sum(p.numel() for p in parameters):
        raise ConfigError("the optimizer trains no parameters; there is nothing to exchange")
    if any(p.is_complex() for p in parameters):
        raise ConfigError("the model holds complex numbers; keep real ones, such as their real and imaginary parts")
    if len({p.device for p in parameters}) > 1:
        raise ConfigError("the model is on several devices; a worker must use only one")
    if any(p.device.type == "mps" for p in parameters):  # it has no float64, in which mixing weights are computed
        raise ConfigError('workers do not train on mps; use cpu or cuda (in Lightning: accelerator="cpu")')
    check_ties(parameters)


def begun(model: nn.Module, beside: Iterable[Tensor] = ()) -> set[Tensor]:
    """Those tensors of a model, and ``beside`` it, that have had their common start; from now on all count as such."""
    old = set()
    for part in model.modules():
        own = dict(part.named_parameters(recurse=False))
        if BEGUN in vars(part):
            old |= {*part.buffers(recurse=False), *(own[name] for name in vars(part)[BEGUN] if name in own)}
        vars(part)[BEGUN] = [*own]
    for p in {*model.parameters(), *beside}:
        if BEGUN in vars(p):
            old.add(p)
        vars(p)[BEGUN] = True
    return old


def bit_sum(p: Tensor) -> int:
    """The sum of a tensor's real numbers as whole ones with the same bits."""
    return int(p.detach().view(getattr(torch, f"int{8 * p.element_size()}")).sum())
