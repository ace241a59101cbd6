"""Every experiment's smoke runs have a table and a figure, of all runs or of some, whatever their labels say."""

import json
import re
import subprocess
import sys
import warnings
from pathlib import Path
from types import SimpleNamespace

import pandas as pd
import pytest
from matplotlib.figure import Figure

import paper_tables
from aldsgd.graphs.links import Link
from aldsgd.plots import widths
from aldsgd.records import provenance
from aldsgd.records.listings import load_experiment, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.tables.headings import shown_label
from baselines.discovery import VARIANTS
from experiments.cli.run_lists import distinct
from experiments.report.study_table import learning_rate, study_runs
from experiments.report.tables.searches import chosen
from experiments.running.configuration import RunConfig
from experiments.running.one_run import prepare, train_run
from experiments.running.options import Execution
from experiments.searches.own_rates import FINALISTS
from experiments.settings import CIFAR10, CIFAR100, MID, MID_SEEDS
from experiments.shared.rates import LONGER, by_setting, own_rate
from experiments.shared.scales import (
    MID_FASHION,
    PROPOSED,
    SMALL,
    TUNING_SEED,
)
from experiments.shared.setups.paper import islands
from experiments.studies.common import leader_table
from experiments.studies.extended.communication import seconds_on
from experiments.studies.robustness import half_rates
from experiments.study.catalogue import load_log, study_named, with_extended
from experiments.study.log import listed_log
from figures import all as figures
from tests.helpers.calling import state_of_checkout
from tests.helpers.recorded_tables import network_row, record
from tests.helpers.studies import requests_of_all, run_list, script_modules

pytestmark = [
    pytest.mark.long,
    pytest.mark.filterwarnings("ignore:.*no model was exchanged"),
    pytest.mark.filterwarnings("ignore:.*no model arrived"),
    pytest.mark.filterwarnings("ignore:.*leaves nothing of"),
]

ROOT = Path(__file__).parents[2]
STUDIES = [study for name in script_modules() for study in with_extended(study_named(name))]
EXPERIMENTS = tuple(study.name for study in STUDIES if study.full_log and study.in_all)


def plan(names, options):
    requests, _ = requests_of_all([*map(study_named, names)], options.preset, options.seeds)
    return {each.study.name: run_list(each.study, each.preset, seeds=each.seeds).runs for each in requests}


def script_of(name):
    return script_modules()[name.removesuffix("_extended")]


@pytest.fixture(scope="module")
def smoke(tmp_path_factory):
    """Every run of every smoke preset with seed 0, trained in this process, and its lists."""
    root = tmp_path_factory.mktemp("smoke")
    execution = Execution(results=str(root), threads=1, checkpoint_every=0, quiet=True)
    entries = plan(EXPERIMENTS, SimpleNamespace(preset="smoke", seeds=[0], link=None))
    store = RunStore(root)
    with pytest.MonkeyPatch.context() as patch, warnings.catch_warnings():
        # Some studies are about disconnected schedules and unstable coefficients.
        warnings.filterwarnings("ignore", r"the exchanges of .* do not connect|.* may diverge|.* is more than 1")
        warnings.filterwarnings("ignore", "no model (arrived|was exchanged)")
        patch.setattr(provenance, "_state_of_loaded_code", state_of_checkout)
        for _, _, config in distinct(run for runs in entries.values() for run in runs):
            train_run(store, config, execution)
    for name in entries:
        run_list(study_named(name), "smoke", seeds=[0]).write(str(root))
    return root


def test_every_experiment_has_a_table_and_a_figure(smoke, tmp_path, monkeypatch):
    """Laid out, not painted: what files hold is looked at in tests/figures/test_drawn.py."""
    monkeypatch.setattr(Figure, "savefig", lambda self, *_, **__: self.draw_without_rendering())
    written = {path.name for path in figures.draw(smoke, tmp_path, only=EXPERIMENTS)}
    for name in EXPERIMENTS:
        table = paper_tables.table(name, smoke)
        labels = {shown_label(label) for label, _, _ in load_experiment(smoke, name)}
        assert "no conclusion" in table.caption
        if name == "main_result_extended":  # what rotation and leaders add stands below the labels
            assert set(table.rows.iloc[:-5, 0]) == labels and len(table.rows) == len(labels) + 5
        elif name not in ("sparsity_extended", "sensitivity"):
            assert table.rows.iloc[:, 0].tolist() == list(
                dict.fromkeys(t for t in table.rows.iloc[:, 0] if t in labels)
            )
            assert len(table.rows) == len(labels)
        assert {f"{name}.pdf", f"{name}.png"} <= written


