"""Methods whose workers take local steps between exchanges."""

import numpy as np

from tests.helpers.equations.problem import mean, norms


def dppf(p, o):
    x = p.start
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            gap = x - mean(x)
            x = x - o["pull"] * gap + o["push"] * gap / norms(gap)
        yield x


def easgd(p, o):
    x, c, alpha = p.start, p.start[0], o["beta"] / p.n
    for t, eta in p:
        pull = alpha * (x - c) * (t % o["tau"] == 0)
        x, c = x - eta * p.g(x, t) - pull, c + pull.sum(axis=0)
        yield np.vstack([x, c])


def eamsgd(p, o):
    x, v, c, alpha, delta = p.start, 0, p.start[0], o["beta"] / p.n, o["delta"]
    for t, eta in p:
        pull = alpha * (x - c) * (t % o["tau"] == 0)
        v = delta * v - eta * p.g(x + delta * v, t)
        x, c = x + v - pull, c + pull.sum(axis=0)
        yield np.vstack([x + delta * v, c])


def lgd(p, o):
    x = p.start
    for t, eta in p:
        force = o["strength"] * (x - x[p.f(x, t).argmin()]) * (t % o["tau"] == 0)
        x = x - eta * (p.g(x, t) + force)
        yield x


def mgrawa(p, o, layers=False):
    x, c, A = p.start, p.start, 0
    for t, eta in p:
        g = p.g(x, t)
        found = np.hstack([norms(part) for part, _ in p.tensors(g)])
        A = 0.85 * A + 0.15 * (found if layers else found.sum(axis=1, keepdims=True))
        x = x - eta * g
        x = x + o["prox"] / o["tau"] * (c - x)
        if (t + 1) % o["tau"] == 0:
            w = 1 / A / (1 / A).sum(axis=0)
            w = np.repeat(w, [4, 1] if layers else [5], axis=1)
            c, A = np.tile((w * x).sum(axis=0), (p.n, 1)), 0
            x = x + o["pull"] * (c - x)
        yield x


def lgrawa(p, o):
    return mgrawa(p, o, layers=True)


def lsgd(p, o, released=False):
    x, s, window = p.start, p.start, []
    for t, eta in p:
        window = [*window[1 - o["tau"] :], p.f(x, t)]
        x = x - eta * p.g(x, t)
        x = x + o["prox"] / o["tau"] * (s - x)
        if (t + 1) % o["tau"] == 0:
            s = x[np.mean(window, axis=0).argmin()]
            x = x + o["pull"] * (s - x)
            if released and (t + 1) // o["tau"] % 2 == 0:  # a test after every second exchange
                s = x.mean(axis=0)
        yield x


def lsgd_released(p, o):
    return lsgd(p, o, released=True)


def lsgd_plus(p, o):
    x, centre, drop, c = p.start, p.start, 0, o["pull"]
    for t, eta in p:
        old, g = x, p.g(x, t)
        x = x - eta * g
        x = x + o["prox"] / o["tau"] * (centre - x)
        drop = 0.9 * drop + 0.1 * ((old - x) * g).sum(axis=1)
        if (t + 1) % o["tau"] == 0:
            m = x.mean(axis=0)
            d = c * (x[drop.argmin()] - m)
            centre = m + d
            x = (1 - c) * (x + d) + c * centre
        yield x


def wasgd(p, o):
    x, h = p.start, 0
    for t, eta in p:
        h = h + p.f(x, t)
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            theta = np.exp(-o["sharpness"] * h / h.sum()) if "sharpness" in o else 1 / h
            x, h = (1 - o["beta"]) * x + o["beta"] * theta @ x / theta.sum(), 0
        yield x


def kgt(p, o):
    x, c, K = p.start, 0, o["tau"]
    for t, eta in p:
        if t % K == 0:
            start, z = x, 0
        z = z + (p.g(x, t) + c) / K
        x = x - eta * (p.g(x, t) + c)
        if (t + 1) % K == 0:
            x = p.W(t) @ (start + o["nu"] * (x - start))
            c = c - z + p.W(t) @ z
        yield x


def local_sgd(p, o):
    x = p.start
    for t, eta in p:
        x = x - eta * p.g(x, t)
        x = x if (t + 1) % o["tau"] else mean(x)
        yield x


def dfedsam(p, o):
    x = p.start
    for t, eta in p:
        g = p.g(x, t)
        x = x - eta * p.g(x + o["rho"] * g / norms(g), t)
        x = x if (t + 1) % o["tau"] else p.W(t) @ x
        yield x


def slowmo(p, o):
    x, z, u = p.start, p.start, 0
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            u = o["mu"] * u + (z - mean(x)) / eta
            x = z = z - o["nu"] * eta * u
        yield x


def diloco(p, o):
    x, z, u = p.start, p.start, 0
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            gap = z - mean(x)
            u = o["mu"] * u + gap
            x = z = z - o["nu"] * (gap + o["mu"] * u)
        yield x


def streaming_diloco(p, o):
    """Two fragments, of three and two numbers, each under way for a step."""
    x, z, u, sent = p.start.copy(), p.start.copy(), 0 * p.start, {}
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if t - 1 in sent:
            part, average = sent[t - 1]
            gap = z[:, part] - average
            u[:, part] = o["mu"] * u[:, part] + gap
            z[:, part] -= o["nu"] * (gap + o["mu"] * u[:, part])
            x[:, part] = o["keep"] * x[:, part] + (1 - o["keep"]) * z[:, part]
        if (t + 1) % (o["tau"] // 2) == 0:
            part = slice(3) if (t + 1) % o["tau"] else slice(3, 5)
            sent[t] = part, mean(x)[:, part]
        yield x


def noloco(p, o):
    x, z, m = p.start, p.start, 0
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            m = o["mu"] * m + o["nu"] * (p.W(t) @ x - p.W(t) @ z) + o["nu"] * (p.W(t) @ z - z)
            x = z = z + m
        yield x


def gasloc(p, o):
    """As its summary writes it: with the drift g of the inner steps, and the Laplacian I - W."""
    x, theta, before = p.start, p.start, p.start
    for t, eta in p:
        x = x - eta * p.g(x, t)
        if (t + 1) % o["tau"] == 0:
            proposed = theta + o["nu"] * (x - theta)
            x = theta = proposed - (np.eye(p.n) - p.W(t)) @ proposed + o["mu"] * (proposed - before)
            before = proposed
        yield x


wasgd_plus = wasgd
