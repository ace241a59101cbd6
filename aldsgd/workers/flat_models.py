"""A model as a row of a flat tensor: which parameters travel, and modules whose parameters are views of a row."""

import contextlib
import hashlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import torch
from torch import Tensor, cat, nn
from torch.nn.modules.dropout import _DropoutNd

from aldsgd.network.nonfinite import all_finite
from aldsgd.support.errors import ConfigError, one_line

#: From this many parameters on, a pass can take seconds on a CPU, so trials before the first step use few samples.
LARGE_MODEL = 2**22


def trainable(module: nn.Module) -> list[nn.Parameter]:
    """Parameters that travel, in definition order. Raises ConfigError where their dtypes differ."""
    parameters = [p for p in module.parameters() if p.requires_grad]
    if len({p.dtype for p in parameters}) > 1:
        raise ConfigError("the model's trainable parameters have several dtypes; convert it to one")
    return parameters


def check_ties(trained: Iterable[Tensor], others: Iterable[Tensor] = ()) -> None:
    """Raise ConfigError where something else lies in the memory of a parameter that is trained."""
    places = [p.data_ptr() for p in trained if p.numel() and not p.is_meta]
    dense = (t for t in others if not t.is_meta and t.layout == torch.strided)
    if len({*places}) < len(places) or {*places}.intersection(t.data_ptr() for t in dense):
        raise ConfigError(
            "two parameters share their memory, as after a.weight.data = b.weight.data; make them one: a.weight = "
            "b.weight"
        )


def check_sizes(tensors: Iterable[Tensor]) -> None:
    """Raise ConfigError where the size of one is not known yet."""
    if any(isinstance(tensor, nn.parameter.UninitializedTensorMixin) for tensor in tensors):
        raise ConfigError("the model is lazy, so that its size is not known; give its layers their input sizes")


def untrained(module: nn.Module) -> list[Tensor]:
    """What never travels, in definition order: frozen parameters and all buffers."""
    return [p for p in module.parameters() if not p.requires_grad] + list(module.buffers())


def unwrapped(value):
    """The module or the function inside what ``torch.compile`` and the parallel containers of torch make of it: it has
    the same numbers, and the names that one expects in a saved model."""
    if isinstance(value, nn.DataParallel | nn.parallel.DistributedDataParallel):
        return value.module
    value = getattr(value, "_orig_mod", value)
    return getattr(value, "_torchdynamo_orig_callable", value)


def built(build: Callable[[], Any]) -> Any:
    """What a builder makes. Raises ConfigError where it is none, or fails."""
    if isinstance(build, nn.Module) or not callable(build):
        raise ConfigError(f"build is a {type(build).__name__}, not a function that makes a model; pass lambda: Net()")
    try:
        return build()
    except (ConfigError, MemoryError):
        raise
    except Exception as error:
        raise ConfigError(f"build fails ({type(error).__name__}: {one_line(error)}); it takes no arguments") from error


def checked_model(module) -> nn.Module:
    """``module``, ``unwrapped``, where it can be trained. Raises ConfigError where it is no module, or has nothing that
    can move."""
    module = unwrapped(module)
    if not isinstance(module, nn.Module):
        raise ConfigError(f"build gives a {type(module).__name__}; return an nn.Module")
    tensors = [*module.parameters(), *module.buffers()]
    check_sizes(tensors)
    own = trainable(module)
    if not sum(p.numel() for p in own):
        raise ConfigError("the model has no trainable parameters; there is nothing to exchange")
    check_ties(own, untrained(module))
    if any(value.is_complex() for value in tensors):
        raise ConfigError("the model holds complex numbers; keep real ones, such as their real and imaginary parts")
    if any(p.dtype in (torch.float16, torch.bfloat16) for p in own):
        raise ConfigError(
            "the model is in half precision; make it float32, by model.float(), and compute in half with "
            "precision='bf16', or under torch.autocast in your own training loop"
        )
    if not all(all_finite(p.detach().flatten()) for p in own if not p.is_meta):
        raise ConfigError("the initial model holds values that are not finite; fix its initialisation")
    # A part that its builder left in evaluation mode stays so, such as a frozen BatchNorm; the model as a whole trains.
    still = [part for part in module.modules() if not part.training] if module.training else []
    module.train()  # as a loop says it, since a model may have its own way to do that
    for part in still:
        part.training = False
    return module


def asleep(module: nn.Module) -> str | None:
    """Name of a whole part that is trained in evaluation mode, where this changes what it does. A single layer, or one
    that is frozen, is so on purpose; ``from_pretrained`` leaves whole models so."""

    def differs(layer: nn.Module) -> bool:
        return layer.p > 0 if isinstance(layer, _DropoutNd) else getattr(layer, "track_running_stats", False)

    for name, part in module.named_modules():
        changed = not part.training and [*part.children()] and any(map(differs, part.modules()))
        if changed and any(p.requires_grad for p in part.parameters()):
            return name
    return None


def hooked(module: nn.Module) -> bool:
    """Whether more than its class's ``forward`` runs when the module is called, or differentiated."""
    hooks = (module._forward_hooks, module._forward_pre_hooks, module._backward_hooks, module._backward_pre_hooks)
    on_gradients = (p._backward_hooks or p._post_accumulate_grad_hooks for p in module.parameters(recurse=False))
    return any(hooks) or any(on_gradients) or "forward" in vars(module)