def test_heads_count_the_runs_of_their_presets():
    """ "; 40 runs" of the smaller preset first, and "mid: 15 runs" of the larger."""
    counts: dict[str, list[int]] = {}
    for preset in ("cpu", "mid"):
        for name, runs in plan(EXPERIMENTS, SimpleNamespace(preset=preset, seeds=None, link=None)).items():
            counts.setdefault(name, []).append(len({json.dumps(config.record()) for _, _, config in runs}))
    assert counts
    for name, expected in counts.items():
        if "STUDY" in vars(script_of(name)):  # experiments/README.md counts the runs of the paper's scripts
            continue
        head = " ".join(script_of(name).__doc__.split())
        assert [int(n) for n in re.findall(r"(?:;|mid:) (\d+) runs", head)] == expected, name


def test_heads_on_all_of_cifar10_say_what_one_worker_alone_reaches():
    """For each network of theirs that was trained so, the mean over the seeds, as in the table."""
    table = paper_tables.table("alone", ROOT / "results").rows
    reached = {
        row["configuration"].split(",")[0]: f"{row['mean worker'].value.mean:.1f} %" for row in table.to_dict("records")
    }
    assert set(reached) == {"resnet_small", "cnn"}
    found = set()
    for name, runs in plan(EXPERIMENTS, SimpleNamespace(preset="mid", seeds=[0], link=None)).items():
        models = {c.model for _, _, c in runs if c.dataset == "cifar10" and not c.train_images} & set(reached)
        head = " ".join(script_of(name).__doc__.split())
        if models and not name.endswith("_extended"):
            assert all(reached[model] in head for model in models), name
            found.add(name)
    assert found >= {"doubts", "half_rates", "momentum", "own_rates"}


def test_smoke_presets_are_small(smoke):
    configs = [run.config for run in RunStore(smoke).runs()]
    assert 100 < len(configs) < 400
    small = ("mlp", "mlp_narrow", "logistic", "resnet_small_gn", "gpt")
    assert {config["model"] for config in configs} <= set(small)
    assert max(config["epochs"] * (config["train_images"] + config["test_images"]) for config in configs) <= 1280


def test_figures_and_tables_come_back_byte_for_byte(smoke, tmp_path):
    for folder in ("first", "second"):
        for name in ("convergence_extended", "sensitivity", "baseline_audit_extended"):
            figures.selected(smoke, name)[0](smoke, tmp_path / folder)
            (tmp_path / folder / f"{name}.table").write_text(paper_tables.render(name, smoke), encoding="utf-8")
    assert (
        len(list((tmp_path / "first").glob("[!.]*"))) == 18
    )  # a PDF, a PNG, two captions, the source and a table of each
    for path in sorted((tmp_path / "first").iterdir()):
        assert path.read_bytes() == (tmp_path / "second" / path.name).read_bytes(), path.name


def test_labels_are_display(smoke, tmp_path):
    """No table depends on what the labels of a list say."""
    (tmp_path / "experiments").mkdir()
    (tmp_path / "runs").symlink_to(smoke / "runs")
    for name in EXPERIMENTS:
        listing = json.loads((smoke / "experiments" / f"{name}.json").read_text())
        places = {label: f"row {i}" for i, label in enumerate(dict.fromkeys(run["label"] for run in listing["runs"]))}
        listing["runs"] = [run | {"label": places[run["label"]]} for run in listing["runs"]]
        (tmp_path / "experiments" / f"{name}.json").write_text(json.dumps(listing))
        before, after = (paper_tables.table(name, root).rows.map(str) for root in (smoke, tmp_path))
        assert after.equals(before.replace({shown_label(label): place for label, place in places.items()})), name


