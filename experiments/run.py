"""Train one configuration of your choice, with one or several seeds.

examples:
  python -m experiments.run --method aldsgd --graph ring --workers 12 --epochs 20 --seeds 0 1 2
  python -m experiments.run --lambda-n 0 0.1 0.4 --seeds 0 1 2    a sweep: each value minus the default
  python -m experiments.run --methods dpsgd matcha aldsgd         tune each method, and compare them

The script prints the final metrics of the worst, mean and best worker and of the averaged model, with 95 % confidence
intervals over the seeds. Runs are stored in my_results/, separately from the recorded runs in results/. After Ctrl-C,
run the same command again to resume. To continue finished runs for 10 more epochs, add --extend 10.

To use your own code from the working directory, give --method my.module:Class, --model my.module:build or
--data my.module:data.
"""

import sys
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.records.store import Run
from aldsgd.support.commands import call
from aldsgd.support.statistics import mean_interval
from aldsgd.tables.words import describe_runs
from aldsgd.tuning.planning import FINAL_SEEDS
from experiments.cli.graph_option import complete_graph_options
from experiments.cli.heading import print_edits
from experiments.cli.reruns import print_reruns
from experiments.cli.run_lists import distinct
from experiments.cli.run_sweep import read_sweep
from experiments.cli.sweep_options import accept_several
from experiments.cli.tuning_options import add_tuning_options, check_without_methods, named_methods
from experiments.running.command import Session, command
from experiments.running.configuration import linked
from experiments.running.extending import extended
from experiments.running.gpus import check_gpus
from experiments.running.options import OWN, execution
from experiments.running.record import named_code
from experiments.running.run_options import run_parser


def main(session: Session) -> None:
    methods = named_methods(sys.argv[1:])
    parser = run_parser(__doc__, [*sys.argv[1:], *(f"--method={name}" for name in methods)])
    add_tuning_options(parser)
    accept_several(parser, also=["graph"] if methods else [])
    if methods:
        parser.set_defaults(seeds=FINAL_SEEDS)
    options = parser.parse_args()
    if methods:
        from experiments.cli.tuned_comparison import compare_methods  # only here, since it loads matplotlib

        compare_methods(session, options)
        return
    if options.graph:
        complete_graph_options(options)
    check_without_methods(options)
    sweep = read_sweep(options)
    check_gpus(how := execution(options, OWN))
    from experiments.running.runner import as_present, train_missing

    configs = [extended(linked(config, options.link), how.extend) for config in sweep.configs]
    print(f"Setting: {describe_runs(configs)}", flush=True)
    planned = [(sweep.label(config), seed, config.but(seed=seed)) for seed in options.seeds for config in configs]
    entries = as_present(planned, how)
    sweep = sweep.with_configs([config for _, _, config in entries[: len(configs)]])
    print_edits(sweep.points)
    store = train_missing(session, "run", distinct(entries) if sweep.names else entries, how)
    if not sweep.names:
        print_final_metrics([store.load(config.record()) for _, _, config in entries], how.results)
    if sweep.names or sweep.points[0].edited_files or named_code(vars(sweep.points[0])):
        from experiments.cli.effects import show_run_effect

        show_run_effect(sweep, options.seeds, how.results, figures=options.results)
    print_reruns(entries, how.results)


def print_final_metrics(runs: list[Run], folder: str) -> None:
    """Print each column's final value as it is logged, and an accuracy also in percent."""
    for run in runs:
        print(run.csv)
    shown = [f"{which}_{metric}" for metric in runs[0].metrics for which in ("worst", "mean", "best", "averaged")]
    shown.append("consensus_distance")
    for column in shown:
        interval = mean_interval([run.final[column] for run in runs])
        value, spread = f"{interval.mean:.4g}", f"{interval.half_width:.4g}"
        if column.endswith("_accuracy"):
            value = f"{interval.mean:.4f} = {100 * interval.mean:5.2f} %"
            spread = f"{100 * interval.half_width:.2f} points"
        seeds = f" ± {spread} (95 % interval, {len(runs)} seeds)" if len(runs) > 1 else " (one seed)"
        print(f"{column:{max(map(len, shown))}s} {value}{seeds}")
    print(f"to compare it with your other runs: {call('compare', *(('--results', folder) if folder != OWN else ()))}")


if __name__ == "__main__":
    command(main)
