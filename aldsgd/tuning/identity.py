"""The fields by which a results folder recognises a run of ``compare`` before it is trained.

Functions and objects are known by a hash, so that editing one retrains the runs that use it. The hash is that of the
bytecode, because the source of a notebook's class may be gone, and a file may have changed since it was imported.
"""

from collections.abc import Callable, Mapping
from functools import partial
from types import CodeType, FunctionType, SimpleNamespace
from typing import Any

from torch import nn

from aldsgd.data.datasets import Data, content_hash
from aldsgd.data.tasks import Loss
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.catalogue import Method
from aldsgd.records.keys import canonical
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.tracking.certified import edits
from aldsgd.tracking.used_variables import nested_code
from aldsgd.tracking.values import RunConstants
from aldsgd.training.rehearsal import FIRST, rehearse
from aldsgd.training.resuming.identity import ADDRESS
from aldsgd.training.settings import Settings
from aldsgd.workers.virtual_workers import initial_model


def _describe_function(function: FunctionType) -> list[Any]:
    found = [function.__qualname__, plain(function.__defaults__), plain(function.__kwdefaults__)]
    for code in nested_code(function.__code__):
        values = [value for value in code.co_consts if not isinstance(value, CodeType) and value != function.__doc__]
        found += [code.co_code, code.co_names, [plain(each) if type(each) is frozenset else each for each in values]]
    return found


def _hash_of(*objects: Any, rehearsal: Callable[[], object] = tuple) -> str:
    """Hash some objects, with the user's code and constants that they use. What a ``rehearsal`` changes is a log."""
    constants = RunConstants(SimpleNamespace(), *objects)
    rehearsal()
    constants.drop_changed()
    functions = [each for each in constants.used.code if isinstance(each, FunctionType)]
    mentioned = {name for each in functions for code in nested_code(each.__code__) for name in code.co_names}
    found: list[Any] = [constants.hash(), *map(_describe_function, functions)]
    for each in (*objects, *constants.used.code):
        skipped = mentioned if isinstance(each, type) else ()  # they are among the constants, unless they are logs
        attributes = {name: value for name, value in getattr(each, "__dict__", {}).items() if name not in skipped}
        found += [ADDRESS.sub("", repr(each)), plain(each), getattr(each, "__bases__", ())]
        found += [(name, plain(value)) for name, value in attributes.items() if not name.startswith("__")]
    return digest(repr(found))


def as_fields(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return values as a record holds them. A function, an object or a partition becomes a name and a hash."""
    found = {}
    for name, value in values.items():
        try:
            canonical({name: value})
            is_plain = name != "split" or isinstance(value, str)
        except ConfigError:
            is_plain = False
        found[name] = value if is_plain else getattr(value, "__name__", "custom")
        found |= {} if is_plain else {f"{name}_source": _hash_of(value)}
    return found


def shared_fields(build: Callable[[], nn.Module] | str, data: Data, loss: Loss | None) -> dict[str, Any]:
    """Return the fields of the data, the loss and the model. Its first weights count, as they may come from a file."""
    content = content_hash(data), plain([data.mean, data.std, data.task, data.outputs, data.recorded_order()])
    found = {"dataset": data.name, "data_content": digest(repr(content))} | as_fields({"loss": loss} if loss else {})
    if isinstance(build, str):
        return found | {"model": build}
    built: list[nn.Module] = []
    code = _hash_of(build, rehearsal=lambda: built.append(initial_model(build, 0, 0, loss)))
    tensors = built[0].state_dict(keep_vars=True).values()
    weights = [(f"{tensor.detach().double().norm():.5g}", tensor.requires_grad) for tensor in tensors]
    return found | {
        "model": type(built[0]).__name__,
        "model_source": digest(ADDRESS.sub("", repr([code, built, weights]))),
    }


def method_fields(methods: Mapping[str, tuple[Method, Algorithm]]) -> dict[str, dict[str, str]]:
    """Return the fields of each method's code, without its options, given label -> its entry and an instance."""
    found, owners = {}, dict[str, list[Any]]()
    for label, (entry, method) in methods.items():
        code = [*map(type, nested(method)), *([entry.build] if isinstance(entry.build, FunctionType) else [])]
        with module_state.preserved(method):
            source = _hash_of(*code, rehearsal=partial(rehearse, method, Settings(), FIRST, range(FIRST)))
        if owners.setdefault(source, code) != code:  # two classes differ in something that the hash does not see
            source += label
        # No command has a method of this name, so none can take the run for one of its own.
        found[label] = {"method": f"python:{entry.label}", "method_source": digest(repr([entry.name, source, edits()]))}
    return found