def test_tables_and_figures_of_some_of_the_runs_say_so(smoke, tmp_path):
    extended = [f"{name}_extended" for name in ("convergence", "sparsity", "communication", "baseline_audit")]
    for name in (*extended, "sensitivity", "degree_effect"):
        entries = load_experiment(smoke, name)
        root = tmp_path / name
        (root / "runs").mkdir(parents=True)
        for _, _, run in entries[2:4]:
            for path in (run.csv, run.csv.with_suffix(".json")):
                (root / "runs" / path.name).write_bytes(path.read_bytes())
        write_experiment(root, name, "smoke", [(label, seed, run.config) for label, seed, run in entries])
        assert (
            f"{len(entries) - 2} of {len(entries)} planned runs are missing" in paper_tables.table(name, root).caption
        )
        (draw,) = figures.selected(root, name)
        assert draw(root, tmp_path, widths.COLUMN_WIDTH)


def test_tables_and_figures_never_import_torch():
    paths = [path.relative_to(ROOT).with_suffix("") for path in (ROOT / "figures").rglob("[a-z]*.py")]
    assert len(paths) > 30
    code = "import sys, paper_tables\n" + "".join(f"import {'.'.join(path.parts)}\n" for path in paths)
    subprocess.run([sys.executable, "-c", f"{code}assert 'torch' not in sys.modules"], cwd=ROOT, check=True)


def test_methods_are_held_to_one_target_and_one_reference_whatever_graphs_and_epochs_they_use():
    def curves(name, label):
        """The evaluations before the last one are on other images."""
        entries = load_experiment(ROOT / "results", name)
        return pd.DataFrame({seed: run.series("mean_accuracy")[:-1] for own, seed, run in entries if own == label})

    rows = paper_tables.table("communication_extended", ROOT / "results").rows.set_index("configuration")
    assert {"D-PSGD", "D-PSGD, three graphs", "AL-DSGD, three graphs", "MATCHA, twice the epochs"} <= set(rows.index)
    target = 95 * curves("communication_extended", "D-PSGD").iloc[-1].mean()
    assert [cell.value for cell in rows["target (%)"]] == pytest.approx([target] * len(rows))
    gains = curves("convergence_extended", "AL-DSGD, three graphs") - curves("convergence_extended", "D-PSGD")
    cell = paper_tables.table("convergence_extended", ROOT / "results").cell("AL-DSGD, three graphs", "minus D-PSGD")
    assert cell.value.mean == pytest.approx(100 * gains.mean(axis=None))


def test_the_audit_marks_the_workers_that_never_exchange():
    config = {"graph": "paper:53.8", "graphs": 1, "workers": 8, "method": "dpsgd_released", "core": None}
    assert islands(config) == [[0, 4], [1], [2, 3, 6], [5], [7]]
    assert islands({**config, "graph": "paper:100"}) == [[0, 4], [1, 2, 3, 5, 6, 7]]
    assert islands({**config, "graph": "paper:100", "graphs": 2}) == [list(range(8))]
    assert islands({**config, "method": "aldsgd", "core": "dpsgd_released"})[1] == [1]
    assert islands({**config, "method": "dpsgd"}) == [list(range(8))]


@pytest.mark.parametrize("label", ["D-PSGD", "MATCHA", "all-reduce", "AL-DSGD on MATCHA", "no exchange"])
def test_a_repriced_link_is_what_training_with_it_would_record(label):
    base = RunConfig(train_images=128, test_images=32, epochs=2, lr=0.1, graph="paper:100")
    rows = {}
    for latency, bandwidth in ((50e-6, 1.25e9), (5e-6, 1.25e8)):
        config = base.but(**VARIANTS[label].changes, latency=latency, bandwidth=bandwidth)
        trainer = prepare(config, Execution())
        rows[latency] = trainer.run().final
    recorded = config.but(latency=50e-6, bandwidth=1.25e9).record()
    extra = {"parameters": trainer.workers.parameters.shape[1]}
    run = SimpleNamespace(meta={"extra": extra})
    points = pd.DataFrame([recorded | rows[50e-6] | {"algorithm": config.method, "precision": "float32", "run": run}])
    expected = rows[5e-6]["modelled_compute_s"] + rows[5e-6]["modelled_communication_s"]
    assert seconds_on(points, Link(5e-6, 1.25e8))[0] == pytest.approx(expected, rel=1e-12)


def test_the_learning_rates_are_those_that_tuning_chose():
    table = paper_tables.table("tuning", ROOT / "results")
    chosen = set(table.rows.loc[table.rows["chosen"] == "chosen", "configuration"])
    used = [setting["cpu"] for setting in (CIFAR10, CIFAR100, SMALL)]
    assert chosen == {f"{config.dataset}, lr {config.lr:g}" for config in used}


