"""The files that an installation must have."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCE_FOLDERS = ("aldsgd", "baselines", "experiments", "figures")
#: In a checkout this folder points to ``baselines``, which an installation puts in its place.
CHECKOUT_ONLY = ROOT / "aldsgd" / "baselines"
#: Generated figures, the notebook and compiler output are not installed.
NOT_INSTALLED = (".png", ".pdf", ".svg", ".tex", ".ipynb", ".pyc", ".so", ".o")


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
