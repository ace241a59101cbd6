"""The short help, the whole help, and what an unknown option is told."""

import re
from importlib import import_module

import pytest

from aldsgd.support.errors import ConfigError
from baselines import discovery
from experiments import main_result
from experiments.cli.study_command import make_parser
from experiments.running.option_hints import AUTHORS_OPTIONS
from experiments.running.run_options import run_parser

SIX = ("main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation")
#: The command for AL-DSGD in the authors' README, at commit 6da2baa.
PASTED = (
    "--lr 0.4 --bs 16 --epoch 200 --budget 0.5 -n LLDSGD --model res --LLDSGD -p --description experiment --graphid 0 "
    "--dataset cifar10 --datasetRoot ./data/ --savePath ./out --c1 0.3 --randomSeed 1234 --isNonIID False --iteration 1"
)


def study_parser(script=main_result):
    return make_parser(script.STUDY, script.__doc__)


def error_of(parser, line):
    with pytest.raises(ConfigError) as error:
        parser.parse_args(line.split())
    assert "\n" not in str(error.value)
    return str(error.value)


@pytest.mark.parametrize("name", SIX)
def test_the_help_fits_a_screen_and_names_every_option_that_the_whole_help_explains(name, monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "100")
    script, texts = import_module(f"experiments.{name}"), []
    for words in (["--help"], ["--help", "all"]):
        with pytest.raises(SystemExit):
            study_parser(script).parse_args(words)
        texts.append(capsys.readouterr().out)
    short, whole = texts
    assert len(short.splitlines()) <= 60 and max(map(len, short.splitlines())) <= 100
    assert script.__doc__.splitlines()[0] in short and f"experiments.{name} --data DIR" in short
    explained = set(re.findall(r"^  (--[\w-]+)", whole, re.MULTILINE))
    assert len(explained) > 40 and explained <= set(re.findall(r"--[\w-]+", short))
    groups = re.split(r"^\w[\w ,]+:$", whole, flags=re.MULTILINE)
    assert max(len(re.findall(r"^  --", group, re.MULTILINE)) for group in groups) <= 20


@pytest.mark.parametrize(
    ("typed", "meant"),
    [("--prest", "--preset"), ("--shwo", "--show"), ("--lamda_n=3", "--lambda-n"), ("--seed", "--seeds"),
     ("-list", "--list"), ("--GPUS", "--gpus"), ("--rl", "--lr"), ("--dirichlet", "--dirichlet-alpha")],
)  # fmt: skip
def test_a_mistyped_option_gets_the_nearest_one(typed, meant):
    assert f"you may mean {meant} for {typed.partition('=')[0]};" in error_of(study_parser(), typed)


@pytest.mark.parametrize("line", ["--qqqq", "--lr -inf", "--preset huge", "word"])
def test_nothing_is_suggested_without_a_similar_option(line):
    assert "you may mean" not in error_of(study_parser(), line)


def test_a_pasted_command_of_the_authors_gets_our_names():
    of_run, of_study = (error_of(parser, PASTED) for parser in (run_parser("", []), study_parser()))
    for error in (of_run, of_study):
        assert all(each in error for each in ("--batch for --bs", "--seeds for --randomSeed", "--period for --iter"))
        assert "leave out the authors' -n, -p, --description;" in error and "you may mean" not in error
    assert "--method aldsgd for --LLDSGD" in of_run and "--methods aldsgd for --LLDSGD" in of_study
    assert re.search(r"--graphs 2 of .*run for --graph_rotate", error_of(study_parser(), "--graph_rotate True"))


def test_every_replacement_exists():
    known = run_parser("", [])._option_string_actions
    for flag, *value in (ours[0].split() for ours in AUTHORS_OPTIONS.values() if ours):
        assert flag in known and (flag != "--method" or value[0] in discovery.METHODS)
