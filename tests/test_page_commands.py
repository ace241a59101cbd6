"""Every command and listing on every page works as it is printed.

A reader follows each page from top to bottom in a fresh clone. Whatever a page gains is run too, unless ``NOT_RUN``
gives a reason. ``SMALLER`` shortens the training, so every command is also parsed as printed, by its real parser.
"""

import argparse
import io
import os
import pty
import re
import runpy
import shlex
import shutil
import subprocess
import sys
import termios
import warnings
from contextlib import redirect_stdout
from multiprocessing.connection import wait
from pathlib import Path
from unittest.mock import patch

import pytest

import paper_tables
from aldsgd.records.listings import load_experiment
from aldsgd.support.commands import find
from experiments.running.run_options import configuration, run_parser
from experiments.study.catalogue import load_study
from tests.helpers import warm
from tests.helpers.clone import ROOT, fresh_clone, git
from tests.helpers.pages import EXAMPLES, GENERATED, PAGES, Listing, commands_of, snippets_of

WRITTEN = [page for page in PAGES if page not in GENERATED]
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
#: The files that the pages expect a reader to have.
READERS_FILES = {
    "my_table.csv": "rooms,area,price\n" + "".join(f"{i % 5},{30 + i},{1000.5 + 7 * i}\n" for i in range(100)),
    "ring.txt": "0 1\n1 2\n2 3\n3 0\n",
    "FILE": "<!-- table: paper_sparsity -->\n<!-- end -->\n",
    **{f"THEIR_FOLDER/dsgd-r{worker}-acc.log": "50\n60\n70\n75\n80\n" for worker in range(8)},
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


class Parsed(BaseException):
    """Ends a script as soon as its options have been read."""


def parse(line):
    """Give the options of a command to the script that it starts, be it through a launcher."""
    if line.startswith("make "):
        return recipe_of(line)
    if line.startswith("torchrun "):
        from torch.distributed.run import get_args_parser

        get_args_parser().parse_args(shlex.split(line)[1:])
    line = re.sub(r"^(python -m )?aldsgd (\w+)", lambda found: f"-m {find(found[2]).module}", line)
    line = line.replace("tests.helpers.pretended_gpu ", "").removesuffix(")").removesuffix("'")
    found = re.search(r"(?:-m|\.sbatch|python) ((?:experiments|figures|aldsgd)\.[\w.]+|\w+(?=\.py))(?:\.py)?(.*)", line)
    if not found:
        return None
    module, options = found.groups()
    parse_args = argparse.ArgumentParser.parse_args

    def parse_and_stop(*arguments):
        parse_args(*arguments)
        raise Parsed

    with (
        patch.object(argparse.ArgumentParser, "parse_args", parse_and_stop),
        patch.object(sys, "argv", [module, *shlex.split(options)]),
        warnings.catch_warnings(action="ignore"),  # runpy warns if another test has imported the script
        redirect_stdout(io.StringIO()),
        pytest.raises((Parsed, SystemExit)) as ended,
    ):
        runpy.run_module(module, run_name="__main__")
    assert ended.type is Parsed or (ended.value.code == 0 and "--help" in options), line


@pytest.mark.parametrize("page", [*PAGES, *EXAMPLES], ids=str)
def test_the_real_parsers_accept_every_command(page, tmp_path, monkeypatch):
    listings = [each for each in snippets_of(page) if isinstance(each, Listing)] if page in PAGES else []
    for listing in listings:
        if listing.file:
            (tmp_path / Path(listing.file).name).write_text(listing.code, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    for line in dict.fromkeys(commands_of(page)):
        # The reader writes this script, so only the run below can parse its options.
        if "experiments.larger" not in line:
            parse(filled_in(line))
        for path in re.findall(r"\S+\.sbatch|docs/examples/\S+|\S+\.ipynb|requirements\.txt", line):
            assert (ROOT / path).is_file(), line


def test_every_exception_is_needed_and_names_a_test_that_exists():
    lines = [line for page in WRITTEN for line in commands_of(page)]
    for pattern, reason in NOT_RUN.items():
        assert any(re.search(pattern, line) for line in lines), pattern
        assert all((ROOT / path).is_file() for path in re.findall(r"tests/\S+\.py", reason)), reason


def test_every_named_listing_and_example_has_a_test_that_runs_it():
    """Those tests check its numbers, so the reader below runs only the listings that have no name."""
    tests = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "tests").rglob("test_*.py"))
    names = {each.name for page in WRITTEN for each in snippets_of(page) if isinstance(each, Listing) and each.name}
    for name in names | {path.stem for path in EXAMPLES}:
        framework = name.removeprefix("with_")
        is_framework = framework != name and f'"{framework}"' in tests and 'listing(f"with_{name}")' in tests
        assert is_framework or re.search(rf'(listing|run)\("{name}"\)|listing: {name} |"{name}\.py"', tests), name


