"""A user's study is one file in experiments/, and needs no entry in the registry."""

import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

import experiments
import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support import commands, console
from experiments.cli.several_studies import select_studies
from experiments.study.catalogue import study_named
from figures import all as all_figures
from tests.helpers.listings import listing
from tests.helpers.made_up_runs import write_run
from tests.helpers.recorded_tables import network_row
from tests.helpers.studies import run_study, script_modules

ROOT = Path(__file__).resolve().parents[2]
CONFIGURATIONS = '''"""Does D-PSGD reach a higher accuracy with a larger learning rate?

This script trains D-PSGD with two learning rates, using 8 workers on the paper's 53.8 % graph and
five seeds. We expect the 95 % confidence interval of the difference, paired by seed, to lie
above zero.

    python -m experiments.larger --data DIR

Topic: Learning rates: is a larger one better?
"""

from aldsgd.tables.paired import Measure
from experiments.report.study_table import ENDS, by_label, versus
from experiments.shared.scales import SMALL, Entry, method
from experiments.running.script import script


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return one configuration per learning rate, with a label such as "lr 0.1"."""
    base = method(SMALL[preset].but(seed=seed), "D-PSGD")
    return [(f"lr {lr:g}", base.but(lr=lr), "learning rates") for lr in (0.1, 0.2)]


table = by_label([*ENDS, Measure("mean, minus at 0.1", "mean", versus(lr=0.1))])

if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
'''


@pytest.fixture
def larger(request, tmp_path, monkeypatch):
    """A checkout with the given source as experiments/larger.py, and no other change."""
    (tmp_path / "experiments").mkdir()
    for path in (ROOT / "experiments").iterdir():
        (tmp_path / "experiments" / path.name).symlink_to(path)
    for name in ("paper_tables.py", "figures"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "experiments" / "larger.py").write_text(request.param, encoding="utf-8")
    monkeypatch.setattr(commands, "folder", lambda: tmp_path)
    monkeypatch.setattr(experiments, "__path__", [*experiments.__path__, str(tmp_path / "experiments")])
    for found in (commands.registry, script_modules):
        found.cache_clear()
    yield script_modules()["larger"]
    del sys.modules["experiments.larger"], experiments.larger
    for found in (commands.registry, script_modules):
        found.cache_clear()


WITHOUT_FIGURE = listing("study").replace('["figures.paper.ablation"]', "[]")


@pytest.mark.parametrize("larger", [listing("study"), WITHOUT_FIGURE], indirect=True, ids=["docs", "general figure"])
def test_a_new_study_needs_one_file(larger, tmp_path):
    assert select_studies(["larger"]) == [larger.STUDY]
    ended = run_study(larger, "--preset", "smoke", "--results", tmp_path / "mine", "--quiet")
    rows = [line for line in ended.out.splitlines() if line.startswith("|")]
    assert "learning rate 0.1 and 0.2" in ended.out and "twice the learning rate" in rows[-1], ended.err
    assert all((tmp_path / "mine" / f"larger.smoke.{suffix}").is_file() for suffix in ("pdf", "csv"))
    assert "\n".join(rows) in paper_tables.render("all", tmp_path / "mine")
    assert tmp_path / "out" / "larger.pdf" in all_figures.draw(tmp_path / "mine", tmp_path / "out")


@pytest.mark.parametrize("larger", [CONFIGURATIONS], indirect=True, ids=["configurations"])
def test_a_study_of_configurations_needs_one_file(larger, tmp_path):
    assert "larger" in [study.name for study in select_studies()]
    assert "  larger                is a larger one better?" in console.listed()
    store, entries = RunStore(tmp_path), []
    for seed in (0, 1):
        for label, config, _ in larger.configurations("smoke", seed):
            with store.writer(config.record(), {}, ("accuracy",)) as writer:
                accuracy = config.lr + 0.01 * seed
                workers = [{"epoch": 1, "step": 9, "worker": i, "test_accuracy": accuracy} for i in range(2)]
                writer.append([*workers, {"epoch": 1, "step": 9, **network_row(accuracy, accuracy, accuracy, 0.0, 1)}])
                writer.finish()
            entries.append((label, seed, config.record()))
    write_experiment(tmp_path, "larger", "smoke", entries, {label: "rates" for label, *_ in entries})
    head, *rows = paper_tables.table("larger", tmp_path).text
    assert head == ["configuration", "seeds", "worst worker", "mean worker", "averaged model", "mean, minus at 0.1"]
    assert [row[:2] for row in rows] == [["lr 0.1", "2"], ["lr 0.2", "2"]]
    assert rows[0][-1] == "" and rows[1][-1].startswith("+10.00 ± 0.00")


@pytest.mark.parametrize("larger", [CONFIGURATIONS], indirect=True, ids=["configurations"])
def test_a_study_of_configurations_runs_with_other_workers(larger, tmp_path):
    options = "--preset", "smoke", "--seeds", 0, "--workers", 4, "--quiet", "--results", tmp_path / "mine"
    script = SimpleNamespace(STUDY=study_named("larger"), __name__="larger", __doc__="")
    ended = run_study(script, *options)
    assert ended.code == 0 and "| lr 0.2" in ended.out, ended.err
    assert [run.config["workers"] for run in RunStore(tmp_path / "mine").runs()] == [4, 4]


@pytest.mark.parametrize(
    ("larger", "message"),
    [
        (listing("study").replace('baseline="D-PSGD"', 'baseline="DPSGD"'), "has no row 'DPSGD'"),
        (listing("study").replace('name="larger"', 'name="sparsity"'), "needs name='larger'"),
        (listing("study").replace("(lr=", "(learning_rate="), "experiments.larger is left out: 'learning_rate'"),
    ],
    indirect=["larger"],
    ids=["baseline", "name", "field"],
)
def test_a_mistake_in_a_new_study_is_named_and_does_not_stop_the_others(larger, message, tmp_path):
    config = study_named("main_result").planned_runs("smoke")[0].config
    write_run(tmp_path / "mine", config, [0.5] * 8)
    for name in ("main_result", "larger"):
        write_experiment(tmp_path / "mine", name, "smoke", [("D-PSGD", 0, config.record())])
    with pytest.warns(UserWarning, match=message):
        assert paper_tables.table_names("all", tmp_path / "mine")[0] == "main_result"
