"""How the theory's numbers become words: what a statement was tried on, its verdict, and how both are written."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from functools import partialmethod
from typing import Any, NamedTuple

import numpy as np

from aldsgd.graphs import paper_graph
from aldsgd.support.statistics import Interval, mean_interval, paired_interval, position
from aldsgd.theory.bounds import largest_step
from experiments.shared.theory_common import Frame, Series

BELOW_ONE = 1 - 1e-9
CONFIRMED, REFUTED, OPEN = "confirmed", "refuted", "no difference found"
UNTESTED = "not testable at this scale"
#: A verdict names up to this many exceptions. cases.csv lists every case.
NAMED_CASES = 9
#: Gossip methods under leaders, as tables and figures call them.
CORES = {"dpsgd": "D-PSGD", "matcha": "MATCHA", "dpsgd_released": "D-PSGD (released schedule)"}
#: The authors' learning rates in epochs 1 to 100, 101 to 150 and 151 to 200.
LEARNING_RATES = (0.4, 0.04, 0.004)
DIGITS = "An MLP trained on the digits data set"


class Case(NamedTuple):
    """One trial of a statement: what on, its verdict, and what was measured, in the unit of the statement."""

    name: str
    word: str
    value: float | Interval = math.nan


class Statement(NamedTuple):
    """``text``: what is claimed; ``measured``: what the values of its cases are; ``on``: of which problem; ``proved``:
    whether it can fail by a mistake of the code alone."""

    text: str
    measured: str
    cases: list[Case]
    on: str
    proved: bool = False

    @property
    def verdict(self) -> str:
        """The common verdict of all cases, or the most frequent verdict followed by the exceptions."""
        names: dict[str, list[str]] = defaultdict(list)
        for case in self.cases:
            names[case.word].append(case.name)
        if len(names) < 2:
            return next(iter(names), "not measured")
        most, *others = sorted(names, key=lambda word: -len(names[word]))
        sentences = [f"{most} in {len(names[most])} of {len(self.cases)} cases"]
        for word in others:
            if len(names[word]) <= NAMED_CASES:
                sentences.append(f"{word.capitalize()} for: {'; '.join(names[word])}")
            else:
                sentences.append(f"{word.capitalize()} in {len(names[word])}, listed in cases.csv")
        return ". ".join(sentences)

    @property
    def number(self) -> str:
        """What was measured, over all cases."""
        if len(self.cases) == 1 and isinstance(self.cases[0].value, Interval):
            return f"{self.measured}: {interval(self.cases[0].value)}"
        return f"{self.measured}: {spread(middle(case.value) for case in self.cases)}"


def said(holds: bool) -> str:
    """The word for what needs no interval."""
    return CONFIRMED if holds else REFUTED


def below(found: Interval, limit: float = 0.0) -> str:
    """Whether a mean lies below a limit: its interval does, lies above it, or holds it, which shows neither.

    An infinite mean, as of runs that never came to an end, needs no interval; a single seed has none.
    """
    found = Interval(found.mean, 0.0, found.n) if math.isinf(found.mean) else found
    return {"below": CONFIRMED, "above": REFUTED, "few": UNTESTED}.get(position(found, limit, pairs=0), OPEN)


def above(found: Interval, limit: float = 0.0) -> str:
    """The same for a mean above a limit."""
    return below(Interval(-found.mean, found.half_width, found.n), -limit)


def at(found: Interval, truth: float) -> str:
    """Whether a mean is what was predicted: its interval holds it."""
    return {"open": CONFIRMED, "few": UNTESTED}.get(position(found, truth, pairs=0), REFUTED)


def middle(value: float | Interval) -> float:
    return value.mean if isinstance(value, Interval) else value


def number(value: float) -> str:
    """Three significant digits; what is zero but for rounding is 0."""
    if math.isnan(value):
        return "not measured"
    if abs(value) < 1e-12:
        return "0"
    return f"{value:.3g}" if abs(value) < 1000 else f"{value:.0f}"


def spread(values: Iterable[float]) -> str:
    """The range of some numbers; those that never came to an end, or diverged, are infinite."""
    found = np.asarray(list(values), dtype=float)
    known, endless = found[np.isfinite(found)], np.isinf(found).any()
    if not len(known):
        return "infinite" if endless else "none"
    low, high = number(known.min()), number(known.max())
    return (low if low == high else f"{low} to {high}") + ", or infinite" * bool(endless)


def interval(found: Interval) -> str:
    """Mean and half-width to the same place, the second digit of the half-width."""
    if not 0 < found.half_width < math.inf:
        return number(found.mean) + " ± 0" * (found.half_width == 0)
    places = max(0, 1 - math.floor(math.log10(found.half_width)))
    return f"{found.mean:.{places}f} ± {found.half_width:.{places}f}"


def few_enough(misses: int, tests: int) -> bool:
    """Whether so many of the 95 % intervals may miss the truth by chance, at the level of 1 %."""
    from scipy.special import bdtrik

    if tests == 0:
        return False
    allowed = math.ceil(float(bdtrik(0.99, tests, 0.05)))
    return misses <= allowed


def named(rows: Frame, name: str | Callable[[dict], str]) -> Frame:
    """The rows with the name of their case for an index, "name", as all that follows takes them and their columns.

    name: a pattern whose fields are columns, or a function of a row; ``name`` in either is what the row was called.
    """
    call = name if callable(name) else name.format_map
    return rows.set_axis([call(row) for row in rows.assign(name=rows.index).to_dict("records")]).rename_axis("name")


def each(values: Series, holds: Series, tested: Series | bool = True) -> list[Case]:
    """A case for each value, and whether it holds; no verdict where it is not ``tested``."""
    words = np.where(tested, np.where(holds, CONFIRMED, REFUTED), UNTESTED).tolist()
    return [Case(*case) for case in zip(values.index, words, values, strict=True)]


def at_most(values: Series, limit: float) -> list[Case]:
    """A case for each name: whether the largest of its values keeps a limit."""
    largest = values.groupby("name", sort=False).max()
    return each(largest, largest <= limit)


class Means(dict[Any, Interval]):
    """Intervals by the name of their case. Its methods judge each against one limit, or against its own by name."""

    def judged(self, word: Callable[[Interval, float], str], limit: float | Mapping | Series) -> list[Case]:
        return [Case(name, word(one, limit if isinstance(limit, float | int) else limit[name]), one)
                for name, one in self.items()]  # fmt: skip

    below, above, at = partialmethod(judged, below), partialmethod(judged, above), partialmethod(judged, at)

    def under(self, limits: Series) -> list[Case]:
        """As ``below``, with the mean over its limit for a value."""
        return [case._replace(value=middle(case.value) / limits[case.name]) for case in self.below(limits)]


def intervals(values: Series) -> Means:
    """The mean of the values of each name."""
    return Means({name: mean_interval(own) for name, own in values.groupby("name", sort=False)})


def gaps(rows: Frame, column: str | int, other: str | int) -> Means:
    """The same of a column less another, paired row by row."""
    return Means({name: paired_interval(own[column], own[other]) for name, own in rows.groupby("name", sort=False)})


def by_chance(rows: Frame) -> list[Case]:
    """A case for each name, of many 95 % intervals, from ``low`` to ``high``, of which some miss what they should
    hold, ``exact``; its value is their share. One seed gives no interval."""
    tested = rows["low"].notna().groupby("name", sort=False).all()
    outside = ((rows["exact"] < rows["low"]) | (rows["exact"] > rows["high"])).groupby("name", sort=False)
    return each(outside.mean().where(tested), outside.sum().combine(outside.size(), few_enough), tested)


def graph_name(graph: str) -> str:
    """Name one of the paper's graphs by its level, such as "53.8 %", and any other graph as on the command line."""
    level = graph.removeprefix("paper:")
    return f"{level} %" if level[0].isdigit() else graph


