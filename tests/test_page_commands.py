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

from aldsgd.support.commands import find
from experiments.running.run_options import configuration, run_parser
from tests.helpers import warm
from tests.helpers.clone import ROOT, fresh_clone, git
from tests.helpers.page_commands import (
    GUIDE,
    NOT_RUN,
    README,
    check_output,
    filled_in,
    lines_to_run,
    recipe_of,
)
from tests.helpers.pages import EXAMPLES, GENERATED, PAGES, Listing, commands_of, snippets_of

WRITTEN = [page for page in PAGES if page not in GENERATED]

#: The files that the pages expect a reader to have.
READERS_FILES = {
    "my_table.csv": "rooms,area,price\n" + "".join(f"{i % 5},{30 + i},{1000.5 + 7 * i}\n" for i in range(100)),
    "ring.txt": "0 1\n1 2\n2 3\n3 0\n",
    "FILE": "<!-- table: paper_sparsity -->\n<!-- end -->\n",
    **{f"THEIR_FOLDER/dsgd-r{worker}-acc.log": "50\n60\n70\n75\n80\n" for worker in range(8)},
}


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
