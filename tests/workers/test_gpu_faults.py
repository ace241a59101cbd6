"""What only goes wrong on a GPU, shown on the simulated one: memory, TF32, devices, and parameters that move."""

from functools import cache
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import torch
from torch import nn
from torch.utils._python_dispatch import TorchDispatchMode

from aldsgd import DPSGD, ConfigError, DecentralizedOptimizer, load, train
from aldsgd.asynchronous import mailbox
from aldsgd.graphs import line, ring
from aldsgd.network.nonfinite import finite_rows
from aldsgd.support.tf32 import tf32_allowed, tf32_switches
from aldsgd.workers.precision import prepare_device
from aldsgd.workers.virtual_workers import Workers
from baselines.related.adsgd import ADSGD
from experiments.running.configuration import RunConfig
from tests.helpers.pretended_gpu import pretended

digits = cache(lambda: load("digits").subset(96, 60))


@pytest.fixture
def simulated_gpu():
    with pretended():
        yield


def test_rows_that_are_not_finite_are_found_without_a_sum(simulated_gpu):
    rows = torch.tensor([[3e38, 3e38], [0, torch.nan], [torch.inf, 0], [0, -torch.inf]], device="cuda")
    assert finite_rows(rows).tolist() == [True, False, False, False]


class Limited(nn.Linear):
    """Runs out of memory on a batch of more than ``most`` samples."""

    most = 1000

    def forward(self, x):
        if len(x) > self.most:
            raise torch.OutOfMemoryError("CUDA out of memory")
        return super().forward(x)


def test_evaluation_halves_its_batch_until_it_fits(simulated_gpu):
    def rows():
        build = lambda: nn.Sequential(nn.Flatten(), Limited(64, 10), nn.BatchNorm1d(10))  # noqa: E731
        return train(DPSGD(line(2)), build, digits(), epochs=1, batch=8, lr=0.1, device="cuda").final

    expected = rows()
    with patch.object(Limited, "most", 8):
        limited = rows()
    assert limited["mean_accuracy"] == expected["mean_accuracy"]
    assert limited["averaged_loss"] == pytest.approx(expected["averaged_loss"], rel=0.1)  # of smaller batches


class Products(TorchDispatchMode):
    """Notes, for each float32 matrix product on the GPU, whether TF32 is allowed."""

    def __init__(self):
        super().__init__()
        self.allowed = []

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        if func.overloadpacket.__name__ in ("mm", "bmm", "mv", "addmm", "baddbmm") and args[0].dtype == torch.float32:
            if hasattr(args[0].untyped_storage(), "graph"):
                self.allowed.append(torch.backends.cuda.matmul.fp32_precision == "tf32")
        return func(*args, **(kwargs or {}))


@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    "options", [{}, {"defence": "clip"}, {"method": "demo"}, {"method": "demuon"}], ids=lambda options: str(options)
)
def test_no_product_uses_tf32_although_the_user_has_allowed_it(options, simulated_gpu):
    config = RunConfig(**{"method": "aldsgd", "model": "logistic", "epochs": 1, "batch": 4} | options)
    settings = {"defence": options.get("defence", "none"), "epochs": 1, "batch": 4, "device": "cuda"}
    with tf32_allowed(True), Products() as products:
        train(config.algorithm(3), "logistic", digits(), **settings)
        assert products.allowed and not any(products.allowed)
        torch.ones(2, 2, device="cuda") @ torch.ones(2, 2, device="cuda")
    assert products.allowed[-1], "the user's own setting stays"


def tf32_settings():
    """Return all of torch's switches for TF32, with None for an older one that disagrees with the newer ones."""
    found = [switch.fp32_precision for switch in (*tf32_switches(), torch.backends.mkldnn.matmul)]
    for read in (
        torch.get_float32_matmul_precision,
        lambda: torch.backends.cuda.matmul.allow_tf32,
        lambda: torch.backends.cudnn.allow_tf32,
    ):
        try:
            found.append(read())
        except RuntimeError:
            found.append(None)
    return found


