"""Steps that a GPU replays: equal ones have equal coefficients, touch nothing of the host, and give the plain rows."""

from dataclasses import replace
from functools import lru_cache

import pytest
import torch
from torch import nn
from torch.utils._python_dispatch import TorchDispatchMode

from aldsgd.al_dsgd import ALDSGD
from aldsgd.data.datasets import Data, load
from aldsgd.graphs import Rotation, line, paper_graph, paper_set
from aldsgd.graphs.links import Pairs
from aldsgd.graphs.schedules import base, one_peer
from aldsgd.method.codecs import QSGD, SparseLevels
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.network import nonfinite
from aldsgd.network.one_process import LocalNetwork
from aldsgd.training import cuda_graphs
from aldsgd.training.settings import Settings
from aldsgd.training.trainer import Trainer
from aldsgd.workers import models
from baselines.allreduce import AllReduce
from baselines.discovery import METHODS, VARIANTS
from baselines.dpsgd import DPSGD, ReleasedDPSGD
from baselines.matcha import MATCHA
from baselines.related.choco import CHOCO
from baselines.related.demuon import DeMuon
from baselines.related.dfedsam import DFedSAM
from baselines.related.dsgd_ac import AdaptiveConsensus
from baselines.related.kgt import KGT
from baselines.related.momentum_tracking import MomentumTracking
from baselines.related.motef import MoTEF
from baselines.related.outer_step import OuterStep
from baselines.related.quasi_global import QuasiGlobal
from baselines.related.relaysgd import RelaySGD
from baselines.related.sgp import PushSum
from baselines.related.sparseloco import SparseLoCo
from baselines.related.streaming_diloco import StreamingDiLoCo
from baselines.single import Single
from experiments.settings import SMOKE
from tests.helpers.pretended_gpu import GPU, aside

pytestmark = [
    pytest.mark.long,
    pytest.mark.filterwarnings("ignore:.*do not connect all workers"),
]

ALGORITHMS = {
    "single": lambda: Single(8),
    "all-reduce": lambda: AllReduce(8),
    "dpsgd": lambda: DPSGD(paper_graph(53.8)),
    "combine while adapt": lambda: DPSGD(paper_graph(53.8), form="combine_while_adapt", weights="metropolis"),
    "three graphs": lambda: DPSGD(paper_set(53.8)),
    "released": lambda: ReleasedDPSGD(paper_set(53.8, 2), Rotation(2, "released", 5)),
    "released, one graph": lambda: ReleasedDPSGD(paper_graph(100)),
    "matcha": lambda: MATCHA(paper_graph(53.8), 1.0),
    "al-dsgd": lambda: ALDSGD(DPSGD(paper_set(53.8))),
    "al-dsgd printed": lambda: ALDSGD(DPSGD(paper_graph(53.8)), order="printed", force_scale="lr", period=3),
    "al-dsgd on momentum": lambda: ALDSGD(QuasiGlobal(DPSGD(base(8, 3)))),
    "momentum tracking": lambda: MomentumTracking(DPSGD(paper_set(53.8))),
    "adaptive": lambda: AdaptiveConsensus(DPSGD(one_peer(8)), start=5),
    "compressed": lambda: CHOCO(DPSGD(paper_graph(53.8)), QSGD(4)),
    "compressed tracking": lambda: MoTEF(DPSGD(paper_graph(53.8)), QSGD(4)),
    "tracking with local steps": lambda: KGT(DPSGD(paper_graph(53.8)), 3),
    "push-sum": lambda: PushSum(DPSGD(paper_graph(53.8))),
    "outer step": lambda: OuterStep(ALDSGD(DPSGD(paper_graph(53.8))), "slowmo", 3),
    "relayed": lambda: RelaySGD(paper_graph(53.8)),
    "matrices": lambda: DeMuon(DPSGD(paper_graph(53.8))),
    "second gradients": lambda: DFedSAM(DPSGD(paper_graph(53.8)), tau=3),
    "fragments": lambda: StreamingDiLoCo(Single(8), 4, fragments=2),
    "few entries": lambda: SparseLoCo(Single(8), SparseLevels(0.1), 2),
    "al-dsgd on released": lambda: ALDSGD(ReleasedDPSGD(paper_set(53.8)), candidates="neighbours", period=2),
}


