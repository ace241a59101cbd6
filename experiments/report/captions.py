"""What captions say: on what was run, how far it carries, and how a table is read."""

import re
from collections.abc import Callable, Iterable, Sequence

from aldsgd.data.catalogue import CLASSIFICATION_SETS, DATASETS
from aldsgd.records.keys import file_name_only
from aldsgd.support.commands import find
from aldsgd.support.errors import amount
from aldsgd.support.statistics import WHEN
from experiments.report.cells import Unit
from experiments.running.configuration import RunConfig
from experiments.study.results import Results

PRESETS = {
    "smoke": "Preset smoke only shows that the code runs; no conclusion may be drawn from it.",
    "cpu": "Preset cpu is scaled down from the paper's setting, so it says nothing about the paper's numbers.",
    "mid": "Preset mid uses a small network and fewer epochs than the paper.",
    "long": "Preset long uses a small network and as many epochs as the paper.",
    "paper": "Preset paper uses the paper's setting.",
}
#: Recorded name of a data set or a model -> what a reader calls it, where that is another.
SPOKEN = {
    **{name: info.title for name, info in DATASETS.items()},
    "resnet_small": "small ResNet", "resnet_small_gn": "small ResNet with GroupNorm", "cnn": "small CNN", "mlp": "MLP",
    "mlp_narrow": "narrow MLP", "logistic": "logistic regression", "resnet50_narrow": "narrow ResNet-50",
    "wrn28_10": "WRN-28-10", "vgg16_bn": "VGG-16", "gpt": "small GPT",
    "wrn28_10_authors": "authors' WRN-28-10",
}  # fmt: skip
#: The same for conditions; a number stands in the place of N.
CONDITIONS = {
    "identical": "identical workers", "noise at N": "label noise at N workers", "skew N": "label skew",
    "one broken": "one worker with only wrong labels",
    "lr rises with degree": "learning rate rises with degree",
    "lr falls with degree": "learning rate falls with degree",
    "own rate": "tuned learning rate", "D-PSGD's rate": "D-PSGD's learning rate", "first grid": "unequal grids",
    "one_peer": "one peer", "equidyn": "EquiDyn", "matching": "random matchings",
}  # fmt: skip
DIGITS = "Digits are a small stand-in for the paper's data: this says nothing about the paper's numbers."
#: A heading counts models or datasets instead of naming them if there are more.
MAX_NAMES = 3
#: Pattern -> replacement, in this order, for a caption in a paper, whose readers know none of this repository's names.
FOR_PRINT = {
    r"^[a-z][\w.]*: (preset \w+[,.] )?": "",
    r"Preset smoke only shows": "This smoke test only shows",
    r"Preset cpu is": "This setting is",
    r"Preset paper uses": "These runs use",
    r"Preset (mid|long) uses": "These runs use",
    r"This preset is": "This is",
    r"(?<= seeds) \([\d, ]+\)|(?<= seed) \(\d+\)": "",
    r"; docs/\w+\.md has the measurement": "",
    r" \(`experiments\.\w+`\)": "",
    r": ([\w/]+\.(py|md|toml)|equal_time)(?=\.( |$))": ": see the repository",
}


def for_print(text: str) -> str:
    """Rewrite a caption for a paper: without names of scripts, presets or files."""
    for pattern, replacement in FOR_PRINT.items():
        text = re.sub(pattern, replacement, text)
    return capitalized(text.strip())


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def words(unit: Unit) -> str:
    """The sentences on what the tables of experiments show."""
    percent = unit.metric == "accuracy"
    return (
        f"{unit.on.capitalize()} {unit.metric} at the last epoch{' in percent' if percent else ''}, mean ± half-width "
        f"of the 95 % Student-t interval over seeds. Differences are {'in percentage points, ' if percent else ''}"
        f"paired by seed; {WHEN}."
    )


def listed(values: Iterable) -> str:
    """a, b and c."""
    *others, last = map(str, values)
    return f"{', '.join(others)} and {last}" if others else last


def spoken(name: str) -> str:
    """What a reader calls a condition or a label of an experiment, of which each part is known by itself."""

    def part(text: str) -> str:
        number = re.search(r"[\d.]+$", text)
        known = CONDITIONS.get(re.sub(r"[\d.]+$", "N", text))
        return known.replace("N", number[0] if number else "") if known else SPOKEN.get(text, file_name_only(text))

    return ", ".join(map(part, name.split(", ")))


def precision_note(precisions: Iterable[str | None]) -> str:
    """Return ", in bf16" for runs in that precision. Nothing is said if all have the default, float32."""
    distinct = dict.fromkeys(precision or RunConfig.precision for precision in precisions)
    return f", in {listed(distinct)}" if distinct.keys() - {RunConfig.precision} else ""


