"""Build each method and pickle it.

``python methods.py FOLDER``, run with a release on PYTHONPATH, wrote ``methods.pickle.gz`` in that release's folder.
The file maps a name to the pickled method and to the ``trajectory`` that the release computed with it.
``model_and_optimizer.pt`` is what ``torch.save`` wrote of ``own_loop`` after three steps.
"""

import gzip
import pickle
import sys
import warnings
from pathlib import Path

import torch
from aldsgd.method.iteration import advance, started
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig

import aldsgd
from aldsgd import ALDSGD, DPSGD, Settings
from aldsgd.graphs import ring
from aldsgd.network.one_process import LocalNetwork
from aldsgd.workers.optimizer import LocalRule

STEPS = 7


def configured(name, **options):
    """Build a method as the command line does, with a period that is short enough for ``STEPS``."""
    if "tau" in METHODS[name].defaults:
        options = {"tau": 4, "fragments": 2} | options if name == "streaming_diloco" else {"tau": 3} | options
    if name == "d2":  # which rejects a ring of four
        options |= {"weights": "metropolis", "workers": 5}
    return RunConfig(method=name, graph="ring", **{"workers": 4} | options).algorithm(STEPS)


def builders():
    """Return name -> function that builds the method."""
    methods = {name: lambda name=name: configured(name) for name in METHODS}
    for judge in ("second", "average", "gradient", "random", "none"):
        methods[f"aldsgd, judge {judge}"] = lambda judge=judge: ALDSGD(DPSGD(ring(4)), c1=0.2, judge=judge)
    return methods | {
        "aldsgd, printed": lambda: ALDSGD(DPSGD(ring(4)), order="printed", judge="average"),
        "aldsgd, soft": lambda: ALDSGD(DPSGD(ring(4)), selection="soft", shift=0.1),
        "aldsgd on dsgd_ac": lambda: configured("aldsgd", core="dsgd_ac"),
        "local steps around qg": lambda: configured("local_sgd", inner="qg"),
        "diloco around dpsgd": lambda: configured("diloco", inner="dpsgd"),
        "DiLoCo": lambda: aldsgd.DiLoCo(4, tau=3),
        "LocalSGD": lambda: aldsgd.LocalSGD(4, tau=3),
    }


def trajectory(method):
    """Take ``STEPS`` steps on a quadratic in float64, and return a weighted sum of the models."""
    n, shapes = method.n, [torch.Size((3, 4)), torch.Size((4,))]
    x = torch.arange(16.0 * (n + method.centres), dtype=torch.float64).view(-1, 16).sin()
    slope, weights = x[:n].cos() + 1.1, x[:n].square() + 0.1

    def gradients():
        return slope * x[:n] - 0.3

    settings = Settings(epochs=2, lr=0.1, lr_drops=((1, 0.5),))
    state, network = started(method, x, shapes), LocalNetwork(n, centres=method.centres)
    state.receiver = lambda who, models: (slope[who] * torch.stack([*models]).square()).sum(dim=1)
    local = LocalRule(x[:n], range(n), settings, 4, shapes, again=gradients)
    for t in range(STEPS):
        step, losses = method.step(t), (slope * x[:n].square()).sum(dim=1)
        local.acting, state.second = None if step.acting is None else [*step.acting], losses.flip(0)
        advance(method, step, network, state, gradients(), local, losses)
        local.next()
    return (weights * x[:n]).sum().item()


def own_loop():
    """Return a model and its optimizer for a training loop with a single worker."""
    model = torch.nn.Linear(3, 2).double()
    for parameter in model.parameters():
        torch.nn.init.constant_(parameter, 0.5)
    inner = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.5)
    return model, aldsgd.DecentralizedOptimizer(inner, model, aldsgd.LocalSGD(1, tau=2))


def trained_in_own_loop(model, optimizer):
    """Take three steps, and return the model and the optimizer."""
    for _ in range(3):
        optimizer.zero_grad()
        loss = model(torch.arange(6.0, dtype=torch.float64).view(2, 3).sin()).square().mean()
        loss.backward()
        optimizer.step(loss=loss)
    return [model, optimizer]


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    stored = {}
    for name, build in builders().items():
        method = build()
        try:
            pickled = pickle.dumps(method)
        except (pickle.PicklingError, AttributeError):  # a few methods hold a cache or a local function
            continue
        stored[name] = pickled, None if method.asynchronous else trajectory(method)
    torch.save(trained_in_own_loop(*own_loop()), Path(sys.argv[1], "model_and_optimizer.pt"))
    Path(sys.argv[1], "methods.pickle.gz").write_bytes(gzip.compress(pickle.dumps(stored), mtime=0))
