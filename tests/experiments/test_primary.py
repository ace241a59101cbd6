"""The eight primary comparisons, computed again with pandas and SciPy alone, and Holm's correction over them."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Estimate
from baselines.discovery import VARIANTS
from experiments.report.claims import Measure, judge
from experiments.report.primary_comparisons import (
    NO_GAIN,
    PRIMARY,
    decisions,
    gain_at_one_rate,
    needed,
    primary,
    then_and_now,
    word,
)
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import TWICE
from paper_tables import number
from tests.helpers.made_up_runs import write_curve
from tests.helpers.second import area, last, read, series

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
MAIN = ("D-PSGD", "MATCHA", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs", "AL-DSGD on MATCHA")
GOSSIP = {"D-PSGD": "dpsgd", "AL-DSGD on D-PSGD": "aldsgd"}


def config_of(label: str, seed: int, **changes) -> dict:
    base = {"dataset": "cifar10", "model": "resnet_small", "workers": 8, "graph": "paper:53.8", "graphs": 1}
    base |= {"epochs": 4, "interim_images": 2000}
    return {**base, **VARIANTS[label].changes, "lr": 0.1 + len(label) / 100, "seed": seed, **changes}


def write_run(root: Path, config: dict, draws, epochs: int) -> None:
    """A made-up run: accuracies that grow, bytes that differ by method and seed."""
    spent = draws.integers(80, 120) * 10**5 * (1 + (config["method"] == "dpsgd"))
    rows = []
    for epoch in range(1, epochs + 1):
        worst, mean, averaged = np.sort(draws.uniform(0.4, 0.8, 3) * epoch / epochs)
        accuracies = {"worst_accuracy": worst, "mean_accuracy": mean, "averaged_accuracy": averaged}
        rows.append({"epoch": epoch, "logical_bytes": int(spent * epoch), **accuracies})
    write_curve(root, config, rows)


@pytest.fixture(scope="module")
def made_up(tmp_path_factory) -> Path:
    root, draws = tmp_path_factory.mktemp("mid"), np.random.default_rng(11)
    listed: dict[str, list] = {
        name: [] for name in ("final_accuracy_extended", "convergence_extended", "communication_extended", "momentum")
    }
    conditions: dict[str, dict[str, str]] = {name: {} for name in (*listed, "sparsity_extended")}
    cells = []
    for seed in range(5):
        for label in MAIN:
            for name in listed:
                listed[name].append((label, seed, config_of(label, seed, made=name)))
                conditions[name][label] = OWN_RATES
        # The same methods under another condition, which must not be taken for these.
        for label in MAIN:
            listed["final_accuracy_extended"].append((f"{label}, shared", seed, config_of(label, seed, lr=0.7)))
            conditions["final_accuracy_extended"][f"{label}, shared"] = "D-PSGD's rate"
        listed["communication_extended"].append(("MATCHA, twice", seed, config_of("MATCHA", seed, epochs=8)))
        conditions["communication_extended"]["MATCHA, twice"] = TWICE
        for level in ("100", "38.5"):
            for graphs in (1, 3):
                for label in GOSSIP:
                    changes = dict(graph=f"paper:{level}", graphs=graphs, lr=0.1 * graphs)
                    cells.append((f"{label}, {graphs}, {level}", seed, config_of(label, seed, **changes)))
                    conditions["sparsity_extended"][f"{label}, {graphs}, {level}"] = level
    listed["sparsity_extended"] = cells
    # As first made: the same comparisons in one experiment, at other rates.
    conditions["half_rates"] = {label: OWN_RATES for label in MAIN} | conditions["sparsity_extended"]
    half = [(label, seed, config_of(label, seed, made="half")) for seed in range(5) for label in MAIN]
    listed["half_rates"] = half + [(label, seed, config | {"lr": config["lr"] / 2}) for label, seed, config in cells]
    for name, runs in listed.items():
        for label, _, config in runs:
            write_run(root, config, draws, 8 if label == "MATCHA, twice" else 4)
        write_experiment(root, name, "mid", runs, conditions[name])
    return root


def by_hand(root: Path) -> dict[str, tuple[float, float, float, float]]:
    """name -> (difference, lower and upper end, p), of what has five seeds in preset mid."""
    found, measured = {}, {name for name, points in needed(root).items() if len(points)}

    def compare(name: str, ours: pd.Series, theirs: pd.Series) -> None:
        differences = (ours - theirs).dropna()
        if len(differences) == 5:
            test = stats.ttest_1samp(differences, 0.0)
            ends = test.confidence_interval(0.95)
            found[name] = (differences.mean(), ends.low, ends.high, test.pvalue)

    three, one = dict(method="aldsgd", core="dpsgd", graphs=3), dict(method="aldsgd", core="dpsgd", graphs=1)
    plain, matcha = dict(method="dpsgd", graphs=1), dict(method="matcha", graphs=1)
    worst = last("worst_accuracy")
    if "final_accuracy" in measured:
        final = read(root, "final_accuracy_extended").query("condition == 'own rates'")
        averaged = last("averaged_accuracy")
        compare("P1", series(final, averaged, **three), series(final, averaged, **plain))
        compare("P2", series(final, worst, **three), series(final, worst, **plain))
        compare("P3", series(final, worst, **one), series(final, worst, **plain))
        compare("P4", series(final, worst, method="aldsgd", core="matcha"), series(final, worst, **matcha))
    if "sparsity" in measured:
        cells = read(root, "sparsity_extended").query("graphs == 3")
        gain = {
            level: series(cells, worst, graph=f"paper:{level}", method="aldsgd")
            - series(cells, worst, graph=f"paper:{level}", method="dpsgd")
            for level in ("38.5", "100")
        }
        compare("P5", gain["38.5"], gain["100"])
    if "communication" in measured:
        bytes_ = read(root, "communication_extended")
        ours = series(bytes_.query("condition == 'own rates'"), lambda curve: curve, **three)
        theirs = series(bytes_.query("condition == 'twice the epochs'"), lambda curve: curve, **matcha)
        pairs = {seed: [] for seed in {*ours.index} & {*theirs.index}}
        for seed, values in pairs.items():
            # The last test is on other images than those before it.
            curves = ours[seed].iloc[:-1], theirs[seed].iloc[:-1]
            sent = min(curve["logical_bytes"].iloc[-1] for curve in curves)
            for curve in curves:
                after = int((curve["logical_bytes"] >= sent).idxmax())
                low, high = curve.iloc[max(after - 1, 0)], curve.iloc[after]
                share = (sent - low["logical_bytes"]) / max(high["logical_bytes"] - low["logical_bytes"], 1)
                values.append(low["mean_accuracy"] + share * (high["mean_accuracy"] - low["mean_accuracy"]))
        compare("P6", *(pd.Series({seed: pair[k] for seed, pair in pairs.items()}, dtype=float) for k in (0, 1)))
    if "convergence" in measured:
        sooner = read(root, "convergence_extended")
        compare("P7", series(sooner, area, **three), series(sooner, area, **plain))
    if "momentum" in measured:
        modern = read(root, "momentum").query("condition == 'own rates'")
        compare("P8", series(modern, worst, **three), series(modern, worst, **plain))
    return found


def agree(root: Path) -> set[str]:
    """Both computations give the same; the names of what was compared."""
    expected, results = by_hand(root), decisions(needed(root))
    adjusted = {name: one.p for name, one in results.items() if one.p is not None}
    assert set(adjusted) == set(expected)
    order = sorted(expected, key=lambda name: expected[name][3])
    for place, name in enumerate(order):
        own = max(min(1.0, (8 - k) * expected[earlier][3]) for k, earlier in enumerate(order[: place + 1]))
        assert adjusted[name] == pytest.approx(own, rel=1e-9)
    for name, (mean, low, high, _) in expected.items():
        interval = results[name].difference
        assert (interval.mean, interval.low, interval.high) == pytest.approx((mean, low, high), rel=1e-9)
        assert interval.n == 5
    return set(expected)


def test_a_second_computation_gives_the_same(made_up):
    assert len(agree(made_up)) == len(PRIMARY)


def test_a_second_computation_of_the_committed_runs_gives_the_same():
    assert agree(ROOT / "results") == set(PRIMARY)


def test_the_comparison_under_momentum_is_told_as_it_is_and_as_it_was_first_made():
    root, expected = ROOT / "results", by_hand(ROOT / "results")
    gains, (mean, low) = paper_tables.table("found_rates", root).rows["difference"], expected["P8"][:2]
    assert str(gains[4]).startswith(f"{100 * mean:+.2f} ± {100 * (mean - low):.2f}")
    first = read(root, "momentum").query("condition == 'first grid'")
    worst = {name: series(first, last("worst_accuracy"), method=name) for name in ("aldsgd", "dpsgd")}
    differences = worst["aldsgd"] - worst["dpsgd"]
    p = {name: found[3] for name, found in expected.items()}
    p["P8"] = stats.ttest_1samp(differences, 0.0).pvalue
    order = sorted(p, key=p.get)
    adjusted = max((8 - k) * p[name] for k, name in enumerate(order[: order.index("P8") + 1]))
    assert str(gains[3]).startswith(f"{100 * differences.mean():+.2f} ± ")
    assert adjusted < 0.05  # docs/findings.md: seemed to gain, even after correction


def test_the_curves_at_one_rate_are_compared_as_by_hand():
    shared = read(ROOT / "results", "final_accuracy_extended").query('condition == "D-PSGD\'s rate"')
    ours, plain = dict(method="aldsgd", core="dpsgd", graphs=3), dict(method="dpsgd", graphs=1)
    differences = 100 * (series(shared, area, **ours) - series(shared, area, **plain))
    assert len(differences) == 5
    half = stats.t.ppf(0.975, 4) * differences.std() / 5**0.5
    text = number(
        "claim_evidence | C7: AL-DSGD, three graphs, minus D-PSGD, all at D-PSGD's rate | result", ROOT / "results"
    )
    assert text == f"{differences.mean():+.2f} ± {half:.2f} points"


def test_the_table_and_the_list_of_claims_show_them(made_up):
    table = primary(made_up)
    assert [row[0].split()[0] for row in table.text[1:]] == list(PRIMARY)
    assert all(isinstance(cell, Estimate) for cell in table.rows["difference (points)"])
    assert paper_tables.render("primary", made_up).count("\n| P") == 8
    assert "changed after the results were known" in table.caption
    text = paper_tables.render("claim_evidence", made_up)
    assert "at mid scale" in text and "each at its own best learning rate" in text


def test_the_comparisons_as_first_made_stand_beside_those_of_now(made_up):
    rows, primary_rows = then_and_now(made_up).rows, primary(made_up).rows
    assert [text.split(":")[0] for text in rows["comparison"]] == ["P1", "P2", "P3", "P4", "P5", "P7"]
    kept = primary_rows[~primary_rows["comparison"].str.match("P6|P8")]
    for ours, theirs in (("tuned on all epochs", "difference (points)"), ("verdict", "verdict")):
        assert rows[ours].map(str).tolist() == kept[theirs].map(str).tolist()
    half, worst = read(made_up, "half_rates"), last("worst_accuracy")
    main = half.query("condition == 'own rates'")
    three, plain = dict(method="aldsgd", core="dpsgd", graphs=3), dict(method="dpsgd", graphs=1)
    p2 = series(main, worst, **three) - series(main, worst, **plain)
    cells = [half.query(f"condition == '{level}' and graphs == 3") for level in ("38.5", "100")]
    gains = [series(each, worst, method="aldsgd") - series(each, worst, method="dpsgd") for each in cells]
    then = dict(zip((text[:2] for text in rows["comparison"]), rows["tuned on half the epochs"], strict=True))
    assert then["P2"].value.mean == pytest.approx(100 * p2.mean())
    assert then["P5"].value.mean == pytest.approx(100 * (gains[0] - gains[1]).mean())


def test_what_is_not_measured_counts_in_the_correction(tmp_path):
    draws = np.random.default_rng(2)
    runs = [(label, seed, config_of(label, seed)) for seed in range(5) for label in ("D-PSGD", "AL-DSGD, three graphs")]
    for _, _, config in runs:
        write_run(tmp_path, config, draws, 2)
    write_experiment(tmp_path, "momentum", "mid", runs, dict.fromkeys(("D-PSGD", "AL-DSGD, three graphs"), OWN_RATES))
    results = decisions(needed(tmp_path))
    adjusted = {name: one.p for name, one in results.items() if one.p is not None}
    assert list(adjusted) == ["P8"]
    plain, ours = (read(tmp_path, "momentum").query(f"method == '{m}'") for m in ("dpsgd", "aldsgd"))
    p = stats.ttest_rel(series(ours, last("worst_accuracy")), series(plain, last("worst_accuracy"))).pvalue
    assert adjusted["P8"] == pytest.approx(min(1.0, 8 * p))
    assert word(None, None) == "not measured"
    assert word(Interval(np.nan, np.nan, 5), np.nan) == "diverged"


def test_a_difference_that_one_rate_does_not_show_is_said_so():
    worse, none, better = Interval(-0.05, 0.01, 5), Interval(0.0, 0.01, 5), Interval(0.05, 0.01, 5)
    few = Interval(-0.05, 0.01, 4)
    assert word(none, 0.9, one_rate=worse) == "no difference found"
    assert word(worse, 0.001) == word(worse, 0.001, one_rate=worse) == "worse"
    for other, said in ((none, "not"), (better, "but better"), (few, "not")):
        assert word(worse, 0.001, one_rate=other) == f"worse, {said} at one rate"


def test_the_comparison_at_one_rate_is_that_of_the_shared_runs():
    shared = read(ROOT / "results", "final_accuracy_extended").query('condition == "D-PSGD\'s rate"')
    ours, plain = dict(method="aldsgd", core="dpsgd", graphs=3), dict(method="dpsgd", graphs=1)
    differences = series(shared, area, **ours) - series(shared, area, **plain)
    found = gain_at_one_rate(needed(ROOT / "results"))
    assert (found.n, found.mean) == (5, pytest.approx(differences.mean()))
    result = decisions(needed(ROOT / "results"))["P7"]
    assert result.word == word(result.difference, result.p, one_rate=found) != word(result.difference, result.p)


def test_a_smaller_loss_is_no_gain():
    """Where what is compared are gains, ours must be one itself."""
    larger, none, some = Interval(0.03, 0.01, 5), Interval(0.01, 0.02, 5), Interval(0.03, 0.02, 5)
    assert word(larger, 0.01, none) == NO_GAIN
    assert word(larger, 0.01, some) == word(larger, 0.01) == "better"
    assert decisions(needed(ROOT / "results"))["P5"].word == NO_GAIN
    for gain, said in ((none, f"at mid scale: {NO_GAIN}"), (some, "at mid scale: better")):
        assert judge(Measure("", larger, gain=gain), "mid") == said
    assert judge(Measure("", larger, gain=none), "paper") == NO_GAIN


def test_runs_of_another_preset_do_not_count(made_up):
    listing = made_up / "experiments" / "momentum.json"
    text = listing.read_text()
    listing.write_text(text.replace('"mid"', '"cpu"'))
    try:
        assert primary(made_up).rows["seeds"].map(str).tolist() == ["5"] * 7 + ["0"]
    finally:
        listing.write_text(text)
