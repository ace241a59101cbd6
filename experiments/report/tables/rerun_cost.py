"""The table of what is recorded at full size, and what the rest costs."""

from pathlib import Path

from aldsgd.tables.cells import Cell, Table
from experiments.running.configuration import RunConfig
from experiments.running.cost import ONE_GPU, by_dataset, describe_device
from experiments.running.estimate import HOUR, rounded
from experiments.running.placement import jobs_of, place
from experiments.study.catalogue import paper_studies
from experiments.study.lookup import find_runs


def rerun_cost_table(root: Path) -> Table:
    """Return a row for each of the paper's scripts and datasets, and two for all of them together."""
    parts: dict[str, list[RunConfig]] = {}
    for study in paper_studies():
        datasets = by_dataset([run.config for run in study.planned_runs("paper")])
        for dataset, configs in datasets.items():
            parts[f"{study.name}, {dataset}" if len(datasets) > 1 else study.name] = configs
    jobs = jobs_of((config for configs in parts.values() for config in configs), ONE_GPU)
    every = [job.config for job in jobs]
    parts["all six, CIFAR-10, seed 0"] = [each for each in every if each.dataset == "cifar10" and each.seed == 0]
    parts["all six"] = every
    cost = place(jobs, ONE_GPU)
    recorded = {config.key for config, run in zip(every, find_runs(every, [root]), strict=True) if run}
    rows = []
    for name, configs in parts.items():
        keys = {config.key for config in configs}
        rows.append(
            {
                "script": name,
                "recorded": len(keys & recorded),
                "missing": len(keys - recorded),
                "hours for the missing runs": Cell(cost.seconds(keys - recorded) / HOUR, rounded),
                "hours for all runs": Cell(cost.seconds(keys) / HOUR, rounded),
            }
        )
    caption = f"The runs of preset paper, and their estimated hours on {describe_device(cost)}. The scripts share runs."
    return Table.of(caption, rows)
