"""A script of the user's that calls the library and saves the models, alone and under torchrun."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
import torch

import aldsgd
from aldsgd.graphs import ring, star
from aldsgd.workers.saved_models import load_model, load_state
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig
from tests.helpers import warm
from tests.helpers.listings import listing

ROOT = Path(__file__).parents[2]
# A script that calls train, twice more in float64, and what each process has in the end.
SCRIPT = """import os

from torch import nn

from aldsgd import ALDSGD, DPSGD, Topology, load, train

ring = Topology.from_edges(4, [(0, 1), (1, 2), (2, 3), (3, 0)])
data = load("digits").subset(256, 64)


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))


result = train(ALDSGD(DPSGD(ring)), model, data, epochs=2, lr=0.1)
rank = os.environ.get("RANK", "0")
print(f"process {rank} hosts {len(result.workers.modules)} of 4; worst worker {result.final['worst_accuracy']:.3f}")

import json, sys

options = dict(epochs=2, lr=0.1, precision="float64")
exact = [train(ALDSGD(DPSGD(ring)), model, data, **options, momentum=m) for m in (0, 0.9)]
exact[0].save(sys.argv[1] + "_models")
kept = [[{k: v for k, v in row.items() if "seconds" not in k} for row in found.rows] for found in exact]
open(sys.argv[1] + os.environ.get("RANK", ""), "w").write(json.dumps([kept, len(result.workers.modules), result.final]))
"""


@pytest.mark.long
def test_the_same_script_is_spread_over_the_processes_of_torchrun(tmp_path):
    (tmp_path / "own.py").write_text(SCRIPT)
    spread = ["-m", "torch.distributed.run", "--standalone", "--nproc_per_node", "2", "own.py", "rank"]
    for command in (["own.py", "alone"], spread):
        done = warm.run(command, tmp_path, PYTHONPATH=str(ROOT))
        assert done.returncode == 0, done.stderr
    (rows, hosted, _), *ranks = (json.loads((tmp_path / name).read_text()) for name in ("alone", "rank0", "rank1"))
    assert hosted == 4
    assert "process 0 hosts 2 of 4; worst" in done.stdout and "process 1 hosts 2 of 4; worst" in done.stdout
    assert ranks[0][2] == ranks[1][2], "both have the rows of the whole network"
    for found, hosts, _ in ranks:
        assert hosts == 2
        for one, other in zip(rows, found, strict=True):
            for expected, row in zip(one, other, strict=True):
                assert expected.keys() == row.keys()
                for name, value in expected.items():
                    assert value == row[name] or abs(value - row[name]) <= 1e-9 * abs(value), name
    whole, parts = (tmp_path / f"{name}_models" for name in ("alone", "rank"))
    assert sorted(file.name for file in whole.iterdir()) == sorted(file.name for file in parts.iterdir())
    for file in ("averaged", *(f"worker-{i:04d}" for i in range(4))):
        one, two = (load_state(folder / f"{file}.safetensors") for folder in (whole, parts))
        torch.testing.assert_close(two, one, rtol=1e-9, atol=1e-12)


@pytest.mark.long
def test_the_first_lines_that_a_reader_types(capsys, tmp_path):
    scope = {}
    exec(listing("first"), scope)
    result, out = scope["result"], capsys.readouterr().out
    numbers = [100 * result.final[f"{which}_accuracy"] for which in ("worst", "mean", "averaged")]
    assert min(numbers) > 90 and "digits, 8 workers, 10 epochs: accuracy of the worst worker" in out
    assert [float(number) for number in re.findall(r"([\d.]+) %", out)][-3:] == pytest.approx(numbers, abs=0.006)
    assert out.endswith(f"{result.final['logical_bytes'] / 1e6:.3g} MB sent\n")
    inputs = scope["load"]("digits").test_inputs
    assert torch.equal(load_model(result.save(tmp_path))(inputs).argmax(1), load_model(tmp_path)(inputs).argmax(1))
    with pytest.raises(aldsgd.ConfigError, match="unknown model 'mpl': choose one of"):
        aldsgd.train(aldsgd.DPSGD(ring(4)), "mpl", aldsgd.load("digits"))


def test_what_is_printed_says_what_it_is():
    assert repr(ring(8)) == "ring: 8 workers, 8 edges, 2 neighbours each"
    assert repr(star(4)) == "star: 4 workers, 3 edges, 1 to 3 neighbours each"
    assert repr(aldsgd.ALDSGD(aldsgd.DPSGD(ring(8)))) == "ALDSGD(DPSGD(ring, 8 workers))"
    for entry in METHODS.values():
        made = RunConfig(method=entry.name).algorithm(10)
        assert re.search(r"\b[48] workers", repr(made)) and len(repr(made)) < 120, entry.name
    assert set(aldsgd.__all__) < set(dir(aldsgd))
    assert [name for name in aldsgd.__all__ if not re.search(rf"\b{name}\b", aldsgd.__doc__)] == []


def test_a_result_draws_its_log_and_a_notebook_displays_the_figure():
    result = aldsgd.train(aldsgd.DPSGD(ring(3)), "logistic", aldsgd.load("digits").subset(60, 30), epochs=2, lr=0.1)
    for each in (result, replace(result, trainer=None)):  # the second is what unpickling gives
        of_metric, of_loss = (figure := each.plot()).axes
        ends = {line.get_label(): line.get_ydata()[-1] for line in of_metric.lines}
        assert len(ends) == 3 + 3 and ends["worst worker"] == pytest.approx(100 * result.final["worst_accuracy"])
        assert of_loss.lines[-1].get_ydata()[-1] == pytest.approx(result.final["train_loss"])
    assert figure._repr_png_().startswith(b"\x89PNG")
