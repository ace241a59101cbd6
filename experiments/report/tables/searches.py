"""The table of a learning-rate search, and the rule that picks its best run."""

from aldsgd.tables.cells import Cell, Table
from experiments.report.captions import caption, samples
from experiments.report.runs import require_runs
from experiments.shared.rates import LONGER
from experiments.study.results import Results


def chosen(results: Results) -> dict[tuple[str, str], str]:
    """Return (condition or dataset, method) -> the label with the best mean worker.

    If the best learning rates were tried again at full length, only those runs count.
    """
    places = results.by_name or {name: results.select(dataset=name) for name in results.field("dataset")}
    return {
        (place, variant): tried.select(variant=variant).best("mean").row.label
        for place, tried in places.items()
        for variant in tried.variants
        if not results.under(place + LONGER).select(variant=variant)
    }


def table(results: Results) -> Table:
    """Return every method at every learning rate, with the best of each marked."""
    require_runs(results)
    best = set(chosen(results).values())
    rows = [
        {
            results.name: row.label,
            "mean worker": Cell(100 * sum(row.values("mean").values()) / len(row.runs), "{:.2f}".format),
            "chosen": "chosen" * (row.label in best),
        }
        for row in results.recorded_rows
    ]
    held = "held-out" if results.field("validation") != [None] else "test"
    return Table.of(caption(results, f"Accuracy in percent on {held} {samples(results)}."), rows)
