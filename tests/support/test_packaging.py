"""The lists in pyproject.toml cover every package and data file, and the constraints are those of recorded runs."""

import json
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SETUPTOOLS = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["setuptools"]
SOURCE_FOLDERS = ("aldsgd", "baselines", "experiments", "figures")
#: In a checkout this folder points to ``baselines``, which an installation puts in its place.
CHECKOUT_ONLY = ROOT / "aldsgd" / "baselines"
#: Generated figures, the notebook and compiler output are not installed.
NOT_INSTALLED = (".png", ".pdf", ".svg", ".tex", ".ipynb", ".pyc", ".so", ".o")


def folder_of(package: str) -> Path:
    """Return the folder from which setuptools takes a package."""
    mapping = SETUPTOOLS["package-dir"]
    parent = max((name for name in mapping if f"{package}.".startswith(f"{name}.")), key=len, default="")
    return ROOT.joinpath(mapping.get(parent, ""), *package.removeprefix(parent).split("."))


def source_files() -> set[Path]:
    """Return the files that an installation needs."""
    return {
        path
        for folder in SOURCE_FOLDERS
        for path in (ROOT / folder).rglob("*")
        if path.is_file()
        and not path.is_relative_to(CHECKOUT_ONLY)
        and not any(part.startswith((".", "__pycache__")) for part in path.relative_to(ROOT).parts)
        and path.suffix not in NOT_INSTALLED
        and path.name != "README.md"
        and (folder != "figures" or path.suffix not in (".md", ".csv", ".txt"))  # generated tables and captions
    }


def test_every_package_is_listed():
    listed = {folder_of(package) for package in SETUPTOOLS["packages"]} - {ROOT}
    assert listed == {path.parent for path in source_files() if path.suffix == ".py"}


def test_every_data_file_is_listed():
    listed = {
        path
        for package, patterns in SETUPTOOLS["package-data"].items()
        for pattern in patterns
        for path in folder_of(package).glob(pattern)
    }
    needed = {path for path in source_files() if path.suffix != ".py"}
    assert ROOT / "aldsgd" / "py.typed" in needed
    assert needed - listed == set()


def test_the_constraints_are_the_versions_of_recorded_runs():
    lines = (ROOT / "constraints.txt").read_text(encoding="utf-8").splitlines()
    pinned = dict(line.split("==") for line in lines if line and not line.startswith("#"))
    records = (json.loads(path.read_text(encoding="utf-8")) for path in (ROOT / "results" / "runs").glob("*.json"))
    environments = [record["environment"]["versions"] for record in records]
    assert pinned in [
        {name: version for name, version in versions.items() if name not in ("python", "aldsgd")}
        for versions in environments
    ]
