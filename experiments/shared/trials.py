"""One row of a paper table: a labelled run configuration and the comparison that it belongs to."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from aldsgd.graphs.paper import EXCHANGED
from aldsgd.tables.words import capitalized, plain_name, without_folder
from experiments.running.configuration import RunConfig

AUTHORS = "as the authors compare"
AUTHORS_SCHEDULE = "with the authors' schedule, without rotation"
EQUAL_TERMS = "on equal terms"
EQUAL_TERMS_ONE_GRAPH = "on equal terms, without rotation"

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
#: Labels that stored lists have for the parts of AL-DSGD -> their names.
_PARTS = {
    "force only": "pull only",
    "best worker only": "lowest-loss leader only",
    "maximum-degree worker only": "highest-degree leader only",
}


@dataclass(frozen=True)
class Trial:
    """A configuration that is trained once per seed.

    Attributes:
        label: Name of the row. It is unique within its group.
        config: The run. The study sets its seed.
        comparison: Name of the comparison that the row belongs to, such as ``AUTHORS``.
        baseline: Label of the row in the same group that is subtracted from this one.
        max_seeds: Use only this many of the preset's seeds, unless ``--seeds`` is given.
    """

    label: str
    config: RunConfig
    comparison: str
    baseline: str | None = None
    max_seeds: int | None = None

    @property
    def group(self) -> tuple[str, str, str, str]:
        """Rows are compared only with rows of the same dataset, model, graph and comparison."""
        graph = self.config.graph.removesuffix(EXCHANGED)  # the same edges in another order
        return self.config.dataset, self.config.model, graph, self.comparison


#: Each row of a table with its planned seeds. A row whose settings depend on the seed has an entry for each.
Plan = Sequence[tuple[Trial, Sequence[int]]]


def runs_of(plan: Plan) -> list[Trial]:
    """Return a trial for each run, seed by seed."""
    runs = [replace(trial, config=trial.config.but(seed=seed)) for trial, seeds in plan for seed in seeds]
    return sorted(runs, key=lambda run: run.config.seed)


def block_names(trials: Iterable[Trial]) -> dict[tuple[str, str, str, str], str]:
    """Return the name of each group: its comparison, after whatever else differs between the groups."""
    parts = {}
    for dataset, model, graph, comparison in dict.fromkeys(trial.group for trial in trials):
        level = f"{graph.removeprefix('paper:')} %" if graph.startswith("paper:") else without_folder(graph)
        parts[dataset, model, graph, comparison] = plain_name(dataset), plain_name(model), f"{level} graphs"
    differing = [place for place, names in enumerate(zip(*parts.values(), strict=True)) if len(set(names)) > 1]
    return {
        group: ", ".join(filter(None, [*(own[place] for place in differing), group[-1]]))
        if differing
        else capitalized(group[-1])
        for group, own in parts.items()
    }


def is_variant(config: RunConfig) -> bool:
    """Return whether a run has a user's method with a base algorithm to choose, as a subclass of ``ALDSGD`` has."""
    return ":" in config.method and config.record().get("core") is not None


def is_whole_al_dsgd(label: str, config: RunConfig) -> bool:
    """Return whether a row has AL-DSGD itself, and not one of its parts, as most rows of the ablation have."""
    return config.method == "aldsgd" and label.startswith("AL-DSGD")


def method_name(trial: Trial) -> str:
    """Return the name that readers see for a row.

    A label is unique only within its block: "D-PSGD" stands for the authors' D-PSGD in one block, and for standard
    D-PSGD in the next. The name follows from the configuration, so a method has the same one everywhere.
    """
    label, config = trial.label, trial.config
    base = BASE_NAMES.get(base_algorithm(config))
    name, on, rest = label.partition(" on ")
    if base is not None and is_variant(config) and (role := _ROLES.get(f"AL-DSGD{on}{rest}")) is not None:
        return f"{name} on {base}{role}"
    if base is None or label not in _ROLES:
        return _PARTS.get(label, label) if trial.baseline else label
    return (f"AL-DSGD on {base}" if config.method == "aldsgd" else base) + _ROLES[label]


def base_algorithm(config: RunConfig) -> str:
    """Return the method that decides which edges a run uses."""
    return config.core if config.method == "aldsgd" or is_variant(config) else config.method


def equivalent_configs(config: RunConfig) -> list[RunConfig]:
    """Return ``config`` followed by the configurations that train the same models under another key.

    Released versions of ``paper_grid`` evaluated after every epoch, and allowed disconnected graphs in every run at the
    38.5 % level. Neither setting changes the training, so runs that were stored with them count.
    """
    every_epoch = config.but(eval_every=1)
    if config.graph == "paper:38.5":
        return [config, every_epoch, every_epoch.but(disconnected=True)]
    return [config] if config.eval_every == 1 else [config, every_epoch]
