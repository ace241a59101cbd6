"""A command that names no device takes an idle GPU if a run needs over a minute on one core."""

import os
import subprocess
import sys
import warnings
from contextlib import ExitStack
from pathlib import Path
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import torch

from aldsgd.records.store import RunStore
from aldsgd.support import gpu_build, gpu_claims, visible_gpus
from aldsgd.support.errors import ConfigError
from aldsgd.support.visible_gpus import VISIBLE, ranked_gpus
from aldsgd.training.resuming.checkpointer import Checkpointer
from aldsgd.training.signals import TimeUp
from experiments import run
from experiments.running import default_device, estimate
from experiments.running.configuration import from_record
from experiments.running.forecast import announce
from experiments.running.gpus import check_gpus, release_unused_gpus
from experiments.running.options import Execution, execution, parser
from experiments.running.placement import Job
from experiments.settings import CIFAR10, MID, SMOKE
from tests.helpers.calling import call
from tests.helpers.pretended_gpu import NAME, pretended

ROOT = Path(__file__).resolve().parents[2]
ORDER = "CUDA_DEVICE_ORDER"
CHOSEN = "--device cpu keeps the CPU"


def card(used=4, load=0, *, total=81920, model="A100", mode="Default"):
    return load, used, total, mode, model


EMPTY, BUSY = card(), card(38000, 100)
SMALL, LARGE = card(total=4096, model="T400"), card(900, 5, total=24564, model="RTX 4090")
#: Tests that run side by side must not see each other's claims.
UUIDS = [f"GPU-{number}abc-{os.getpid()}" for number in range(4)]


def report(cards):
    return "".join(", ".join(map(str, (number, UUIDS[number], *each))) + "\n" for number, each in enumerate(cards))


@pytest.fixture
def machine(monkeypatch):
    """Return two empty cards, which a test may replace."""
    cards = [EMPTY, EMPTY]
    for name in [VISIBLE, ORDER, *(name for name in os.environ if name.startswith("SLURM_"))]:
        monkeypatch.setenv(name, "")  # so that the test's own changes are undone too
        monkeypatch.delenv(name)
    monkeypatch.setattr(visible_gpus, "machine_gpu_count", lambda: len(cards))
    monkeypatch.setattr(visible_gpus, "ask_nvidia_smi", lambda *_: report(cards))
    monkeypatch.setattr(gpu_build, "ask_nvidia_smi", lambda *_: "")
    monkeypatch.setattr(estimate, "cores", lambda: 2)
    with pretended(), patch.multiple(torch.cuda, device_count=lambda: len(cards), is_initialized=lambda: False):
        yield cards
    gpu_claims.release(UUIDS)


def idle_gpus():
    return [gpu.number for gpu in ranked_gpus() if gpu.is_idle]


def chosen(config=MID, **options):
    check_gpus(how := Execution(**options))
    return default_device.with_chosen_gpus([Job(config, estimate.tabulated_workload(config))], how)


def device_of(configs, folder, options=""):
    how = execution(parser("", [0], jobs=True).parse_args([*options.split(), "--results", str(folder)]))
    return announce("runs", [("run", config.seed, config) for config in configs], how).execution.device


@pytest.mark.parametrize(
    ("cards", "visible", "expected"),
    [
        ([BUSY, EMPTY, EMPTY], None, [1, 2]),
        ([card(1500, 90), card(30000, 0), card(5000, 0), EMPTY], None, [3, 2]),
        ([card(500, mode="Exclusive_Process"), card(mode="Prohibited"), card(mode="Exclusive_Process")], None, [2]),
        ([card(0, 87), card(300, 87)], None, [0]),
        ([card(1200, total=2048), card(900, total=2048)], None, [1]),
        ([BUSY, EMPTY], "1,0", [0]),
        ([EMPTY, BUSY], "GPU-1a,GPU-0a", [1]),
        ([EMPTY, EMPTY], "", []),
        ([card("[N/A]", "[N/A]", total="[N/A]"), BUSY], None, [0]),
        ([card("[N/A]", "[N/A]", total="[N/A]"), card(load="[N/A]"), card(900)], None, [2, 0, 1]),
        ([card(0, "[GPU requires reset]"), card("[Unknown Error]", total="[Unknown Error]"), EMPTY], None, [2]),
    ],
)
def test_a_gpu_is_idle_by_its_load_and_its_memory(machine, monkeypatch, cards, visible, expected):
    machine[:] = cards
    if visible is not None:
        monkeypatch.setenv(VISIBLE, visible)
    assert idle_gpus() == expected and ORDER not in os.environ


