"""A command passes a user's class only the options that were given, and records the values that the class has."""

import argparse
import json
from types import SimpleNamespace

import pytest

from aldsgd import DPSGD, ConfigError
from aldsgd.records.store import RunStore
from aldsgd.training.resuming.identity import options_of
from baselines.discovery import method
from experiments import run
from experiments.report.selections import rows_of
from experiments.running.configuration import RunConfig, from_record
from experiments.running.outdated import lost_its_defaults, outdated
from experiments.running.run_options import add_method_options, configuration, read_method_options, run_parser
from experiments.shared.trials import Trial
from experiments.study.changing import apply_overrides
from tests.helpers import users_project
from tests.helpers.calling import SHORT, call

VARIANTS = """
from aldsgd import ALDSGD, DPSGD
from aldsgd.method.catalogue import Method

class Plain(ALDSGD):
    def __init__(self, core, half_life=5, alpha=1.0, **others):
        super().__init__(core, **others)

class Fixed(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, selection="soft", c1=0.3, period=3, **others)

class Preset(ALDSGD):
    def __init__(self, core, **others):
        others.setdefault("selection", "soft")
        super().__init__(core, **{"c2": 0.25, "p1": lambda t: 0.1, **others})

class Forced(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, **others | {"selection": "soft"})
        self.p2 = 0.05

class Derived(Plain):
    def __init__(self, core, strength=0.2, **others):
        super().__init__(core, half_life=7, p1=strength / 2, **others)

SEEDED = dict(judge="random", seed=5)

class Seeded(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, **SEEDED | others)

class FixedSeed(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, **SEEDED, **others)

class NeedsSeed(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, judge="random", seed=others.pop("seed"), **others)

class Metropolis(DPSGD):
    def __init__(self, graphs, **others):
        super().__init__(graphs, **dict(weights="metropolis") | others)

METHOD = Method.of("my_variants:METHOD", "my label", Derived)
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "my_variants.py").write_text(VARIANTS)
    users_project.enter(monkeypatch, tmp_path)
    yield
    users_project.forget()


def configured(name, *words):
    words = ["--method", f"my_variants:{name}", *words]
    return configuration(run_parser("", words).parse_args(words))


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("Fixed", {"selection": "soft", "sharpness": 1.0, "period": 3}),
        ("Preset --sharpness 4", {"selection": "soft", "sharpness": 4.0, "c2": 0.25, "p1": None}),
        ("Preset --selection argmin --lambda-n 0.2 --period 3", {"selection": "argmin", "p1": 0.2, "period": 3}),
        ("Forced", {"selection": "soft", "p2": 0.05}),
        ("Derived --strength 0.6 --c1 0.1", {"p1": 0.3, "half_life": 7, "c1": 0.1}),
        ("METHOD --strength 0.6 --core matcha", {"p1": 0.3, "core": "matcha"}),
        ("Metropolis", {"weights": "metropolis"}),
    ],
)
def test_the_record_holds_the_real_values_and_gives_the_same_method(words, expected):
    config = configured(*words.split())
    record = config.record()
    assert {name: record[name] for name in expected} == expected
    again = from_record(json.loads(json.dumps(record)))
    assert again.record() == record
    one, other = config.algorithm(5), again.algorithm(5)
    assert [one.step(t) for t in range(12)] == [other.step(t) for t in range(12)]


@pytest.mark.parametrize(("name", "seed"), [("Seeded", 5), ("FixedSeed", 5), ("NeedsSeed", 2), ("Plain", 2)])
def test_a_class_gets_the_seed_of_the_run_unless_it_has_its_own(name, seed):
    assert configured(name).but(seed=2).algorithm(5).seed == seed


def test_only_the_option_counts_a_period_within_each_epoch():
    assert configured("Fixed").algorithm(5).leads(6) and not configured("Fixed").algorithm(5).leads(5)
    assert configured("Plain", "--period", "3").algorithm(5).leads(5)


@pytest.mark.parametrize("words", ["Fixed --c1 0.1", "Forced --selection rank", "Forced --p2 0.3"])
def test_an_option_that_the_class_overrides_is_rejected(words):
    ended = call(run, "--method", *f"my_variants:{words}".split(), *SHORT)
    assert ended.refused and f"sets {words.split()[1][2:]} to" in ended.err


def test_a_variant_in_a_study_keeps_its_defaults():
    trials = [Trial("AL-DSGD", RunConfig(core="matcha"), "")]
    original, variant = apply_overrides({"methods": ["my_variants:Preset"], "c1": 0.1}, trials)
    assert (original.config.c1, original.config.c2, variant.config.c1, variant.config.c2) == (0.1, 0.1, 0.1, 0.25)


def test_a_variant_without_presets_keeps_its_record_and_its_checkpoints():
    """The expected values are those of version 0.10."""
    config = configured("Plain")
    own = {"method", "method_source", "half_life", "alpha"}
    assert {name for name, _ in config.record().items() - RunConfig().record().items()} == own
    identity = {option.name: option.value for option in options_of("method", config.algorithm(5))}
    assert identity["method.others"] == "df668a44f173780a"


def test_another_command_spells_the_options_in_the_same_way():
    def read(*words):
        parser, words = argparse.ArgumentParser(), ["--method", "my_variants:Plain", *words]
        parser.add_argument("--method"), parser.add_argument("--alpha")
        add_method_options(parser, words)
        return read_method_options(parser.parse_args(words), words[1], {})

    given = read("--half-life", "10", "--core", "matcha", "--budget", "0.3")
    assert given == {"half_life": 10, "core": "matcha", "budget": 0.3}
    with pytest.raises(ConfigError, match="--budget is not an option"):
        read("--budget", "0.3")
    with pytest.raises(ConfigError, match="--alpha is an option of this command and of my_variants:Plain"):
        read("--alpha", "2")


def test_a_run_whose_defaults_were_replaced_is_not_shown_as_the_variant(tmp_path):
    """Version 0.10 trained the class as these options do."""
    assert call(run, "--method", "my_variants:Preset", "--selection", "argmin", "--c2", "0.1", *SHORT).code == 0
    assert call(run, "--method", "my_variants:Plain", *SHORT).code == 0
    runs = RunStore(tmp_path / "my_results").runs()
    for version, label in (("0.10.0", "Preset without its defaults"), ("0.11.0", "Preset")):
        for each in runs:
            each.meta["environment"]["versions"]["aldsgd"] = version
        assert sorted(rows_of(runs)["label"]) == ["Plain", label]
        assert sum(bool(outdated(each)) for each in runs) == (version == "0.10.0")


@pytest.mark.parametrize(
    "name, is_lost", [("Seeded", True), ("Forced", False), ("Derived", False), ("FixedSeed", False)]
)
def test_only_a_class_with_defaults_in_its_keywords_lost_them(name, is_lost):
    record = RunConfig(method="aldsgd").record() | {"method": f"my_variants:{name}"}
    assert lost_its_defaults(SimpleNamespace(config=record, meta={})) == is_lost


def test_an_entry_of_a_variant_has_its_label_and_all_options():
    entry = method("my_variants:METHOD")
    assert entry.label == "my label" and {"strength", "half_life", "c1", "core", "timing"} <= entry.defaults.keys()
    assert isinstance(RunConfig(method=entry.name).algorithm(5).core, DPSGD)
