"""GASLoC and DeMo: against plain transcriptions, identities, and bytes by hand."""

import numpy as np
import pytest
import torch
from scipy.fft import dctn, idctn

from aldsgd.graphs import complete
from aldsgd.graphs.schedules import drawn, random_matching
from aldsgd.method.codecs import Cosines, Sparse
from aldsgd.support.errors import ConfigError
from baselines.allreduce import AllReduce
from baselines.dpsgd import DPSGD
from baselines.related.demo import DeMo
from baselines.related.gasloc import GASLoC
from baselines.related.local_sgd import LocalSteps
from baselines.related.outer_step import DiLoCo, OuterStep
from tests.helpers.local_steps import CLOSE, SLOWLY, bytes_a_step, same
from tests.helpers.quadratics import Quadratics, end, walk


def test_gasloc_on_random_pairs_equals_its_transcription():
    n, problem = 6, Quadratics(6)
    x = theta = before = problem.start
    for t, *_, eta, after in walk(GASLoC(DPSGD(random_matching(n, 4)), 3, 0.6, 0.4), problem, **SLOWLY):
        x = x - eta * problem.gradient(x, t)
        if t % 3 == 2:
            edges = [np.eye(n)[i] - np.eye(n)[j] for i, j in drawn(n, 4, t // 3)]
            laplacian = sum(np.outer(edge, edge) for edge in edges) / 2
            proposed = theta + 0.6 * (x - theta)
            x = theta = proposed - laplacian @ proposed + 0.4 * (proposed - before)
            before = proposed
        np.testing.assert_allclose(after["x"], x, **CLOSE)
    assert bytes_a_step(GASLoC(DPSGD(random_matching(n)), 3), 6) == [0, 0, n * 400] * 2


def test_gasloc_of_all_is_diloco_in_the_mean_where_all_curve_alike():
    problem = Quadratics(4)
    problem.a = np.tile(problem.a[:1], (4, 1))
    ours, diloco = (
        end(method, problem, start=same(problem)).mean(axis=1)
        for method in (GASLoC(DPSGD(complete(4)), 3, 0.7, 0.9), DiLoCo(4, 3, 0.7, 0.9))
    )
    np.testing.assert_allclose(ours, diloco, **CLOSE)


def test_gasloc_without_an_outer_step_is_gossip_after_local_steps():
    problem, core = Quadratics(5), DPSGD(random_matching(5))
    np.testing.assert_allclose(end(GASLoC(core, 3, 1.0, 0.0), problem), end(LocalSteps(core, 3), problem), **CLOSE)
    with pytest.raises(ConfigError, match="does not mix exactly once"):
        GASLoC(AllReduce(5))
    with pytest.raises(ConfigError, match="keeps state about earlier models"):
        OuterStep(GASLoC(core))


def test_demo_equals_its_transcription_block_by_block():
    """A matrix in blocks of 48 x 35, and a vector in blocks of 35; three workers, so that some numbers come twice."""
    n, k, shapes = 3, 5, [(96, 70), (70,)]
    places = np.arange(96 * 70).reshape(96, 70)
    blocks = [places[i : i + 48, j : j + 35] for i in (0, 48) for j in (0, 35)] + [
        6720 + np.arange(35),
        6755 + np.arange(35),
    ]
    problem = Quadratics(n, p=6790)
    x, m, shared = same(problem), np.zeros((n, 6790)), 0
    for t, *_, eta, after in walk(DeMo(n, k, 0.9), problem, 8, start=x, shapes=shapes, **SLOWLY):
        m, x = 0.9 * m + eta * problem.gradient(x, t), x.copy()
        for block in blocks:
            total, senders = np.zeros(block.shape), np.zeros(block.shape)
            for own in m:
                cosines = dctn(own[block], norm="ortho")
                sent = abs(cosines) >= np.sort(abs(cosines), axis=None)[-k]
                own[block] -= idctn(cosines * sent, norm="ortho")
                total, senders = total + cosines * sent, senders + sent
            x[:, block] -= eta * np.sign(idctn(total / np.maximum(senders, 1), norm="ortho"))
            shared += (senders > 1).sum()
        np.testing.assert_allclose(after["x"], x, **CLOSE)
    assert shared > 10


def test_demo_makes_one_model_of_different_ones_and_sends_values_with_their_places():
    models = end(DeMo(4), Quadratics(4, p=100), 5)
    np.testing.assert_allclose(models, np.repeat(models[:, :1], 4, axis=1), **CLOSE)
    message = 32 * 4 + 32 * 12 // 8  # one block of 4,096 numbers
    assert bytes_a_step(DeMo(4), 3, 4096) == [12 * message + 6 * 4 * 4096, 12 * message, 12 * message]


def test_what_demo_sends_arrives_with_its_marks():
    codec = Cosines(Sparse(3), ((8, 130), (5,)))
    rows = torch.randn(2, 1045, generator=torch.Generator().manual_seed(0))
    torch.testing.assert_close(codec.idct(codec.dct(rows)), rows)
    q = codec.top_k(codec.dct(rows))[0]
    row = torch.cat([q, q != 0])
    assert int(row[1045:].sum()) == 3 * (5 + 1)  # blocks of 8 x 26
    assert len(codec.pack(row)) == codec.size(len(row), 4) and torch.equal(codec.unpack(codec.pack(row), row), row)
