"""Methods, optimizers and settings that released versions pickled still load, and compute what they did."""

import gzip
import pickle
from importlib import import_module
from pathlib import Path

import pytest
import torch

from aldsgd import Settings
from aldsgd.network.clocks import Clock

RELEASED = Path(__file__).parents[1] / "released"


@pytest.fixture
def methods(monkeypatch):
    """The program ``released/methods.py``."""
    monkeypatch.syspath_prepend(RELEASED)
    return import_module("methods")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("commit", ["3b9a5476", "e85b3fcf", "fb9e31a8", "fc6a743c", "eec7ec2f"])
def test_pickled_methods_and_optimizers_compute_what_they_did(methods, commit):
    stored = pickle.loads(gzip.decompress((RELEASED / commit / "methods.pickle.gz").read_bytes()))
    assert len(stored) > 50
    for name, (pickled, expected) in stored.items():
        method = pickle.loads(pickle.dumps(pickle.loads(pickled)))
        built = methods.builders()[name]()
        assert type(method) is type(built) and all(hasattr(method, attribute) for attribute in vars(built)), name
        assert expected is None or methods.trajectory(method) == pytest.approx(expected, rel=1e-7), name
    loaded = torch.load(RELEASED / commit / "model_and_optimizer.pt", weights_only=False)
    resumed, _ = methods.trained_in_own_loop(*loaded)
    whole, _ = methods.trained_in_own_loop(*methods.trained_in_own_loop(*methods.own_loop()))
    torch.testing.assert_close(resumed.weight, whole.weight)


def test_pickled_settings_keep_their_clock():
    assert pickle.loads((RELEASED / "fc6a743c" / "settings.pickle").read_bytes()) == Settings(epochs=2, clock=Clock())
