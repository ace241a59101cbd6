"""What an installation brings: one top-level name, the console command, and a cache folder of the user's."""

import ast
import os
import re
import shutil
import signal
import subprocess
import sys
import tomllib
import zipfile
from importlib import import_module
from pathlib import Path

import pytest

import aldsgd
import paper_tables
from aldsgd.support.commands import registry
from aldsgd.support.console import listed as shown
from tests.helpers.studies import PAPER_OUTPUTS
from tests.helpers.user_project import CHECK_MOVED, CHECK_OURS, CHECK_USERS, write_project
from tests.support.test_packaging import source_files

pytestmark = pytest.mark.long

ROOT = Path(__file__).resolve().parents[2]


def linked_source(source: Path) -> Path:
    """Make a folder with links to what a build reads, so that the build leaves nothing in the checkout."""
    pytest.importorskip("setuptools")
    source.mkdir()
    folders = ("aldsgd", "baselines", "experiments", "figures", "results")
    for name in (
        *folders,
        "pyproject.toml",
        "README.md",
        "LICENSE",
        "paper_tables.py",
        "theory_report.py",
        "THEORY.md",
        "docs",
    ):
        (source / name).symlink_to(ROOT / name)
    return source


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    """A folder with what ``pip install .`` puts into site-packages, of this package alone."""
    root = tmp_path_factory.mktemp("install")
    source = linked_source(root / "source")
    (source / "build/lib/aldsgd").mkdir(parents=True)
    (source / "build/lib/aldsgd/of_an_earlier_version.py").touch()
    command = [sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "--no-build-isolation", "--no-index",
               "-w", str(root), str(source)]  # fmt: skip
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    (wheel,) = root.glob("*.whl")
    assert f"-{aldsgd.__version__}-" in wheel.name
    with zipfile.ZipFile(wheel) as packed:
        packed.extractall(root / "site")
    return root / "site"


def called(site: Path | str, folder: Path, *words: str) -> subprocess.CompletedProcess:
    environment = {
        **os.environ,
        "PYTHONPATH": str(site),
        "OMP_NUM_THREADS": "1",
        "XDG_CACHE_HOME": str(folder / "cache"),
    }
    environment.pop("ALDSGD_CACHE", None)
    command = [sys.executable, "-P", *words]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=600)


def test_only_one_name_is_taken(site):
    assert sorted(path.name for path in site.iterdir() if not path.name.endswith(".dist-info")) == ["aldsgd"]
    (points,) = site.glob("*.dist-info/entry_points.txt")
    assert "aldsgd = aldsgd.support.console:main" in points.read_text()
    assert not list(site.rglob("test*.py"))


def test_the_source_package_gives_the_same_wheel_and_no_build_warns(site, tmp_path):
    def build(kind: str, source: Path) -> Path:
        code = f"from setuptools import build_meta; build_meta.build_{kind}('dist')"
        done = subprocess.run([sys.executable, "-c", code], cwd=source, capture_output=True, text=True)
        assert done.returncode == 0 and not re.search("Warning|WARNING", done.stderr), done.stderr[-2000:]
        (built,) = (source / "dist").iterdir()
        return built

    shutil.unpack_archive(build("sdist", linked_source(tmp_path / "source")), tmp_path / "unpacked")
    (unpacked,) = (tmp_path / "unpacked").iterdir()
    with zipfile.ZipFile(build("wheel", unpacked)) as rebuilt, zipfile.ZipFile(*site.parent.glob("*.whl")) as direct:
        assert sorted(rebuilt.namelist()) == sorted(direct.namelist())


def test_the_papers_results_are_shown_in_any_folder(site, tmp_path):
    (wheel,) = site.parent.glob("*.whl")
    assert wheel.stat().st_size < 10_000_000
    (tmp_path / "results").mkdir()  # another project's
    done = called(site, tmp_path, "-m", "aldsgd", "main_result")
    assert "Does the result reproduce? Yes." in done.stdout and "warning" not in done.stderr, done.stderr
    tables = paper_tables.render_tables(PAPER_OUTPUTS, ROOT / "results", "markdown", 6.5)
    done = called(site, tmp_path, "-m", "aldsgd", "tables")
    assert done.stdout.startswith(tables) and not done.stderr, done.stderr
    done = called(site, tmp_path, "-m", "aldsgd", "figures", "--page")
    assert done.returncode == 0 and not done.stderr, done.stderr
    page = (tmp_path / "my_figures/paper/index.html").read_text(encoding="utf-8")
    assert page.count('class="answer"') == 6 and "<code>aldsgd main_result --preset paper --show</code>" in page
    assert {path.stem for path in tmp_path.glob("my_figures/paper/*.pdf")} == set(PAPER_OUTPUTS)


