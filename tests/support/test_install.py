"""An installation, from a wheel or from a git URL, runs the README's commands outside the checkout.

It brings one top-level name, the console command, and a cache folder of the user's. The environments take the
libraries from the running Python, so pip installs only this project.
"""

import ast
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import tomllib
import venv
from importlib import import_module
from pathlib import Path
from site import getsitepackages

import pytest

import aldsgd
from aldsgd.support.commands import registry
from aldsgd.support.console import listed as shown
from tests.helpers import warm
from tests.helpers.clone import ROOT, fresh_clone
from tests.helpers.listings import listing
from tests.helpers.packaging import source_files
from tests.helpers.page_commands import README, check_output, lines_to_run, recorded_rows, table_rows
from tests.helpers.pages import commands_of
from tests.helpers.studies import PAGE_FIGURES, PAGE_TABLES
from tests.helpers.user_project import CHECK_MOVED, CHECK_OURS, CHECK_USERS, write_project

pytestmark = pytest.mark.long

SHORT = ("--train-images", "64", "--test-images", "20", "--epochs", "1", "--batch", "4", "--quiet")


def install(source: Path | str, environment: Path, *options: str) -> Path:
    """Install the project into a new environment, and return its site-packages."""
    venv.create(environment, symlinks=True)
    site = Path(sysconfig.get_path("purelib", "venv", {"base": environment}))
    (site / "libraries.pth").write_text("\n".join(getsitepackages()))
    pip = [environment / "bin" / "python", "-m", "pip", "install", "--no-deps", "--no-build-isolation", "--no-index"]
    done = subprocess.run([*pip, "--no-cache-dir", *options, source], cwd=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return site


def build(kind: str, source: Path, folder: Path) -> Path:
    """Build an "sdist" or a "wheel" into a new folder, without any warning."""
    code = f"from setuptools import build_meta; build_meta.build_{kind}({str(folder)!r})"
    done = subprocess.run([sys.executable, "-c", code], cwd=source, capture_output=True, text=True)
    assert done.returncode == 0 and not re.search("Warning|WARNING", done.stderr), done.stderr[-2000:]
    (built,) = folder.iterdir()
    return built


@pytest.fixture(scope="module")
def clone(tmp_path_factory) -> Path:
    return fresh_clone(tmp_path_factory.mktemp("install") / "clone")


@pytest.fixture(scope="module")
def wheel(clone) -> Path:
    """A wheel that is built from the source package, in a folder where an earlier build has left a file."""
    shutil.unpack_archive(build("sdist", clone, clone.parent / "sdist"), clone.parent / "unpacked")
    (source,) = (clone.parent / "unpacked").iterdir()
    (source / "build/lib/aldsgd").mkdir(parents=True)
    (source / "build/lib/aldsgd/of_an_earlier_version.py").touch()
    return build("wheel", source, clone.parent / "wheel")


@pytest.fixture(scope="module")
def site(wheel, tmp_path_factory) -> Path:
    return install(wheel, tmp_path_factory.mktemp("environment"), "--no-compile")


@pytest.fixture(autouse=True)
def without_our_variables(monkeypatch):
    for name in ("ALDSGD_CACHE", "ALDSGD_DATA", "PYTHONPATH"):
        monkeypatch.delenv(name, raising=False)


def console_of(site: Path) -> Path:
    return site.parents[2] / "bin" / "aldsgd"


def called(site: Path | str, folder: Path, *words: object) -> subprocess.CompletedProcess:
    """Run Python with the libraries loaded, and with ``site`` on its path instead of the checkout."""
    if words[0] == "-c":
        (folder / "program.py").write_text(str(words[1]), encoding="utf-8")
        words = ("program.py", *words[2:])
    return warm.run(words, folder, PYTHONSAFEPATH="1", PYTHONPATH=str(site), XDG_CACHE_HOME=str(folder / "cache"))


def test_a_git_url_installs_the_same_files_as_a_wheel(clone, wheel, site, tmp_path):
    def contents(folder: Path) -> dict[Path, bytes]:
        files = (path for path in (folder / "aldsgd").rglob("*") if path.is_file() and path.suffix != ".pyc")
        return {path.relative_to(folder): path.read_bytes() for path in files}

    assert f"-{aldsgd.__version__}-" in wheel.name and wheel.stat().st_size < 10_000_000
    from_git = install(f"git+{clone.as_uri()}", tmp_path / "environment", "--no-compile")
    expected, found = contents(site), contents(from_git)
    assert found.keys() == expected.keys() and [path for path in found if found[path] != expected[path]] == []
    done = subprocess.run([console_of(from_git), "--version"], cwd=tmp_path, capture_output=True, text=True)
    assert done.stdout == f"aldsgd {aldsgd.__version__}\n"


def test_the_commands_of_the_readme_work_in_any_folder(site, tmp_path):
    (tmp_path / "results").mkdir()  # another project's
    names = {script.module: name for name, script in registry().items()}
    lines = [line for printed in commands_of(README) for line in lines_to_run(printed) if line.startswith("python -m")]
    assert len(lines) >= 6
    for line in lines:
        if "--page" in line:
            continue  # the next test runs it at full size
        if "figures.paper." in line:
            continue  # it names a log of the checkout
        module, *options = shlex.split(line)[2:]
        done = called(site, tmp_path, console_of(site), names[module], *options)
        assert done.returncode == 0, f"{line}\n{done.stderr}"
        assert "--show" not in options or "warning" not in done.stderr, done.stderr
        check_output(line, done.stdout.replace("Next: aldsgd ", "Next: python -m experiments."), tmp_path)


def test_the_page_of_the_paper_has_the_tables_of_a_checkout(site, tmp_path):
    done = called(site, tmp_path, console_of(site), "figures", "--page")
    assert done.returncode == 0 and not done.stderr, done.stderr
    assert "my_figures/paper/index.html" in done.stdout.splitlines()[-1]
    folder = tmp_path / "my_figures" / "paper"
    page, markdown, latex = ((folder / name).read_text("utf-8") for name in ("index.html", "tables.md", "tables.tex"))
    assert page.count('class="answer"') == 6
    assert "<code>aldsgd main_result --preset paper --show</code>" in re.sub("</?span>", "", page)
    assert {path.stem for path in folder.glob("*.pdf")} == set(PAGE_FIGURES)
    tables = dict(zip(PAGE_TABLES, markdown.split("**Table ")[1:], strict=True))
    expected = recorded_rows(*PAGE_FIGURES)
    assert [row for name in PAGE_FIGURES for row in table_rows(tables[name])] == expected
    assert re.findall(r"label{tab:([\w.]+)}", latex) == PAGE_TABLES
    done = called(site, tmp_path, console_of(site), "tables")
    assert table_rows(done.stdout)[: len(expected)] == expected and not done.stderr


def test_only_one_name_is_taken(site):
    assert sorted(path.name for path in site.iterdir() if path.suffix not in (".dist-info", ".pth")) == ["aldsgd"]
    (points,) = site.glob("*.dist-info/entry_points.txt")
    assert "aldsgd = aldsgd.support.console:main" in points.read_text()
    assert not list(site.rglob("test*.py"))


def test_the_grid_counts_the_installed_runs_and_says_where_the_models_are(site, tmp_path):
    installed, checkout = (
        called(place, folder, "-m", "aldsgd", "paper_grid", "--list").stdout.splitlines()[-1]
        for place, folder in ((site, tmp_path), (ROOT, ROOT))
    )
    assert installed == checkout and ": 0 recorded" not in installed
    done = called(site, tmp_path, "-m", "aldsgd", "verify_models")
    assert done.returncode == 2 and "clone" in done.stderr


def test_every_way_to_train_and_to_report_gives_the_table_and_figure_of_a_checkout(site, tmp_path):
    done = called(site, tmp_path, ROOT / "tests" / "helpers" / "every_way.py", "main_result")
    assert done.returncode == 0, done.stderr
    options = ("--preset", "smoke", "--results", "checkout", "--out", "reports/checkout/script")
    done = called(ROOT, tmp_path, "-m", "experiments.main_result", *options)
    assert done.returncode == 0, done.stderr
    paths = [path for path in tmp_path.glob("reports/*/*/*.tex") if ".caption" not in path.suffixes]
    tables = [path.read_text(encoding="utf-8") for path in paths]
    figures = [path.read_bytes() for path in tmp_path.glob("reports/*/*/*main_result*.png")]
    assert len(tables) == len(figures) == 3 + 1  # the ways to train, and the checkout
    assert len(set(tables)) == len(set(figures)) == 1
    assert "Means over 2 seeds" in tables[0] and "not recorded" not in tables[0]


def test_the_command_trains_and_compares(site, tmp_path):
    for method in ("dpsgd", "aldsgd"):
        done = called(site, tmp_path, console_of(site), "run", "--method", method, *SHORT)
        assert done.returncode == 0 and "worst_accuracy" in done.stdout, done.stderr
    assert len(list((tmp_path / "my_results" / "runs").glob("*.csv"))) == 2
    both = ("my_results:method=dpsgd", "my_results:method=aldsgd")
    done = called(site, tmp_path, console_of(site), "compare", *both, "--out", "drawn")
    assert done.returncode == 0 and "minus D-PSGD" in done.stdout, done.stderr
    assert (tmp_path / "drawn" / "compare.png").is_file()


def test_a_trajectory_is_compared_with_the_reference_that_is_installed(site, tmp_path):
    [path] = site.rglob("reference/diloco.json")
    done = called(site, tmp_path, console_of(site), "check", str(path))
    assert done.returncode == 0 and "as diloco in 20 steps, to 0" in done.stdout, done.stderr


def test_an_unknown_command_is_rejected(site, tmp_path):
    done = called(site, tmp_path, console_of(site), "matcha_run", "--preset")
    assert done.returncode == 2 and "there is no command 'matcha_run'; aldsgd --help lists them" in done.stderr


def test_smoke_runs_go_to_the_users_cache(site, tmp_path):
    done = called(site, tmp_path, console_of(site), "momentum", "--preset", "smoke", "--seeds", "0")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "cache" / "aldsgd" / "smoke" / "experiments" / "momentum.json").is_file()


