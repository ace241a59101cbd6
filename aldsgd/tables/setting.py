"""The sentences with which the caption of a table or a figure says what a log holds."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pandas as pd

SCALES = {
    "smoke": "This is a smoke test; no conclusion may be drawn from it.",
    "cpu": "This setting is far smaller than the paper's and says nothing about the paper's numbers.",
    "mid": "The authors train a larger network for 200 epochs.",
    "long": "The authors train a larger network.",
    "paper": "The network and the training schedule are those of the authors' code.",
}
DIGITS = "Rankings on the digits need not hold on CIFAR."
_HYPERPARAMETERS = {
    "lr": "learning rate",
    "batch": "batch size",
    "momentum": "momentum",
    "weight_decay": "weight decay",
}
_EQUAL_TERMS = "On equal terms: D-PSGD uses every edge, and all methods have the same graphs."
_COMPARISONS = {
    "as the authors compare": "As the authors compare, by our reading of their code: the baselines stay on one graph, "
    "A, while AL-DSGD rotates between graphs. The authors' D-PSGD uses only some of the edges.",
    "with the authors' schedule, without rotation": "The authors' D-PSGD alternates between two matchings of a graph "
    "and never uses the others.",
    "on equal terms": _EQUAL_TERMS,
    "on equal terms, without rotation": _EQUAL_TERMS,
}
#: Base algorithm -> how its mixing weight differs from the authors' on the disconnected graphs of the 38.5 % level.
_OTHER_WEIGHTS = {
    "dpsgd_released": "With 5 edges, the authors' D-PSGD has the mixing weight α = 0.5 here, and 0.536 in their code.",
    "matcha": "With 5 edges, MATCHA has the mixing weight α = 0.667 here, and 0.41 to 0.45 in the authors' code.",
}


def listed(values: Iterable) -> str:
    """Return "a, b and c"."""
    *others, last = map(str, values)
    return f"{', '.join(others)} and {last}" if others else last


def span(numbers: Iterable[int], noun: str = "") -> str:
    """Return "8 to 20", or "8" if all are equal. A noun follows in the singular or the plural."""
    found = sorted(set(numbers))
    text = " to ".join(map(str, dict.fromkeys((found[0], found[-1]))))
    return f"{text} {noun}{'s' * (found != [1])}" if noun else text


def level_name(graph: str) -> str:
    """Return the authors' name of a sparsity level, such as "53.8 %". Any other graph keeps its own name."""
    return f"{graph.removeprefix('paper:')} %" if graph.startswith("paper:") else graph


def block_names(runs: "pd.DataFrame") -> "pd.Series":
    """Return the name of each row's block: its comparison, after whatever else differs between the blocks."""
    parts = runs.assign(graph=runs["graph"].map(lambda graph: f"{level_name(graph)} graphs"))
    differing = [column for column in ("dataset", "model", "graph") if parts[column].nunique() > 1]
    names = parts[[*differing, "comparison"]].agg(lambda words: ", ".join(filter(None, words)), axis=1)
    return names if differing else names.str[:1].str.upper() + names.str[1:]


def describe_scale(log: "pd.DataFrame") -> str:
    """Return the sentences on how far the results carry. Changed settings are no longer those of the authors."""
    preset, changes, dataset = log.iloc[0][["preset", "changes", "dataset"]]
    scale = "" if changes and preset not in ("smoke", "cpu") else SCALES.get(preset, "")
    return scale if dataset != "digits" else f"{scale} {DIGITS}" if preset == "smoke" else DIGITS


def describe_setting(log: "pd.DataFrame") -> str:
    """Return the sentences on what was trained, how far that carries, and which runs are missing or diverged."""
    from aldsgd import logs  # it loads pandas, which the users of ``listed`` do not need

    def named(column: str, form: str = "") -> str:
        return listed(format(value, form) for value in runs[column].dropna().unique())

    runs = log.drop_duplicates(logs.RUN)
    subset = f" ({named('train_images', ',')} training samples)" if runs["train_images"].notna().any() else ""
    levels = [level_name(graph) for graph in runs["graph"].unique() if graph]
    # A run of a user's program may not record a value, such as one learning rate for all workers.
    known = runs.assign(batch=runs["batch"].mask(runs["batch"] == 0))[list(_HYPERPARAMETERS)].notna().all()
    parts = [
        f"{named('dataset')}{subset}, {named('model')}",
        span(runs["workers"], "worker") + (f" on the {levels[0]} graphs" if len(levels) == 1 else ""),
        span(runs["epochs"], "epoch"),
        *(f"{name} {named(column, 'g')}" for column, name in _HYPERPARAMETERS.items() if known[column]),
        "" if named("precision") in ("", "float32") else f"in {named('precision')}",
    ]
    sparsest = runs[runs["graph"] == "paper:38.5"]
    is_assumed = ((runs["preset"] == "paper") & (runs["dataset"] == "CIFAR-100")).any()
    sentences = [
        f"Setting: {', '.join(filter(None, parts))}.",
        runs["change_note"].iloc[0],
        describe_scale(runs),
        *(text for base, text in _OTHER_WEIGHTS.items() if base in {*sparsest["algorithm"], *sparsest["core"]}),
        "The authors give no settings for CIFAR-100, so we assume those for CIFAR-10." if is_assumed else "",
        logs.describe_missing(log),
        logs.describe_diverged(log),
    ]
    return " ".join(filter(None, sentences))


def describe_comparisons(log: "pd.DataFrame") -> str:
    """Return the definition of each comparison that a log has."""
    notes = [text for text in dict.fromkeys(map(_COMPARISONS.get, log["comparison"].unique())) if text]
    if not any(graph.startswith("paper:") for graph in log["graph"].unique()):  # on a ring, two matchings are all
        notes = [note.replace("some of the edges", "the first two matchings of a graph") for note in notes]
    is_added = ~log["algorithm"].isin(["dpsgd", "dpsgd_released", "matcha", "aldsgd"]) & (log["original"] == "")
    if is_added.any() and _EQUAL_TERMS in notes:
        notes.append("An added method is given these graphs, but chooses its own edges and mixing weights.")
    return " ".join(notes)


def describe_test_images(log: "pd.DataFrame") -> str:
    """Return the sentence on the test images of the curves, if they are not those of the last evaluation."""
    sizes = [f"{size:,}" for size in log.loc[log["on_curve"], "test_images"].dropna().unique()]
    if log["on_curve"].all() or not sizes:
        return ""
    return f"Only the last epoch uses more than {listed(sizes)} test images, so it is left out."
