"""Each finding of docs/findings.md, and each direction in the prose of CLAIMS.md, is compared with its table."""

import re
from functools import cache
from pathlib import Path

import pytest

import paper_tables
from aldsgd.support.statistics import Interval, verdict
from experiments.report.evaluations import difference, load_points, select
from experiments.report.paper.full_size import FullSizeRuns

ROOT = Path(__file__).parents[2]
RESULTS = ROOT / "results"
FINDINGS, CLAIMS, REPORT = (
    (ROOT / page).read_text(encoding="utf-8") for page in ("docs/findings.md", "CLAIMS.md", "docs/report.md")
)
WORST, AVERAGED = "worst worker, minus D-PSGD", "averaged model, minus D-PSGD"
#: A sentence of the pages -> the function that compares it with the records.
CHECKS = {}


def sentence(*texts):
    def register(check):
        CHECKS[texts] = check
        return check

    return register


@cache
def table(name):
    return paper_tables.table(name, RESULTS)


def intervals(name, rows, column=WORST):
    """Return the intervals of a column, in the rows whose names match a pattern. There must be some."""
    cells = zip(table(name).row_names, table(name).rows[column], strict=True)
    found = [cell.value for row, cell in cells if re.search(rows, row) and isinstance(cell.value, Interval)]
    assert found, (name, rows, column)
    return found


def words(name, rows, column=WORST):
    """Return which of "better", "worse" and "" the intervals show."""
    return {verdict(interval) for interval in intervals(name, rows, column)}


def means(name, rows, column=WORST):
    return [interval.mean for interval in intervals(name, rows, column)]


load = cache(load_points)


def gain(study, ours, theirs, measure="worst"):
    """Return the paired difference of two rows that a study's table shows but does not subtract."""
    points = load(RESULTS, study)
    return difference(select(points, label=ours), select(points, label=theirs), measure)


@sentence("Unequal learning-rate grids can make AL-DSGD win.", "We saw this only with momentum.")
def unequal_grids():
    assert words("found_rates", "momentum, shorter grid", "difference") == {"better"}
    assert "better" not in words("found_rates", "step decay|same grid|both at", "difference")


@sentence("Leaders give no gain with momentum or GroupNorm.", "The runs have only 12 epochs.")
def momentum_and_groupnorm():
    assert "better" not in words("momentum", "^AL-DSGD(?!.*first grid)") | words("groupnorm", "^AL-DSGD")
    assert all("12 epochs" in table(name).caption for name in ("momentum", "groupnorm"))


@sentence(
    "New BatchNorm statistics hardly change a connected worker's final accuracy.",
    "Before the learning rate drops, [they matter]",
)
def batchnorm_statistics():
    assert max(map(abs, means("batchnorm", "^(?!no exchange|authors')", "re-estimated minus own"))) < 0.5
    own, fresh = (intervals("lagging_statistics", row, "lag")[0] for row in ("^own$", "^re-estimated$"))
    assert fresh.high < own.low


@sentence("Leaders give no gain with sixteen workers.")
def sixteen_workers():
    assert "better" not in words("sixteen_workers", "^AL-DSGD")


@sentence("AL-DSGD favours easy samples, and so misses a rare class more often.")
def rare_class():
    differences = table("found_rare_class").rows["difference (points)"].map(str)
    assert all(float(mean) + float(width) < 0 for mean, width in differences.str.split(" ± "))


@sentence(
    "Leaders help with unequal learning rates or label noise.",
    "Leaders help when workers differ in their learning rates or label noise, but all-reduce is still more accurate.",
    "Label noise gives no gain on CIFAR-10.",
)
def unequal_workers():
    assert words("heterogeneous", "^AL-DSGD.*(lr |noise)") == {"better"}
    for condition in ("lr rises", "lr falls", "noise at 2", "noise at 4", "noise at 6"):
        leaders = means("heterogeneous", f"^AL-DSGD.*{condition}")
        assert max(leaders) < means("heterogeneous", f"^all-reduce.*{condition}")[0]
    assert "better" not in words("leaders_cifar10", "^AL-DSGD.*noise")


