"""What a reader calls the data, models, graphs and options of runs, in captions and headings."""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from aldsgd.data.catalogue import DATASETS
from aldsgd.records.keys import file_name_only, without_folders
from aldsgd.support.choices import BY_COLUMN
from aldsgd.support.paths import PATH_PREFIXES
from aldsgd.tables.setting import listed, span
from aldsgd.training.options import TrainingOptions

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
#: A heading counts models or datasets instead of naming them if there are more.
MAX_NAMES = 3
#: Option of AL-DSGD -> (its flag under the paper's name, what it is).
COEFFICIENTS = {
    "c1": ("--w-n", "averaging weight of the best worker, w_N"),
    "c2": ("--w-tau", "averaging weight of the maximum-degree worker, w_tau"),
    "p1": ("--lambda-n", "force toward the best worker, lambda_N"),
    "p2": ("--lambda-tau", "force toward the maximum-degree worker, lambda_tau"),
}


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def precision_note(precisions: Iterable[str | None]) -> str:
    """Return ", in bf16" for runs in that precision. Nothing is said if all have the default, float32."""
    distinct = dict.fromkeys(precision or TrainingOptions.precision for precision in precisions)
    return f", in {listed(distinct)}" if distinct.keys() - {TrainingOptions.precision} else ""


def without_folder(value: str) -> str:
    """Return a value such as ``table:data/sales.csv`` without its folders, whether the path is absolute or not."""
    return file_name_only(value.replace(":", ":/", 1) if value.startswith(PATH_PREFIXES) else value)


def plain_name(name: str) -> str:
    """Return what a reader calls a recorded data set or model."""
    module, _, own = name.partition(":")
    if module.endswith(".four_texts"):
        return "Pythia-14M" if own == "Pretrained" else f"four texts as {own.partition('_')[0]}"
    return SPOKEN.get(name, without_folder(name))


def describe_runs(configs: Sequence[Any]) -> str:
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
    return f"graph {CONDITIONS.get(graph) or without_folder(graph)}"


def describe_split(records: Iterable[Mapping[str, Any]]) -> str:
    """Return how the samples of some runs are divided among the workers, such as "Dirichlet split (alpha 0.3)"."""
    names, alphas = dict[str, None](), set()
    for record in records:
        split = str(record.get("split") or "iid")
        if split == "dirichlet":
            alphas.add(record.get("dirichlet_alpha"))
        names[{"iid": "IID", "dirichlet": "Dirichlet"}.get(split, split.replace(BY_COLUMN, "by column "))] = None
    alpha = f" (alpha {listed(sorted(alphas - {None}))})" if alphas - {None} else ""
    return f"{listed(names)} split{'s' * (len(names) > 1)}{alpha}"


def shareable(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings with only a file's name in place of each absolute path, for captions and stored commands."""
    paths = {name: value for name, value in values.items() if isinstance(value, str) and os.path.isabs(value)}
    return without_folders(values) | {name: os.path.basename(path) for name, path in paths.items()}


def symbol(name: str) -> str:
    """Return the paper's symbol of a coefficient, such as "w_N" for c1. Any other setting keeps its name."""
    return COEFFICIENTS[name][1].rpartition(", ")[2] if name in COEFFICIENTS else name
