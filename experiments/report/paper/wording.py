"""Captions, headings and cells that the paper's tables and figures share."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from aldsgd.graphs.paper import EXCHANGED
from aldsgd.support.errors import amount
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Estimate, Label, Table, scaled
from aldsgd.tables.words import capitalized, listed, plain_name, precision_note, span, without_folder
from experiments.running.configuration import RunConfig
from experiments.shared.trials import AUTHORS, AUTHORS_SCHEDULE, EQUAL_TERMS, EQUAL_TERMS_ONE_GRAPH, Trial, is_variant
from experiments.study.overrides import PAPER_METHODS, method_name
from experiments.study.results import Results, Row

#: A line of a table: column title -> cell.
Line = Mapping[str, Cell | str]
NOT_RECORDED = "\N{EN DASH}"
SCALES = {
    "smoke": "This is a smoke test; no conclusion may be drawn from it.",
    "cpu": "This setting is far smaller than the paper's and says nothing about the paper's numbers.",
    "mid": "The authors train a larger network for 200 epochs.",
    "long": "The authors train a larger network.",
    "paper": "The network and the training schedule are those of the authors' code.",
}
#: Base algorithm -> how its mixing weight differs from the authors' on the disconnected graphs of the 38.5 % level.
_OTHER_WEIGHTS = {
    "dpsgd_released": "With 5 edges, the authors' D-PSGD has the mixing weight α = 0.5 here, and 0.536 in their code.",
    "matcha": "With 5 edges, MATCHA has the mixing weight α = 0.667 here, and 0.41 to 0.45 in the authors' code.",
}
_ASSUMED = "The authors give no settings for CIFAR-100, so we assume those for CIFAR-10."
DIGITS = "Rankings on the digits need not hold on CIFAR."
EQUAL_TERMS_MEANS = "On equal terms: D-PSGD uses every edge, and all methods have the same graphs."
COMPARISONS = {
    AUTHORS: "As the authors compare, by our reading of their code: the baselines stay on one graph, A, while AL-DSGD "
    "rotates between graphs. The authors' D-PSGD uses only some of the edges.",
    AUTHORS_SCHEDULE: "The authors' D-PSGD alternates between two matchings of a graph and never uses the others.",
    EQUAL_TERMS: EQUAL_TERMS_MEANS,
    EQUAL_TERMS_ONE_GRAPH: EQUAL_TERMS_MEANS,
}
#: The same for the notes of a table, which name the graphs in a column.
BRIEFLY = {
    COMPARISONS[AUTHORS]: "The authors' D-PSGD uses only some edges.",
    EQUAL_TERMS_MEANS: "On equal terms, D-PSGD uses every edge.",
}
CONJECTURE = "The paper's actual baseline is unknown, so this one is our conjecture."
ADDED_METHOD = "An added method is given these graphs, but chooses its own edges and mixing weights."
GAINS = "Gains are in points over the base algorithm in the same block."

#: Base algorithm -> its name in every table and figure.
BASE_NAMES = {"dpsgd_released": "authors' D-PSGD", "dpsgd": "D-PSGD", "matcha": "MATCHA"}
#: Labels that stand for several methods -> the role that follows the method's name.
_ROLES = {
    **dict.fromkeys(("D-PSGD", "AL-DSGD", "AL-DSGD on D-PSGD"), ""),
    "D-PSGD (baseline)": " (baseline)",
    "D-PSGD (control)": " (control)",
    "D-PSGD, every edge": " (every edge)",
    "D-PSGD, matchings exchanged": " (matchings exchanged)",
    "AL-DSGD on D-PSGD, two graphs": " (two graphs)",
}
#: Labels that programs read -> the names that the pages and figures use.
SHOWN_AS = {
    "forces": "pulls",
    "force only": "pull only",
    "best worker only": "lowest-loss leader only",
    "maximum-degree worker only": "highest-degree leader only",
}


def base_algorithm(config: RunConfig) -> str:
    """Return the method that decides which edges a run uses."""
    return config.core if config.method == "aldsgd" or is_variant(config) else config.method


def method_label(label: str, config: RunConfig) -> Label:
    """Return a row's label, which programs read, together with the name that readers see.

    A label is unique only within its block: "D-PSGD" stands for the authors' D-PSGD in one block, and for standard
    D-PSGD in the next. The name follows from the configuration, so a method has the same one everywhere.
    """
    has_leaders = config.method == "aldsgd"
    base = BASE_NAMES.get(base_algorithm(config))
    if base is not None and is_variant(config):
        name, on, rest = label.partition(" on ")
        return Label(label, f"{name} on {base}{_ROLES.get(f'AL-DSGD{on}{rest}', '')}")
    if base is None or label not in _ROLES:
        return Label(label, SHOWN_AS.get(label, label))
    return Label(label, (f"AL-DSGD on {base}" if has_leaders else base) + _ROLES[label])


def row_label(row: Row) -> Label:
    """Return ``method_label`` of a row. Beside a user's own runs, it marks those that come with the project."""
    label = method_label(row.label, row.config)
    return Label(label, f"{label.shown} (project's runs)") if row.borrowed else label


