"""The formats in which commands print their tables."""

import sys
from collections.abc import Callable, Mapping

from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import PAGE_WIDTH, to_latex
from aldsgd.tables.layouts import numbered_title, to_csv, to_markdown
from experiments.report.terminal import to_terminal

FORMATS: dict[str, Callable[[Table], str]] = {"markdown": to_markdown, "latex": to_latex, "csv": to_csv}
LAYOUTS = FORMATS | {"terminal": to_terminal}


def join_tables(tables: Mapping[str, Table], layout: str, page_width: float = PAGE_WIDTH) -> str:
    """Return tables, given by name, one after another in one of ``LAYOUTS``. Several Markdown tables are numbered."""
    if layout == "latex":
        texts = [to_latex(table, name, page_width) for name, table in tables.items()]
    elif layout == "markdown" and len(tables) > 1:
        numbered = enumerate(tables.items(), start=1)
        texts = [to_markdown(table, numbered_title(table, number, name)) for number, (name, table) in numbered]
    else:
        texts = [LAYOUTS[layout](table) for table in tables.values()]
    return "\n\n".join(texts)


def layout(wide: bool | None = None) -> str:
    """What the standard output gets: on a terminal what fits its width, unless ``wide``; everything elsewhere."""
    return "terminal" if sys.stdout.isatty() and not wide else "markdown"


def print_table(table: Table, wide: bool | None = None) -> None:
    """Print a table as it fits the terminal, or as Markdown."""
    print(LAYOUTS[layout(wide)](table), flush=True)