def test_the_options_in_the_table_give_the_keys_of_the_recorded_runs():
    (line,) = [line for line in commands_of(GUIDE) if "OPTIONS" in line]
    rows = re.findall(r"\| `(--method .*)` \| ([\w-]+) \|", (ROOT / GUIDE).read_text(encoding="utf-8"))
    rules = (ROOT / "docs" / "preregistration.md").read_text(encoding="utf-8")
    rows = [(options, re.search(rf"(?m)^\| {run} \|.*`(\w{{12}})` \|$", rules)[1]) for options, run in rows]
    recorded = re.findall(r"-(\w{12})\.worker", " ".join(path.name for path in (ROOT / "results" / "models").iterdir()))
    assert rows and {key for _, key in rows} <= {*recorded}
    for options, key in rows:
        words = line.replace("OPTIONS", options).split()[3:]
        assert configuration(run_parser("", words).parse_args(words)).key == key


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
    table = load_study(script).output
    assert output.startswith(f"Preset {preset}: ") and table_rows(output) == recorded_rows(f"{table}.{preset}")
    assert (clone / f"my_figures/{table}_{preset}.pdf").is_file()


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


def on_terminal(arguments, clone):
    """Run Python on a terminal of 80 columns, which its output must fit."""
    reader, writer = pty.openpty()
    termios.tcsetwinsize(writer, (24, 80))
    streams, printed = [os.ttyname(writer)] * 2, b""
    variables = os.environ | {"COLUMNS": "80"}
    process = warm.CONTEXT.Process(target=warm.begin, args=(arguments, str(clone), variables, *streams))
    process.start()
    while reader in wait([reader, process.sentinel]):
        printed += os.read(reader, 65536)
    process.join()
    os.close(reader)
    os.close(writer)
    output = printed.decode().replace("\x1b[A", "")
    assert max(map(len, output.splitlines())) <= 80, output
    return subprocess.CompletedProcess(arguments, process.exitcode, output, output)


def execute(line, clone):
    """Run a command in the clone. Python starts with the libraries loaded, and anything else in a shell."""
    if "/RUN/" in line:
        line = line.replace("RUN", next((clone / "my_models").iterdir()).name)
    program, *arguments = shlex.split(line)
    if program not in ("python", "aldsgd"):
        return subprocess.run(line, shell=True, cwd=clone, capture_output=True, text=True)
    if "experiments.quickstart" in arguments:
        return on_terminal(arguments, clone)
    return warm.run(arguments if program == "python" else ["-m", program, *arguments], clone, COLUMNS="120")


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    """A fresh clone, and beside it a ``my_results`` for the pages whose reader has trained something."""
    folder = fresh_clone(tmp_path_factory.mktemp("pages") / "clone")
    with pytest.MonkeyPatch.context() as monkeypatch:
        for name in ("ALDSGD_DATA", "ALDSGD_CACHE", "PYTHONPATH"):
            monkeypatch.delenv(name, raising=False)
        done = execute("python -m experiments.main_result --preset smoke --seeds 0 --results ../my_results", folder)
        assert done.returncode == 0, done.stderr
        yield folder


@pytest.fixture(scope="module")
def already_run():
    """The commands that several pages print are run once, unless a later command needs their runs."""
    return set()


@pytest.mark.long
@pytest.mark.parametrize("page", sorted(WRITTEN, key=lambda page: page != README), ids=str)
def test_a_reader_can_follow_the_page(page, clone, already_run):
    git(clone, "clean", "-dfx", "--exclude=__pycache__", "--exclude=.cache")
    snippets = snippets_of(page)
    text = (ROOT / page).read_text(encoding="utf-8")
    files = {name: content for name, content in READERS_FILES.items() if Path(name).parts[0] in text}
    files |= {each.file: each.code for each in snippets if isinstance(each, Listing) and each.file}
    for name, content in files.items():
        (clone / name).parent.mkdir(exist_ok=True)
        (clone / name).write_text(content, encoding="utf-8")
    if page.parts[0] == "results" or page.name == "upgrading.md":
        shutil.copytree(clone.parent / "my_results", clone / "my_results")

    for snippet in snippets:
        if isinstance(snippet, Listing):
            if not snippet.name and not snippet.file:
                (clone.parent / "listing.py").write_text(snippet.code, encoding="utf-8")
                done = warm.run([clone.parent / "listing.py"], clone, PYTHONPATH=str(clone))
                assert done.returncode == 0, snippet.code + done.stderr
            continue
        for line in lines_to_run(snippet.line):
            if line in already_run and "experiments.run " not in line:
                continue
            already_run.add(line)
            done = execute(line, clone)
            # The checker exits with 1 for the faulty schedules that its page uses as examples.
            assert done.returncode == (" NO, " in snippet.shown), f"{line}\n{done.stderr}"
            assert all(row in done.stdout.splitlines() for row in snippet.shown.splitlines()), line + done.stdout
            check_output(line, done.stdout, clone)

    # Git may report only new files that the page itself names, and none after the README.
    for change in git(clone, "status", "--porcelain").splitlines():
        assert page != README and change.startswith("?? ") and change[3:].rstrip("/") in text, change