@sentence(
    "Under strong label skew, leaders give no gain, and can harm D-PSGD.",
    "The drop is not significant in `non_iid`, or on MATCHA.",
)
def label_skew():
    assert words("leaders_cifar10", "^AL-DSGD on D-PSGD, skew") == {"worse"}
    assert words("leaders", "^AL-DSGD on D-PSGD, skew", AVERAGED) == {"worse"}
    for measure in ("worst", "mean", "averaged"):
        for method, base in {"AL-DSGD on D-PSGD": "D-PSGD", "AL-DSGD on MATCHA": "MATCHA"}.items():
            assert verdict(gain("non_iid", f"{method}, alpha 0.1", f"{base}, alpha 0.1", measure)) == ""


@sentence("One global leader (LSGD) is worse than local ones.", "The global leader sends far fewer bytes.")
def global_leader():
    for name in ("leaders", "leaders_cifar10"):
        lsgd, local = "^LSGD, (?!. groups)", "^AL-DSGD on D-PSGD"
        assert all(ours < theirs for ours, theirs in zip(means(name, lsgd), means(name, local), strict=True))
        assert 10 * max(means(name, lsgd, "MB sent")) < min(means(name, local, "MB sent"))


@sentence("Asynchronous methods help with a slow worker.", "AD-PSGD gains less over all-reduce than over D-PSGD.")
def slow_worker():
    column = "mean worker, minus its synchronous form"
    assert words("stragglers", "1 slow, 10 x", column) == {"better"}
    for slow in ("1 slow, 3 x", "1 slow, 10 x"):
        over_all_reduce = gain("stragglers", f"AD-PSGD, {slow}", f"all-reduce, {slow}", "mean")
        assert 0 < 100 * over_all_reduce.mean < means("stragglers", f"^AD-PSGD, {slow}", column)[0]


@sentence("the averaged model [gains far more]")
def averaged_model():
    row = "ResNet-50.*AL-DSGD"
    assert means("main_averaged", row, "averaged model")[0] > 2 * means("main_gains", row, "mean over workers")[0]


@sentence("averaged over training, it leads the baseline, and on MATCHA it touches the target earlier.")
def favourable_curves():
    assert FullSizeRuns.load(RESULTS).gain("al_dsgd", epochs=(1, 200)).mean > 0
    matcha, al_dsgd = means("full_size_curves", "53.8 %.*MATCHA$", "GB to reach")
    assert al_dsgd < matcha


@sentence("C7 does not depend on lagging BatchNorm statistics. C6 does by our rule")
def dependence_on_batchnorm():
    rows = table("lagging_statistics").rows[:2]
    assert (rows["leaders faster (C7)"].tolist(), rows["saves bytes (C6)"].tolist()) == (["no", "no"], ["yes", "no"])


@sentence(
    "AL-DSGD was worse than MATCHA at equal bytes (C6).",
    "It was slower than standard D-PSGD, but not at equal learning rates (C7).",
    "Its leaders lost less on sparse graphs, which the original rule counted as better (C3).",
)
def primary_comparisons():
    rows = table("primary").rows[4:7]
    assert rows["verdict"].tolist() == ["smaller loss, no gain found", "worse", "worse, not at one rate"]
    assert rows["verdict by the pre-registered rule"].iloc[0] == "better"


@sentence("The small ResNet's mean gain peaks at 7 edges, and [falls at 5]")
def peak_of_the_gain():
    *denser, at_seven, at_five = means("sparsity_gains", "%", "mean worker, as the authors compare")
    assert max(denser) < at_seven > at_five


@sentence(
    "so the sign is open.", "because the interval ends below 1, although it has fewer than the five planned seeds."
)
def leaders_at_full_size():
    gain = FullSizeRuns.load(RESULTS).gain("al_dsgd", "worst", over="control")
    assert gain.low < 0 < gain.high < 1 and gain.n < 5


@pytest.mark.long
@pytest.mark.parametrize("texts", CHECKS, ids=lambda texts: CHECKS[texts].__name__)
def test_the_records_support_the_sentence(texts):
    CHECKS[texts]()


def test_the_pages_have_these_sentences_and_no_other_finding():
    checked = {text for texts in CHECKS for text in texts}
    pages = " ".join(f"{FINDINGS} {CLAIMS} {REPORT}".split())
    assert [text for text in checked if text not in pages] == []
    _, *findings = re.findall(r"^\| (.+?) \|", FINDINGS, re.MULTILINE)
    assert findings and set(findings) <= checked