#: Setting -> method -> the rate of the runs that were made at the best of half the epochs, when 0.1 was the lowest.
HALF = {"resnet_small": half_rates.MAIN} | {f"cnn, {level} %": rates for level, rates in half_rates.LEVELS.items()}


#: (setting, method) -> rates that were near the best before the grid was extended, and so were tried at all epochs too.
TRIED = {("resnet_small", "MATCHA"): {0.1, 0.8}}


def search(name):
    """Return a search's runs, and condition or data set -> method -> the rate with the best mean worker."""
    runs, best = study_runs(log := load_log(name, ROOT / "results")), {}
    runs["rate"] = runs["run"].map(learning_rate)
    rates = dict(zip(runs["label"], runs["rate"], strict=True))
    for (place, variant), label in chosen(log).items():
        best.setdefault(place.removesuffix(LONGER), {})[variant] = rates[label]
    return runs, best


def tried(runs, condition, variant):
    """Return rate -> the mean worker's final accuracy."""
    own = runs[(runs["comparison"] == condition) & (runs["variant"] == variant)]
    return dict(zip(own["rate"], own["mean"].fillna(0), strict=True))


def test_own_rates_are_the_best_of_their_grids_and_lie_inside_them():
    runs, best = search("own_rates")
    for setting, rates in by_setting("own_rates").items():
        grids = {}
        for label, rate in rates.items():
            ends = tried(runs, setting, label)
            grids[label] = tuple(sorted(ends))
            assert len(ends) >= 4 and min(ends) < rate < max(ends), (setting, label)
            assert rate == best[setting][label], (setting, label)
            first, then = HALF.get(setting, {}).get(label), [each for each in ends if each >= 0.1]
            assert first is None or first == max(then, key=ends.get), (setting, label)
            again = set(tried(runs, setting + LONGER, label))
            near = {each for each, end in ends.items() if end >= max(ends.values()) - FINALISTS}
            whole = runs.loc[runs["comparison"] == setting, "train_images"].isna().all()
            wanted = near | TRIED.get((setting, label), set()) if len(near) > 1 and whole else set()
            assert again == wanted, (setting, label)
        assert len(set(grids.values())) == 1, setting
    assert set(runs["seed"]) == {TUNING_SEED} and set(runs["validation"]) == {5000}
    assert all(TUNING_SEED not in seeds for seeds in MID_SEEDS.values())
    assert MID.lr == own_rate("resnet_small", "D-PSGD") and MID_FASHION.lr == best["fashionmnist, identical"]["D-PSGD"]


def test_rates_of_leaders_are_the_best_of_their_grids_and_lie_inside_them():
    runs, best = search("leader_rates")
    for condition, rates in by_setting("leader_rates").items():
        for label, rate in rates.items():
            grid = tried(runs, condition, label)
            assert best[condition][label] == rate and len(grid) >= 4, (condition, label)
            assert min(grid) < rate < max(grid), (condition, label)
    assert set(runs["seed"]) == {TUNING_SEED} and set(runs["validation"]) == {5000}


def test_gains_pair_seeds_and_weigh_conditions_alike(tmp_path):
    worst = {(PROPOSED, 0.1): (0.5, 0.6), (PROPOSED, 0.2): (0.3, 0.5, 0.9)}
    worst |= {("D-PSGD", 0.1): (0.4, 0.4), ("D-PSGD", 0.2): (0.4, 0.4, 0.1)}
    entries = [
        (f"{variant}, {lr}", *record(tmp_path, variant, seed, [network_row(value, 0.9, 0.9, 1, 1)], lr=lr)[1:])
        for (variant, lr), values in worst.items()
        for seed, value in enumerate(values)
    ]
    write_experiment(tmp_path, "mine", "cpu", entries)
    gain, _, of_dpsgd, _ = (cell.value for cell in leader_table.table(listed_log(tmp_path, "mine")).rows.iloc[:, -1])
    assert gain.n == 2 and gain.mean == pytest.approx(7.5)  # seed 0: 10, -10; seed 1: 20, 10; seed 2 lacks a condition
    assert of_dpsgd is None
