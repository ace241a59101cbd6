"""A command that will spend over a minute on the CPU says which GPUs are idle."""

import os

import pytest

from aldsgd.support import gpu_build, visible_gpus
from aldsgd.support.visible_gpus import VISIBLE, idle_gpus
from experiments.running import estimate
from experiments.running.forecast import Forecast, announce
from experiments.running.options import execution, parser
from experiments.shared.scales import MID, SMOKE
from tests.helpers.pretended_gpu import pretended


@pytest.fixture
def machine(monkeypatch):
    """Return the used MiB of two GPUs with 1,000 MiB each, which a test may change."""
    used = [0, 0]
    for name in [VISIBLE, *(name for name in os.environ if name.startswith("SLURM_"))]:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(visible_gpus, "machine_gpu_count", lambda: 2)
    monkeypatch.setattr(
        visible_gpus,
        "ask_nvidia_smi",
        lambda *_: "".join(f"{i}, GPU-{i}abc, {mib}, 1000\n" for i, mib in enumerate(used)),
    )
    monkeypatch.setattr(gpu_build, "ask_nvidia_smi", lambda *_: "")
    monkeypatch.setattr(estimate, "cores", lambda: 2)
    with pretended():
        yield used


def device_of(configs, folder, options=""):
    how = execution(parser("", [0], jobs=True).parse_args([*options.split(), "--results", str(folder)]))
    return announce("runs", [("run", config.seed, config) for config in configs], how).execution.device


@pytest.mark.parametrize(
    ("used", "visible", "expected"),
    [
        ([0, 499], None, [0, 1]),
        ([500, 0], None, [1]),
        ([900, 0], "1,0", [0]),
        ([0, 900], "GPU-1a,GPU-0a", [1]),
        ([0, 0], "", []),
        (["[N/A]", 900], None, [0]),
    ],
)
def test_idle_gpus_have_the_numbers_that_torch_gives_them(machine, monkeypatch, used, visible, expected):
    machine[:] = used
    if visible is not None:
        monkeypatch.setenv(VISIBLE, visible)
    assert idle_gpus() == expected


@pytest.mark.parametrize(
    ("used", "options", "advice"),
    [
        ([0, 0], "", "add --device cuda, or use --gpus all"),
        ([900, 0], "", "add --device cuda:1"),
        ([0, 900], "--engine fused", "add --device cuda and leave out --engine fused"),
    ],
)
def test_a_long_command_on_the_cpu_names_the_option(machine, tmp_path, capsys, used, options, advice):
    machine[:] = used
    assert device_of([MID], tmp_path, options) == "cpu"
    assert f"which this command will not use; {advice}" in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(("seconds", "is_advised"), [(59.0, False), (61.0, True)])
def test_the_advice_begins_at_a_minute(machine, monkeypatch, tmp_path, capsys, seconds, is_advised):
    monkeypatch.setattr(Forecast, "seconds", lambda self: seconds)
    device_of([SMOKE], tmp_path)
    assert ("idle GPU" in capsys.readouterr().out) == is_advised


def test_busy_gpus_are_not_advised(machine, tmp_path, capsys):
    machine[:] = 900, 900
    assert device_of([MID], tmp_path) == "cpu" and "GPU" not in capsys.readouterr().out
