"""Every shell command of README.md and experiments/README.md does what the page says.

The commands are taken from the pages and run in a copy of the checkout. Long training is replaced by its plan.
"""

import os
import pty
import re
import shlex
import shutil
import subprocess
import sys
import termios
from contextlib import suppress
from pathlib import Path

import pytest

import paper_tables
from aldsgd.records.store import RunStore
from experiments.running.run_options import configuration, run_parser
from experiments.study.catalogue import load_study
from tests.helpers.studies import PAPER_OUTPUTS

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[1]
README, GUIDE = ((ROOT / name).read_text(encoding="utf-8") for name in ("README.md", "experiments/README.md"))
SETTINGS = {
    "smoke": r"MLP on digits \(256 samples\), 2 epochs",
    "cpu": r"small CNN on CIFAR-10.* \(6,000 samples\), 8 epochs",
    "mid": r"small ResNet on CIFAR-10.*, 20 epochs",
    "paper": r"narrow ResNet-50.* on CIFAR-10.*, 200 epochs",
}


def commands_of(page):
    blocks = "".join(re.findall(r"```bash\n(.*?)```", page, re.DOTALL)).replace("\\\n", " ")
    inline = re.findall(r"`((?:python3?|make|pip|aldsgd|source) [^`]+)`", page)
    return [shlex.join(shlex.split(line, comments=True)) for line in [*blocks.splitlines(), *inline]]


def table_rows(text):
    return [line for line in text.splitlines() if line.startswith("|")]


def recorded_rows(*names):
    return [row for name in names for row in table_rows(paper_tables.render(name, ROOT / "results"))]


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    """A copy of the checkout whose ``.venv`` leads to the running Python."""
    folder = tmp_path_factory.mktemp("pages") / "checkout"
    for name in ("aldsgd", "baselines", "experiments", "figures", "results"):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__"))
    for path in filter(Path.is_file, ROOT.iterdir()):
        if path.name != ".git":  # a file in a worktree
            shutil.copy2(path, folder)
    subprocess.run("git init -q && git -c core.compression=0 add -Af", shell=True, cwd=folder, check=True)
    (programs := folder / ".venv" / "bin").mkdir(parents=True)
    for name, arguments in {"python": "", "python3": "", "aldsgd": "-m aldsgd"}.items():
        (programs / name).write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} {arguments} "$@"\n')
        (programs / name).chmod(0o755)
    (folder / ".venv" / "installed").touch()
    return folder


@pytest.fixture
def in_checkout(checkout, monkeypatch):
    monkeypatch.chdir(checkout)
    monkeypatch.setenv("PATH", str(checkout / ".venv" / "bin"), prepend=os.pathsep)
    for name in ("ALDSGD_DATA", "VENV", "MAKEFLAGS", "MAKELEVEL", "PYTHONPATH"):
        monkeypatch.delenv(name, raising=False)


def shell(command):
    done = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stderr
    return done.stdout


def on_terminal(command):
    """Return the lines that a command prints on a terminal of 80 columns."""
    reader, writer = pty.openpty()
    termios.tcsetwinsize(writer, (24, 80))
    printed = b""
    with subprocess.Popen(f"COLUMNS=80 {command}", shell=True, stdout=writer, stderr=writer) as process:
        os.close(writer)
        with suppress(OSError):  # how Linux reports that the other side has closed
            while chunk := os.read(reader, 65536):
                printed += chunk
    os.close(reader)
    assert process.returncode == 0, printed[-2000:]
    return printed.decode().replace("\x1b[A", "").splitlines()


def script_and_preset(command, output):
    """Return the script and the preset that a command names, after checking the first line of its output."""
    name, preset = re.search(r"(?:experiments\.|aldsgd )(\w+).* --preset (\w+)", command).groups()
    assert re.fullmatch(f"Preset {preset}: {SETTINGS[preset]}", output.splitlines()[0])
    return name, preset


def check_quickstart(command):
    lines = on_terminal(command)
    assert max(map(len, lines)) <= 80 and lines[0] == "Preset cpu: MLP on digits, 30 epochs"
    ending = "\n".join(lines).partition("from our recorded runs")[2]
    assert re.search(r"AL-DSGD .* \+2\.25 +\+5\.80", ending)
    assert re.search("Next: (.*)", ending)[1] in commands_of(README)
    assert sum(run.config["epochs"] == 30 for run in RunStore("my_results").runs()) == 40


def check_make_paper(command):
    folder = Path("my_figures/paper")
    assert f"{folder}/index.html" in shell(command).splitlines()[-1]
    assert {path.stem for path in folder.glob("*.pdf")} == set(PAPER_OUTPUTS)
    assert table_rows((folder / "tables.md").read_text(encoding="utf-8")) == recorded_rows(*PAPER_OUTPUTS)
    assert re.findall(r"label{tab:([\w.]+)}", (folder / "tables.tex").read_text(encoding="utf-8")) == PAPER_OUTPUTS


