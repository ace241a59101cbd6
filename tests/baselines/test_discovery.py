"""Methods by name: each is described once, and a user's own are found, described and refused like the others."""

import importlib
import sys
from dataclasses import fields

import pytest

import aldsgd
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, Options
from aldsgd.method.checks import checked
from aldsgd.support.errors import ConfigError
from baselines import discovery as registry
from baselines.discovery import from_class
from experiments.report.inventory import in_python
from experiments.running.configuration import NAMES, RunConfig, from_record, option_names
from experiments.running.record import COMMON_OPTIONS
from experiments.running.run_options import configuration, run_parser
from experiments.running.versions.users_code import code_of
from experiments.shared.scales import EVERY


@pytest.fixture
def mine(tmp_path, monkeypatch):
    """Writes a module of that text into the working directory, under a name of its own; gives the name."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    made = []

    def write(text: str) -> str:
        name = f"mine_{tmp_path.name}_{len(made)}"
        (tmp_path / f"{name}.py").write_text(text)
        made.append(name)
        return name

    yield write
    registry._OWN.clear()
    registry.VARIANTS.pop("Slow", None)
    for name in made:
        sys.modules.pop(name, None)


def test_every_method_is_found_with_a_label_a_look_and_options():
    assert list(registry.METHODS) == sorted(registry.METHODS, key=lambda name: registry.METHODS[name].place)
    assert registry.CORES == ("dpsgd_released", "dpsgd", "matcha", "qg", "decentlam", "dsgd_ac")
    looks = [variant.look for variant in registry.VARIANTS.values() if variant.look]
    assert len({(look.color, look.marker, look.linestyle) for look in looks}) == len(looks)
    for name, entry in registry.METHODS.items():
        assert name == entry.name and registry.method(name) is entry
        assert checked(RunConfig(method=name).algorithm(5)).n == 8
        for option in entry.defaults:
            assert option not in NAMES and option in option_names("dpsgd")
    assert set(EVERY) <= set(registry.VARIANTS)


def test_the_order_of_methods_is_that_of_every_comparison():
    assert EVERY == (
        "no exchange", "D-PSGD (released schedule)", "D-PSGD", "MATCHA", "all-reduce", "AL-DSGD on released schedule",
        "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs", "AL-DSGD on MATCHA, three graphs",
    )  # fmt: skip


def test_a_variant_is_found_by_its_fields_whatever_its_label():
    for label, variant in registry.VARIANTS.items():
        record = RunConfig().but(**variant.changes).record()
        assert registry.variant_of(record) == label
        assert registry.variant_of({**record, "lr": 7.0, "graph": "ring"}) == label


def test_records_come_back_as_configurations():
    for variant in registry.VARIANTS.values():
        config = RunConfig(lr=(0.1,) * 8, lr_drops=((1, 0.5),), optimizer="adam", betas=(0.5, 0.9)).but(
            **variant.changes
        )
        record = config.record()
        assert from_record(record).record() == record and set(COMMON_OPTIONS) <= set(record)


def slow(arguments: str, workers: str = "n") -> str:
    """A module with a method that never exchanges."""
    return f"""
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import Step

class Slow(Algorithm):
    def __init__(self, {arguments}):
        self.n = {workers}
    def step(self, t):
        return Step()
