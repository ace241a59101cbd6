"""Constants of ``aldsgd.support.commands`` in version 0.5, before the registry replaced them."""

import re

TOPICS = (
    "Train and compare",
    "What the paper claims",
    "What the gain hangs on",
    "Who should lead",
    "Workers that differ",
    "Other methods",
    "Without waiting",
    "Learning rates",
    "Theory",
    "The code",
)
ELSEWHERE = {"tables": "paper_tables", "figures": "figures.all"}
LINE = re.compile(r"^Topic: +(.+?): (.+)$", re.MULTILINE)