def each_algorithm_with(first, second):
    """Return every algorithm's name with the first value, and AL-DSGD's with the second too."""
    return [*((name, first) for name in ALGORITHMS), ("al-dsgd", second)]


@pytest.mark.parametrize("make", ALGORITHMS.values(), ids=ALGORITHMS)
def test_equal_steps_have_equal_links_and_coefficients(make):
    algorithm, network, seen = make(), LocalNetwork(8), {}
    losses = torch.rand(8, generator=torch.Generator().manual_seed(0))
    for t in range(24):
        step = make().step(t)
        assert step == algorithm.step(t) and hash(step) == hash(algorithm.step(t))
        found = []
        for exchange in step.exchanges:
            rows = None
            if exchange.rule is not None:
                hood = network.neighbourhood(exchange.links)
                rows = exchange.rule.rows(hood, losses[hood.col] if step.losses else None, 0.1).tolist()
            found.append((exchange.links, rows))
        assert seen.setdefault(step, found) == found
    assert 0 < len(seen) <= 8


def test_steps_with_other_coefficients_are_other_steps():
    class Fading(DPSGD):
        def step(self, t):
            (exchange,) = super().step(t).after
            return Step(after=Exchange(exchange.links, Gossip(self.alphas[0] / (1 + t))))

    for algorithm in (Fading(line(3)), ALDSGD(Fading(line(3)))):
        assert algorithm.step(0) == algorithm.step(0) != algorithm.step(1)
    assert DPSGD(line(3)).step(0) == DPSGD(line(3)).step(1)


class HostData(TorchDispatchMode):
    """Lists what would make a GPU wait for the host: values read back, and tensors made from host data."""

    FORBIDDEN = ("_local_scalar_dense", "nonzero", "is_nonzero", "lift_fresh", "equal", "masked_select", "item")

    def __init__(self):
        super().__init__()
        self.found = []

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        name = func.overloadpacket.__name__
        tensors = [a for a in args if isinstance(a, torch.Tensor)]
        by_mask = name.startswith("index") and any(
            isinstance(i, torch.Tensor) and i.dtype in (torch.bool, torch.uint8)
            for a in args
            if isinstance(a, (list, tuple))
            for i in a
        )
        # ``torch.where`` with a number makes it a tensor of the host first.
        number = name == "where" and any(tensor.ndim == 0 for tensor in tensors)
        if name in self.FORBIDDEN or by_mask or number:
            self.found.append(name)
        return func(*args, **(kwargs or {}))


def test_the_watch_for_host_data_can_fail():
    x = torch.rand(4)
    for function in (
        lambda: x[0].item(),
        lambda: x[x > 0.5],
        lambda: torch.where(x > 0.5, 0.0, x),
        lambda: torch.tensor(0.3),
        lambda: torch.as_tensor(0.3, dtype=torch.float64),
        lambda: bool((x > 2).any()),
    ):
        with HostData() as watch:
            function()
        assert watch.found


@pytest.mark.parametrize(("name", "engine"), each_algorithm_with("streams", "stacked"))
def test_a_step_takes_nothing_from_the_host_and_reads_nothing_back(name, engine, monkeypatch):
    # As on a GPU:
    monkeypatch.setattr(nonfinite, "waits", lambda tensor: True)
    monkeypatch.setattr("aldsgd.training.gradients.GATHERED", 0)
    monkeypatch.setattr("aldsgd.method.leaders._are_known_to_be_finite", lambda losses: False)
    data = Data.from_arrays(
        torch.randint(256, (320, 3, 8, 8), dtype=torch.uint8), torch.arange(320) % 10,
        torch.randint(256, (20, 3, 8, 8), dtype=torch.uint8), torch.arange(20) % 10,
    )  # fmt: skip
    build = lambda: models.build("resnet_small", 10, (3, 8, 8))  # noqa: E731
    settings = Settings(batch=4, engine=engine, augment=True)
    trainer = Trainer(ALGORITHMS[name](), build, data, settings)
    stepper, steps = trainer.stepper, [trainer.algorithm.step(t) for t in range(2)]
    stepper.begin(0)
    for t, step in enumerate(steps):  # coefficients are checked when an exchange is first taken
        stepper.run(step, t)
    stepper.begin(1)
    places = [trainer.passes.losses, trainer.passes.position, trainer.passes.plan.index, trainer.workers.gradients]
    pointers = [place.data_ptr() for place in places]
    with HostData() as watch:
        for t, step in enumerate(steps):
            stepper.run(step, t)
    assert watch.found == []
    stepper.begin(2)
    assert torch.equal(trainer.passes.plan.index, trainer.batches.epoch(2, range(8)).index)
    assert [place.data_ptr() for place in places] == pointers


