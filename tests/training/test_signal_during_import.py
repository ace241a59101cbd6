"""A signal that arrives while a library is imported stops the program as soon as the import has ended."""

import importlib
import signal
import sys

import pytest

from aldsgd.training.signals import Terminated, signals_as_exceptions

#: A library whose inner module receives the signal. Both modules note that they ran to their end.
_OUTER = "import signalled_library.inner\nloaded = True\n"
_INNER = "import signal\nsignal.raise_signal({number})\nloaded = True\n"


@pytest.fixture
def install_library(tmp_path, monkeypatch):
    package = tmp_path / "site-packages" / "signalled_library"
    package.mkdir(parents=True)

    def install(number, last_line=""):
        (package / "__init__.py").write_text(_OUTER + last_line)
        (package / "inner.py").write_text(_INNER.format(number=int(number)))
        monkeypatch.syspath_prepend(package.parent)

    tracer = sys.gettrace()
    yield install
    sys.settrace(tracer)
    for name in ("signalled_library", "signalled_library.inner"):
        sys.modules.pop(name, None)


@pytest.mark.parametrize("load", [__import__, importlib.import_module], ids=["statement", "import_module"])
@pytest.mark.parametrize(("number", "stop"), [(signal.SIGINT, KeyboardInterrupt), (signal.SIGTERM, Terminated)])
def test_the_library_loads_completely_and_the_next_statement_does_not_run(install_library, load, number, stop):
    install_library(number)
    continued = False
    with pytest.raises(stop), signals_as_exceptions():
        load("signalled_library")
        continued = True
    assert not continued
    library = sys.modules["signalled_library"]
    assert library.loaded and library.inner.loaded
    assert sys.gettrace() is None


def test_the_signal_is_not_lost_if_the_import_fails(install_library):
    install_library(signal.SIGTERM, last_line="raise ImportError\n")
    with pytest.raises(Terminated), signals_as_exceptions():
        importlib.import_module("signalled_library")
