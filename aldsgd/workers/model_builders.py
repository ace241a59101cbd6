"""Call the function or class of ``--model module:name`` with the arguments that its signature asks for."""

import re
from collections.abc import Callable
from functools import partial
from inspect import Parameter, formatannotation, signature
from typing import Any

from aldsgd.support.errors import ConfigError

CLASS_COUNT_NAMES = ("num_classes", "n_classes", "nb_classes", "nclasses", "num_class", "class_num", "classes")
DATA_NAMES = ("data", "dataset", "data_set", "samples", "ds", "d")
#: Usual options of a model that default to None. A first parameter with any other name and this default gets the data.
_OPTION_NAMES = (
    *CLASS_COUNT_NAMES,
    *("weights", "pretrained", "checkpoint", "state_dict", "device", "dtype", "seed"),
    *("norm", "norm_layer", "act", "activation", "act_layer", "dropout", "width", "depth", "hidden", "layers"),
)
#: The words of an annotation that no dataset satisfies, such as ``int | None`` or ``Optional[list[int]]``.
_PLAIN_TYPES = {"bool", "int", "float", "str", "list", "tuple", "None", "NoneType", "Optional", "Union", "typing"}


def bind_builder(builder: Callable[..., Any], data: Any, *, name: str) -> Callable[[], Any]:
    """Return a function without arguments that builds the user's model for ``data``.

    The builder receives the dataset or its number of classes if it asks for them. Other parameters keep their defaults.

    Raises:
        ConfigError: The builder is not callable, or has another required parameter.
    """
    if not callable(builder):
        raise ConfigError(f"--model {name} is a {type(builder).__name__}; name a function or class that builds a model")
    parameters = list(signature(builder).parameters.values())
    arguments = [data] if parameters and wants_data(parameters[0]) else []
    keywords = {}
    for parameter in parameters[len(arguments) :]:
        # A builder that receives the dataset can count the classes itself, so its defaults are deliberate.
        if parameter.name in CLASS_COUNT_NAMES and (is_required(parameter) or not arguments):
            keywords[parameter.name] = data.outputs
        elif is_required(parameter):
            raise ConfigError(
                f"--model {name} needs the argument {parameter.name!r}; wrap it in a function build(), "
                "build(num_classes) or build(data)"
            )
    if not arguments and not keywords and any(parameter.kind is Parameter.VAR_KEYWORD for parameter in parameters):
        return partial(build_with_class_count, builder, data.outputs)
    return partial(builder, *arguments, **keywords)


def is_required(parameter: Parameter) -> bool:
    variadic = parameter.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
    return parameter.default is Parameter.empty and not variadic


def wants_data(first: Parameter) -> bool:
    """Return whether a builder's first parameter stands for the dataset, and not for an option like ``pretrained``."""
    if first.kind in (Parameter.KEYWORD_ONLY, Parameter.VAR_KEYWORD):
        return False
    if first.default is Parameter.empty:
        return first.name not in (*CLASS_COUNT_NAMES, "pretrained") and first.annotation not in (bool, int, float, str)
    if first.default is not None:
        return False
    return _names_data(first) or not (first.name in _OPTION_NAMES or _has_plain_type(first))


def gets_data_by_position(builder: Callable[..., Any]) -> bool:
    """Return whether an optional first parameter gets the dataset without being named or annotated for it."""
    first = next(iter(signature(builder).parameters.values()), None)
    return first is not None and first.default is None and wants_data(first) and not _names_data(first)


def _names_data(parameter: Parameter) -> bool:
    return parameter.name in DATA_NAMES or "Data" in str(parameter.annotation)


def _has_plain_type(parameter: Parameter) -> bool:
    annotation = parameter.annotation
    text = annotation if isinstance(annotation, str) else formatannotation(annotation)
    return set(re.findall(r"\w+", text)) <= _PLAIN_TYPES


def build_with_class_count(builder: Callable[..., Any], num_classes: int) -> Any:
    """Pass ``num_classes`` through ``**kwargs``, as torchvision's builders expect, unless the builder rejects it."""
    try:
        return builder(num_classes=num_classes)
    except TypeError as error:
        if "num_classes" not in str(error):
            raise
    return builder()
