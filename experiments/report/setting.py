"""The models, data and epochs of some runs, in a few words."""

from collections.abc import Iterable, Sequence

from experiments.report.captions import listed, plain_name, span
from experiments.running.configuration import RunConfig

MAX_NAMES = 3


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
    return f"{models} on {data}{subset}, {epochs} epoch{'' if epochs == '1' else 's'}"
