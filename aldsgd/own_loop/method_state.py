"""What a method remembers of one worker, and that within the state of the optimizer that it moves models with."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import torch.distributed as dist
from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.defaults import with_default_weights
from aldsgd.method.iteration import State, started
from aldsgd.own_loop.model_row import Gathered, held
from aldsgd.support.errors import ConfigError
from aldsgd.workers.torch_optimizer import second_model

#: Its name among the options of the first group with parameters, which torch.distributed.checkpoint keeps as well,
#: where the group has it; beside everything else in the state of an optimizer that has no groups there.
OWN = "decentralized"
#: In the first versions these lay beside the groups.
FIRST = ("method", "taken", "meter")


class Memory(State):
    """What a method keeps of one worker; its model ``x`` is gathered. ``losses`` are known once somebody has looked:
    whoever asks before the optimizer does takes the first look."""

    _model: Gathered
    _look: Callable[[], Any] | None = None

    @property
    def x(self) -> Tensor:
        return self._model.lend()

    @property
    def losses(self) -> Tensor:
        if self._look is not None:
            self._look()
        return self._losses

    @losses.setter
    def losses(self, losses: Tensor) -> None:
        self._losses = losses


def fresh(algorithm: Algorithm, model: Gathered, old: Memory | None = None, kept: Iterable[str] = ()) -> Memory:
    """The memory of a method that begins with the model as it is now, but for what is ``kept`` of an ``old`` one, of
    the parameters that both have."""
    new = Memory(_model=model)
    started(algorithm, model.buffer, model.shapes, new)
    model.give_back()
    for name in kept:
        before, after = getattr(old, name), getattr(new, name)
        if algorithm.state[name] == "row":
            known = dict(zip(old._model.parameters, old._model.parts(before), strict=True))
            for p, part in zip(model.parameters, model.parts(after), strict=True):
                part.copy_(known.get(p, part))
        elif before.shape == after.shape:
            after.copy_(before)
    return new


def first_group(groups: Iterable[dict]) -> dict | None:
    """The first that has parameters; torch.distributed.checkpoint drops the options of others."""
    return next((group for group in groups if group.get("params")), None)


def joined(state: Mapping[str, Any], remembered: Mapping[str, Any]) -> dict[str, Any]:
    """The ``state`` of an optimizer with what the method remembers."""
    state = {**state, "taken": remembered["taken"]}  # for whoever asks how far a saved run is
    if (first := first_group(groups := state.get("param_groups", ()))) is None:
        return {**state, OWN: remembered}
    return {**state, "param_groups": [{**group, OWN: remembered} if group is first else group for group in groups]}


def parted(state: Mapping[str, Any]) -> tuple[dict[str, Any], Mapping[str, Any]]:
    """Both again: all that the optimizer itself has saved, and what the method remembers, if anything."""
    if found := [group[OWN] for group in state.get("param_groups", ()) if OWN in group]:
        groups = [{**group, OWN: {}} if OWN in group else group for group in state["param_groups"]]
        return {name: state[name] for name in state if name != "taken"} | {"param_groups": groups}, max(found, key=len)
    return {name: value for name, value in state.items() if name not in (OWN, *FIRST)}, state.get(OWN, state)


def remembered(owner: Any) -> dict[str, Any]:
    """What ``owner``, a ``DecentralizedOptimizer``, keeps beside the state of the optimizer that it wraps."""
    places = {p: k for k, p in enumerate(held(owner.optimizer))}
    memory = owner.state_of_method or fresh(owner.algorithm, owner.exchanged)
    # Up to version 0.8 the default was equal weights, which a state without this key stands for.
    is_metropolis = with_default_weights(owner.algorithm, "equal") is not owner.algorithm
    return {
        **({"metropolis": True} if is_metropolis else {}),
        "method": {name: getattr(memory, name).clone() for name in owner.algorithm.state},
        "taken": owner.taken,
        "meter": owner.meter.state() | {"evaluating": owner.evaluating},
        "exchanged": [places[p] for p in owner.exchanged.parameters],
        "model": owner.exchanged.mark(),
        "worker": dist.get_rank() if dist.is_initialized() else 0,
        "workers": owner.algorithm.n,
    }


def restore(owner: Any, kept: Mapping[str, Any]) -> None:
    """Let ``owner`` go on from what was ``remembered``. Raises ConfigError where that is of another model."""
    there = held(owner.optimizer)
    if "metropolis" not in kept:
        owner.algorithm = with_default_weights(owner.algorithm, "equal")
    owner._choose([there[k] for k in kept.get("exchanged", ())])
    owner.taken, owner.state_of_method = int(kept["taken"]), None
    second = second_model(owner.optimizer)
    # Any model can take a first step, and a schedule-free optimizer's own mode changes its model before the next one.
    owner.expected = kept.get("model") if owner.taken and not second else None
    owner.meter.restore(kept["meter"])
    owner.evaluating = int(kept["meter"].get("evaluating", 0))
    if owner.taken:
        owner.renew_memory()
        method = kept.get("method", {})  # where it is empty, torch may leave it out
        for name in method.keys() & owner.algorithm.state.keys():  # others: of more or fewer workers
            place, value = getattr(owner.state_of_method, name), method[name]
            if second:  # its second point came later than the first states
                place = place[:, : value.shape[1]]
            if place.shape != value.shape and owner.algorithm.state[name] == "row":
                raise ConfigError("this is the state of an optimizer of another model; load one of this model")
            place.copy_(value)
