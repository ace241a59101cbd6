"""The values that a user's class gives to the options of its base class. They show only once the class is built."""

import warnings
from functools import lru_cache
from typing import Any

from aldsgd.method.catalogue import CLASS_SETS
from aldsgd.method.inheritance import real_arguments
from aldsgd.support.as_python import tuples
from aldsgd.tracking import module_state, opened_files

#: The fields of a run from which its method is built.
_FIELDS = ("method", "workers", "seed", "graph", "graphs", "graph_order", "disconnected", "epochs")


def inherited_values(config: Any) -> dict[str, Any]:
    """Return the inherited options that were not given. One that depends on the step or on the data is None."""
    given = config.parts[0][1].given_names()
    return {name: value for name, value in _probe(config, config.options)[0].items() if name not in given}


def further_record(config: Any) -> dict[str, Any]:
    """Return what a record needs, beyond the usual options, to distinguish the run and to build its method again."""
    entry, chosen = config.parts[0]
    further = {CLASS_SETS: names} if (names := _probe(config, config.options)[1]) else {}
    # A record leaves out some options at their defaults, for which the class may have other defaults.
    for name in entry.inherited.keys() & chosen.given_names():
        if (value := getattr(chosen, name)) == entry.defaults[name]:
            others = {key: each for key, each in config.options.items() if key != name}
            further |= {name: value} if _probe(config, others)[0].get(name, value) != value else {}
    return further


def _probe(config: Any, options: Any) -> tuple[dict[str, Any], str]:
    fields = tuple((name, getattr(config, name)) for name in _FIELDS)
    pairs = tuple((name, tuples(value)) for name, value in options.items())
    kind: type = type(config)
    return _build(kind, fields, pairs, config.parts[0][0].options, opened_files.command_number())


@lru_cache(maxsize=1024)
def _build(kind: type, fields: Any, options: Any, _version: type, _command: int) -> tuple[dict[str, Any], str]:
    """Return the inherited options of the built method, and the value of ``CLASS_SETS``."""
    from experiments.running.versions.users_code import code_of

    config = kind(**dict(fields), options=dict(options))
    (entry, chosen), methods = config.parts[0], []
    code_of(config.method)  # from now on, the variables of its modules are watched
    for steps_per_epoch in (8, 9):
        with warnings.catch_warnings(action="ignore"), module_state.preserved():
            try:
                methods.append(config.algorithm(steps_per_epoch))
            except Exception:  # the run reports the cause
                return {}, ""
    one, other = map(entry.real_options, methods)
    real = real_arguments(methods[0])
    is_own = {
        "period": "period" in entry.defaults and "period" not in chosen.given_names() and real.get("period", 1) != 1,
        "share": getattr(chosen, "timing", None) == "constant" and real.get("share") is not None,
    }
    values = {name: value if other[name] == value else None for name, value in one.items()}
    return values, " ".join(name for name in is_own if is_own[name] and "steps_per_epoch" in real)