class Recorded:
    """A stand-in for ``Replay`` on a CPU: after the warm-up it knows only the step at which it was recorded."""

    def __init__(self, function, device, pool, warm_up=cuda_graphs.WARM_UP):
        self.function, self.left, self.recorded = function, warm_up, None

    def __call__(self, t):
        if self.left:
            self.left -= 1
            return self.function(t)
        self.recorded = t if self.recorded is None else self.recorded
        self.function(self.recorded)


@pytest.mark.parametrize("most", [256, 1])
@pytest.mark.parametrize("make", ALGORITHMS.values(), ids=ALGORITHMS)
def test_replayed_steps_give_the_rows_of_plain_ones(make, most, monkeypatch):
    monkeypatch.setattr(cuda_graphs, "Replay", Recorded)
    monkeypatch.setattr(cuda_graphs, "MOST_UPDATES", most)
    monkeypatch.setattr(torch.cuda, "Stream", lambda device: None)
    monkeypatch.setattr(torch.cuda, "graph_pool_handle", lambda: None)
    data = load("digits").subset(320, 50)

    def finished(replayed):
        settings = Settings(epochs=4, batch=4, lr=0.1, lr_drops=((2, 0.1),), engine="stacked")
        trainer = Trainer(make(), lambda: models.mlp(10), data, settings)
        if replayed:
            trainer.stepper.may_capture = True
            trainer.stepper.renew_graphs()
        return trainer, trainer.run().rows

    (plain, expected), (trainer, rows) = finished(False), finished(True)
    assert torch.equal(trainer.workers.parameters, plain.workers.parameters)
    assert 0 < len(trainer.stepper.graphs.updates) <= most
    for one, two in zip(rows, expected, strict=True):
        assert {k: v for k, v in one.items() if "seconds" not in k and "modelled" not in k} == {
            k: v for k, v in two.items() if "seconds" not in k and "modelled" not in k
        }
        assert one.get("modelled_communication_s") == pytest.approx(two.get("modelled_communication_s"))


SYNCHRONOUS = [name for name, variant in VARIANTS.items() if not METHODS[variant.changes["method"]].asynchronous]


class Alternating(DPSGD):
    """Every fourth step only some workers act."""

    def step(self, t):
        return replace(super().step(t), acting=(0, 1, 2) if t % 4 == 3 else None)


#: name -> method, settings: whatever a local rule may do between recorded steps.
RULES = {
    "momentum": (ALGORITHMS["al-dsgd"], dict(momentum=0.9, nesterov=True)),
    "adam": (ALGORITHMS["al-dsgd"], dict(optimizer="adamw")),
    "a rate for each step": (ALGORITHMS["al-dsgd"], dict(schedule="cosine", lr_drops=())),
    "a rate for each worker": (
        ALGORITHMS["al-dsgd on momentum"],
        dict(lr=tuple(0.001 * (i + 1) for i in range(8)), epochs=3),
    ),
    "some act": (lambda: Alternating(paper_graph(53.8)), dict(momentum=0.9)),
}


digits = lru_cache(lambda: load("digits").subset(128, 20))


def small():
    return nn.Sequential(nn.Conv2d(1, 4, 3, 2), nn.BatchNorm2d(4), nn.ReLU(), nn.Flatten(), nn.Linear(36, 10))


def trained(make, device, engine="stacked", build=small, **options):
    """A trainer after epochs of eight steps, in float64 and at rates at which rounding does not grow."""
    settings = dict(epochs=2, batch=2, lr=0.001, lr_drops=((1, 0.1),), precision="float64") | options
    trainer = Trainer(make(), build, digits(), Settings(**settings, device=device, engine=engine))
    for epoch in range(trainer.settings.epochs):
        trainer.train_epoch(epoch)
    return trainer