def structure(module: nn.Module) -> list:
    """What must be equal among the models of one run: layers, their options, and the shapes of all that they hold."""
    layers = [
        (type(m).__name__, m.extra_repr() if type(m).__module__.startswith("torch.nn") else "", m.training)
        for m in module.modules()
    ]
    held = [(p.shape, p.dtype, p.requires_grad) for p in (*module.parameters(), *module.buffers())]
    return [layers, held]


def fingerprint(module: nn.Module) -> int:
    """48 bits of all that a module holds: its parameters and buffers."""
    digest = hashlib.sha256()
    for value in (*module.parameters(), *module.buffers()):
        digest.update(value.detach().cpu().reshape(-1).contiguous().view(torch.uint8).numpy())
    return int.from_bytes(digest.digest()[:6], "big")


def flat(module: nn.Module) -> Tensor:
    """Copy (P,) of the module's trainable parameters."""
    return cat([p.detach().reshape(-1) for p in trainable(module)])


def assign(place: Tensor, value: Tensor) -> None:
    """Copy ``value`` (same shape) into ``place``, also where that was expanded, so that its numbers share memory."""
    if place.layout != torch.strided or 0 not in place.stride():
        place.copy_(value)
        return
    once = tuple(slice(0, 1) if stride == 0 else slice(None) for stride in place.stride())
    place[once].copy_(value[once])


def remembered(module: nn.Module) -> list[Tensor]:
    """What a worker's model keeps beside what is trained: its buffers, and parameters that it ``moves`` by itself, as
    those of a mean teacher."""
    return [*module.buffers(), *(p for p in module.parameters() if getattr(p, "moves", False))]


def running_statistics(module: nn.Module) -> list[Tensor]:
    """The real numbers that a model keeps beside what is trained, BatchNorm's running statistics above all; not weights
    in eight bits, nor sparse matrices, which are no statistics."""
    return [
        value
        for value in remembered(module)
        if value.is_floating_point() and value.layout == torch.strided and value.element_size() > 1
    ]


def set_statistics(module: nn.Module, values: list[Tensor]) -> None:
    """Copy ``values`` into the module's ``running_statistics``."""
    for buffer, value in zip(running_statistics(module), values, strict=True):
        assign(buffer, value)


def tested(answer: Callable[[], Any]) -> Any:
    """``answer()`` without gradients, but where it takes some itself, as forces from an energy."""
    try:
        with torch.no_grad():
            return answer()
    except RuntimeError as error:
        if "does not require grad" not in str(error):
            raise
    with torch.enable_grad():
        found = answer()
    return found.detach() if isinstance(found, Tensor) else found


@contextlib.contextmanager
def same_modes(module: nn.Module) -> Iterator[None]:
    """Afterwards each part of ``module`` is in training or in evaluation mode, as it was."""
    modes = [(part, part.training) for part in module.modules()]
    try:
        yield
    finally:
        if any(part.training != mode for part, mode in modes):
            module.train(modes[0][1])  # a model may do more than note its mode: LoRA's layers merge their weights
        for part, mode in modes:
            if part.training != mode:
                part.training = mode  # which a scripted module does not hold among its attributes


def _parameters_of(parts: Iterable[nn.Module]) -> list[nn.Parameter]:
    """Return what these modules hold themselves. ``parameters()`` would walk the whole model again, which is slow."""
    return [p for part in parts for _, p in part._parameters.items() if p is not None]


@contextlib.contextmanager
def lent_out(module: nn.Module) -> Iterator[nn.Module]:
    """Afterwards the buffers and modes of ``module`` are what they were, and what its user noted in it stays."""
    parts = list(module.modules())
    moving = [(p, p.detach().clone()) for p in _parameters_of(parts) if getattr(p, "moves", False)]
    buffers = [
        (part._buffers, name, buffer, None if buffer is None else buffer.clone())
        for part in parts
        for name, buffer in part._buffers.items()
    ]
    try:
        with same_modes(module):
            yield module
    finally:
        with torch.no_grad():
            for p, value in moving:
                assign(p, value)
            for own, name, buffer, value in buffers:
                own[name] = buffer
                if buffer is not None:
                    assign(buffer, value)


@contextlib.contextmanager
def lent(module: nn.Module, row: Tensor | None = None) -> Iterator[nn.Module]:
    """``module``, with parameters ``row`` (P,) if given. Afterwards it has those of its worker again, and all else that
    it holds is what it was: buffers, modes, attributes of its own.

    A copy would do as well, but not every module can be copied.
    """
    kept = [(part, dict(vars(part))) for part in module.modules()]
    # Also without a row, since a forward pass may move the parameters elsewhere.
    own = [(p, p.data) for p in _parameters_of(part for part, _ in kept) if p.requires_grad]
    try:
        with lent_out(module):
            if row is not None:
                nn.utils.vector_to_parameters(row, trainable(module))
            yield module
    finally:
        for part, attributes in kept:
            vars(part).clear()
            vars(part).update(attributes)
        for p, data in own:
            p.data = data
