"""Find the Markdown pages, and the commands and listings that they print."""

import ast
import re
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from markdown_it import MarkdownIt

from tests.helpers.clone import ROOT, project_files

PAGES = [path for path in project_files() if path.suffix == ".md" and path.parts[0] != "tests"]
GENERATED = [Path("docs/api.md"), Path("docs/theory/results.md")]
EXAMPLES = [path for path in project_files() if path.parent == Path("docs/examples")]
#: Code in a sentence or a table is a command if it begins like this. In a shell block, every line is one.
COMMAND = re.compile(r"(python3?|make|pip|aldsgd|source|torchrun|mpirun|srun|sbatch|\.venv/bin/\w+) ")


@dataclass(frozen=True)
class Command:
    line: str
    #: The beginning of its output, if a ``text`` block follows.
    shown: str = ""


@dataclass(frozen=True)
class Listing:
    code: str
    #: From the marker ``<!-- listing: NAME -->`` above it.
    name: str
    #: From the words "Save this as `FILE`" above it.
    file: str


def tokens_of(page):
    return MarkdownIt("commonmark").enable("table").parse((ROOT / page).read_text(encoding="utf-8"))


def commands_in(block):
    lines = (" ".join(line.partition("  # ")[0].split()) for line in block.replace("\\\n", " ").splitlines())
    return [Command(line) for line in lines if line]


@cache
def snippets_of(page):
    """Return a page's commands and listings in their order. Raise ValueError for a block that is neither."""
    found, paragraph, marker = [], "", ""
    for token in tokens_of(page):
        if token.type == "inline":
            paragraph, marker = token.content, ""
            spans = (child.content for child in token.children if child.type == "code_inline")
            found += [Command(span) for span in spans if COMMAND.match(span)]
        elif token.type == "html_block":
            marker = token.content
        elif token.type not in ("fence", "code_block") or page in GENERATED:  # whose blocks are signatures
            continue
        elif token.type == "code_block" and not COMMAND.search(token.content) and "import" not in token.content:
            continue  # an indented formula
        elif token.info == "latex" and page == Path("results/README.md"):
            continue  # tests/experiments/test_follow_up.py compiles it
        elif token.info in ("bash", "sh"):
            found += commands_in(token.content)
        elif token.info == "python":
            name = "".join(re.findall(r"listing: (\w+)", marker))
            found.append(Listing(token.content, name, "".join(re.findall(r"[Ss]ave this as\s`(.+?)`", paragraph))))
        elif token.info == "text" and found and isinstance(found[-1], Command) and not found[-1].shown:
            found[-1] = replace(found[-1], shown=token.content)
        else:
            raise ValueError(f"{page}, line {token.map[0] + 1}: a block must be bash, python, or a command's text")
    return found


def commands_of(page):
    """Return the command lines of a page, or those in the docstring of an example."""
    if page.suffix == ".py":
        lines = ast.get_docstring(ast.parse((ROOT / page).read_text(encoding="utf-8"))).splitlines()
        return [line.strip() for line in lines if COMMAND.match(line.strip())]
    return [snippet.line for snippet in snippets_of(page) if isinstance(snippet, Command)]