def test_the_grid_counts_the_installed_runs_and_says_where_the_models_are(site, tmp_path):
    installed, checkout = (
        called(place, folder, "-m", "aldsgd", "paper_grid", "--list").stdout.splitlines()[-1]
        for place, folder in ((site, tmp_path), (ROOT, ROOT))
    )
    assert installed == checkout and ": 0 recorded" not in installed
    done = called(site, tmp_path, "-m", "aldsgd", "verify_models")
    assert done.returncode == 2 and "clone" in done.stderr


@pytest.mark.parametrize("name", ["main_result", "sparsity"])
def test_every_way_to_train_and_to_report_gives_the_same_table_and_figure(name, site, tmp_path):
    # What differs between a checkout and an installation is the same for all studies, so one compares the two.
    outputs, places = [], (ROOT, site) if name == "main_result" else (site,)
    for place in places:
        (folder := tmp_path / str(len(outputs))).mkdir()
        done = called(place, folder, str(ROOT / "tests" / "helpers" / "every_way.py"), name)
        assert done.returncode == 0, done.stderr
        outputs += sorted(folder.glob("reports/*/*"))
    tables = [path.read_text(encoding="utf-8") for folder in outputs for path in folder.glob("*.tex")]
    figures = [path.read_bytes() for folder in outputs for path in folder.glob(f"*{name}*.png")]
    assert len(tables) == len(figures) == len(places) * 3 * 2  # ways to train, ways to make each
    assert len(set(tables)) == len(set(figures)) == 1
    assert "Means over 2 seeds" in tables[0] and "not recorded" not in tables[0]


def test_the_command_trains_and_compares(site, tmp_path):
    short = ("--train-images", "64", "--test-images", "20", "--epochs", "1", "--batch", "4", "--quiet")
    for method in ("dpsgd", "aldsgd"):
        done = called(site, tmp_path, "-m", "aldsgd.support.console", "run", "--method", method, *short)
        assert done.returncode == 0 and "worst_accuracy" in done.stdout, done.stderr
    assert len(list((tmp_path / "my_results" / "runs").glob("*.csv"))) == 2
    both = ("my_results:method=dpsgd", "my_results:method=aldsgd")
    done = called(site, tmp_path, "-m", "aldsgd.support.console", "compare", *both, "--out", "drawn")
    assert done.returncode == 0 and "minus D-PSGD" in done.stdout, done.stderr
    assert (tmp_path / "drawn" / "compare.png").is_file()


def test_a_trajectory_is_compared_with_the_reference_that_is_installed(site, tmp_path):
    [path] = site.rglob("reference/diloco.json")
    done = called(site, tmp_path, "-m", "aldsgd.support.console", "check", str(path))
    assert done.returncode == 0 and "as diloco in 20 steps, to 0" in done.stdout, done.stderr


def test_pools_and_caches_work_where_it_is_installed(site, tmp_path):
    words = ("matcha_run", "--preset")
    done = called(site, tmp_path, "-m", "aldsgd.support.console", *words)
    assert done.returncode == 2 and "there is no command 'matcha_run'; aldsgd --help lists them" in done.stderr
    done = called(
        site, tmp_path, "-m", "aldsgd.support.console", "momentum", "--preset", "smoke", "--seeds", "0", "--jobs", "2"
    )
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
    example = re.search(r"```python\n(.*?)```", (ROOT / "README.md").read_text(encoding="utf-8"), re.DOTALL)[1]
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
from figures.style import Look
assert DPSGD is aldsgd.DPSGD is pickle.loads(b"cbaselines.dpsgd\\nDPSGD\\n.")
assert DPSGD is type(RunConfig(method="dpsgd").algorithm(1))
assert sys.path == before
"""
    done = called(f"{site}{os.pathsep}{tmp_path}", tmp_path, "-c", program)
    assert done.returncode == 0, done.stderr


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
    short = ("--train-images", "64", "--test-images", "20", "--epochs", "1", "--batch", "4", "--quiet")
    words = ("run", "--method", "baselines.fedavg:FedAvg", "--seeds", "0", "1", "--jobs", "2", *short)
    done = called(site, write_project(tmp_path), "-m", "aldsgd", *words)
    assert done.returncode == 0 and len(list((tmp_path / "my_results" / "runs").glob("*.csv"))) == 2, done.stderr


def test_an_installation_brings_what_its_modules_import():
    """And one of requirements.txt all of that, as new."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    asked = (ROOT / "requirements.txt").read_text().splitlines()
    extras = [needed for more in project["optional-dependencies"].values() for needed in more]
    assert {*project["dependencies"], *project["optional-dependencies"]["files"]} <= {*asked}
    named = {re.match(r"[\w-]+", needed)[0] for needed in [*project["dependencies"], *extras]}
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
    assert all(len(line) <= 100 for line in shown().splitlines())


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
    done = called(f"{tmp_path / 'lib'}{os.pathsep}{ROOT}", tmp_path, "-c", code)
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
