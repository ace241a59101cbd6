"""Reference trajectories: each is what its equation says and what the library does; mistakes are found and named."""

import json
import sys

import numpy as np
import pytest

from aldsgd.support.errors import ConfigError
from baselines.discovery import METHODS
from experiments.tools import check
from experiments.tools.check import FOLDER
from tests.helpers import equations

NAMES = sorted(path.stem for path in FOLDER.glob("*.json") if path.stem != "problem")


def test_every_synchronous_method_has_a_file_and_all_are_small():
    assert {name for name, entry in METHODS.items() if not entry.asynchronous} <= {*NAMES}
    assert sum(path.stat().st_size for path in FOLDER.iterdir()) < 1e6


def written(folder, name, steps, **sent):
    """A file as somebody's code may write it."""
    path = folder / "own.json"
    path.write_text(json.dumps({"method": name, "models": [np.asarray(rows).tolist() for rows in steps], **sent}))
    return path


def by_equation(name, problem=None):
    problem = problem or equations.Problem(FOLDER, name)
    return list(getattr(equations, name)(problem, problem.reference["options"]))


@pytest.mark.parametrize("name", NAMES)
def test_the_page_s_checker_confirms_each_from_its_equation(name, tmp_path, monkeypatch, capsys):
    code = (FOLDER.parents[1] / "docs" / "examples" / "check_trajectory.py").read_text()
    steps = by_equation(name)
    monkeypatch.setattr(sys, "argv", ["", str(written(tmp_path, name, steps)), str(FOLDER / f"{name}.json")])
    exec(code, {})
    assert capsys.readouterr().out == "the same\n"
    steps[7][1, 2] += 0.01
    written(tmp_path, name, steps)
    with pytest.raises(SystemExit, match=r"step 7: models of worker 1 differs by 0\.01"):
        exec(code, {})
    steps[7][1, 2] -= 0.01
    np.testing.assert_allclose(steps, json.loads((FOLDER / f"{name}.json").read_text())["models"], rtol=0, atol=1e-11)


@pytest.mark.long
def test_the_library_does_what_is_recorded():
    assert [text for text, right in check.own() if not right] == []


class Opposite(equations.Problem):
    def g(self, x, t):
        return -super().g(x, t)


class Late(equations.Problem):
    """Its rate is that of the step before."""

    def __iter__(self):
        return enumerate([self.rates[0], *self.rates[:-1]])


class Deaf(equations.Problem):
    """Worker 2 does not hear worker 0."""

    def W(self, t, k=0):
        W = super().W(t, k)
        W[2, 2], W[2, 0] = W[2, 2] + W[2, 0], 0
        return W


class LateLinks(equations.Problem):
    """Each step has the links of the one before."""

    def W(self, t, k=0):
        return super().W(t - 1, k) if t else np.eye(self.n)


def outer_sign(p, o):
    return equations.diloco(p, o | {"nu": -o["nu"]})


def heavy_ball(p, o):
    x, z, u = p.start, p.start, 0
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            u = o["mu"] * u + z - equations.mean(x)
            x = z = z - o["nu"] * u
        yield x


def mixed_first(p, o):
    return equations.dpsgd_cwa(p, o)


def mixed_momentum(p, o):
    x, m = p.start, 0
    for t, eta in p:
        m = o["momentum"] * m + p.g(x, t)
        x, m = p.W(t) @ (x - eta * m), p.W(t) @ m
        yield x


@pytest.mark.parametrize(
    "name, kind, code",
    [
        ("dpsgd", Opposite, equations.dpsgd),
        ("diloco", equations.Problem, outer_sign),
        ("diloco", equations.Problem, heavy_ball),
        ("matcha", equations.Problem, mixed_first),
        ("dpsgd_momentum", equations.Problem, mixed_momentum),
        ("matcha", LateLinks, equations.matcha),
        ("slowmo", Late, equations.slowmo),
        ("gt", Deaf, equations.gt),
    ],
)
def test_mistakes_are_found(name, kind, code, tmp_path):
    problem = kind(FOLDER, name)
    said, right = check.judged(written(tmp_path, name, code(problem, problem.reference["options"])), 1e-4)
    assert not right and f"not as {name} from step" in said


def test_a_difference_in_what_is_sent_is_found(tmp_path):
    file = check.read(FOLDER / "gt.json")
    name = next(iter(file["sent"]))
    file["sent"][name][2][0][0] += 1
    said, right = check.judged(written(tmp_path, "gt", file["models"], sent=file["sent"]), 1e-4)
    assert not right and f"sent {name} of worker 0: " in said and "\n" not in said


def test_the_first_step_and_worker_that_differ_are_named(tmp_path):
    steps = by_equation("diloco")
    steps[5][2, 3] += 1
    said, right = check.judged(written(tmp_path, "diloco", steps), 1e-4)
    assert not right and "from step 5 on (the first is 0): models of worker 2: " in said and "\n" not in said
    said, right = check.judged(written(tmp_path, "diloco", np.float32(by_equation("diloco")[:9])), 1e-4)
    assert right and "as diloco in 9 steps, to " in said


@pytest.mark.parametrize(
    "text, said",
    [
        ("{", "is not valid JSON"),
        ("[]", "holds no object"),
        ('{"models": []}', "method is None; the reference has single, "),
        ('{"method": "gt"}', "give models, a list"),
        ('{"method": "gt", "models": []}', "models must be a list of 1 to 20 steps"),
        ('{"method": "gt", "models": [[[1, 2]]]}', r"models at step 0 \(the first is 0\) must be 4 rows of 5 numbers"),
        ('{"method": "gt", "models": ["x"]}', "must be 4 rows of 5 numbers"),
        ('{"method": "gt", "models": [], "sent": {"q": []}}', "sent q is not in the reference, which has models, "),
    ],
)
def test_what_is_no_trajectory_is_one_sentence(text, said, tmp_path):
    path = tmp_path / "own.json"
    path.write_text(text)
    with pytest.raises(ConfigError, match=said) as caught:
        check.judged(path, 1e-4)
    assert "\n" not in str(caught.value)
