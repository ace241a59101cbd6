"""Find a named listing in the pages."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
WRITTEN = (
    ROOT / "README.md",
    ROOT / "CONTRIBUTING.md",
    *sorted((ROOT / "docs").glob("*.md")),
)
PAGES = {path: path.read_text(encoding="utf-8") for path in WRITTEN}


def listing(name: str) -> str:
    """A script of docs/examples, or a listing of the README or of a page of docs/."""
    if (script := ROOT / "docs" / "examples" / f"{name}.py").is_file():
        return script.read_text(encoding="utf-8")
    found = [re.search(rf"<!-- listing: {name} -->\n```python\n(.*?)```", page, re.DOTALL) for page in PAGES.values()]
    (match,) = filter(None, found)
    return match.group(1)