@pytest.mark.parametrize(
    ("small", "variables", "expected", "order"),
    [
        (SMALL, {ORDER: "PCI_BUS_ID"}, [1, 0], "PCI_BUS_ID"),
        (card(3000, total=4096, model="T400"), {ORDER: "PCI_BUS_ID"}, [1], "PCI_BUS_ID"),
        (card(3000, total=4096, model="T400"), {VISIBLE: "GPU-1a,GPU-0a"}, [0], None),
        (card(3000, total=4096, model="T400"), {VISIBLE: "1", ORDER: "PCI_BUS_ID"}, [0], "PCI_BUS_ID"),
        (card(3000, total=4096, model="T400"), {VISIBLE: "1"}, [], None),  # which CUDA may take for either card
        (SMALL, {VISIBLE: "1"}, [0], None),
    ],
)
def test_unequal_cards_have_the_numbers_that_torch_gives_them(machine, monkeypatch, small, variables, expected, order):
    machine[:] = small, LARGE
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert idle_gpus() == expected and os.environ.get(ORDER) == order


def test_a_card_that_has_failed_comes_after_a_busy_one(machine):
    machine[:] = card(0, "[GPU requires reset]"), BUSY
    assert [gpu.number for gpu in ranked_gpus()] == [1, 0]


def test_the_order_of_the_cards_never_changes_once_cuda_may_have_started(machine):
    machine[:] = card(total=4096, model="T400"), card(900, model="A100")
    visible_gpus.number_gpus_by_bus()
    with as_torch_sees(["A100", "T400"]):
        assert chosen(device="cuda").device == "cuda:0" and ORDER not in os.environ


@pytest.mark.parametrize(
    ("words", "variables", "order"),
    [([], {}, "PCI_BUS_ID"), (["--device=cuda:1"], {}, "None"), ([], {VISIBLE: "1"}, "None")],
)
def test_a_command_fixes_the_order_of_the_cards_before_it_loads_torch(machine, words, variables, order):
    program = f"import os, experiments.run\nexperiments.run.command(lambda _: print(os.environ.get({ORDER!r})))"
    done = subprocess.run(
        [sys.executable, "-c", program, *words], cwd=ROOT, env=os.environ | variables, capture_output=True, text=True
    )
    assert done.stdout.strip() == order, done.stderr


def test_a_card_without_enough_memory_is_not_taken(machine, tmp_path):
    machine[:] = [SMALL]
    assert device_of([MID.but(model="wrn28_10")], tmp_path) == "cpu" and device_of([MID], tmp_path) == "cuda:0"


def test_the_options_prefer_idle_gpus_too(machine):
    machine[:] = BUSY, EMPTY, card(38000, 50), EMPTY
    assert chosen(device="cuda").device == "cuda:1"
    assert chosen(device="cuda:0").device == "cuda:0"
    assert chosen(gpus=2).gpu_names == ("1", "3")
    with pytest.warns(UserWarning, match="shares the busy GPU 2"):
        assert chosen(gpus=3).gpu_names == ("1", "3", "2")
    with pytest.warns(UserWarning, match="leaves out .* GPU 2, 0"):
        every = chosen(gpus="all")
    release_unused_gpus(every, used=1)
    assert every.gpu_names == ("1", "3") and [*map(gpu_claims.is_claimed, UUIDS)] == [False, True, False, False]


#: Compute capability and MiB.
MODELS = {"GTX 1080 Ti": (6, 11264), "V100": (7, 32768), "T400": (8, 4096), "L4": (8, 23034), "A100": (8, 81920)}
WRN = MID.but(model="wrn28_10")


def as_torch_sees(models):
    """Let torch have no kernels below sm_80, and number the cards like ``models``."""

    def model(device):
        return models[device if isinstance(device, int) else torch.device(device).index]

    return patch.multiple(
        torch.cuda,
        get_arch_list=lambda: ["sm_80"],
        get_device_name=model,
        get_device_capability=lambda device: (MODELS[model(device)][0], 0),
        get_device_properties=lambda device: SimpleNamespace(total_memory=MODELS[model(device)][1] * 2**20),
    )


