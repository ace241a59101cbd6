"""One configuration of your own, for one or several seeds; runs are kept in my_results, apart from those in results.

Command:  python -m experiments.run --method aldsgd --graph ring --workers 12 --epochs 20 --seeds 0 1 2
Prints:   the metrics of the worst, the mean and the averaged model at the last epoch, with intervals over the seeds,
          and the command that compares them with what else was trained on these data.
Yours:    --method my.module:Class, --model my.module:build, --data my.module:data, found in the working directory.
"""

from aldsgd.compat.names import lost
from aldsgd.records.store import Run, RunStore
from aldsgd.support.commands import call
from experiments.running.command import Session, command
from experiments.running.configuration import linked
from experiments.running.options import OWN, execution
from experiments.running.run_options import configuration, run_parser

__getattr__ = lost(__name__)


def main(session: Session) -> None:
    options = run_parser(__doc__).parse_args()
    config = configuration(options)
    how = execution(options, OWN)
    from aldsgd.support.statistics import mean_interval
    from experiments.running.runner import train_missing

    configs = [linked(config, options.link).but(seed=seed) for seed in options.seeds]
    store = train_missing(session, "run", [(config.method, each.seed, each) for each in configs], how)
    runs = [store.load(each.record()) for each in configs]
    for run in runs:
        print(run.csv)
    shown = [f"{which}_{metric}" for metric in runs[0].metrics for which in ("worst", "mean", "best", "averaged")]
    shown.append("consensus_distance")
    for column in shown:
        interval = mean_interval([run.final[column] for run in runs])
        spread = f" ± {interval.half_width:.4g} (95 %, {len(runs)} seeds)" if len(runs) > 1 else " (one seed)"
        print(f"{column:{max(map(len, shown))}s} {interval.mean:.4g}{spread}")
    print(next_step(store, runs[0], how.results))


def next_step(store: RunStore, own: Run, folder: str) -> str:
    """The command that compares a run, once there is something to compare it with."""
    command = call("compare", *(("--results", folder) if folder != OWN else ()))
    apart = [run for run in store.runs() if run.config | {"seed": None} != own.config | {"seed": None}]
    if any(run.config["dataset"] == own.config["dataset"] for run in apart):
        return f"compare: {command}"
    other = "aldsgd" if own.config["method"] == "dpsgd" else "dpsgd"
    return f"compare: train the same with --method {other}, then {command}"


if __name__ == "__main__":
    command(main)