def test_the_library_is_all_there(site, tmp_path):
    code = (
        "import aldsgd, sys; from aldsgd import ALDSGD, DPSGD, MATCHA, Topology, load, train\n"
        "assert aldsgd.__file__.startswith(sys.argv[1]), aldsgd.__file__\n"
        "print(ALDSGD(DPSGD(Topology.from_edges(3, [(0, 1), (1, 2)]))).n, aldsgd.__version__)"
    )
    done = called(site, tmp_path, "-c", code, str(site))
    assert done.returncode == 0 and done.stdout.split() == ["3", aldsgd.__version__], done.stderr
    done = called(site, tmp_path, "-m", "aldsgd", "--version")
    assert done.stdout == f"aldsgd {aldsgd.__version__}\n"


def test_the_wheel_has_every_source_and_data_file(site):
    def installed(path: Path) -> Path:
        relative = path.relative_to(ROOT)
        return site / {"aldsgd": "", "baselines": "aldsgd"}.get(relative.parts[0], "aldsgd/_parts") / relative

    missing = [path for path in source_files() if not installed(path).is_file()]
    assert missing == []
    assert (site / "aldsgd/baselines/__init__.py").read_bytes() == (ROOT / "baselines/__init__.py").read_bytes()


@pytest.mark.parametrize("with_init", [True, False])
def test_the_readme_example_runs_in_a_project_with_packages_named_like_ours(with_init, site, tmp_path):
    project = write_project(tmp_path / "project", with_init)
    example = listing("first")
    program = example + CHECK_OURS + CHECK_USERS if with_init else CHECK_USERS + CHECK_OURS + example
    done = called(f"{site}{os.pathsep}{project}", project, "-c", program)
    assert done.returncode == 0 and "worst" in done.stdout, done.stderr


