"""The notebook's cells run from top to bottom on packed logs and on runs that no experiment lists, and it is committed
with what they showed of the committed runs."""

import json
import math
import os
import re
import shutil
from pathlib import Path

import nbclient
import nbformat
import pytest

from aldsgd.plots import style
from aldsgd.records.listings import names, read_experiment, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments import run
from experiments.running.configuration import RunConfig
from figures import explore
from tests.helpers.calling import SHORT, call
from tests.helpers.made_up_runs import write_run

ROOT = Path(__file__).parents[2]
NOTEBOOK = ROOT / "figures" / "explore.ipynb"
CELLS = [cell for cell in json.loads(NOTEBOOK.read_text(encoding="utf-8"))["cells"] if cell["cell_type"] == "code"]
SHORTER = {"trials=16": "trials=2, epochs=1, seeds=[0]"}
UPDATE = f"jupyter nbconvert --execute --inplace --ExecutePreprocessor.record_timing=False figures/{NOTEBOOK.name}"


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    """Two runs of ``experiments.run``, which writes no list of them."""
    root = tmp_path_factory.mktemp("own")
    for method in ("dpsgd", "aldsgd"):
        assert call(run, "--method", method, *SHORT, "--results", root).code == 0
    return root


def executed(results: Path, monkeypatch, changes: dict[str, str] | None = None) -> list[dict]:
    """Outputs of the cells on a folder, which is named from the root of the repository."""
    monkeypatch.setenv("ALDSGD_RESULTS", os.path.relpath(results, ROOT))
    book = nbformat.read(NOTEBOOK, as_version=4)
    for cell in book.cells:
        for old, new in (SHORTER | (changes or {})).items():
            cell.source = cell.source.replace(old, new)
    nbclient.NotebookClient(book, resources={"metadata": {"path": NOTEBOOK.parent}}).execute()
    return [output for cell in book.cells if cell.cell_type == "code" for output in cell.outputs]


def text(outputs: list[dict]) -> str:
    return "\n".join(output.get("text", "") + output.get("data", {}).get("text/plain", "") for output in outputs)


def pictures(outputs: list[dict]) -> int:
    return sum("image/png" in output.get("data", ()) for output in outputs)


@pytest.mark.long
def test_it_runs_on_packed_logs(tmp_path, monkeypatch):
    """Some of the committed ones: without a list of their own, and of several conditions."""
    (tmp_path / "experiments").mkdir()
    for log in ("main_result_extended.mid", "non_iid.cpu"):
        for suffix in ("csv", "jsonl"):
            shutil.copy(ROOT / "results" / "experiments" / f"{log}.{suffix}", tmp_path / "experiments")
    outputs = executed(tmp_path, monkeypatch, {"[*experiments][0]": '"non_iid"'})
    assert pictures(outputs) == 6 and "dirichlet_alpha 0.1" in text(outputs)
    *_, log, comparison = (each["data"]["text/html"] for each in outputs if "text/html" in each.get("data", ()))
    assert "<td>Softmax minus AL-DSGD</td>" in re.sub(r"<td [^>]*>", "<td>", comparison)
    columns = re.findall("<th>(.*?)</th>", log)
    assert {"key", "lr", "seed", "mean_accuracy"} <= {*columns}


@pytest.mark.long
def test_it_runs_on_runs_of_ones_own(own, monkeypatch):
    outputs = executed(own, monkeypatch)
    assert pictures(outputs) == 6 and re.search(r"own runs +2", text(outputs))


def test_runs_that_no_experiment_lists_stand_under_their_methods(own, tmp_path):
    assert {name: len(keys) for name, keys in explore.experiments(own).items()} == {"own runs": 2}
    log = explore.conditions(own, "own runs")["all runs"]
    assert list(log["method"].unique()) == ["D-PSGD", "AL-DSGD on D-PSGD"]
    root = shutil.copytree(own, tmp_path / "listed")
    write_experiment(root, "mine", "cpu", [("listed", 0, log["run"].iloc[0].config)])
    found = {name: set(explore.conditions(root, name)["all runs"]["method"]) for name in explore.experiments(root)}
    assert found == {"mine": {"listed"}, "own runs": {"AL-DSGD on D-PSGD"}}


def test_what_is_not_there_is_said_in_a_line(own, tmp_path):
    with pytest.raises(ConfigError, match="unknown experiment 'non-iid'; choose one of: own runs$"):
        explore.conditions(own, "non-iid")
    for empty in (tmp_path, tmp_path / "mistyped"):
        with pytest.raises(ConfigError, match="holds no complete run: make some with python -m experiments.quickstart"):
            explore.experiments(empty)


def test_conditions_stand_apart_under_the_settings_that_differ():
    conditions = explore.conditions(ROOT / "results", "non_iid")
    assert [*conditions] == ["dirichlet_alpha 10.0", "dirichlet_alpha 1.0", "dirichlet_alpha 0.1"]
    assert all(log["dirichlet_alpha"].nunique() == 1 for log in conditions.values())


def test_a_condition_is_named_only_after_values_that_all_its_runs_have(tmp_path):
    for changes in ({"method": "dpsgd"}, {"lr": 0.8}, {"lr": 0.1, "validation": 144}):
        write_run(tmp_path, RunConfig(epochs=4, **changes), [0.5] * 8)
    conditions = explore.conditions(tmp_path, explore.OWN)
    assert all(f"lr {lr:g}" in name for name, log in conditions.items() for lr in log["lr"].unique())


def test_it_is_committed_with_what_the_committed_runs_show():
    """No paths of a machine, no errors, and as many runs as there are."""
    outputs = [output for cell in CELLS for output in cell["outputs"]]
    said = "\n".join("".join(output.get("text", output.get("data", {}).get("text/plain", ""))) for output in outputs)
    assert all(cell["execution_count"] for cell in CELLS) and pictures(outputs) == 6
    assert "/home/" not in said and str(ROOT) not in said and "Error" not in said
    assert NOTEBOOK.stat().st_size < 600_000
    root = ROOT / "results"
    for name in names(root):
        count = len({run["key"] for run in read_experiment(root, name)["runs"]})
        assert re.search(rf"^\d+ +{name} +{count}$", said, re.MULTILINE), f"{name} has other runs now: {UPDATE}"


def test_a_run_that_diverged_is_marked_on_its_graph(tmp_path):
    config = {
        "dataset": "house.csv",
        "model": "mlp",
        "workers": 4,
        "graph": "ring",
        "graphs": 1,
        "epochs": 2,
        "lr": 0.1,
    }
    ends = {"dpsgd": [0.9, math.nan, 0.5, 0.7], "matcha": [0.8, 0.8, 0.6, 0.7]}
    for method, tested in ends.items():
        with RunStore(tmp_path).writer(config | {"method": method, "seed": 0}, {}, ("r2",)) as writer:
            for epoch in (1, 2):
                workers = [{"epoch": epoch, "worker": place, "test_r2": r2} for place, r2 in enumerate(tested)]
                mean = sum(tested) / 4
                network = {"worst_r2": mean, "mean_r2": mean, "best_r2": mean, "averaged_r2": mean}
                writer.append([*workers, {"epoch": epoch, **network}])
            writer.finish({"more_is_better": {"r2": True}})
    graphs = style.make(explore.plot_on_graphs, explore.conditions(tmp_path, explore.OWN)["all runs"])
    assert ["diverged" in axes.get_title(loc="left") for axes in graphs.axes[:2]] == [True, False]
    assert graphs.axes[-1].get_xlim() == (0.6, 0.8)  # of the colours
