"""DiLoCo's descendants that send a part at a time, or few entries: against plain transcriptions, identities, bytes."""

import numpy as np
import pytest
import torch

from aldsgd.method.codecs import InBlocks, Sparse, SparseLevels
from aldsgd.support.errors import ConfigError
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from baselines.related.local_sgd import LocalSteps
from baselines.related.outer_step import OuterStep
from baselines.related.sparseloco import SparseLoCo
from baselines.related.streaming_diloco import StreamingDiLoCo
from baselines.single import Single
from experiments.running.configuration import RunConfig
from tests.helpers.local_steps import CLOSE, SLOWLY, bytes_a_step, same
from tests.helpers.quadratics import Quadratics, end, random_graph, walk


@pytest.mark.parametrize("delay, keep", [(0, 0.0), (1, 0.5), (1, 0.2)])
def test_streaming_diloco_equals_its_transcription(delay, keep):
    """Ten numbers in fragments of four, four and two, sent after steps 2, 4 and 7, 9, 11 and 14, ..."""
    n, problem = 4, Quadratics(4, p=10)
    x = same(problem)
    z, u, under_way = x[0].copy(), np.zeros(10), {}
    algorithm = StreamingDiLoCo(Single(n), 7, 3, delay, keep, nu=0.6, mu=0.8)
    for t, *_, eta, after in walk(algorithm, problem, start=x.copy(), **SLOWLY):
        x = x - eta * problem.gradient(x, t)
        for part, turn in ((slice(0, 4), 2), (slice(4, 8), 4), (slice(8, 10), 0)):
            if (t + 1) % 7 == turn:
                under_way[t + delay] = part, x[:, part].mean(axis=0)
        if t in under_way:
            part, mean = under_way[t]
            gap = z[part] - mean
            u[part] = 0.8 * u[part] + gap
            z[part] -= 0.6 * (gap + 0.8 * u[part])
            x[:, part] = keep * x[:, part] + (1 - keep) * z[part]
        np.testing.assert_allclose(after["x"], x, **CLOSE)


def test_one_fragment_without_delay_is_diloco():
    problem = Quadratics(5)
    for core in (Single(5), DPSGD(random_graph(5, 1))):
        for start in (problem.start, same(problem)):
            found = end(StreamingDiLoCo(core, 6, 1, 0, 0.0, nu=0.7), problem, start=start, **SLOWLY)
            expected = end(OuterStep(core, "diloco", 6, 0.7, 0.9), problem, start=start, **SLOWLY)
            np.testing.assert_allclose(found, expected, **CLOSE)


def test_fragments_send_as_much_as_the_whole_a_part_at_a_time():
    whole = bytes_a_step(OuterStep(Single(8), "diloco", 20), 60)
    parts = bytes_a_step(StreamingDiLoCo(Single(8), 20, fragments=4), 60)
    assert sum(parts) == sum(whole) and [t for t, sent in enumerate(parts) if sent] == list(range(4, 60, 5))
    assert max(parts[20:]) == max(whole[20:]) / 4 == 2 * 7 * 25 * 4


@pytest.mark.parametrize("codec", [None, Sparse(0.25), SparseLevels(0.5, 1)])
def test_sparseloco_equals_its_transcription(codec):
    n, problem = 5, Quadratics(5, p=12)
    x = z = same(problem)
    e = 0 * x
    for t, *_, eta, after in walk(SparseLoCo(Single(n), codec, 4, 0.9, 0.8), problem, start=x, **SLOWLY):
        x = x - eta * problem.gradient(x, t)
        if t % 4 == 3:
            e = 0.8 * e + z - x
            q = e if codec is None else np.stack([codec(torch.tensor(row)).numpy() for row in e])
            e, x = e - q, np.tile(z[0] - 0.9 * q.mean(axis=0), (n, 1))
            z = x
        for name, expected in (("x", x), ("z", z), ("e", e)):
            np.testing.assert_allclose(after[name], expected, rtol=0, atol=1e-12, err_msg=name)
        # Both go on from the same numbers: a codec is a step function, of which rounding may change the step.
        x, z, e = after["x"], after["z"], after["e"]


