"""Commands start by their path, and beside the hidden files that editors and macOS leave."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from aldsgd.support import commands

ROOT = Path(__file__).parents[2]


def test_the_papers_scripts_prepare_for_being_started_by_their_path():
    texts = {path.name: path.read_bytes() for path in ROOT.glob("experiments/*.py")}
    texts |= {f"figures/{path.name}": path.read_bytes() for path in ROOT.glob("figures/paper/*.py")}
    scripts = [name for name, text in texts.items() if b'\nif __name__ == "__main__":' in text]
    assert len(scripts) > 12 and [name for name in scripts if b"\nif not __package__:" not in texts[name]] == []


@pytest.mark.long
@pytest.mark.parametrize("script", ["experiments/sparsity.py", "figures/paper/sparsity.py"])
def test_a_script_starts_by_its_path(script):
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    subprocess.run([sys.executable, script, "--help"], cwd=ROOT, env=environment, check=True, capture_output=True)


def test_hidden_files_are_no_studies(tmp_path, monkeypatch):
    folder = tmp_path / "experiments"
    folder.mkdir()
    (folder / "mine.py").write_text('"""Mine."""\nif __name__ == "__main__":\n    pass\n')
    (folder / "._mine.py").write_bytes(b'\x00\x05\x16\x07\xb0if __name__ == "__main__":')
    (folder / ".#mine.py").symlink_to("me@machine.1234")
    monkeypatch.setattr(commands, "folder", lambda: tmp_path)
    assert [study.name for study in commands.unregistered_studies({})] == ["mine"]