def test_the_top_level_names_work_where_their_names_are_free(site, tmp_path):
    (tmp_path / "figures").mkdir()
    (tmp_path / "figures" / "plot.png").touch()
    program = """
import importlib.util, pickle, sys
before = list(sys.path)
import aldsgd
assert importlib.util.find_spec("tables") is None
from baselines.dpsgd import DPSGD
from experiments.running.configuration import RunConfig
from figures.common import figure
assert DPSGD is aldsgd.DPSGD is pickle.loads(b"cbaselines.dpsgd\\nDPSGD\\n.")
assert DPSGD is type(RunConfig(method="dpsgd").algorithm(1))
assert sys.path == before
"""
    done = called(f"{site}{os.pathsep}{tmp_path}", tmp_path, "-c", program)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("is_installed", [False, True])
def test_a_comparison_writes_its_table_and_figure_beside_the_users_packages(is_installed, site, tmp_path):
    program = """
from aldsgd import compare, graphs, load

data, seeds = load("digits").subset(80, 20), dict(tuning_seeds=[7], seeds=[0])
comparison = compare(["dpsgd", "aldsgd"], "logistic", data, graph=graphs.ring(3), epochs=1, lr=[0.1, 0.2], **seeds)
comparison.save("mine")
"""
    project = write_project(tmp_path)
    path = f"{project}{os.pathsep}{site if is_installed else ROOT}"
    done = called(path, project, "-c", f"{program}\n{CHECK_USERS}\nprint(comparison)")
    assert done.returncode == 0 and "| AL-DSGD" in done.stdout and (project / "mine.pdf").exists(), done.stderr


