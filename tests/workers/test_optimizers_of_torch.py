"""Every optimizer that PyTorch tests itself with, in all its forms: wrapped, in one process, it moves as alone."""

import copy

import pytest
import torch
from torch import nn

from aldsgd import DPSGD, AllReduce, ConfigError, DecentralizedOptimizer, Topology
from baselines.related.exact_diffusion import ExactDiffusion

listed = pytest.importorskip("torch.testing._internal.common_optimizers", reason="needs expecttest")
# Its import forbids every test of this process to set torch's flags.
torch.backends.flags_frozen.__globals__["__allow_nonbracketed_mutation_flag"] = True

#: Forms that no model can have: differentiable ones need parameters that are no leaves.
LEFT_OUT = ("differentiable",)
#: One hands the optimizer its own gradients, the other a direction of the method's, which with one worker is the same.
METHODS = {"gradients": lambda: AllReduce(1), "direction": lambda: ExactDiffusion(DPSGD(Topology.from_edges(1, [])))}


def network(sparse):
    torch.manual_seed(0)
    # Without a bias, since Muon takes matrices alone.
    return (
        nn.EmbeddingBag(9, 3, sparse=True) if sparse else nn.Sequential(nn.Linear(4, 3, False), nn.Linear(3, 2, False))
    )


def moved(info, options, sparse, method):
    """The model and the optimizer's state after three steps, alone or wrapped."""
    model = network(sparse)
    inputs = torch.arange(6).view(2, 3) if sparse else torch.randn(8, 4)
    optimizer = inner = info.optim_cls(model.parameters(), **copy.deepcopy(options))
    if method:
        optimizer = DecentralizedOptimizer(inner, model, METHODS[method]())

    def closure():
        optimizer.zero_grad()
        loss = (model(inputs) - 1).square().mean()
        loss.backward()
        return loss

    for _ in range(3):
        if info.step_requires_closure:
            optimizer.step(closure)
        else:
            closure()
            optimizer.step()
    return list(model.parameters()), inner.state_dict()["state"]


@pytest.mark.long
@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("info", listed.optim_db, ids=lambda info: info.name)
@pytest.mark.filterwarnings("ignore:Sparse invariant checks")
def test_wrapped_is_what_it_is_alone(info, method):
    layouts = [True] if info.only_supports_sparse_grads else [False, True] if info.supports_sparse else [False]
    if method == "direction" and info.step_requires_closure:
        with pytest.raises(ConfigError, match="evaluates the loss more than once"):
            moved(info, {}, False, method)
        return
    if method == "gradients":
        forms = listed._get_optim_inputs_including_global_cliquey_kwargs("cpu", torch.float32, info, LEFT_OUT)
    else:
        forms = info.optim_inputs_func("cpu")
    assert forms
    for form in forms:
        for sparse in layouts:
            try:
                expected = moved(info, form.kwargs, sparse, None)
            except (RuntimeError, ValueError) as error:
                assert sparse and not info.only_supports_sparse_grads, error  # a form for dense gradients
                continue
            actual = moved(info, form.kwargs, sparse, method)
            if all(parameter.isfinite().all() for parameter in expected[0]):
                torch.testing.assert_close(actual, expected, rtol=0, atol=0, equal_nan=True)
            else:  # L-BFGS that maximises diverges, and a model with one such value becomes NaN as a whole
                assert not all(parameter.isfinite().all() for parameter in actual[0])
