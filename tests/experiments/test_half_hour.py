"""The first half hour on a GPU: each call goes on where the one before stopped."""

import zipfile

import pytest
import torch

from experiments.tools import half_hour
from tests.helpers.calling import call


@pytest.mark.long
def test_a_call_goes_on_with_what_the_one_before_left(tmp_path, monkeypatch):
    monkeypatch.setattr(half_hour, "steps", lambda *_: {"tests": ["this"], "grid": ["this"]})
    run = half_hour.finished  # without the simulated GPU, for which every step would import torch
    monkeypatch.setattr(half_hour, "finished", lambda words, *rest: run(words[1:], *rest))
    words = "--pretend", "--results", tmp_path / "found", "--out", tmp_path / "found.zip"
    stopped = call(half_hour, *words, "--minutes", "0.1")
    assert stopped.code == 3 and "tests: left for the next call" in stopped.out
    assert zipfile.is_zipfile(tmp_path / "found.zip")
    assert call(half_hour, *words).code == 0
    with zipfile.ZipFile(tmp_path / "found.zip") as archive:
        assert archive.namelist() == ["grid.log", "tests.log"]
        assert b"Beautiful is better than ugly" in archive.read("tests.log")
    again = call(half_hour, *words)
    assert f"tests: done before; delete {tmp_path / 'found' / 'tests.log'} to do it again" in again.out
    assert "tests: exit" not in again.out and "grid: exit code 0" in again.out


@pytest.fixture
def run_with_codes(tmp_path, monkeypatch):
    """Call half_hour with steps that end with the given exit codes; return how it ended and the commands it ran."""

    def run(*words, **codes):
        commands = {}

        def finished(command, log, seconds):
            commands[log.stem] = command
            if codes.get(log.stem, 0) is not None:
                log.write_text("done")
            return codes.get(log.stem, 0)

        monkeypatch.setattr(half_hour, "finished", finished)
        return call(half_hour, "--pretend", "--results", tmp_path, "--out", tmp_path / "all.zip", *words), commands

    return run


@pytest.mark.parametrize("code, expected", [(1, 1), (3, 1), (None, 3)])
def test_nothing_is_trained_until_the_checks_have_passed(code, expected, run_with_codes):
    for _ in range(2):
        ended, commands = run_with_codes(tests=code)
        assert (ended.code, list(commands)) == (expected, ["tests"]) and "grid: not started" in ended.out
    ended, commands = run_with_codes()
    assert (ended.code, list(commands)) == (0, ["tests", "bench", "grid"])


def test_failed_checks_of_an_earlier_version_are_run_again(run_with_codes, tmp_path):
    (tmp_path / "checks.log").write_text("..F\n1 failed, 2 passed in 3.1s\n")
    assert list(run_with_codes(tests=1)[1]) == ["tests"]


def test_a_failed_step_gives_exit_code_1_also_when_runs_are_left(run_with_codes):
    assert run_with_codes(bench=1, grid=3)[0].code == 1
    ended, commands = run_with_codes("--download", grid=3)
    assert (ended.code, list(commands)) == (3, ["bench", "grid"]) and "--download" in commands["grid"]


@pytest.mark.skipif(torch.cuda.is_available(), reason="refuses where there is no GPU")
def test_it_needs_a_gpu_or_is_told_to_pretend(tmp_path):
    ended = call(half_hour, "--results", tmp_path)
    assert ended.refused and "--pretend" in ended.err