def check_make_test(command):
    assert "-m pytest" in shell(f"{command} --dry-run")


def check_activation(command):
    assert f"{Path(command.split()[1]).parent}/python -m pip install" in shell(
        "make quickstart --dry-run --always-make"
    )


def check_installation(command):
    arguments = command.partition("pip ")[2]
    output = shell(f"python -m pip {arguments} --dry-run --no-index --no-build-isolation")
    assert "already satisfied: torch" in output


def check_recorded_table(command):
    output = shell(f"ALDSGD_DATA=somewhere {command}")
    table = load_study(re.search(r"(?:experiments\.|aldsgd )(\w+)", command)[1]).output
    presets = re.findall(r"--preset (\w+)", command) or ["paper", "mid"]
    assert re.match("".join(f"Preset {preset}: {SETTINGS[preset]}\n" for preset in presets), output)
    assert "to train on" not in output and "README" not in output
    assert table_rows(output) == recorded_rows(*(f"{table}.{preset}" for preset in presets))
    assert all(Path(f"my_figures/{table}_{preset}.pdf").exists() for preset in presets)


def check_plan(command):
    output = shell(f"{command} --list")
    name, preset = script_and_preset(command, output)
    if name == "all":
        assert re.search(r"only (\d+ runs)", GUIDE)[1] + " to train" in output
    elif name == "paper_grid":
        assert "the three runs of the main result" in output and " 0 recorded" in output
    elif "--lambda-n" in command:
        reused = re.findall(r"(?m)^  recorded .*", output)
        assert reused and not any("AL-DSGD" in line for line in reused)
    else:
        stated = rf"`{name}` trains (\d+) runs" if preset == "paper" else rf"experiments\.{name} .*\| (\d+) runs"
        count = re.search(stated, GUIDE)[1]
        assert f"Preset {preset}: {count} runs, {count} missing." in output
        recorded = load_study(name).load(ROOT / "results", preset)
        assert all(run.key in output for row in recorded.rows for run in row.runs.values())


def check_smoke_run(command):
    output = shell(f"{command} --seeds 0")
    script_and_preset(command, output)
    assert "use --preset paper or mid" in output.splitlines()[1] and table_rows(output) and "Not recorded" not in output


def check_sweep_on_digits(command):
    output = shell(f"{command} --epochs 1 --seeds 0")
    assert "MLP on digits" in output.splitlines()[0] and "minus default" in output and "Not recorded" not in output
    script = re.search(r"experiments\.(\w+)", command)[1]
    assert list(Path("my_figures").glob(f"*{script}*_effect.pdf"))


def check_run_on_digits(command):
    assert "MLP on digits" in shell(f"{command} --seeds 0").splitlines()[0]


def check_preregistered_runs(command):
    rows = re.findall(r"\| `(--method .*)` \| `(\w{12})` \|", GUIDE)
    recorded = re.findall(r"-(\w{12})\.worker", " ".join(path.name for path in (ROOT / "results" / "models").iterdir()))
    assert rows and sorted(key for _, key in rows) == sorted(recorded)
    for options, key in rows:
        words = command.replace("OPTIONS", options).split()[3:]
        assert configuration(run_parser("", words).parse_args(words)).key == key


def check_make_experiments(command):
    assert re.search(r"(?s)experiments.all .*--results my_results", shell(f"{command} --dry-run"))


def check_assumptions(command):
    output = shell(command)
    assert "paper:100:A" in output and "Bound:" in output


#: The first entry that a command contains selects its check.
CHECKS = {
    "quickstart": check_quickstart,
    "make paper": check_make_paper,
    "make test": check_make_test,
    "source ": check_activation,
    "pip install": check_installation,
    "--show": check_recorded_table,
    "experiments.run OPTIONS": check_preregistered_runs,
    "--validation": check_sweep_on_digits,
    "experiments.run ": check_run_on_digits,
    "--dataset digits": check_run_on_digits,
    "make experiments": check_make_experiments,
    "--data DIR": check_plan,
    "--preset smoke": check_smoke_run,
    "--lambda-n": check_sweep_on_digits,
    "check_assumptions": check_assumptions,
}


@pytest.mark.parametrize("command", list(dict.fromkeys(commands_of(README) + commands_of(GUIDE))))
def test_a_command_does_what_its_page_says(command, in_checkout):
    checks = [check for text, check in CHECKS.items() if text in command]
    assert checks, "add a check for this command"
    checks[0](command)
    assert shell("git diff --name-only && git ls-files --others --exclude-standard") == ""