def name_of(row: Row) -> str:
    """Return the name that readers see for a row's method."""
    return row_label(row).shown


def level_of(config: RunConfig) -> str:
    """Return the paper's name of a sparsity level, such as "53.8 %". Any other graph keeps its own name."""
    if not config.graph.startswith("paper:"):
        return without_folder(config.graph)
    return f"{config.graph.removeprefix('paper:').removesuffix(EXCHANGED)} %"


def graphs_of(config: RunConfig) -> str:
    """Return the graphs that a run rotates through, such as "A, B"."""
    return ", ".join("ABC"[: config.graphs]) if config.uses_graph else "none"


def dataset_of(config: RunConfig) -> str:
    return plain_name(config.dataset)


def model_of(config: RunConfig) -> str:
    return plain_name(config.model)


def level_name(config: RunConfig) -> str:
    return f"{level_of(config)} graphs"


def group_name(results: Results, row: Row, describe_graphs: Callable[[RunConfig], str] = level_name) -> str:
    """Return the name of a row's group: its comparison, after whatever else differs between the groups."""
    parts = []
    for describe in (dataset_of, model_of, describe_graphs):
        if len({describe(other.config) for other in results.rows}) > 1:
            parts.append(describe(row.config))
    return ", ".join([*parts, row.trial.comparison]) if parts else capitalized(row.trial.comparison)


def _departures(configs: Sequence[RunConfig], preset: str) -> list[str]:
    """Return the sentences on what these runs do not take from the authors' code."""
    bases = {base_algorithm(config) for config in configs if config.graph == "paper:38.5"}
    is_assumed = preset == "paper" and any(config.dataset == "cifar100" for config in configs)
    return [*(text for base, text in _OTHER_WEIGHTS.items() if base in bases), _ASSUMED if is_assumed else ""]


def scale_note(results: Results) -> str:
    """Return the sentences on how far the results carry. Changed settings are no longer those of the authors."""
    scale = "" if results.changes and results.preset not in ("smoke", "cpu") else SCALES.get(results.preset, "")
    if results.rows[0].config.dataset != "digits":
        return scale
    return f"{scale} {DIGITS}" if results.preset == "smoke" else DIGITS


#: The word with which ``setting`` begins.
SETTING = "Setting:"


def setting(results: Results) -> str:
    """Return the sentences that say what was trained."""

    def distinct(values: Iterable[object]) -> str:
        return listed(dict.fromkeys(values))

    configs = [row.config for row in results.rows]
    first = configs[0]
    subset = f" ({first.train_images:,} training images)" if first.train_images else ""
    levels = {level_of(config) for config in configs}
    graphs = f" on the {levels.pop()} graphs" if len(levels) == 1 else ""
    learning_rates = distinct(f"{config.lr:g}" for config in configs)
    precision = precision_note(config.precision for config in configs)
    sentences = [
        f"{SETTING} {distinct(map(dataset_of, configs))}{subset}, "
        f"{distinct(map(model_of, configs))}, {first.workers} workers{graphs}, "
        f"{amount(first.epochs, 'epoch')}, learning rate {learning_rates}{precision}.",
        results.change_note,
        scale_note(results),
        *_departures(configs, results.preset),
    ]
    return " ".join(filter(None, sentences))


def statistics(results: Results) -> str:
    """Return the sentences that say how many runs a number is made from."""
    counts = [len(row.runs) for row in results.rows if row.runs]
    sentences = []
    if counts and max(counts) == 1:
        sentences.append("Each number comes from a single run.")
    elif counts:
        sentences.append(f"Means over {span(counts)} seeds; ± gives the 95 % interval.")
    if any(not row.runs for row in results.rows):
        sentences.append("A dash marks a missing run.")
    return " ".join(sentences)


def comparison_notes(results: Results) -> list[str]:
    """Return the definition of each comparison that the results have."""
    notes = list(dict.fromkeys(COMPARISONS.get(row.trial.comparison, "") for row in results.rows))
    configs = [row.config for row in results.rows]
    if not any(config.graph.startswith("paper:") for config in configs):  # two matchings may be all, as on a ring
        notes = [note.replace("only some of the edges", "only the first two matchings of a graph") for note in notes]
    has_added_method = any(method_name(config) not in PAPER_METHODS and not is_variant(config) for config in configs)
    return [*notes, ADDED_METHOD] if has_added_method and EQUAL_TERMS_MEANS in notes else notes


