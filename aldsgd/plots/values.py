"""Turn a log into the long frame that seaborn draws, with one row for each plotted value of a run."""

import pandas as pd

from aldsgd import logs
from aldsgd.plots.seeds import complete
from aldsgd.tables.setting import block_names

ACCURACY, GAIN, LOSS = "test accuracy (%)", "gain (percentage points)", "training loss"
#: Column of ``logs.over_workers`` -> whose value it is, what it measures, and its factor.
_MEANINGS = {
    "worst": ("worst", ACCURACY, 100),
    "mean": ("mean", ACCURACY, 100),
    "averaged": ("all", ACCURACY, 100),
    "worst_loss": ("worst", LOSS, 1),
}
_COLUMNS = ["quantity", "block", *logs.METHOD, "graphs", "edges", "seed", "epoch", "worker", "value", "diverged"]


def select(log: pd.DataFrame, rows: pd.Series) -> pd.DataFrame:
    """Return some rows of a log, for which ``whole`` still finds the others."""
    chosen, everything = log[rows], whole(log)
    chosen.attrs["whole"] = lambda: everything  # a function, because pandas copies the attributes in every operation
    return chosen


def whole(log: pd.DataFrame) -> pd.DataFrame:
    """Return the log from which ``select`` took these rows. A gain needs its baseline, even if that is not drawn."""
    return log.attrs.get("whole", lambda: log)()


def drawable(log: pd.DataFrame) -> pd.DataFrame:
    """Return the runs that may be averaged, with the names of the legend, and their panel's title as ``block``."""
    log = logs.mark_borrowed(select(log, ~log["apart"] | log["apart"].all()))
    blocks = log[logs.BLOCK].drop_duplicates()
    return log.assign(block=block_names(blocks).to_numpy()[log.groupby(logs.BLOCK, sort=False).ngroup()])


def parse_edges(text: str) -> list[tuple[int, ...]]:
    """Return the edges of all graphs in a cell of a log, such as "0-4 1-5|0-2"."""
    return sorted({tuple(sorted(map(int, edge.split("-")))) for edge in text.replace("|", " ").split()})


def group_sizes(used_edges: str, workers: int) -> list[int]:
    """Return the number of workers in each worker's connected group."""
    groups = [{worker} for worker in range(workers)]
    for one, other in parse_edges(used_edges):
        for worker in (joined := groups[one] | groups[other]):
            groups[worker] = joined
    return [len(group) for group in groups]


def _long_form(rows: pd.DataFrame, *extra: str, **columns: object) -> pd.DataFrame:
    """Blank every seed of a point at which one has diverged, because seaborn would average the others."""
    frame = rows.assign(**columns)[[*_COLUMNS, *extra]].reset_index(drop=True)
    return frame.assign(value=complete(frame, [*logs.METHOD, "epoch", "worker"])["value"])


def of_runs(runs: pd.DataFrame, *columns: str, keep: tuple[str, ...] = ()) -> pd.DataFrame:
    """Return some columns of ``logs.over_workers``, such as "worst", one below the other."""
    parts = []
    for column in columns:
        worker, quantity, factor = _MEANINGS[column]
        parts.append(_long_form(runs, *keep, quantity=quantity, worker=worker, value=factor * runs[column]))
    return pd.concat(parts, ignore_index=True)


def of_workers(log: pd.DataFrame) -> pd.DataFrame:
    """Return each worker's accuracy."""
    return _long_form(log, quantity=ACCURACY, value=100 * log["test_accuracy"])


def gains(log: pd.DataFrame, column: str, over: str = "baseline", *, retrained: bool = False) -> pd.DataFrame:
    """Return the final gain of each run over the method in the column ``over``, or over its ``retrained`` runs."""
    runs = drawable(whole(log))
    if retrained:
        second = runs["retrained_accuracy"].where(runs["baseline"] == "", runs["test_accuracy"])
        runs = logs.last_epoch(runs.assign(test_accuracy=second))
        runs = runs[(runs["baseline"] != "") | runs["retrained_accuracy"].notna()]
    pairs = logs.paired_gains(logs.final_values(runs), [column], over).drop(columns="block")
    pairs = pairs.merge(log[[*logs.RUN, "block"]].drop_duplicates())
    names = pairs[over] + ", retrained" * retrained
    return _long_form(pairs, "baseline", quantity=GAIN, worker=column, value=100 * pairs[column], baseline=names)


def gain_texts(gains: pd.DataFrame) -> pd.DataFrame:
    """Return, by block and method, the ``mean`` gain and its ``interval`` as text, and whether it ``excludes_zero``."""
    means = logs.over_seeds(gains, "value", ["block", "method"]).set_index(["block", "method"])
    return pd.DataFrame(
        {
            "mean": ["\N{EN DASH}" if pd.isna(mean) else f"{mean:+z.1f}" for mean in means["mean"]],
            "interval": ["" if pd.isna(half) else f"± {half:.1f}" for half in means["half_width"]],
            "excludes_zero": means["mean"].abs() > means["half_width"],
        },
        index=means.index,
    ).astype({"mean": "str", "interval": "str"})