@pytest.mark.parametrize("options", [{"may_choose_gpu": True}, {"device": "cuda"}, {"gpus": 1}, {"gpus": "all"}])
def test_the_chosen_card_can_run_the_job_if_any_can_and_is_idle_if_such_a_one_is(machine, monkeypatch, options):
    monkeypatch.setenv(ORDER, "PCI_BUS_ID")  # as a command does
    draw = Random(0)
    for _ in range(150):
        gpu_claims.release(UUIDS)
        config, models = draw.choice([MID, WRN]), draw.choices([*MODELS], k=draw.randint(1, 4))
        needed = Job(config, estimate.tabulated_workload(config)).memory(Execution()) / 2**20
        machine.clear()
        able, idle = set(), set()
        for number, model in enumerate(models):
            (capability, total), mode = MODELS[model], draw.choice(["Default", "Default", "Exclusive_Process"])
            used = draw.choice([0, 0, int(0.6 * total), total - 200])
            machine.append(card(used, draw.choice([0, 90]), total=total, model=model, mode=mode))
            able |= (
                {number} if capability >= 8 and total - used >= needed and (mode == "Default" or not used) else set()
            )
            idle |= set() if used else {number}
        with as_torch_sees(models), warnings.catch_warnings(action="ignore"):
            if all(MODELS[model][0] < 8 for model in models) and "may_choose_gpu" not in options:
                with pytest.raises(ConfigError, match="no kernels"):
                    chosen(config, **options)
                continue
            how = chosen(config, **options)
        numbers = {int(name) for name in how.gpu_names or how.device.split(":")[1:]}
        if "may_choose_gpu" in options:
            assert numbers <= able & idle and len(numbers) == bool(able & idle), machine
        else:
            assert numbers and numbers <= (able & idle or able or numbers), machine
            assert options.get("gpus") != "all" or numbers >= able & idle, machine


def test_unequal_cards_in_the_order_of_cuda_are_known_by_their_model(machine, monkeypatch):
    machine[:] = card(20000, 100, total=23034, model="L4"), EMPTY
    monkeypatch.setenv(VISIBLE, "0,1")
    with as_torch_sees(["A100", "L4"]):
        assert chosen(may_choose_gpu=True).device == "cuda:0"


@pytest.mark.parametrize("cards, visible", [([], "MIG-a,MIG-b"), ([card("[N/A]", "[N/A]", total="[N/A]")] * 2, "0,1")])
def test_a_card_without_a_report_has_the_memory_that_torch_gives_it(machine, monkeypatch, cards, visible):
    monkeypatch.setattr(visible_gpus, "ask_nvidia_smi", lambda *_: report(cards))
    monkeypatch.setenv(VISIBLE, visible.replace("MIG-", f"MIG-{os.getpid()}"))
    with as_torch_sees(["T400", "A100"]), pytest.warns(UserWarning, match="no state from nvidia-smi"):
        assert chosen(WRN, may_choose_gpu=True).device == chosen(WRN, device="cuda").device == "cuda:1"
    gpu_claims.release(os.environ[VISIBLE].split(","))


#: Chooses a device as a command does, and keeps it until its input ends.
CHOOSING = """
import sys, torch
from aldsgd.support import visible_gpus
from experiments.running import default_device, estimate, options, placement
from experiments.settings import MID
from tests.helpers.pretended_gpu import pretended

visible_gpus.machine_gpu_count, visible_gpus.ask_nvidia_smi = lambda: 2, lambda *_: sys.argv[1]
jobs = [placement.Job(MID, estimate.tabulated_workload(MID))]
with pretended():
    torch.cuda.device_count = lambda: 2
    print(default_device.with_chosen_gpus(jobs, options.Execution(may_choose_gpu=True)).device, flush=True)
sys.stdin.read()
"""


@pytest.mark.long
def test_commands_that_start_together_take_different_cards_until_they_end(machine):
    words = [sys.executable, "-c", CHOOSING, report(machine)]
    with ExitStack() as stack:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        commands = [stack.enter_context(subprocess.Popen(words, cwd=ROOT, **pipes)) for _ in range(3)]
        devices = [command.stdout.readline().strip() for command in commands]
        assert sorted(devices) == ["cpu", "cuda:0", "cuda:1"] and idle_gpus() == []
        (killed := commands[devices.index("cuda:1")]).kill()
        killed.wait()
        assert idle_gpus() == [1]


def test_a_command_keeps_the_card_that_its_own_runs_have_made_busy(machine, tmp_path):
    assert device_of([MID], tmp_path) == "cuda:0"
    machine[0] = card(4300, 100)
    assert device_of([MID], tmp_path) == "cuda:0"


def test_a_long_command_takes_a_gpu_and_says_so(machine, tmp_path, capsys):
    assert device_of([MID], tmp_path) == "cuda:0"
    printed = capsys.readouterr().out
    assert "to train on the GPU" in printed and CHOSEN in printed and "will not use" not in printed


@pytest.mark.parametrize(
    ("changes", "options"),
    [
        ({}, "--device cpu"),
        ({}, "--jobs 2"),
        ({}, "--engine fused"),
        ({}, "--engine loop"),
        ({"method": "baselines.dpsgd:DPSGD"}, ""),
        ({"method": "adpsgd", "real": True}, ""),
    ],
    ids=["device", "jobs", "engine", "loop", "custom method", "real time"],
)
def test_a_long_command_that_stays_on_the_cpu_names_the_option(machine, tmp_path, capsys, changes, options):
    assert device_of([MID.but(**changes)], tmp_path, options) == "cpu"
    printed = capsys.readouterr().out
    assert "add --device cuda" in printed and CHOSEN not in printed


