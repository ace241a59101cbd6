"""One plotting script per figure, run with ``python -m``. They write into ``my_figures/``; see results/README.md."""

import sys
from importlib import import_module

from aldsgd.support.shared_names import names_are_claimed, share_name

share_name(__name__)

# Python is looking for a script of this package.
if sys.argv[:1] == ["-m"] and {"-h", "--help"} & {*sys.argv} and names_are_claimed():
    import_module("figures.options").help_first()