def test_the_main_experiment_trains_and_draws_beside_the_users_packages(site, tmp_path):
    project, options = write_project(tmp_path), ("--preset", "smoke", "--results", "mine")
    done = called(f"{site}{os.pathsep}{project}", project, console_of(site), "main_result", *options)
    assert done.returncode == 0 and "AL-DSGD" in done.stdout, done.stderr
    assert (project / "mine" / "main_result.smoke.pdf").is_file()


@pytest.mark.parametrize("beside_users_packages", [False, True])
def test_pickles_and_checkpoints_from_before_the_move_open(beside_users_packages, site, tmp_path):
    project = write_project(tmp_path) if beside_users_packages else tmp_path
    shutil.copytree(ROOT / "tests" / "released" / "fb9e31a8", project, dirs_exist_ok=True)
    program = f"""{CHECK_MOVED}
import gzip, own_code
for pickled, _ in pickle.load(gzip.open("methods.pickle.gz")).values():
    assert type(pickle.loads(pickled)).__module__.startswith("aldsgd.")
trainer = own_code.trainer()
trainer.run(checkpoints="own_code/checkpoints")
assert trainer.begun == 3
"""
    done = called(f"{site}{os.pathsep}{project}", project, "-c", program)
    assert done.returncode == 0, done.stderr


def test_worker_processes_of_a_command_find_our_packages_and_the_users_method(site, tmp_path):
    """This starts the console command as a shell does, in the Python of its own environment."""
    words = ("run", "--method", "baselines.fedavg:FedAvg", "--seeds", "0", "1", "--jobs", "2", *SHORT)
    variables = os.environ | {"XDG_CACHE_HOME": str(tmp_path / "cache")}
    project = write_project(tmp_path)
    done = subprocess.run([console_of(site), *words], cwd=project, env=variables, capture_output=True, text=True)
    assert done.returncode == 0 and len(list((tmp_path / "my_results" / "runs").glob("*.csv"))) == 2, done.stderr