def test_a_launcher_keeps_the_cpu(machine, monkeypatch, tmp_path):
    monkeypatch.setenv("WORLD_SIZE", "2")
    assert device_of([MID], tmp_path) == "cpu"


def test_a_gpu_that_torch_cannot_use_is_not_taken(machine, tmp_path, capsys):
    def fail():
        raise AssertionError("Torch not compiled with CUDA enabled")

    with patch.multiple(torch.cuda, init=fail, is_available=lambda: False):
        assert device_of([MID], tmp_path) == "cpu"
    assert "to train on the CPU" in capsys.readouterr().out


def test_busy_gpus_are_not_taken(machine, tmp_path, capsys):
    machine[:] = BUSY, BUSY
    assert device_of([MID], tmp_path) == "cpu" and "no GPU is idle" in capsys.readouterr().out


def test_short_runs_stay_on_the_cpu_where_they_repeat_exactly(machine, tmp_path, capsys):
    assert device_of([CIFAR10["cpu"].but(seed=seed) for seed in range(20)], tmp_path) == "cpu"
    assert "add --device cuda" in capsys.readouterr().out


def test_many_tiny_runs_stay_where_they_are_faster(machine, monkeypatch, tmp_path):
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 5.0)
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    assert device_of([SMOKE.but(seed=seed) for seed in range(20)], tmp_path) == "cpu"


@pytest.fixture
def impatient(machine, monkeypatch):
    """Let a run of a few steps count as long."""
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 0.0)
    monkeypatch.setattr("aldsgd.workers.precision.prepare_device", lambda *_: None)  # it changes torch for good


def devices(folder):
    return [each.meta["environment"]["hardware"]["device"] for each in RunStore(folder).runs()]


@pytest.mark.long
def test_a_run_that_began_on_the_cpu_resumes_on_the_gpu(impatient, tmp_path):
    words = [*"--model logistic --train-images 128 --test-images 16 --epochs 4 --results".split(), str(tmp_path)]
    after_epoch = Checkpointer.after_epoch

    def stop(checkpointer, epoch):
        after_epoch(checkpointer, epoch)
        raise TimeUp("stopped")

    with patch.object(Checkpointer, "after_epoch", stop):
        assert call(run, *words, "--device", "cpu", "--checkpoint-every", "1").code == 3
    resumed = call(run, *words)
    assert resumed.code == 0 and CHOSEN in resumed.out and "resuming" in resumed.out
    assert devices(tmp_path) == [NAME]


@pytest.mark.long
def test_the_device_for_a_users_table_is_chosen_once_its_size_is_known(impatient, tmp_path):
    (tmp_path / "data.csv").write_text("x,y,label\n" + "".join(f"{i},{i % 7},{'ab'[i % 2]}\n" for i in range(400)))
    ended = call(run, "--data", f"table:{tmp_path / 'data.csv'}", "--epochs", "1", "--results", str(tmp_path / "runs"))
    assert ended.code == 0 and ended.out.count(CHOSEN) == 1
    assert devices(tmp_path / "runs") == [NAME]


@pytest.mark.long
def test_a_short_command_announces_itself_without_torch_or_a_look_at_the_gpus(tmp_path):
    program = (
        "import sys; sys.modules['torch'] = None\n"
        "from experiments.running import default_device, forecast, options\n"
        "from experiments.shared.scales import SMOKE\n"
        "default_device.ranked_gpus = None\n"
        "forecast.announce('runs', [('run', 0, SMOKE)], options.Execution(results=sys.argv[1], may_choose_gpu=True))"
    )
    done = subprocess.run([sys.executable, "-c", program, tmp_path], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0 and "1 run to train on the CPU" in done.stdout, done.stderr


def test_a_swept_value_stays_on_the_cpu_that_trained_its_default(machine, monkeypatch, tmp_path):
    words = [*"--model logistic --train-images 128 --test-images 16 --epochs 1 --results".split(), str(tmp_path)]
    assert call(run, *words).code == 0
    (default,) = [from_record(each.config) for each in RunStore(tmp_path).runs()]
    monkeypatch.setattr(default_device, "PATIENCE_SECONDS", 0.0)
    monkeypatch.setattr(estimate, "GPU_SETUP_SECONDS", 0.0)
    assert device_of([default, default.but(lr=0.01)], tmp_path) == "cpu"
    assert device_of([default, default.but(seed=1)], tmp_path) == "cuda:0"
