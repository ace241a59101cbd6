"""A table's name leads to its module alone, and tables that are made side by side equal those made in turn."""

import json
import pickle
import subprocess
import sys
from pathlib import Path
from pkgutil import resolve_name

import pytest

import paper_tables
from aldsgd.tables.layouts import to_csv, to_markdown
from paper_tables import TABLES, table

ROOT = Path(__file__).resolve().parents[2]


def run_python(code):
    return subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("name", TABLES)
def test_every_listed_table_has_its_function(name):
    assert callable(resolve_name(f"experiments.{TABLES[name]}"))


def test_a_table_can_be_sent_to_another_process():
    made = table("momentum", ROOT / "results")
    received = pickle.loads(pickle.dumps(made))
    assert (to_markdown(received), to_csv(received)) == (to_markdown(made), to_csv(made))


@pytest.mark.long
def test_one_table_imports_neither_torch_nor_other_tables():
    code = (
        "import json, sys, paper_tables\n"
        "for name in ('leaders', 'stragglers'): paper_tables.render(name)\n"
        "print(json.dumps([*sys.modules]))"
    )
    modules = json.loads(run_python(code))
    unwanted = (
        "torch",
        "matplotlib",
        "experiments.report.paper.summary",
        "experiments.report.claim",
    )
    assert [module for module in modules if module.startswith(unwanted)] == []


@pytest.mark.long
def test_forked_processes_make_the_same_tables(capsys):
    code = (
        "import os, paper_tables, aldsgd.support.machine as machine\n"
        "machine.available_cores = lambda: 2\n"
        "os.register_at_fork(after_in_parent=lambda: print('forked', flush=True))\n"
        "paper_tables.main(['--paper'])"
    )
    assert paper_tables.main(["--paper"]) == 0
    assert run_python(code) == "forked\n" * 2 * (sys.platform == "linux") + capsys.readouterr().out
