"""Names that a user might choose and that mean something to Markdown, HTML, LaTeX or a spreadsheet."""

from aldsgd.tables.cells import Cell, Table

AWKWARD_NAMES = [
    "run <old> $a$ __b__",
    "**bold** and *starred*",
    "[best](final) `v2` ![a](b)",
    r"C:\runs\_new\ a|b ~~c~~",
    "100% R&D &amp; #1 {x}^2",
    '<b title="x">tag</b> <!-- end -->',
    "=1+1",
    "@home",
    "+cmd|x",
    "-2+3",
    "a,=1+1;@b",
    "# 1. größer, Łódź, λ, 实验",
]


def awkward_table(name):
    """Return a table that has the name in its title, its caption, a heading, a block and a row."""
    rows = [{"runs": f"**{name}**", name: "", "gain": ""}, {"runs": name, name: name, "gain": Cell(-1.5)}]
    return Table.of(name, rows, title=name)
