"""Call functions in the commands' pool of processes, with the code and the torch settings that this process has."""

import pickle
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from multiprocessing.connection import Connection
from types import ModuleType
from typing import Any, NamedTuple

import cloudpickle

from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.garbage import importing_torch
from aldsgd.support.pool import Pool, avoid_tqdm_semaphore, end_with_parent
from aldsgd.tracking import source
from aldsgd.tracking.source_digests import require_inherited_source
from aldsgd.tracking.used_variables import ATOMS
from aldsgd.tracking.values import Values

with importing_torch():  # this is the first module that a new process loads
    import torch

#: The switches of ``torch.backends`` that choose the kernels. A run sets those of TensorFloat-32 itself.
_SWITCHES = (("cudnn", "enabled"), ("cudnn", "benchmark"), ("cudnn", "deterministic"), ("mkldnn", "enabled"))


class Call(NamedTuple):
    """A function without arguments, its name in messages, and the objects whose code it may run."""

    name: str
    function: Callable[[], Any]
    objects: object


def _torch_settings() -> tuple[Any, ...]:
    switches = [getattr(getattr(torch.backends, backend), name) for backend, name in _SWITCHES]
    return torch.get_default_dtype(), torch.get_deterministic_debug_mode(), switches


def _set_torch(dtype: torch.dtype, deterministic: int, switches: list[bool]) -> None:
    torch.set_default_dtype(dtype)
    if deterministic:  # setting it loads torch's compiler
        torch.set_deterministic_debug_mode(deterministic)
    for (backend, name), value in zip(_SWITCHES, switches, strict=True):
        setattr(getattr(torch.backends, backend), name, value)


def _pickle(call: Call) -> bytes:
    """Pickle a call with the user's code by value, since its files may have been edited.

    This project's files come with the process, so only what the program has assigned to their variables is sent.
    """
    reached, modules = Values(call.objects), dict[str, ModuleType]()
    assigned: list[tuple[object, str, Any]] = [*reached.patches]
    names = {each.__module__ if isinstance(each, type) else each.__name__ for each in reached.owners} - {"__main__"}
    for module in filter(None, map(sys.modules.get, names)):
        if source.is_users_file(getattr(module, "__file__", "")):
            modules[module.__name__] = module
        else:
            assigned += [(module, name, value) for name, value in vars(module).items() if type(value) in ATOMS]
    with ExitStack() as registered:
        for name in modules.keys() - cloudpickle.list_registry_pickle_by_value():
            cloudpickle.register_pickle_by_value(modules[name])
            registered.callback(cloudpickle.unregister_pickle_by_value, modules[name])
        imported = {name: module for name, module in modules.items() if module in reached.owners}
        try:
            return bytes(cloudpickle.dumps((call.function, imported, assigned)))
        except (pickle.PicklingError, TypeError) as error:
            raise ConfigError(f"{call.name} cannot be sent to a process ({one_line(error)}); give jobs=1") from error


def _serve(connection: Connection, settings: tuple[Any, ...]) -> None:
    """What a process does: answer each call with its result or its exception."""
    end_with_parent()
    avoid_tqdm_semaphore()
    _set_torch(*settings)
    with suppress(EOFError, OSError):
        for _, content in iter(connection.recv, None):
            try:
                require_inherited_source()
                function, imported, assigned = pickle.loads(content)
                sys.modules.update(imported)
                for assignment in assigned:
                    setattr(*assignment)
                answer = function()
            except Exception as error:
                if not isinstance(answer := error, ConfigError):
                    error.add_note(f"In another process:\n{''.join(traceback.format_tb(error.__traceback__))}")
            connection.send((0.0, cloudpickle.dumps(answer)))


@contextmanager
def started_pool(jobs: int) -> Iterator[Pool]:
    pool = Pool(jobs, _serve, _torch_settings(), imports_main=False)
    try:
        yield pool
    finally:
        pool.close(patience=0)


def results_of(calls: Sequence[Call], pool: Pool) -> Iterator[Any]:
    """Yield the results of some calls as they finish. Raises the first exception of a call."""

    def take(_place: int) -> tuple[str, bytes]:  # each holds the data, so they are pickled one by one
        return pool.waiting[-1].name, _pickle(pool.waiting.pop())

    for (name, _), _, answer in pool.run(calls, take=take):
        if isinstance(answer, str):
            raise ConfigError(f"{name} failed: {answer}")
        if isinstance(result := pickle.loads(answer), Exception):
            raise result
        yield result
