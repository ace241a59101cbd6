"""Train the missing runs of the paper's six scripts at full size, the most informative first.

    python -m experiments.paper_grid --list                    the runs, and the hours, disk space and memory needed
    python -m experiments.paper_grid --measure                 the same for your own GPU or CPU
    python -m experiments.paper_grid --gpus all --data DIR     everything, on all idle GPUs
    python -m experiments.paper_grid --dataset cifar10 --seeds 0 --data DIR    every CIFAR-10 table once
    python -m experiments.paper_grid --preset mid --data DIR   the small ResNet, on a CPU

The same command resumes after an interruption. The runs are those of main_result, final_accuracy,
convergence, communication, sparsity and ablation. A run that several of them share is trained once.
Our recorded runs are reused, unless you give --results. The whole grid ends with their tables and figures.

Another --precision produces separate runs, which a script shows if it is given the same --precision.
It then also gives their difference from float32, paired by seed.
"""

import sys
from argparse import Namespace
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.support.choices import PRECISIONS
from aldsgd.support.errors import ConfigError
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.listing import format_plan
from experiments.cli.paper_plan import PRESETS, SCRIPTS, TITLES, Line, Stage, grid
from experiments.cli.run_lists import RunList, add_list_options, distinct, lacking_runs, reuses_recorded_runs
from experiments.cli.training import train
from experiments.running.command import Session, command
from experiments.running.configuration import Planned
from experiments.running.cost import describe_space, format_costs
from experiments.running.download_hint import print_download_hint
from experiments.running.gpus import check_gpus
from experiments.running.options import Execution, Parser, execution, parser
from experiments.running.versions.present import present
from experiments.study.catalogue import default_folder, study_named
from experiments.study.lookup import as_stored, loading_once


def make_parser() -> Parser:
    arguments = parser(__doc__, None, preset="paper", jobs=True, presets=PRESETS)
    arguments.add_argument("--dataset", nargs="+", choices=("cifar10", "cifar100"), help="only runs on these datasets")
    arguments.add_argument(
        "--stages", type=int, nargs="+", choices=[*map(int, Stage)], metavar="STAGE", help="only these; see --list"
    )
    arguments.add_argument(
        "--precision", choices=PRECISIONS, help="floating-point precision of all runs (default: that of the scripts)"
    )
    add_list_options(arguments)
    return arguments


def chosen_lines(options: Namespace) -> list[Line]:
    """Return the runs that the options select. Raises ConfigError if there are none."""
    planned = grid(options.preset, seeds=options.seeds, precision=options.precision, link=options.link)
    lines = [
        (stage, label, config)
        for stage, label, config in planned
        if stage in (options.stages or [stage]) and config.dataset in (options.dataset or [config.dataset])
    ]
    if not lines:
        raise ConfigError(f"preset {options.preset} has no run with this --dataset, --stages and --seeds; see --list")
    return lines


def of_present_code(lines: list[Line], folder: str) -> list[Line]:
    configs = present([config for _, _, config in lines], folder)
    return [(stage, label, config) for (stage, label, _), config in zip(lines, configs, strict=True)]


def grid_runs(lines: list[Line], folder: str) -> list[Planned]:
    return as_stored([(label, config.seed, config) for _, label, config in lines], folder)


def listing(lines: list[Line], preset: str, folders: list[str], how: Execution, *, measure: bool = False) -> str:
    """Return the runs of each stage, whether one of the folders has them, and what the others cost."""
    sections: dict[str, list[Planned]] = {}
    for stage, label, config in lines:
        sections.setdefault(f"Stage {stage} ({TITLES[stage]})", []).append((label, config.seed, config))
    missing = {config.key for *_, config in lacking_runs([run for runs in sections.values() for run in runs], folders)}
    stages = {name: [config for *_, config in runs if config.key in missing] for name, runs in sections.items()}
    space = describe_space([config for runs in stages.values() for config in runs], how)
    return format_plan(f"Preset {preset}", sections, [], missing, format_costs(stages, how, measure=measure) + space)


def show_scripts(session: Session, options: Namespace) -> None:
    """Print the table of each script, and write its log, its LaTeX table and its figure."""
    from experiments.cli.study_command import run_study

    given = [
        f"--{name}={value}" for name in ("preset", "results", "precision", "link") if (value := vars(options)[name])
    ]
    sys.argv[1:] = ["--show", *given, *(["--seeds", *map(str, options.seeds)] if options.seeds else [])]
    for name in SCRIPTS:
        run_study(study_named(name), name, session)


@loading_once()
def main(session: Session) -> None:
    options = make_parser().parse_args()
    options.list |= options.measure
    how = execution(options)
    folder = str(how.results)
    lines = of_present_code(chosen_lines(options), folder)
    recorded = [default_folder()] if reuses_recorded_runs(options, how) else []
    if options.list:
        print_download_hint((config for _, _, config in lines), how)
    else:
        check_gpus(how)
    print_heading(f"Preset {options.preset}", [config for _, _, config in lines])
    print_edits(config for _, _, config in lines)
    if not options.list:
        if not (runs := lacking_runs(grid_runs(lines, folder), recorded)):
            print_download_hint((config for _, _, config in lines), how)
        # The table `paper_grid` is made from this list, and ``pack`` finds the runs by it.
        usual = grid(options.preset, link=options.link)
        further = grid(options.preset, seeds=options.seeds, link=options.link) if options.seeds else []
        whole = distinct(grid_runs(of_present_code([*usual, *further], folder), folder))
        lists = [RunList("paper_grid", options.preset, whole, only_complete=True)]
        train(session, "paper_grid", runs, how, lists=lists, list_if_interrupted=True, skip_absent_data=True)
    print(listing(lines, options.preset, [folder, *recorded], how, measure=options.measure))
    if not (options.list or options.stages or options.dataset):
        show_scripts(session, options)


if __name__ == "__main__":
    command(main)