def test_the_largest_entries_of_each_block_of_each_tensor_are_sent():
    """Loops: each tensor in equal blocks of sides up to 64, each block with its share of entries, one at least."""
    blocks = {(128, 65): (64, 13), (130,): (1, 26), (6, 5, 2): (6, 10), (1,): (1, 1), (): (1, 1), (67, 3): (1, 3)}
    row = torch.randn(sum(int(np.prod(shape)) for shape in blocks), generator=torch.Generator().manual_seed(0))
    few, levels = (InBlocks(codec, tuple(blocks)) for codec in (Sparse(1 / 32), SparseLevels(3, 2)))
    start, expected = 0, []
    for shape, (h, w) in blocks.items():
        size = int(np.prod(shape))
        tensor = row[start : start + size].view(shape[0] if len(shape) > 1 else 1, -1).numpy()
        sent = np.zeros_like(tensor)
        for i in range(0, tensor.shape[0], h):
            for j in range(0, tensor.shape[1], w):
                block = abs(tensor[i : i + h, j : j + w])
                least = np.sort(block, axis=None)[-max(1, round(h * w / 32))]
                sent[i : i + h, j : j + w] = tensor[i : i + h, j : j + w] * (block >= least)
        start += size
        expected.append(sent.ravel())
    np.testing.assert_array_equal(few(row).numpy(), np.concatenate(expected))
    found = [len(part[part != 0].unique()) for part in levels(row).split([8320, 130, 60, 1, 1, 201])]
    assert max(found) <= 4 < sum(found)  # four levels for each tensor
    for codec in (few, levels):
        wire = codec.pack(codec(row))
        assert len(wire) == codec.size(len(row), 4) and torch.equal(codec.unpack(wire, row), codec(row))


def test_no_tensor_of_a_model_is_left_out():
    """A layer, and a bias whose gradients are a hundred times smaller."""
    problem, shapes = Quadratics(4, p=4160), [torch.Size([64, 64]), torch.Size([64])]
    problem.a[:, 4096:] /= 100
    problem.noise[..., 4096:] /= 100
    algorithm = SparseLoCo(Single(4), Sparse(1 / 64), 2)
    last = end(algorithm, problem, 6, start=same(problem), shapes=shapes)[-1]
    assert 3 <= (last != same(problem))[0, 4096:].sum() <= 12  # by four workers, in three exchanges


def test_sparseloco_that_sends_all_is_local_sgd():
    problem = Quadratics(5)
    for start in (problem.start, same(problem)):
        expected = end(LocalSteps(AllReduce(5), 4), problem, start=start, **SLOWLY)
        np.testing.assert_allclose(
            end(SparseLoCo(Single(5), None, 4), problem, start=start, **SLOWLY), expected, **CLOSE
        )


def test_what_was_not_sent_is_not_lost():
    """beta = nu = 1: Z less what waits goes the mean way of the workers, whatever the codec leaves out."""
    problem = Quadratics(5, p=12)
    for t, before, g, eta, after in walk(SparseLoCo(Single(5), SparseLevels(2, 1), 3, 1.0, 1.0), problem):
        if t % 3 == 2 and t > 2:
            way = before["x"] - eta * g - before["z"]
            expected = (before["z"] - before["e"] + way).mean(axis=0)
            np.testing.assert_allclose((after["z"] - after["e"]).mean(axis=0), expected, **CLOSE)


def test_every_worker_sends_its_few_entries_to_every_other():
    codec = SparseLevels(0.1)
    found = bytes_a_step(SparseLoCo(Single(8), codec, 5), 20)
    message = 4 * 4 + (10 * 7 + 7) // 8 + (10 * 2 + 7) // 8  # four values; ten places of 7 bits, and of 2
    assert codec.size(100, 4) == message
    assert found == ([0] * 4 + [56 * message + 2 * 7 * 400]) + ([0] * 4 + [56 * message]) * 3


@pytest.mark.parametrize(
    "make, message",
    [
        (lambda: StreamingDiLoCo(Single(4), 10, fragments=0), "fragments = 0"),
        (
            lambda: StreamingDiLoCo(Single(4), 10, fragments=4, delay=2),
            "each fragment must arrive before the next is sent",
        ),
        (lambda: StreamingDiLoCo(Single(4), 10, keep=1.5), "keep = 1.5"),
        (lambda: StreamingDiLoCo(AllReduce(4)), "averages all models by itself"),
        (lambda: StreamingDiLoCo(Single(4), mu=1.0), "is not a valid momentum; give mu in"),
        (lambda: SparseLoCo(Single(4), None, beta=-0.1), "beta = -0.1"),
        (lambda: SparseLoCo(Single(4), None, tau=0), "tau = 0"),
        (lambda: RunConfig(method="sparseloco").but(share=0.0).algorithm(5), "share = 0.0"),
        (lambda: RunConfig(method="sparseloco").but(bits=9).algorithm(5), "bits = 9"),
    ],
)
def test_what_makes_no_sense_is_one_sentence(make, message):
    with pytest.raises(ConfigError, match=message) as caught:
        make()
    assert "\n" not in str(caught.value)