def plain(make, **options):
    """The same with plain steps on the CPU."""
    with aside():
        return trained(make, "cpu", **options)


of_algorithm = lru_cache(lambda name: plain(ALGORITHMS[name]))


def assert_recorded(trainer, expected, apart=1e-9):
    """That steps were replayed, and gave what plain ones did."""
    assert trainer.stepper.captured, trainer.workers.engine_reason
    assert trainer.stepper.graphs.gradients.graph is not None
    for one, two in zip(vars(trainer.state).values(), vars(expected.state).values(), strict=True):
        if isinstance(one, torch.Tensor):
            torch.testing.assert_close(one.cpu(), two, rtol=0, atol=apart)
    sent, other = trainer.stepper.meter, expected.stepper.meter
    assert (sent.bytes, sent.rounds) == (other.bytes, other.rounds)
    assert trainer.network.seconds > 0


@GPU
@pytest.mark.parametrize(("name", "engine"), each_algorithm_with("stacked", "streams"))
def test_gpu_recorded_steps_equal_plain_ones(name, engine):
    trainer = trained(ALGORITHMS[name], "cuda", engine)
    assert_recorded(trainer, of_algorithm(name))
    assert any(replay.graph is not None for replay, _ in trainer.stepper.graphs.updates.values())


def test_tables_that_somebody_holds_are_found_after_many_others():
    """A recorded step reads them where they are, and is recorded after others have come between."""
    network, links = LocalNetwork(100), [Pairs((((0, i),),)) for i in range(1, 100)]
    held = network.neighbourhood(links[0])
    for other in links:
        network.neighbourhood(other)
    assert network.neighbourhood(links[0]) is held


@GPU
@pytest.mark.parametrize("rule", RULES)
def test_gpu_recorded_steps_follow_the_local_rule(rule):
    make, options = RULES[rule]
    assert_recorded(trained(make, "cuda", **options), plain(make, **options))


@GPU
def test_gpu_records_the_update_of_adam_in_float32():
    """In float64 it is not recorded, since a capturable Adam computes its bias correction in float32."""
    options = dict(optimizer="adamw", precision="float32", build=lambda: models.logistic(10))
    trainer = trained(ALGORITHMS["dpsgd"], "cuda", **options)
    assert_recorded(trainer, plain(ALGORITHMS["dpsgd"], **options), apart=1e-4)
    assert any(replay.graph is not None for replay, _ in trainer.stepper.graphs.updates.values())


def pytest_generate_tests(metafunc):
    if "variant" in metafunc.fixturenames:
        every = metafunc.config.getoption("--every-variant")
        metafunc.parametrize("variant", SYNCHRONOUS if every else sorted({*SYNCHRONOUS[::4], "DSGD-AC"}))


@GPU
@pytest.mark.filterwarnings("ignore:.*may diverge")  # DSGD-AC has equal weights
def test_gpu_recorded_steps_of_variants(variant):
    """A sample of the registry; all of it with ``--every-variant``, half a minute more."""
    if "MATCHA" in variant:
        pytest.importorskip("cvxpy")  # for its weights; ``half_hour`` runs this where it may be missing
    config = SMOKE.but(**VARIANTS[variant].changes)
    settings = dict(optimizer=config.optimizer, momentum=config.momentum, epochs=1, build=lambda: models.logistic(10))
    make = lambda: config.algorithm(steps_per_epoch=8)  # noqa: E731
    assert_recorded(trained(make, "cuda", **settings), plain(make, **settings))


@GPU
@pytest.mark.filterwarnings("ignore:Synchronization debug mode is a prototype")
def test_gpu_steps_never_wait_for_the_host():
    trainer = trained(ALGORITHMS["al-dsgd"], "cuda", lr_drops=())  # every graph has been checked by now
    trainer.stepper.begin(2)
    torch.cuda.set_sync_debug_mode("error")
    try:
        for t in range(16, 24):
            trainer.stepper.run(trainer.algorithm.step(t), t)
    finally:
        torch.cuda.set_sync_debug_mode("default")
