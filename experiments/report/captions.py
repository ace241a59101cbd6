"""What captions say: on what was run, how far it carries, and how a table is read."""

import re
from collections.abc import Callable, Iterable

from aldsgd.data.catalogue import CLASSIFICATION_SETS
from aldsgd.support.commands import find
from aldsgd.support.errors import amount
from aldsgd.support.statistics import WHEN
from aldsgd.tables.cells import Unit
from aldsgd.tables.words import CONDITIONS, SPOKEN, graph_name, listed, plain_name, precision_note, span, without_folder
from experiments.study.results import Results

PRESETS = {
    "smoke": "Preset smoke only shows that the code runs; no conclusion may be drawn from it.",
    "cpu": "Preset cpu is scaled down from the paper's setting, so it says nothing about the paper's numbers.",
    "mid": "Preset mid uses a small network and fewer epochs than the paper.",
    "long": "Preset long uses a small network and as many epochs as the paper.",
    "paper": "Preset paper uses the paper's setting.",
}
DIGITS = "Digits are a small stand-in for the paper's data: this says nothing about the paper's numbers."


def words(unit: Unit) -> str:
    """The sentences on what the tables of experiments show."""
    percent = unit.metric == "accuracy"
    return (
        f"{unit.on.capitalize()} {unit.metric} at the last epoch{' in percent' if percent else ''}, mean ± half-width "
        f"of the 95 % Student-t interval over seeds. Differences are {'in percentage points, ' if percent else ''}"
        f"paired by seed; {WHEN}."
    )


def spoken(name: str) -> str:
    """What a reader calls a condition or a label of an experiment, of which each part is known by itself."""

    def part(text: str) -> str:
        number = re.search(r"[\d.]+$", text)
        known = CONDITIONS.get(re.sub(r"[\d.]+$", "N", text))
        return known.replace("N", number[0] if number else "") if known else SPOKEN.get(text, without_folder(text))

    return ", ".join(map(part, name.split(", ")))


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
    return "images" if all(name in CLASSIFICATION_SETS for name in runs.field("dataset")) else "samples"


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
