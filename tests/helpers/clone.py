"""A git repository with the files of the working tree, as a fresh clone would have them after the next commit."""

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def git(folder, *arguments):
    return subprocess.run(["git", *arguments], cwd=folder, capture_output=True, text=True, check=True).stdout


def project_files():
    """Return the files that git tracks or would add, relative to the checkout."""
    names = git(ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return [Path(name) for name in names if (ROOT / name).is_file()]


def fresh_clone(folder):
    for path in project_files():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / path, folder / path)
    git(folder, "init", "--quiet")
    settings = {"user.name": "test", "user.email": "test@example.invalid", "commit.gpgsign": "false", "gc.auto": "0"}
    # Compressing the logs, or searching them for deltas when pip clones, would take several seconds.
    for name, value in (settings | {"core.compression": "0", "pack.window": "0"}).items():
        git(folder, "config", name, value)
    git(folder, "add", "--all", "--force")
    git(folder, "commit", "--quiet", "--no-verify", "--message", "The working tree")
    return folder
