"""The lists in pyproject.toml cover every package and data file, and the constraints are those of recorded runs."""

import json
import tomllib
from pathlib import Path

from tests.helpers.packaging import ROOT, source_files

SETUPTOOLS = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["setuptools"]


def folder_of(package: str) -> Path:
    """Return the folder from which setuptools takes a package."""
    mapping = SETUPTOOLS["package-dir"]
    parent = max((name for name in mapping if f"{package}.".startswith(f"{name}.")), key=len, default="")
    return ROOT.joinpath(mapping.get(parent, ""), *package.removeprefix(parent).split("."))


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
