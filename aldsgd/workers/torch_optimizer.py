"""The optimizer of one worker, as if it were alone: any of ``torch.optim``, on that worker's tensors in their shapes.

A method hands it a direction, a row (P,) of all tensors one after another, in place of what ``backward`` leaves in
``.grad``. It knows nothing of other workers, so that it can stand wherever one model is trained.
"""

import math
import warnings
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor


class OwnOptimizer:
    """Moves ``parameters`` in place.

    Args:
        optimizer: of these parameters. parameters: in the order of a direction. schedule: of the optimizer, or None.
    """

    def __init__(self, optimizer: torch.optim.Optimizer, parameters: Sequence[Tensor], schedule: Any = None):
        self.optimizer, self.parameters, self.schedule = optimizer, list(parameters), schedule
        self.sizes = [p.numel() for p in self.parameters]
        self.stepped = False

    @property
    def lr(self) -> float | Tensor:
        """The rate of the next step, as ``rate_of`` gives it."""
        return rate_of(self.optimizer, self.parameters)

    def __call__(self, direction: Tensor) -> None:
        """Move along ``direction`` (P,), which the optimizer may change."""
        self.stepped = True
        if len(self.parameters) == 1:
            self.parameters[0].grad = direction.view_as(self.parameters[0])
        else:
            for p, part in zip(self.parameters, direction.split(self.sizes), strict=True):
                p.grad = part.view_as(p)
        self.optimizer.step()

    def next(self) -> None:
        """Take a step of the schedule."""
        if self.stepped:
            self.schedule.step()
            return
        # A schedule is a function of the number of its steps; torch warns where no optimizer's step comes between, as
        # where a run goes on, and at a worker that is away before its first.
        with warnings.catch_warnings(action="ignore"):
            self.schedule.step()

    def saved(self, like: dict) -> dict[str, Tensor]:
        """All that the optimizer remembers, as tensors by name; zeros before its first step.

        like: ``state_dict`` of an equal optimizer that has taken a step, which says what there is.
        """
        own = self.optimizer.state_dict()
        found = {"present": torch.tensor(float(bool(own["state"])))}

        def keep(name: str, value: Tensor | float) -> None:
            found[name] = value if isinstance(value, Tensor) else torch.tensor(float(value), dtype=torch.float64)

        replaced({"state": own["state"] or like["state"], "param_groups": own["param_groups"]}, keep)
        return found

    def restore(self, saved: dict[str, Tensor], like: dict) -> None:
        """Go back to what was ``saved``, after as many steps of the schedule."""

        def take(name: str, value: Tensor | float) -> Tensor | float:
            if isinstance(value, Tensor):
                return saved[name].clone()
            number = saved[name].item()
            return int(number) if isinstance(value, int) and number.is_integer() else number

        state = like["state"] if saved["present"] else {}
        groups = self.optimizer.state_dict()["param_groups"]
        self.optimizer.load_state_dict(replaced({"state": state, "param_groups": groups}, take))


@contextmanager
def followed(optimizer: torch.optim.Optimizer) -> Iterator[None]:
    """Where the weights change inside, so do the copies that an optimizer has made of them."""
    copies = copies_of(optimizer)
    yield
    with torch.no_grad():
        for copy, p in copies:
            copy.copy_(p)


def second_model(optimizer: torch.optim.Optimizer, parameters: Sequence[Tensor] = ()) -> list[Tensor]:
    """The second point ``z`` of a schedule-free optimizer. By it the weights that are tested differ from those that are
    trained.

    parameters: get theirs now, and not with the first gradient, which workers may have at different steps.
    """
    groups = optimizer.param_groups
    around = {"train_mode", "optimizer"} <= vars(optimizer).keys()  # a schedule-free wrapper of any other
    if not (around or {"train_mode", "weight_lr_power"} & groups[0].keys()):
        return []
    new = {p: p.grad for p in parameters if not optimizer.state.get(p)}
    if around:
        for p in new:
            optimizer.state[p]["z"] = p.detach().clone()
    elif new:
        twin = object.__new__(type(optimizer))  # of these alone, whose step at rate zero makes their state
        own = [group | {"params": [p for p in group["params"] if p in new]} for group in groups]
        own = [group | {"lr": 0.0, "train_mode": True} for group in own if group["params"]]
        vars(twin).update(vars(optimizer) | {"param_groups": own, "state": defaultdict(dict)})
        for p in new:
            p.grad = torch.zeros_like(p)
        type(optimizer).step(twin, lambda: None)
        for p, gradient in new.items():
            p.grad = gradient
        # Without a second point it is an optimizer of another kind, which begins with its first step.
        optimizer.state.update({p: state for p, state in twin.state.items() if "z" in state})
    held = (p for group in groups for p in group["params"])
    return [optimizer.state[p]["z"] for p in held if "z" in optimizer.state.get(p, ())]


