"""The options of ``experiments.run`` are applied, and what they cause is reported once."""

import tempfile

import pytest

from experiments import run
from experiments.running.run_options import configuration, run_parser
from tests.helpers.calling import SHORT, call


def parsed(line):
    return configuration(run_parser("", line.split()).parse_args(line.split()))


def test_the_papers_names_of_the_coefficients():
    paper = parsed("--lambda-n 0.1 --lambda-tau 0.15 --w-n 0.25 --w-tau 0.05")
    assert (paper.p1, paper.p2, paper.c1, paper.c2) == (0.1, 0.15, 0.25, 0.05)


def test_each_optimizer_has_its_own_defaults():
    configs = map(parsed, ("", "--optimizer adamw", "--optimizer adam --lr 0.4"))
    assert [(config.lr, config.weight_decay) for config in configs] == [(0.4, 5e-4), (1e-3, 1e-2), (0.4, 0)]


def test_data_may_name_a_built_in_data_set(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert parsed("--data cifar10").dataset == "cifar10"


@pytest.mark.parametrize("jobs", [1, pytest.param(2, marks=pytest.mark.long)])
def test_a_warning_of_many_runs_is_printed_once(tmp_path, capfd, jobs):
    ended = call(run, *SHORT, "--p1", 0.9, "--p2", 0.5, "--seeds", 0, 1, 2, "--jobs", jobs, "--results", tmp_path)
    assert ended.code == 0 and (ended.err + capfd.readouterr().err).count("p1 + p2") == 1


def test_a_missing_temporary_folder_is_named(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", None)
    monkeypatch.setattr(tempfile, "_candidate_tempdir_list", list)
    ended = call(run, *SHORT, "--results", tmp_path)
    assert ended.refused and "TMPDIR" in ended.err
