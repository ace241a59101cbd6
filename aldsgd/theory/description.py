"""Describe the setting of a check, with every default filled in: as lines of text, and as the columns of a table."""

from collections.abc import Sequence
from numbers import Real

from aldsgd.method.changes import ASSIGNED
from aldsgd.support.errors import amount, plain
from aldsgd.theory.check_options import BASES, CONSTANTS, LEADER_FIELDS
from aldsgd.theory.rounding import in_full
from aldsgd.theory.setting import Setting

_TITLES = {"aldsgd": "AL-DSGD", "ALDSGD": "AL-DSGD", "dpsgd": "D-PSGD", "DPSGD": "D-PSGD", "matcha": "MATCHA"}


def describe(setting: Setting) -> list[str]:
    """Return one line per topic."""
    constants = [f", {CONSTANTS[name]} = {value:g}" for name, value in setting.given(*CONSTANTS).items()]
    return [
        f"Graph:    {_describe_graphs(setting)}",
        f"Base:     {_describe_base(setting)}",
        *([f"Leaders:  {_describe_leaders(setting)}"] if setting.has_leaders else []),
        f"Bound:    η = {in_full(setting.lr)}, K = {setting.steps}{''.join(constants)}",
    ]


def method_title(setting: Setting) -> str:
    """Name the method that was checked, with its options."""
    source = "the probed code" if setting.probed is not None else "the given matrices"
    if setting.matrix is not None and not setting.has_leaders:
        return source.capitalize()
    name = plain(setting.method_name) or (
        "aldsgd" if setting.has_leaders else BASES[setting.base_name].replace("the", "The", 1)
    )
    options = ", ".join(f"{option} = {plain(str(value))}" for option, value in _options(setting).items())
    name = _TITLES.get(name, name) + f" on {source}" * (setting.matrix is not None)
    return name + (f" with {options}" if options else "")


def _options(setting: Setting) -> dict[str, object]:
    """Return the present values of the arguments that a user's class adds, and the options that were given."""
    method = setting.algorithm if setting.has_custom_method else None
    own, present = getattr(method, "own_arguments", {}), getattr(method, "made_with", {})
    own = own | {name.removeprefix(ASSIGNED): present[name] for name in present if name in own or ASSIGNED in name}
    shown = {name: value for name, value in own.items() if isinstance(value, Real | str)}
    return {**shown, **(setting.method_options or {})}


def as_columns(setting: Setting) -> dict[str, str | float]:
    """Return the options by name. An option that does not apply is empty."""
    constants = ("lr", "steps", *CONSTANTS)
    return {
        "graph": "; ".join(_graph_names(setting)),
        "workers": setting.worker_count,
        "graphs": max(len(setting.intended_graphs), 1),
        "rotation": setting.rotation_name if len(setting.intended_graphs) > 1 else "",
        "base": "" if setting.has_custom_method else setting.base_name,
        "budget": setting.matcha_budget if setting.base_name == "matcha" else "",
        "alpha": "; ".join(dict.fromkeys(map(in_full, setting.alphas))),
        "matrix": "" if setting.matrix is None else "custom",
        **dict.fromkeys(LEADER_FIELDS, ""),
        **setting.leader_options,
        **{name: _span(values) for name, values in _coefficients(setting).items() if min(values) < max(values)},
        **({} if setting.leader_options.get("order") == "printed" else {"force_scale": ""}),
        **dict.fromkeys(constants, ""),
        **setting.given(*constants),
        "algorithm": setting.method_name,
        "method_options": "; ".join(f"{name}={value}" for name, value in _options(setting).items()),
        "period": "" if setting.sequence.is_sample or setting.obstacle else len(setting.matrices),
        "zero_below": "" if setting.zero_below is None else setting.zero_below,
        "exact_weights": "yes" if setting.has_exact_weights else "",
    }


def _graph_names(setting: Setting) -> list[str]:
    if (schedule := setting.named_schedule) is not None:
        return [schedule if isinstance(schedule, str) else schedule.name]
    return [graph.name for graph in setting.intended_graphs] or ["given by W"]


def _describe_graphs(setting: Setting) -> str:
    graphs = setting.intended_graphs
    edge_counts = [len(graph.edges) for graph in graphs] or [len(setting.used_edges)]
    facts = [amount(setting.worker_count, "worker")]
    if all(name.isdecimal() for name in setting.worker_names):
        first = min(setting.worker_names, key=int)
        facts[0] += f" numbered from {first}" if first != "0" else ""
    if len(set(edge_counts)) == 1:
        facts.append(amount(edge_counts[0], "edge") + (" each" if len(graphs) > 1 else ""))
    else:
        facts.append(f"{min(edge_counts)} to {max(edge_counts)} edges")
    if len(graphs) > 1:
        facts.append("rotating as in the authors' code" if setting.rotation_name == "released" else "rotating")
    outside = f", but {amount(len(setting.outside_edges), 'other edge')} in use" if setting.outside_edges else ""
    return f"{', '.join(map(plain, _graph_names(setting)))} ({', '.join(facts)}){outside}"


def _describe_base(setting: Setting) -> str:
    if setting.obstacle:
        return f"none, because {setting.obstacle}"
    base = BASES[setting.base_name]
    if setting.has_custom_method and setting.base_reading is not None:
        base = plain(type(setting.base_reading.method).__name__ if setting.has_leaders else setting.method_name)
    if setting.alphas:
        alphas = ", ".join(dict.fromkeys(f"{alpha:.4g}" for alpha in setting.alphas))
        budget = f" with budget {setting.matcha_budget:g}" if setting.base_name == "matcha" else ""
        return f"{base}{budget}, α = {alphas if setting.alpha is None else in_full(setting.alpha)}"
    if len(setting.phases) > 1:
        return f"{base} with different matrices W in {len(setting.phases)} phases"
    if setting.sequence.is_sample:
        return f"{base} with a sample of {len(setting.matrices)} matrices W"
    matrices = "a fixed W" if len(setting.matrices) == 1 else f"a sequence of {len(setting.matrices)} matrices W"
    return f"{base} with {matrices}; W has no single edge weight, so α is a factor on all weights between workers"


def _describe_leaders(setting: Setting) -> str:
    if not setting.leader_options:
        return f"those of {plain(setting.method_name)}"
    order, scale = setting.leader_options["order"], setting.leader_options["force_scale"]
    pull = {"one": ", pull not scaled", "lr": ", pull scaled by η"}[scale] if order == "printed" else ""
    c1, c2, p1, p2 = spans = [_span(values) for values in _coefficients(setting).values()]
    totals = [sum(setting.leading_with(each).weights[1:]) for each in set(setting.reading.coefficients.values())]
    when = " over the run" if " to " in "".join(spans) else ""
    return (
        f"w_N = {c1}, w_τ = {c2}, λ_N = {p1}, λ_τ = {p2}{when}, {order} order{pull}; "
        f"the two leaders' total weight is ω = {_span(totals, digits=4)}"
    )


def _coefficients(setting: Setting) -> dict[str, Sequence[float]]:
    """Return the values that each of the leaders' four coefficients takes in the run."""
    steps = setting.reading.coefficients.values() if setting.leader_options else ()
    return dict(zip(LEADER_FIELDS, zip(*steps, strict=True), strict=False))


def _span(values: Sequence[float], digits: int = 6) -> str:
    """Give the smallest and the largest value, or one if they are equal. What has faded away is 0."""
    low, high = min(values), max(values)
    ends = 0 if abs(low) < 1e-6 * high else low, high
    return " to ".join(dict.fromkeys(f"{end:.{digits}g}" for end in ends))