"""


def test_a_class_is_a_method_with_its_arguments_as_options(mine):
    name = mine(slow("n, rate=0.5, kind='plain', slow=False, seed=0")) + ":Slow"
    entry = registry.method(name)
    assert (entry.label, entry.graph, entry.defaults) == ("Slow", False, {"rate": 0.5, "kind": "plain", "slow": False})
    words = ["--method", name, "--rate", "0.25", "--kind", "other", "--slow"]
    config = configuration(run_parser("", words).parse_args(words))
    record = config.record()
    assert (record["rate"], record["kind"], record["slow"], record["graph"]) == (0.25, "other", True, None)
    assert record["method_source"] == code_of(name).modules_hash and len(record["method_source"]) == 16
    assert config.algorithm(1).n == 8 and from_record(record).record() == record
    assert registry.variant_of(record) == "Slow" and {"rate", "kind"} <= registry.method_fields(record)
    assert registry.look("Slow").color in registry.SPARE
    with pytest.raises(ConfigError, match="'nothing' is neither a field of a run nor an option"):
        config.but(nothing=1)
    with pytest.raises(ConfigError, match="--rate fast cannot be read; expected: rate of Slow"):
        words = ["--method", name, "--rate", "fast"]
        configuration(run_parser("", words).parse_args(words))


def test_an_argument_says_what_it_is_and_what_it_can_be(mine):
    told = "tau: Annotated[int, Option('steps of rest', checked_counts, name='pause')] = 8"
    first = (
        "from typing import Annotated\nfrom aldsgd.support.errors import checked_counts\n"
        "from aldsgd.method.catalogue import Option"
    )
    name = (
        mine(first + slow(f"n, {told}, way: Annotated[str, Option('a way', choices=('up', 'down'))] = 'up'")) + ":Slow"
    )
    assert registry.method(name).defaults == {"pause": 8, "way": "up"}
    described = [field.metadata["help"] for field in fields(registry.method(name).options)]
    assert described == ["steps of rest", "a way"]
    assert RunConfig(method=name, pause=3).algorithm(1).made_with == {"n": 8, "tau": 3, "way": "up"}
    for wrong, said in ((dict(pause=0), "tau = 0 must be a whole number"), (dict(way="on"), "choose one of: up, down")):
        with pytest.raises(ConfigError, match=said):
            RunConfig(method=name, **wrong).algorithm(1)


def test_a_label_without_a_look_has_the_same_one_in_every_process():
    """Written down: within one process a hash of text that each process salts anew would agree with itself as well."""
    assert registry.look("Slow") == Look("#E7298A", "v", "-.", 5)
    assert registry.look("elastic") == Look("#7570B3", "h", "-.", 5)


def test_an_option_may_have_the_name_of_one_of_another_method(mine):
    words = ["--method", mine(slow("n, order=3, weights=True")) + ":Slow", "--order", "4", "--no-weights"]
    record = configuration(run_parser("", words).parse_args(words)).record()
    assert (record["order"], record["weights"]) == (4, False)


def test_a_true_option_can_be_switched_off(mine):
    words = ["--method", mine(slow("n, fast=True")) + ":Slow", "--no-fast"]
    assert configuration(run_parser("", words).parse_args(words)).record()["fast"] is False


def test_graphs_are_given_where_the_first_argument_is_not_n(mine):
    config = RunConfig(method=mine(slow("graphs", "graphs[0].n")) + ":Slow", graph="ring", workers=5)
    assert config.algorithm(1).n == 5 and config.record()["graph"] == "ring"


def test_options_of_a_method_that_is_extended_stay_options(mine):
    text = (
        "from aldsgd import DPSGD\nclass Slow(DPSGD):\n    def __init__(self, graphs, k=2, **others):\n"
        "        super().__init__(graphs, **others)"
    )
    record = RunConfig(method=mine(text) + ":Slow", weights="metropolis").record()
    assert (record["k"], record["weights"]) == (2, "metropolis")
    assert not {"form", "matrix"} & record.keys()  # which D-PSGD itself does not offer on the command line


def test_a_wrapper_is_put_on_dpsgd(mine):
    text = (
        "from aldsgd.method.algorithm import Wrapper\nclass Slow(Wrapper):\n    def __init__(self, core, beta=0.5):\n"
        "        self.beta = beta\n        super().__init__(core)"
    )
    method = mine(text) + ":Slow"
    own, plain = (RunConfig(method=name, weights="metropolis").algorithm(1) for name in (method, "dpsgd"))
    assert (own.beta, own.n, own.step(0)) == (0.5, 8, plain.step(0))
    assert RunConfig(method=method, beta=0.25).algorithm(1).beta == 0.25
    assert own.step(0) != RunConfig(method=method).algorithm(1).step(0)


@pytest.mark.parametrize(
    "text, said",
    [
        (slow("n, rate"), "its argument rate has no default"),
        (slow("n, **rest"), "its argument rest has no default"),
        (slow("", "8"), "not a method class"),
        ("Slow = 3", "not a method class"),
        ("def Slow(n): ...", "not a method class"),
        ("import nothing_of_this_name", "cannot be loaded (ModuleNotFoundError: No module named 'nothing_of"),
        ("Slow", "cannot be loaded (NameError: name 'Slow' is not defined; "),
        ("def", "cannot be loaded (SyntaxError: "),
        ("", "cannot be loaded (AttributeError: module"),
        (slow("n, parts=[1]"), "its argument parts has a list as its default, which cannot be an option; give a tuple"),
    ],
)
def test_what_is_no_method_is_one_sentence(mine, text, said):
    with pytest.raises(ConfigError) as caught:
        registry.method(mine(text) + ":Slow")
    assert said in str(caught.value)


@pytest.mark.parametrize("argument", ["lr", "seeds", "results", "help", "more=1, jobs"])
def test_an_option_by_the_name_of_another_is_refused(mine, argument):
    words = ["--method", mine(slow(f"n, {argument}=1")) + ":Slow"]
    with pytest.raises(ConfigError, match="has an option whose name is already taken"):
        run_parser("", words)


def test_a_run_is_of_the_source_that_is_loaded(mine, tmp_path):
    name = mine(slow("n, k=1"))
    own, file = RunConfig(method=f"{name}:Slow"), tmp_path / f"{name}.py"
    first = own.key
    file.write_text(slow("n, k=22"))
    assert own.key == first and own.algorithm(1).made_with["k"] == 1  # while a long search goes on
    importlib.reload(sys.modules[name])
    assert own.key != first and own.algorithm(1).made_with["k"] == 22


@pytest.mark.parametrize(
    ("argument", "typed", "value"),
    [
        ("k=None", "4", 4),
        ("k=None", "0.5", 0.5),
        ("k=None", "all", "all"),
        ("k: int | None = None", "4", 4),
        ("k: Optional[int] = None", "none", None),
        ("k: float = 1", "0.5", 0.5),
        ("k: float = 1", "1", 1),
        ("k=(1, 2)", "3 4", (3, 4)),
        ("k=('a',)", "b c", ("b", "c")),
    ],
)
@pytest.mark.parametrize("first", ["", "from __future__ import annotations\n"])
def test_an_option_is_read_as_the_argument_says(mine, first, argument, typed, value):
    name = mine(first + "from typing import Optional" + slow(f"n, {argument}")) + ":Slow"
    words = ["--method", name, "--k", *typed.split()]
    found = configuration(run_parser("", words).parse_args(words)).algorithm(1).made_with["k"]
    assert repr(found) == repr(value)


def test_a_method_by_the_name_of_another_has_its_file_behind_it(mine):
    name = mine(slow("n").replace("Slow", "MATCHA")) + ":MATCHA"
    assert registry.method(name).label == f"MATCHA ({name})"
    assert registry.variant_of(RunConfig(method=name).record()) == f"MATCHA ({name})"


def test_an_option_by_the_name_of_a_field_of_every_run_is_refused(mine):
    with pytest.raises(
        ConfigError, match="has an option with the same name as a field of the run, momentum; rename it"
    ):
        RunConfig(method=mine(slow("n, momentum=0.9")) + ":Slow").record()


def test_an_entry_of_ones_own_comes_with_its_class():
    class Own(Algorithm):
        METHOD = Method("own", "Own method", lambda o, s: None, Options, Look("#000000", "o", "-"))

    assert from_class("module:Own", Own) is Own.METHOD


def test_every_method_has_its_name_in_the_package():
    for name in registry.METHODS:
        module, _, called = in_python(name).partition("(")[0].rpartition(".")
        assert isinstance(getattr(importlib.import_module(module or "aldsgd"), called), type), name
    assert in_python("slowmo") == "OuterStep(..., form='slowmo', tau=48, nu=1.0, mu=0.5)"
    assert in_python("allreduce") == "aldsgd.baselines.allreduce.AllReduce"  # aldsgd.AllReduce are links
    with pytest.raises(AttributeError, match="no attribute 'KGTT'"):
        aldsgd.KGTT  # noqa: B018