def test_an_installation_brings_what_its_modules_import():
    """And one of requirements.txt all of that, as new."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    asked = (ROOT / "requirements.txt").read_text().splitlines()
    extras = [needed for more in project["optional-dependencies"].values() for needed in more]
    assert {*project["dependencies"], *project["optional-dependencies"]["files"]} <= {*asked}
    named = {re.match(r"[\w-]+", needed)[0] for needed in [*project["dependencies"], *extras]}
    named.add("triton")  # torch's builds for GPUs bring it, and only the engine for GPUs imports it
    known = {"scikit-learn": "sklearn", "pillow": "PIL", "beautifulsoup4": "bs4", "markdown-it-py": "markdown_it"}
    rooms = {"aldsgd", "baselines", "experiments", "figures", "paper_tables", "theory_report"}
    for room in rooms:
        for path in [*(ROOT / room).rglob("*.py"), *ROOT.glob(f"{room}.py")]:
            if path.name == "clean_build.py":  # runs only in the build environment, which has setuptools
                continue
            top = [node for node in ast.parse(path.read_text()).body if isinstance(node, ast.Import | ast.ImportFrom)]
            for node in (node for node in top if not getattr(node, "level", 0)):
                names = [node.module] if isinstance(node, ast.ImportFrom) else [alias.name for alias in node.names]
                found = {name.partition(".")[0] for name in names} - rooms - sys.stdlib_module_names
                assert found <= {known.get(name, name.replace("-", "_")) for name in named}, (path, found)


def test_every_command_is_listed():
    assert all(name in shown() for name in registry())
    assert all(len(line) <= 100 for line in shown().splitlines()) and len(shown().splitlines()) <= 70


def test_libraries_may_lie_in_any_folder(tmp_path):
    """As by ``pip install --target``, or in an editable checkout: none is taken for the user's own code."""
    (tmp_path / "lib").mkdir()
    for name in ("torch", "sklearn"):
        (tmp_path / "lib" / name).symlink_to(Path(import_module(name).__file__).parent)
    code = (
        "import torch; from aldsgd import DPSGD, load, train; from aldsgd.graphs import ring\n"
        "train(DPSGD(ring(4)), 'logistic', load('digits').subset(64, 20), epochs=1, batch=4)\n"
        "print(torch.__file__)"
    )
    variables = os.environ | {"PYTHONPATH": f"{tmp_path / 'lib'}{os.pathsep}{ROOT}"}
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert done.returncode == 0 and done.stdout.startswith(str(tmp_path / "lib")), done.stderr


@pytest.mark.parametrize(
    "words, loaded",
    [
        (("-m", "experiments.run"), "numpy"),
        (("-m", "experiments.run"), "aldsgd.support.shared_names"),
        (("-m", "aldsgd", "run"), "numpy"),
        (("theory_report.py",), "numpy"),
        (("-m", "aldsgd.own_loop.launch"), "numpy.linalg"),  # whose first import is of torch
    ],
    ids=str,
)
def test_ctrl_c_while_modules_load_is_one_line(words, loaded):
    with subprocess.Popen(
        [sys.executable, "-X", "importtime", *words, "--help"], cwd=ROOT, text=True, stderr=subprocess.PIPE,
        stdout=subprocess.DEVNULL, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
    ) as process:  # fmt: skip
        next(line for line in process.stderr if loaded in line)
        process.send_signal(signal.SIGINT)
        said = [line for line in process.stderr if not line.startswith("import time:")]
    assert (process.returncode, said) == (130, ["stopped\n"])


def test_an_earlier_build_leaves_nothing_in_the_package(site):
    assert (site / "aldsgd/al_dsgd.py").exists() and not (site / "aldsgd/of_an_earlier_version.py").exists()
