"""Stop with one line on a Python that is too old. The Makefile runs this file, so every Python must parse it."""

import sys

OLDEST = (3, 13)

if sys.version_info[:2] < OLDEST:
    sys.stderr.write(
        "error: aldsgd needs Python 3.13 or later, but "
        + sys.executable
        + " is Python "
        + ".".join(map(str, sys.version_info[:2]))
        + "; use a newer one, as in: make quickstart PYTHON=python3.14\n"
    )
    sys.exit(2)
