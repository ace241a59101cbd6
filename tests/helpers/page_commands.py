"""Which commands of the pages run in a test, in what size, and what they must print."""

import os
import re
import shlex
import subprocess
from pathlib import Path

import paper_tables
from aldsgd.records.listings import load_experiment
from experiments.study.catalogue import study_named
from tests.helpers.clone import ROOT
from tests.helpers.pages import commands_of

README, GUIDE = Path("README.md"), Path("experiments/README.md")
#: The commands that are only parsed, and why. A test that a reason names runs that program at a smaller size.
NOT_RUN = {
    r"--gpus all|--device cuda|tools\.half_hour": "needs a GPU; tests/experiments/test_several_gpus.py simulates some",
    r"sbatch |^srun |^mpirun ": "needs Slurm or MPI, which tests/network/test_slurm.py starts",
    r"^torchrun .* -m ": "loads torch in several processes, as tests/network/test_distributed.py does",
    r"^torchrun .* mine\.py": "tests/own_loop/test_decentralized.py runs it",
    r"own_loop\.launch|tools\.lost_workers": "needs torchft; tests/own_loop/test_lost_workers.py",
    r"experiments\.download": "downloads CIFAR; tests/data/test_downloads.py",
    r"pip install|^source ": "downloads; .ci/run and tests/support/test_install.py install in these ways",
    r"^make (test|test-all|lint)$": ".ci/run runs it",
    r"^make (api|tables|figures|clean)": "rewrites or deletes files of the checkout, which other tests compare",
    r"^make (experiments|theory)|experiments\.all ": "trains many studies; tests/experiments/test_experiment_tables.py",
    r"--certify|--write ": "rewrites the certificate or the reference; tests/baselines/test_reference.py",
    r"run OPTIONS|theory\.constants|paper --data DIR --download": "trains the paper's network for hours",
    r"--dataset cifar10|tools\.verify_models": "needs CIFAR; tests/experiments/test_verify_models.py",
    r"tools\.bench": "takes minutes; tests/experiments/test_bench.py",
    r"jupyter lab": "starts a server; tests/figures/test_notebook.py executes the notebook",
}
#: What a reader would put in the place of words in capitals, or add to the bare name of a program.
PLACEHOLDERS = {
    "experiments.NAME": "experiments.replication",
    "aldsgd NAME --help": "aldsgd NAME",
    "aldsgd NAME": "aldsgd momentum --help",
    "--table NAME": "--table heterogeneous",
    "--only NAME": "--only theory_spectrum",
    "check FILE": "check results/reference/diloco.json",
    "run OPTIONS": "run",
    r"own_loop\.launch$": "own_loop.launch --help",
}
#: Substitutions that make a command take about a second. They apply in this order.
SMALLER = {
    r"--preset (mid|cpu)(.*) --data DIR( --download)?": r"--preset smoke\2",
    r"quickstart --preset cpu": "quickstart --preset smoke",
    r"(experiments\.\w+ --preset smoke.*)": r"\1 --seeds 0",
    r"--seeds 0 1 2": "--seeds 0 1",
    r"(experiments\.run --methods .*)": r"\1 --lr 0.1 0.4 --tuning-seeds 100 --seeds 0",
    r"(softmax:Softmax .*)": r"\1 --trials 2",
    r"(--lr 0\.05) 0\.1 (0\.2)": r"\1 \2",
    r"(--lambda-n \S+) 0\.1 0\.2 0\.4": r"\1 0.4",
    r"(--lambda-n 0 .*)": r"\1 --seeds 0 --epochs 1",
    r"((?:experiments\.run|aldsgd run|--dataset digits)(?!.*--epochs).*)": r"\1 --epochs 1",
    r"(sparsity --preset smoke --results) mine": r"\1 my_results",
    r"(experiments\.\w+) --show": r"\1 --preset paper --show",
    r"replication --preset paper": "replication",
    # tests/support/test_install.py draws all six experiments from the recorded runs.
    r"(figures\.all --page$|figures\.all --paper)": r"\1 --results my_results",
    r"--results results --add": "--results mine --add",  # as printed, it is meant to change the recorded runs
}


def reason_not_to_run(line):
    return next((reason for pattern, reason in NOT_RUN.items() if re.search(pattern, line)), None)


def filled_in(line):
    for placeholder, value in PLACEHOLDERS.items():
        line = re.sub(placeholder, value, line)
    return line


def recipe_of(line, folder=ROOT):
    """Return the commands that ``make`` would run once the environment is installed."""
    words = [*shlex.split(line), "--dry-run", "--assume-old=.venv/installed", "--no-print-directory"]
    done = subprocess.run(words, cwd=folder, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return [each.replace(".venv/bin/python", "python") for each in done.stdout.replace("\\\n", " ").splitlines()]


def table_rows(text):
    return [line for line in text.splitlines() if line.startswith("|")]


def recorded_rows(*names):
    return [row for name in names for row in table_rows(paper_tables.render(name, ROOT / "results"))]


def check_quickstart(line, output, clone):
    ending = output.partition("from our recorded runs")[2]
    assert re.search(r"AL-DSGD .* \+2\.17 ± 0\.96[ |]+\+5\.66 ± 1\.78", ending)
    assert re.search("Next: (.*)", ending)[1].strip() in commands_of(README)
    final = {label: run.network.iloc[-1] for label, _, run in load_experiment(clone / "my_results", "quickstart")}
    assert len(final) == 8 and final["all-reduce"]["consensus_distance"] == 0 < final["D-PSGD"]["consensus_distance"]


def check_recorded_table(line, output, clone):
    script, preset = re.search(r"experiments\.(\w+) --preset (\w+)", line).groups()
    table = study_named(script).output
    assert output.startswith(f"Preset {preset}: ") and table_rows(output) == recorded_rows(f"{table}.{preset}")
    assert (clone / f"my_figures/{table}.{preset}.pdf").is_file()


def check_smoke_run(line, output, clone):
    assert output.startswith("Preset smoke: MLP on digits") and table_rows(output) and "Not recorded" not in output


def check_sweep(line, output, clone):
    assert "MLP on digits" in output.splitlines()[0] and "Not recorded" not in output
    # A sweep of the learning rate trains only the given values, and these do not include the default.
    assert ("minus default" in output) == ("--lr" not in line) and table_rows(output)
    script = re.search(r"experiments\.(\w+)", line)[1]
    assert list((clone / "my_figures").glob(f"*{script}*_effect.pdf"))


def check_assumptions(line, output, clone):
    assert "paper:100:A" in output and "Bound:" in output


#: What the output of a command must show, beyond its exit code. The first pattern that matches decides.
CHECKS = {
    r"quickstart": check_quickstart,
    r"--preset \w+ --show": check_recorded_table,
    r"--lambda-n 0 |--validation": check_sweep,
    r"experiments\.(main_result|sparsity|convergence) --preset smoke": check_smoke_run,
    r"check_assumptions$": check_assumptions,
}


def check_output(line, output, clone):
    if checks := [check for pattern, check in CHECKS.items() if re.search(pattern, line)]:
        checks[0](line, output, clone)


def lines_to_run(printed):
    """Return what a printed command amounts to here: nothing, its smaller form, or that of the recipe of ``make``."""
    if reason_not_to_run(printed):
        return []
    lines = recipe_of(printed) if printed.startswith("make ") else [filled_in(printed)]
    for pattern, replacement in SMALLER.items():
        lines = [re.sub(pattern, replacement, line.strip()) for line in lines]
    return lines