@contextmanager
def loading(optimizer: torch.optim.Optimizer) -> Iterator[None]:
    """Within, a state is loaded; the second model stays the same tensors, which are those that are exchanged."""
    before = {p: state["z"] for p, state in optimizer.state.items() if "z" in state} if second_model(optimizer) else {}
    yield
    for p, z in before.items():
        if "z" in (state := optimizer.state[p]):
            state["z"] = z.copy_(state["z"])


def begin_second(optimizer: torch.optim.Optimizer) -> None:
    """Make the second model anew where no step was taken: the weights are others now, from which all that such an
    optimizer remembers begins."""
    made = [(p, state["z"]) for p, state in optimizer.state.items() if "z" in state]
    if second_model(optimizer) and all(z.equal(p) for p, z in made):
        with loading(optimizer):
            optimizer.state.clear()
            second_model(optimizer, [p for p, _ in made])


def copies_of(optimizer: torch.optim.Optimizer) -> list[tuple[Tensor, Tensor]]:
    """What an optimizer holds that equals its weights, each with its weight: Lookahead has copies from when it is made,
    and others those of half precision in full."""
    held, lists = [p for group in optimizer.param_groups for p in group["params"]], defaultdict(list)
    for name, tensor in tensors_of(optimizer, (), set()):
        lists[name].append(tensor)
    return [
        pair
        for found in lists.values()
        if len(found) == len(held)
        # Zeros say nothing: a bias can begin so, and a momentum.
        and any(p.numel() > 1 and p.min() < p.max() for p in held)
        and all(t is not p and t.shape == p.shape and t.to(p.dtype).equal(p) for t, p in zip(found, held, strict=True))
        for pair in zip(found, held, strict=True)
    ]


def tensors_of(value: Any, name: tuple[str, ...], seen: set[int]) -> Iterator[tuple[tuple[str, ...], Tensor]]:
    """The tensors that an optimizer holds, each with the name of the list or the state that it is in."""
    if isinstance(value, Tensor):
        yield name, value
    elif id(value) not in seen:
        seen.add(id(value))
        value = vars(value) if isinstance(value, torch.optim.Optimizer) else value
        if isinstance(value, Mapping):
            for key, part in value.items():
                yield from tensors_of(part, (*name, key) if isinstance(key, str) else name, seen)
        elif isinstance(value, list | tuple):
            for part in value:
                yield from tensors_of(part, name, seen)


def rate_of(optimizer: torch.optim.Optimizer, parameters: Sequence[Tensor], each: bool = True) -> float | Tensor:
    """The learning rate, or where groups of ``parameters`` have their own, (P,) of each number in a row of them all.

    NaN where the optimizer finds its rate by itself. each: False, where it is enough to know that there are several:
    then these are a tensor without numbers.
    """
    groups = optimizer.param_groups
    rates = [math.nan if group.get("lr") is None else float(group["lr"]) for group in groups]
    if len(set(rates)) == 1:
        return rates[0]
    if not each:
        return torch.empty(0)
    known = {id(p): rate for group, rate in zip(groups, rates, strict=True) for p in group["params"]}
    return torch.cat([p.new_full((p.numel(),), known.get(id(p), math.nan)) for p in parameters])


def replaced(value: Any, change: Callable[[str, Tensor | float], object], name: str = "") -> Any:
    """A ``state_dict`` with ``change(name, value)`` in place of every tensor and number, but for those that only say
    which parameter is meant."""
    if isinstance(value, dict):
        return {key: v if key == "params" else replaced(v, change, f"{name}{key}.") for key, v in value.items()}
    if type(value) in (list, tuple):
        return type(value)(replaced(v, change, f"{name}{k}.") for k, v in enumerate(value))
    changed = isinstance(value, Tensor) or isinstance(value, int | float) and not isinstance(value, bool)
    return change(name.removesuffix("."), value) if changed else value
