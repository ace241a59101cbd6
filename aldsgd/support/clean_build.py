"""The build step that pyproject.toml names. Only setuptools imports this module."""

import shutil
from pathlib import Path

from setuptools.command.build_py import build_py


class CleanBuild(build_py):
    """Empty build/lib first, because a wheel takes all that is there, including the files of an earlier version."""

    def run(self) -> None:
        if Path("build").resolve() in Path(self.build_lib).resolve().parents and Path(self.build_lib).exists():
            shutil.rmtree(self.build_lib)
        super().run()
