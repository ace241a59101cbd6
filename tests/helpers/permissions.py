"""Make file permissions count in a test, also where the tests run as root."""

import ctypes
import os
import sys
from contextlib import contextmanager

import pytest


@contextmanager
def as_ordinary_user():
    """Inside, this thread gives up root's right to ignore file modes, so chmod can imitate another user's files."""
    if sys.platform == "win32" or os.geteuid() == 0 and sys.platform != "linux":
        pytest.skip("file modes cannot be enforced here")
    if os.geteuid() != 0:
        yield
        return
    libc, header, before = ctypes.CDLL(None), (ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()
    assert libc.capget(header, before) == 0
    reduced = (ctypes.c_uint32 * 6)(*before)
    reduced[0] = reduced[3] = 0  # the effective capabilities; the permitted ones stay, so that this can be undone
    assert libc.capset(header, reduced) == 0
    try:
        yield
    finally:
        assert libc.capset(header, before) == 0