def method_name(method: str) -> str:
    """The name that pages use for a method of the recorded tables."""
    return "AL-DSGD on D-PSGD, second mini-batch" if method == SECOND else method


def label(row: Series | dict) -> str:
    """The graph or level of a row, how many in turn, and their order, and the core where there is one."""
    graphs = int(row["graphs"])
    name = graph_name(str(row["graph"] if "graph" in row else row["level"]))
    order = " (authors' rotation)" if row.get("order") == "released" else ""
    core = f"{CORES[row['core']]}, " if row.get("core") in CORES else ""
    core = core.replace(CORES["dpsgd_released"], "authors' schedule")
    return f"{core}{name}{f' × {graphs}' if graphs > 1 else ''}{order}"


ANY = "For any losses"
RANKS = "With random leaders"
PLACE = ["core", "level", "graphs"]


ADDITIVE = "Quadratics with additive noise"
PROBLEMS = f"{ADDITIVE} and non-convex logistic regression"
PLAIN, LED, SECOND = "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, losses of a second draw"


def allowed_step() -> float:
    """The largest ηL of the bound on the graph that was trained on."""
    from aldsgd.theory.spectra import fastest_rho, spectrum  # it loads scipy.linalg, which most tables do not need

    return largest_step(1.0, fastest_rho(spectrum(paper_graph("53.8"))))


def step_limits(settled: Frame, by: str | list[str] = "name") -> Means:
    """Squared gradient (over the floor, where one is predicted), continued linearly from the two smallest steps to
    zero, of the rows that have the same ``by``; NaN with one step.

    The steps have streams of their own, so their half widths add in squares.
    """
    found = Means()
    for key, own in settled.groupby(by, sort=False):
        own, found[key] = own.sort_values("eta")[:2], Interval(math.nan, math.nan, 0)
        if len(own) > 1:
            (small, large), floor = own["eta"], own.get("floor", 1.0)
            weights = np.array([large, -small]) / (large - small)
            mean, half = own["mean"] / floor, (own["high"] - own["mean"]) / floor
            found[key] = Interval(float(weights @ mean), float(np.linalg.norm(weights * half)), 0)
    return found


def slope(rows: Frame, along: str, of: str, value: str) -> Interval:
    """Log-log slope of ``value`` against ``along``, interval over ``of``; NaN with one value of ``along``."""
    table = rows.pivot(index=along, columns=of, values=value)
    if len(table) < 2:
        return Interval(math.nan, math.nan, table.shape[1])
    return mean_interval(np.polyfit(np.log(table.index.to_numpy(float)), np.log(table.to_numpy()), 1)[0])


def slopes(rows: Frame, along: str, of: str, value: str) -> Means:
    """The ``slope`` of each name."""
    return Means({name: slope(own, along, of, value) for name, own in rows.groupby("name", sort=False)})
