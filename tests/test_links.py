"""Links lead to files that git has and to headings that exist, in the pages and in messages and docstrings."""

import os
import re
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from tests.helpers.clone import ROOT, project_files
from tests.helpers.pages import PAGES, tokens_of

FILES = project_files()
PATHS = {*FILES, *(folder for path in FILES for folder in path.parents)}
NAMED_PAGE = re.compile(r"(?<![\w/.])([\w/.]*\w\.md)\b(?:#([\w-]+))?")
#: Markdown files that a command writes into a folder of the user's choice.
NOT_PAGES = {"tables.md", "results.md"}


@cache
def anchors_of(page):
    """Return the names that GitHub gives to a page's headings."""
    tokens = tokens_of(page)
    headings = (tokens[i + 1].content for i, token in enumerate(tokens) if token.type == "heading_open")
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def exists(path, anchor):
    path = Path(os.path.normpath(path))
    return path in PATHS and (not anchor or anchor in anchors_of(path))


@pytest.mark.parametrize("page", PAGES, ids=str)
def test_the_links_and_images_of_a_page_exist(page):
    children = [child for token in tokens_of(page) for child in token.children or ()]
    targets = [
        urlsplit(unquote(target)) for each in children if (target := each.attrGet("href") or each.attrGet("src"))
    ]
    local = [target for target in targets if not target.scheme]
    assert local or "](" not in (ROOT / page).read_text(encoding="utf-8")
    broken = [url for url in local if not exists(page.parent / url.path if url.path else page, url.fragment)]
    assert [url.geturl() for url in broken] == []


def test_every_page_that_another_file_names_exists():
    """In messages, docstrings, comments, notebooks, captions and configuration files."""
    not_text = (".md", ".png", ".pdf", ".npz")
    sources = [path for path in FILES if path.suffix not in not_text and path.parts[0] not in ("results", "tests")]
    named = [
        (path, page, anchor)
        for path in sources
        for page, anchor in NAMED_PAGE.findall((ROOT / path).read_text(encoding="utf-8"))
        if page.lstrip("./") not in NOT_PAGES
    ]
    assert len(named) > 30
    broken = [each for each in named if not any(exists(base / each[1], each[2]) for base in (Path(), each[0].parent))]
    assert broken == []
