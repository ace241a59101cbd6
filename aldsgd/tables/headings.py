"""Headings that readers see for the columns that many tables share.

A column keeps its title for good, because programs read it: it is the header of ``--format csv``, and pages name cells
by it. Only the heading in Markdown, LaTeX and the terminal is reworded.
"""

import re

MODELS = {"worst": "worst worker", "mean": "mean worker", "averaged": "averaged model"}
#: Title of a column -> its heading.
HEADINGS = {
    "logical MB": "MB sent",
    "modelled s": "modelled time (s)",
    "times D-PSGD's": "time relative to D-PSGD",
    "worst worker, statistics anew": "worst worker, re-estimated BatchNorm statistics",
    "mean worker, statistics anew": "mean worker, re-estimated BatchNorm statistics",
    "averaged model, mean of the workers' statistics": "averaged model, averaged BatchNorm statistics",
    "own best lr": "best learning rate",
    "by the rule before the runs": "verdict by the pre-registered rule",
}
#: What a difference is taken to, as a title has it -> as the heading has it.
REFERENCES = {
    "released schedule's": "the authors' schedule",
    "its core's": "its base algorithm",
    "its core's on the same graphs": "its base algorithm on the same graphs",
    "D-PSGD's, mean over conditions": "D-PSGD, averaged over the conditions",
    "D-PSGD's, each at its best": "D-PSGD, each at its best learning rate",
}
#: Parts of run labels, which programs read -> the names that the paper's tables and the pages use.
METHOD_NAMES = {"D-PSGD (released schedule)": "authors' D-PSGD", "on released schedule": "on authors' D-PSGD"}
DIFFERENCE = re.compile(r"(?:(?P<model>worst|mean|averaged), )?less (?P<reference>.+)")


def shown_label(label: str) -> str:
    """Return what a reader sees of a run's label."""
    for stored, shown in METHOD_NAMES.items():
        label = label.replace(stored, shown)
    return label


def default_heading(title: str) -> str:
    """Return the heading of a column that its table does not reword itself."""
    difference = DIFFERENCE.fullmatch(title)
    if difference is None:
        return HEADINGS.get(title, title)
    reference = REFERENCES.get(difference["reference"], difference["reference"].removesuffix("'s"))
    return f"{MODELS[difference['model']]}, minus {reference}" if difference["model"] else f"minus {reference}"
