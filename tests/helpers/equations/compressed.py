"""Methods that send a part of each row, or few bits of its numbers."""

import numpy as np
from scipy.fft import dctn, idctn

from tests.helpers.equations.problem import mean


def largest(rows, count):
    """The entries of each row that are largest in magnitude; the others are zero."""
    least = np.sort(abs(rows), axis=1)[:, [-count]]
    return rows * (abs(rows) >= least)


def levels(rows, bits):
    """Of each row, its entries that are not zero become the means of their bins."""
    for row in rows:
        values = row[row != 0]
        gaps = values - values.mean()
        width = np.sqrt((gaps**2).sum() / max(1, len(gaps) - 1)) * 6 / 2**bits or 1.0
        bins = np.clip(np.round(gaps / width + 2 ** (bits - 1)), 0, 2**bits - 1)
        row[row != 0] = [values[bins == own].mean() for own in bins]
    return rows


def sparseloco(p, o):
    x, z, e = p.start, p.start, 0
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            e = o["beta"] * e + z - x
            parts = [largest(part, max(1, round(o["share"] * part.shape[1]))) for part, _ in p.tensors(e)]
            q = np.hstack([levels(part, o["bits"]) for part in parts])
            e, z = e - q, z - o["nu"] * mean(q)
            x = z
        yield x


def demo(p, o):
    """The momentum is transformed there and back at each step, as in the released code; a tensor is one block."""

    def each(transform, rows):
        parts = [transform(x.reshape(-1, *s), axes=range(1, len(s) + 1), norm="ortho") for x, s in p.tensors(rows)]
        return np.hstack([part.reshape(len(rows), -1) for part in parts])

    x, m = p.start, 0
    for t, eta in p:
        m = o["beta"] * m + eta * p.g(x, t)
        q = np.hstack([largest(part, min(o["top_k"], part.shape[1])) for part, _ in p.tensors(each(dctn, m))])
        m = m - each(idctn, q)
        x = x - eta * np.sign(each(idctn, mean(q) / np.maximum(mean(q != 0), 1e-9)))
        yield x


def choco(p, o):
    x, own, heard = p.start, 0, 0
    for t, eta in p:
        x = x - eta * p.g(x, t) + o["gamma"] * (heard - own)
        q = largest(x - own, int(o["share"] * x.shape[1]))
        own, heard = own + q, heard + p.W(t) @ q
        yield x


def motef(p, o):
    x, y, m = p.start, 0, 0
    own, heard, own_y, heard_y = 0, 0, 0, 0
    count, gamma, beta = int(o["share"] * x.shape[1]), o["gamma"], o.get("beta", 0)
    for t, eta in p:
        old, m = m, beta * m + (1 - beta) * p.g(x, t) if t else p.g(x, t)
        y = y + gamma * (heard_y - own_y) + m - old
        x = x + gamma * (heard - own) - eta * y
        q, r = largest(x - own, count), largest(y - own_y, count) * (t > 0)
        own, heard, own_y, heard_y = own + q, heard + p.W(t) @ q, own_y + r, heard_y + p.W(t) @ r
        yield x


beer = motef