@pytest.mark.parametrize("allowed", [False, True])
@pytest.mark.parametrize(
    "choose",
    [
        lambda: None,
        lambda: torch.set_float32_matmul_precision("medium"),
        lambda: setattr(torch.backends.cuda.matmul, "allow_tf32", True),
        lambda: setattr(torch.backends.cudnn, "allow_tf32", False),
        lambda: setattr(torch.backends.cuda.matmul, "fp32_precision", "tf32"),
        lambda: setattr(torch.backends.cudnn.conv, "fp32_precision", "ieee"),
    ],
    ids=["default", "medium", "older for products", "older for cuDNN", "newer for products", "newer for cuDNN"],
)
def test_a_model_can_read_the_older_tf32_switches_and_the_users_own_are_restored(choose, allowed):
    original = tf32_settings()
    with tf32_allowed(False):  # undoes the choice afterwards
        torch.backends.cudnn.allow_tf32 = True
        choose()
        chosen = tf32_settings()
        with tf32_allowed(allowed):
            with torch.backends.cudnn.flags(enabled=False):
                pass
            newer, older = ("tf32", "high") if allowed else ("ieee", "highest")
            assert tf32_settings() == [newer, newer, newer, "ieee", older, allowed, allowed]
        assert tf32_settings() == chosen
    assert tf32_settings() == original


def test_a_numbered_gpu_is_current_during_the_run_and_no_other_is_opened(simulated_gpu):
    current, during, opened = [0], set(), set()

    def select(device):
        current.append(device if isinstance(device, int) else device.index)
        opened.add(current[-1])

    two_gpus = {
        "device_count": lambda: 2,
        "current_device": lambda: current[-1],
        "set_device": select,
        "_maybe_exchange_device": current.append,  # which opens no context
    }
    with patch.multiple(torch.cuda, **two_gpus):
        watch = lambda rows: during.add(current[-1])  # noqa: E731
        train(DPSGD(line(2)), "logistic", digits(), epochs=1, device="cuda:1", on_record=watch)
        assert (during, opened, current[-1]) == ({1}, {1}, 0)
        with patch.object(torch.backends, "cudnn", SimpleNamespace()):
            prepare_device("cuda:1", deterministic=False)
        assert current[-1] == 1


@pytest.mark.long
@pytest.mark.parametrize("device", ["cuda", "cpu"])
@pytest.mark.parametrize("start", ["different", "mean"])
def test_a_builder_may_end_in_cuda(device, start, simulated_gpu):
    def build():
        return nn.Sequential(nn.Flatten(), nn.Linear(64, 10), nn.BatchNorm1d(10))

    options = dict(epochs=1, lr=0.1, device=device, start=start)
    results = [train(DPSGD(line(2)), each, digits(), **options) for each in (build, lambda: build().cuda())]
    assert results[0].final["averaged_loss"] == results[1].final["averaged_loss"]
    one_of_two = [Workers(each, [1], 2, device=device) for each in (build, lambda: build().cuda())]
    assert one_of_two[0].fingerprint == one_of_two[1].fingerprint != 0


def test_the_optimizer_of_a_custom_loop_rejects_mps():
    class OnMps(nn.Parameter):
        device = torch.device("mps")

    model = nn.Linear(2, 1, bias=False)
    model.weight = OnMps(model.weight.data)
    with pytest.raises(ConfigError, match="do not train on mps; use cpu or cuda"):
        DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, DPSGD(line(1)))


class Recurrent(nn.Module):
    """With ``moves``, does to its weights what ``flatten_parameters()`` does on a GPU."""

    def __init__(self, moves):
        super().__init__()
        self.moves, self.rnn, self.out = moves, nn.GRU(8, 8, batch_first=True), nn.Linear(8, 10)

    def forward(self, x):
        with torch.no_grad():
            for p in self.rnn.parameters() if self.moves else ():
                p.set_(p.clone())
        return self.out(self.rnn(x[:, 0])[0][:, -1])


@pytest.mark.parametrize("method", [DPSGD, lambda graph: ADSGD(DPSGD(graph))], ids=["synchronous", "asynchronous"])
def test_parameters_that_a_model_moves_to_new_memory_keep_training(method):
    still, moving = (
        train(method(ring(3)), lambda moves=moves: Recurrent(moves), digits(), epochs=3, lr=0.5, eval_every=1)
        for moves in (False, True)
    )
    torch.testing.assert_close(moving.workers.parameters, still.workers.parameters)
    assert moving.final["averaged_loss"] == pytest.approx(still.final["averaged_loss"])


@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("method", ["adsgd", "async_aldsgd", "adpsgd"])
def test_messages_that_are_kept_on_the_host_give_the_same_run(method, simulated_gpu):
    def run():
        algorithm = RunConfig(method=method, workers=4, graph="ring").algorithm(3)
        return train(algorithm, "logistic", digits(), epochs=1, batch=8, lr=0.1, device="cuda").workers.parameters

    expected = run()
    with patch.multiple(mailbox, ALWAYS_ON_GPU=0, GPU_SHARE=0):
        assert not mailbox.Versions(expected, 2).table.is_cuda
        assert torch.equal(run(), expected)
