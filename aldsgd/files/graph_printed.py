"""Read a graph that Python printed, or that was copied from source code: nested lists, tuples, sets and dictionaries.

The text is parsed, never executed. NumPy arrays, torch tensors and the views of networkx count as the lists they show.
"""

import ast
import json
import math
import re
from collections.abc import Callable
from contextlib import suppress
from itertools import chain
from typing import Any

from aldsgd.files.graph_reading import Reading
from aldsgd.support.errors import ConfigError
from aldsgd.support.graph_limits import edge_count

#: Comments, then perhaps "name =" and a call such as "array(", then a bracket that does not open a single printed pair.
START = re.compile(r"(?>\s|#[^\n]*\n)*+(?:[\w.]++\s*+=\s*+)?(?:[\w.]++\(\s*+)?(?:[\[{]|\(\s*+[\[(]|\([^()]*+\)\s*+,)")
#: Calls that only wrap their first argument.
WRAPPERS = re.compile(r"array|matrix|tensor|list|tuple|(frozen)?set|\w*[dD]ict\w*|\w+View|u?int\d*|float\d*|str_")
CONSTANTS = {"nan": math.nan, "inf": math.inf, "true": True, "false": False, "null": None}


def parse_printed(text: str, shown: str, check_size: Callable[[], object] | None = None) -> list | dict | None:
    """Return the list or dictionary that ``text`` spells in JSON or Python, or None if it spells none.

    ``check_size`` raises ConfigError if the text is too long to parse as Python. The default is a graph's limit.
    """
    text = re.sub(r"(?<=defaultdict\()(?:<class '\w+'>|\w+),", "", text.strip())
    if not START.match(text):
        return None
    with suppress(ValueError):
        return json.loads(text)
    if re.fullmatch(r"\[(?>\(\d++, ?\d++\)(?:, ?|\]$))++", text):  # a long list of edges, many times faster
        return json.loads(text.translate(str.maketrans("()", "[]")))
    if re.search(r"[\s\[]\.\.\.[\s,\]]", text):
        raise ConfigError(f"'...' in {shown} stands for entries that were not printed: save all, as numpy.savetxt does")
    if check_size is None:  # before the syntax tree is built, which is large
        edge_count(text.count(",") // 4)
    else:
        check_size()
    if "," not in text:  # NumPy prints arrays without commas
        text = re.sub(r"(?<=[\w.\]'])\s++(?=[-\w.\['])", ",", text)
    try:
        statements = ast.parse(text).body
        values = [_value_of(getattr(statement, "value", statement)) for statement in statements]
    except (SyntaxError, ValueError, TypeError):
        return None
    if len(values) > 1:  # one item on each line, perhaps followed by a comma
        if any(isinstance(statement, ast.Assign) for statement in statements):
            raise ConfigError(f"{shown} defines several variables: keep only the one that holds the graph")
        return [value[0] if isinstance(value, tuple) and len(value) == 1 else value for value in values]
    return values[0] if isinstance(values[0], dict) else list(values[0])


def _value_of(node: ast.AST) -> Any:
    """Return the value of a literal, with a tuple in place of each set. Raises ValueError for anything else."""
    match node:
        case ast.List(elts=items):
            return [_value_of(item) for item in items]
        case ast.Tuple(elts=items) | ast.Set(elts=items):
            return tuple(_value_of(item) for item in items)
        case ast.Dict(keys=keys, values=values):
            return {_value_of(key): _value_of(value) for key, value in zip(keys, values, strict=True) if key}
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name), args=arguments) if WRAPPERS.fullmatch(name):
            return _value_of(arguments[0]) if arguments else ()
        case ast.Name(id=name) if name in CONSTANTS:
            return CONSTANTS[name]
        case ast.BinOp(left=left, op=ast.Div(), right=ast.Constant(value=int() | float() as divisor)) if divisor:
            return _value_of(left) / divisor
        case ast.Constant() | ast.UnaryOp():
            return ast.literal_eval(node)
    raise ValueError("not a literal")


def holds_groups(items: list) -> bool:
    """Return whether every item is itself a list of lists, as a matching is."""
    is_list = [isinstance(item, list | tuple) for item in items]
    return all(is_list) and any(items) and all(isinstance(part, list | tuple) for part in chain(*items))


def read_matchings(groups: list, shown: str) -> Reading:
    """Read a list of matchings, as MATCHA's code writes a graph, and keep their grouping and order.

    Raises ConfigError if the groups are not the matchings of one graph.
    """
    pairs = [*chain(*groups)]
    are_pairs = all(len(pair) == 2 and all(type(end) is int and end >= 0 for end in pair) for pair in pairs)
    are_matchings = are_pairs and all(len({*chain(*group)}) == 2 * len(group) for group in groups)
    if not are_matchings or len({*map(frozenset, pairs)}) < len(pairs):
        raise ConfigError(
            f"{shown} may hold several graphs, since its groups are not matchings (pairs of worker numbers that share "
            "no worker) of different edges: give the matchings of one graph, or all of its edges in one flat list"
        )
    edges = {number: (i, j) for number, (i, j) in enumerate(pairs, start=1)}
    return Reading(None, edges, matching_sizes=tuple(len(group) for group in groups if group))