def estimate(interval: Interval | None, *, scale: float = 100, digits: int = 1, spread: bool = False) -> Cell:
    """Return the cell of a mean over seeds, with the half-width of its interval if ``spread`` is set."""

    def text(value: Interval) -> str:
        half_width = f" ± {value.half_width:.{digits}f}" if spread and value.n > 1 else ""
        return f"{value.mean:.{digits}f}{half_width}"

    return Estimate(scaled(interval, scale), text, NOT_RECORDED)


def signed(points: Interval) -> str:
    """Return a difference with its sign, and with the half-width of its interval if it has one."""
    return f"{points.mean:+z.2f}" + (f" ± {points.half_width:.2f}" if points.n > 1 else "")


def difference(interval: Interval | None) -> Cell:
    """Return the cell of a difference of accuracies, in percentage points."""
    return Estimate(scaled(interval, 100), signed, NOT_RECORDED)


def row_head(row: Row) -> dict[str, Cell | str]:
    """Return the first cells of a line, which say what was trained."""
    return {"method": row_label(row), "graphs": graphs_of(row.config)}


def heading(text: str) -> Line:
    """Return a line that names the block below it."""
    return {"method": f"**{text}**"}


def block(results: Results, rows: Sequence[Row], lines: Sequence[Line]) -> list[Line]:
    """Return the lines of a group under its heading. A group without runs is left out, unless all are like that."""
    name, counts = group_name(results, rows[0]), [len(row.runs) for row in rows if row.runs]
    if counts:
        return [heading(f"{name} ({span(counts)} seed{'s' * (max(counts) > 1)})"), *lines]
    return [] if results.recorded_share else [heading(name), *lines]


def against_original(results: Results, row: Row) -> Row | None:
    """Return a variant's row with AL-DSGD as its baseline, or None for a row that is no variant."""
    original = results.original_of(row)
    return original and replace(row, trial=Trial(row.label, row.config, row.comparison, baseline=original.label))


def pair_label(row: Row) -> Label:
    """Return the label of the line that has a variant minus AL-DSGD."""
    name = row.label.partition(" on ")[0]
    on_matcha = ", on MATCHA" * (row.config.core == "matcha")
    return Label(f"{row.label} minus {row.trial.baseline}", f"{name} minus AL-DSGD{on_matcha}")


def with_pairs(results: Results, rows: Sequence[Row], line_of: Callable[[Row], Line]) -> list[Line]:
    """Return a line for each row, and then a line with the gains of each variant over AL-DSGD."""
    lines = [*map(line_of, rows)]
    for row in rows:
        if (paired := against_original(results, row)) and paired.trial.baseline != row.trial.baseline:
            gains = {title: cell for title, cell in line_of(paired).items() if title.startswith("gain")}
            lines += [{"method": pair_label(paired), **gains}] if gains else []
    return lines


def blocks(results: Results, line_of: Callable[[Row], Line]) -> list[Line]:
    """Return a line for each row, in one ``block`` for each group."""
    return [line for rows in results.groups for line in block(results, rows, with_pairs(results, rows, line_of))]


def make_table(
    caption: str, lines: Sequence[Line], *, title: str = "", shown: Mapping[str, str] | None = None
) -> Table:
    """Return a table whose columns are those of all lines, in the order of the longest. Absent cells are blank."""
    columns = dict.fromkeys(column for line in sorted(lines, key=len, reverse=True) for column in line)
    rows = [{column: line.get(column, "") for column in columns} for line in lines]
    return Table.of(caption, rows, concise=True, shown={**SHOWN_AS, **(shown or {})}, title=title)


def study_table(
    name: str,
    results: Results,
    lines: Sequence[Line],
    subject: str,
    *notes: str,
    shown: Mapping[str, str] | None = None,
) -> Table:
    """Return a table with a title such as "Convergence: small ResNet, 20 epochs", and a caption that stands alone."""
    models = listed(dict.fromkeys(model_of(row.config) for row in results.rows))
    title = name and f"{name}: {models}, {amount(results.rows[0].config.epochs, 'epoch')}"
    general = (setting(results), statistics(results), *(BRIEFLY.get(note, note) for note in comparison_notes(results)))
    return make_table(" ".join(filter(None, (subject, *general, *notes))), lines, title=title, shown=shown)
