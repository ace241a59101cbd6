"""Train the missing runs of all of the paper's scripts, the most informative first.

    python -m experiments.paper_grid --list                                   the runs, and which are recorded
    python -m experiments.paper_grid --gpus all --data DIR                    the paper's setting, on all GPUs
    python -m experiments.paper_grid --preset mid --data DIR                  the small ResNet, on a CPU
    python -m experiments.paper_grid --gpus all --data DIR --stages 10 --time-limit 500

The same command resumes after an interruption. Stages 10 to 14 come first and hold the runs behind the
tables of main_result, final_accuracy, convergence, sparsity, communication and ablation. A run that
several tables share is trained once. At preset paper, stages 1 to 9 follow with a few additional
configurations.

A run of the narrow ResNet-50 takes minutes on a GPU, and one of the WRN hours (docs/running.md).
--precision tf32 or bf16 produces separate runs, which a script shows if it is given the same
--precision. With three or more seeds, --compare tests whether their accuracies differ from float32's.

Training needs torch and NumPy, and torchvision or Pillow to read the images. MATCHA also needs cvxpy,
unless you have computed its weights with --prepare and copied the cache folder to the training machine.
"""

import sys
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.support.choices import PRECISIONS
from aldsgd.support.errors import ConfigError
from experiments.cli.heading import print_edits, print_heading
from experiments.cli.listing import format_plan
from experiments.cli.paper_plan import PRESETS, SCRIPT_STAGES, STAGES, Line, grid, prepare_weights
from experiments.cli.run_lists import RunList, lacking_runs, reuses_recorded_runs
from experiments.cli.training import train
from experiments.running.command import Session, command
from experiments.running.configuration import Planned
from experiments.running.gpus import with_working_gpus
from experiments.running.options import Execution, Parser, execution, parser
from experiments.running.versions.present import present
from experiments.shared.trials import Trial
from experiments.study.catalogue import default_folder
from experiments.study.lookup import as_stored, load_rows, loading_once

COMPARED = ("worst", "mean", "averaged")
MIN_PAIRS = 3


def make_parser() -> Parser:
    arguments = parser(__doc__, None, preset="paper", jobs=True, presets=PRESETS)
    arguments.add_argument("--stages", type=int, nargs="+", metavar="STAGE", help="only these stages; see --list")
    arguments.add_argument(
        "--precision",
        choices=PRECISIONS,
        default="float32",
        help="floating-point precision of all runs (default: float32, the reference)",
    )
    arguments.add_argument("--list", action="store_true", help="list the runs and their status; train nothing")
    arguments.add_argument(
        "--prepare",
        action="store_true",
        help="solve MATCHA's weights (needs cvxpy) and, with --download, fetch the data; train nothing",
    )
    arguments.add_argument(
        "--compare", choices=("tf32", "bf16"), help="compare stored runs with float32; train nothing"
    )
    return arguments


def prepare(lines: list[Line], how: Execution) -> None:
    if how.download:
        from experiments.running.samples import samples_of

        for config in {config.dataset: config for _, _, config in lines}.values():
            print(samples_of(config, how))
    print(prepare_weights(lines))


def of_present_code(lines: list[Line], folder: str) -> list[Line]:
    configs = present([config for _, _, config in lines], folder)
    return [(stage, label, config) for (stage, label, _), config in zip(lines, configs, strict=True)]


def grid_runs(lines: list[Line], folder: str) -> list[Planned]:
    return as_stored([(label, config.seed, config) for _, label, config in lines], folder)


def listing(lines: list[Line], preset: str, folders: list[str]) -> str:
    """Return the runs of each stage, and whether one of the folders has them."""
    sections: dict[str, list[Planned]] = {}
    for stage, label, config in lines:
        title = f" ({SCRIPT_STAGES[stage]})" if stage in SCRIPT_STAGES else ""
        sections.setdefault(f"Stage {stage}{title}", []).append((label, config.seed, config))
    missing = lacking_runs([run for runs in sections.values() for run in runs], folders)
    return format_plan(f"Preset {preset}", sections, [], {config.key for _, _, config in missing})


def comparison(lines: list[Line], precision: str, folder: str) -> str:
    """Return the final accuracies in ``precision`` minus those in float32, paired by seed, for each configuration."""
    printed = []
    for label, config in {label: config for _, label, config in lines}.items():
        seeds = [each.seed for _, name, each in lines if name == label]
        trials = [Trial(label, config.but(precision=name), "") for name in ("float32", precision)]
        reference, other = load_rows([(trial, seeds) for trial in trials], [folder])
        pairs = len(reference.runs.keys() & other.runs.keys())
        if 0 < pairs < MIN_PAIRS:
            printed.append(f"{label}: {pairs} pairs of seeds, {MIN_PAIRS} are needed")
        for measure in COMPARED if pairs >= MIN_PAIRS else ():
            if gain := other.minus(reference, measure):
                inside = "contains 0" if abs(gain.mean) <= gain.half_width else "EXCLUDES 0"
                difference = f"{gain.mean:+.4f} ± {gain.half_width:.4f}"
                printed.append(f"{label}: {measure}_accuracy {difference} ({pairs} seeds) {inside}")
    return "\n".join(printed) or f"no run of the grid exists in float32 and in {precision} with the same seed"


@loading_once()
def main(session: Session) -> None:
    options = make_parser().parse_args()
    how = execution(options)
    if not {*(options.stages or ())} <= {*SCRIPT_STAGES, *(stage.number for stage in STAGES)}:
        raise ConfigError(f"--stages are numbers from 1 to {max(SCRIPT_STAGES)}")
    lines = grid(options.preset, options.compare or options.precision, options.stages, options.link)
    if options.seeds is not None:
        lines = [line for line in lines if line[2].seed in options.seeds]
    if not lines:
        raise ConfigError("no run of the grid has these stages and seeds; see --list")
    folder = str(how.results)
    lines = of_present_code(lines, folder)
    if options.prepare:
        return prepare(lines, how)
    if options.compare:  # runs from another machine would differ in more than their precision
        return print(comparison(lines, options.compare, folder))
    recorded = [default_folder()] if reuses_recorded_runs(options, how) else []
    how = how if options.list else with_working_gpus(how)
    print_heading(f"Preset {options.preset}", [config for _, _, config in lines])
    print_edits(config for _, _, config in lines)
    if not options.list:
        runs = lacking_runs(grid_runs(lines, folder), recorded)
        # The table `paper_grid` is made from this list, and ``pack`` finds the runs by it.
        whole = grid_runs(of_present_code(grid(options.preset, link=options.link), folder), folder)
        lists = [RunList("paper_grid", options.preset, whole, only_complete=True)]
        train(session, "paper_grid", runs, how, lists=lists, list_if_interrupted=True, skip_absent_data=True)
    print(listing(lines, options.preset, [folder, *recorded]))


if __name__ == "__main__":
    command(main)