def trained_on(runs: Results) -> str:
    """ "CIFAR-10, small ResNet, 8 workers"."""
    data, models = (dict.fromkeys(plain_name(str(each)) for each in runs.field(name)) for name in ("dataset", "model"))
    limits = runs.field("train_images")
    counts = [f"{number:,}" for number in sorted(filter(None, limits))] + ["all"] * (None in limits)
    size = f" ({listed(counts)} {samples(runs)})" if any(limits) else ""
    workers, precision = listed(sorted(runs.field("workers"))), precision_note(runs.field("precision"))
    return f"{listed(data)}{size}, {listed(models)}, {workers} worker{'s' * (workers != '1')}{precision}"


def brief(groups: Iterable[Results]) -> str:
    """Return the same with "20 epochs, 5 seeds", for the rows of several results."""
    rows = [row for group in groups for row in group.recorded_rows]
    runs, seeds = Results("", rows), span(len(row.runs) for row in rows)
    return f"{trained_on(runs)}, {span(runs.field('epochs'))} epochs, {seeds} seed{'s' * (seeds != '1')}"


def samples(runs: Results) -> str:
    """What the samples of a data set are called."""
    if any("perplexity" in run.metrics for *_, run in runs.first):
        return "windows"
    return "images" if all(name in CLASSIFICATION_SETS for name in runs.field("dataset")) else "samples"


def span(numbers: Iterable[int]) -> str:
    """ "8 to 20", or "8" where all are."""
    found = sorted(numbers)
    return " to ".join(map(str, dict.fromkeys((found[0], found[-1]))))


def plain_name(name: str) -> str:
    """Return what a reader calls a recorded data set or model."""
    module, _, own = name.partition(":")
    if module.endswith(".four_texts"):
        return "Pythia-14M" if own == "Pretrained" else f"four texts as {own.partition('_')[0]}"
    return SPOKEN.get(name, file_name_only(name))


def describe_runs(configs: Sequence[RunConfig]) -> str:
    """Return the models, data and epochs of some runs, such as "small ResNet on CIFAR-10, 20 epochs"."""

    def names(values: Iterable[str], plural: str) -> str:
        distinct = dict.fromkeys(map(plain_name, values))
        return listed(distinct) if len(distinct) <= MAX_NAMES else f"{len(distinct)} {plural}"

    models = names((config.model for config in configs), "models")
    data = names((config.dataset for config in configs), "datasets")
    sizes = {config.train_images for config in configs}
    subset = f" ({sizes.pop():,} samples)" if len(sizes) == 1 and None not in sizes else ""
    epochs = span(config.epochs for config in configs)
    precision = precision_note(config.precision for config in configs)
    return f"{models} on {data}{subset}, {epochs} epoch{'' if epochs == '1' else 's'}{precision}"


def graph_name(graph: str) -> str:
    """Return what a reader calls a recorded graph: "the paper's 53.8 % graph" for "paper:53.8"."""
    if level := re.fullmatch(r"paper:([\d.]+)", graph):
        return f"the paper's {level[1]} % graph"
    if number := re.fullmatch(r"matcha:(\d)", graph):
        return f"MATCHA's graph {number[1]}"
    return f"graph {CONDITIONS.get(graph) or file_name_only(graph)}"


def setting(runs: Results) -> str:
    """The sentences of a caption that say on what an experiment was run, and how far its preset carries."""

    def shared(name: str, describe: Callable[[str], str] = str) -> str:
        return " and ".join(describe(str(value)) for value in runs.field(name) if value is not None)

    digits = runs.preset == "paper" and shared("dataset") == "digits"
    seeds = sorted({entry.seed for entry in runs})
    workers = "one worker" if shared("workers") == "1" else f"{shared('workers')} workers"
    precision = precision_note(runs.field("precision"))
    graph = f", {shared('graph', graph_name)}" if shared("graph") else ""
    return (
        f"preset {runs.preset}, {shared('dataset', plain_name)}, {shared('model', plain_name)}, {workers}{graph}, "
        f"{shared('epochs')} epochs{precision}, {amount(len(seeds), 'seed')} ({', '.join(map(str, seeds))}). "
        + (DIGITS if digits else PRESETS.get(runs.preset, "This preset is not the paper's setting."))
    )


def title_of(results: Results) -> str:
    """Return the title of an extended study, whose name is easily mistaken for the paper's table. Others have none."""
    script = find(results.name.partition(".")[0])
    return f"Extended study (the main table is {script.tables[0]})" if script and script.extended else ""


def caption(runs: Results, *sentences: str) -> str:
    """Return the name and the setting of some runs, followed by the sentences."""
    return " ".join(part for part in (f"{runs.name}: {setting(runs)}", *sentences) if part)
