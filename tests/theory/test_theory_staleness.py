"""Staleness and what old leaders do to the mean of the models, against plain arithmetic, and how that is judged."""

import math
from argparse import Namespace

import numpy as np
import pytest

from experiments.studies.theory import virtual_time as watched
from experiments.studies.theory.staleness import led, most_drag
from experiments.theory import staleness as theory_staleness


def test_the_closed_forms_by_hand(monkeypatch):
    monkeypatch.setitem(theory_staleness.UNITS, "smoke", 5)
    rows = theory_staleness.forms(Namespace(preset="smoke", seeds=[0]))  # four workers, one of them five times slower
    constant, exponential = [3, 1, 15, 2.2, 4], [3, 1 / 4, 27 / 256, 3**8 / 4**9, 25 / 12]
    assert [row["form"] for row in rows] == pytest.approx(constant + exponential)
    assert [row["measured"] for row in rows[:5]] == pytest.approx(constant)


def test_leaders_of_each_rule_of_age():
    own, losses, degrees, ages = (0.3, 0.1, 0.2, 0.2), (2.0, 1.0, 3.0, math.inf), (1, 2, 2, 9), (0.0, 5.0, 2.0, 1.0)
    assert led(losses, degrees, ages, own, "none", 3.0)[:2] == (1, 1)
    assert led(losses, degrees, ages, own, "bound", 3.0)[:2] == (0, 2)
    assert led([math.inf], [1], [0.0], own, "bound", 3.0)[:2] == (0, 0)
    best, largest, weights = led(losses, degrees, ages, own, "fade", 2.0)
    assert (best, largest) == (1, 1) and sum(weights) == pytest.approx(1)
    assert weights[1] < math.exp(-2) * 0.5 and weights[2] < math.exp(-2) * 0.3


def test_the_most_that_a_rule_lets_leaders_drag():
    own = (0.3, 0.1, 0.2, 0.2)
    ages = np.linspace(0.01, 60, 6000)

    def drag(age, limit):
        """The most over ages, of leaders that are both so old."""
        found = []
        for a in ages:
            best, largest, (_, b, c) = led((2.0, 1.0), (1, 2), (0.0, a), own, age, limit)
            assert best == largest
            found.append((b + c) * (math.ceil(a) - 1) if best else 0.0)
        return max(found)

    assert most_drag(own, "none", 1.0) == math.inf and most_drag(own, "bound", 1.0) == 0
    for limit in (1.0, 2.5, 8.0):
        assert most_drag(own, "bound", limit) == pytest.approx(drag("bound", limit))
        assert 0.5 * most_drag(own, "fade", limit) < drag("fade", limit) <= most_drag(own, "fade", limit)


@pytest.mark.parametrize("clock", [("constant", 3.0, 2.5), ("exponential", 4.0, 0.3)])
def test_an_event_against_a_plain_account_of_who_was_where(clock):
    """From the models at every time alone: what the mean moves by, and the terms of its bound."""
    history: list[tuple[float, int, np.ndarray]] = []

    class Told(watched.Watched):
        def mix(self, i, sources, weights):
            box = {j: (m.stamp, self.carried(m).numpy().copy()) for j, m in self.box[i].items()}
            super().mix(i, sources, weights)
            told.append((i, self.now, dict(zip(sources, weights, strict=True)), box))

        def move(self, row, direction, since=None):
            super().move(row, direction, since)
            history.append((self.now, row, self.x[row].numpy().copy()))

    told: list = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(watched, "Watched", Told)
        events = theory_staleness.observed("53.8", ("fade", 2.0), clock, 0, 12)
    start = np.full(6, 10.0)
    for row, (i, now, weights, box) in zip(events.to_dict("records"), told, strict=True):
        own = [(t, x) for t, j, x in history if j == i and t < now]
        here, moved, bound, drag = own[-1][1] if own else start, np.zeros(6), 0.0, np.zeros(6)
        ways = np.diff([start, *(x for _, x in own)], axis=0)
        since = {j: sum(t > stamp for t, _ in own) for j, (stamp, _) in box.items() if j != i}
        far = max(np.linalg.norm(ways[len(ways) - max(since.values(), default=0) :], axis=1), default=0.0)
        for j, m in since.items():
            stamp, copy = box[j]
            sender = [x for t, k, x in history if k == j and t <= stamp]
            np.testing.assert_array_equal(copy, sender[-1] if sender else start)
            then = here - ways[len(ways) - m :].sum(axis=0)
            moved += weights[j] * (copy - here) / 8
            drag += weights[j] * (here - then) / 8
            bound += weights[j] * (np.linalg.norm(copy - then) + m * far) / 8
        found = [row["moved"], row["drag"], row["bound"]]
        np.testing.assert_allclose(found, [np.linalg.norm(moved), np.linalg.norm(drag), bound], rtol=1e-9, atol=1e-12)
    assert len(told) > 50 and events["unlike"].max() < 1e-15
