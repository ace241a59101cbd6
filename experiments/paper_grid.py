"""Claim: the paper's experiments, all of them, on one GPU: the exact runs, most telling first.

Topic:    What the paper claims: all of the paper's experiments on a GPU
What:     the released code's setting (8 workers, batch 16, 200 epochs), all workers tested after every epoch, in the
          order of STAGES: leaders and rotation told apart on the released schedule (CIFAR-10, 100 %, one seed), as in
          ``published``; 53.8 % and one seed; 100 % likewise and MATCHA; five seeds of each; 38.5 %; CIFAR-100;
          WRN-28-10.
Command:  python -m experiments.paper_grid --device cuda --data DIR                   everything that the store lacks
          python -m experiments.paper_grid --list                                    the runs, and the minutes each took
          python -m experiments.paper_grid --device cuda --stages 1 --time-limit 500  a part; run it again to go on
Hardware: one GPU of the H200's class. No run has been measured on one yet; the minutes come from the store's CSVs.
Expect:   5 minutes or less a run of the narrow ResNet-50. ``--precision tf32`` or ``bf16`` makes other runs, which
          count only where ``--compare`` finds their accuracies inside the paired interval of 3 float32 seeds or more.

Needs torch and NumPy, and what reads the images: torchvision, or Pillow for folders; MATCHA also cvxpy, unless
``--prepare`` has solved its weights before and the cache folder came along.
"""

import argparse
import sys
from collections.abc import Collection
from dataclasses import dataclass
from itertools import product

from aldsgd.records.listings import write_experiment
from aldsgd.records.store import Run, RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.support.cache import cache_dir
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from baselines.discovery import VARIANTS
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig, linked
from experiments.running.options import execution, parser
from experiments.shared.scales import PAPER_CIFAR10, SCHEDULED

#: The released code's setting, with a test of every worker after every epoch.
CIFAR10 = PAPER_CIFAR10.but(eval_every=1)
SMOKE = RunConfig(
    dataset="digits", model="resnet_small", train_images=128, test_images=50, bn_images=64, batch=8,
    lr=0.1, epochs=2, graph="paper:53.8",
)  # fmt: skip
FOUR = ("D-PSGD (released schedule)", "D-PSGD", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs")
FIVE = (*FOUR, "MATCHA")
#: The graphs of 38.5 % leave workers apart, which D-PSGD and MATCHA refuse unless told that it is meant.
APART = {"graph": "paper:38.5", "disconnected": True}
COMPARED = ("worst_accuracy", "mean_accuracy", "averaged_accuracy")


@dataclass(frozen=True)
class Stage:
    """Some runs of the grid: methods on one setting, for some seeds; on so many ``graphs`` each, or on their own.

    number: by which a command names it; it stays, whatever comes between.
    """

    number: int
    title: str
    methods: tuple[str, ...]
    changes: dict
    seeds: tuple[int, ...]
    graphs: tuple[int, ...] = ()


STAGES = (
    Stage(8, "CIFAR-10, 100 % A", SCHEDULED, {"graph": "paper:100"}, (0,), graphs=(1, 2, 3)),
    Stage(1, "CIFAR-10, 53.8 %", FOUR, {}, (0,)),
    Stage(2, "CIFAR-10, 100 % A", FIVE, {"graph": "paper:100"}, (0,)),
    Stage(9, "CIFAR-10, 100 % A", SCHEDULED, {"graph": "paper:100"}, (1, 2, 3, 4), graphs=(1, 2, 3)),
    Stage(3, "CIFAR-10, 53.8 %", FIVE, {}, (0, 1, 2, 3, 4)),
    Stage(4, "CIFAR-10, 100 % A", FIVE, {"graph": "paper:100"}, (1, 2, 3, 4)),
    Stage(5, "CIFAR-10, 38.5 %", FIVE, APART, (0, 1, 2, 3, 4)),
    Stage(6, "CIFAR-100, 53.8 %", FIVE, {"dataset": "cifar100"}, (0, 1, 2, 3, 4)),
    Stage(7, "CIFAR-100, WRN-28-10, 53.8 %", FIVE, {"dataset": "cifar100", "model": "wrn28_10"}, (0, 1, 2, 3, 4)),
)

#: Number in the third release, which counted the stages in their order -> that in all others.
COUNTED = {place: stage.number for place, stage in enumerate(STAGES, 1)}

#: (number of the stage, label, configuration), each run once.
Line = tuple[int, str, RunConfig]


def grid(
    preset: str, precision: str = "float32", stages: Collection[int] | None = None, link: str | None = None
) -> list[Line]:
    """Every run in order, or those of some stages. Raises ConfigError for a preset other than smoke and paper."""
    if preset not in ("smoke", "paper"):
        raise ConfigError(f"the grid is the paper's setting and has no preset {preset}; use smoke or paper")
    found: dict[str, Line] = {}
    for stage in STAGES[:3] if preset == "smoke" else STAGES:  # the first three are of one seed
        if stages is not None and stage.number not in stages:
            continue
        base, title = CIFAR10.but(**stage.changes), stage.title
        if preset == "smoke":
            base, title = SMOKE.but(graph=base.graph), f"smoke, {base.graph}"
        for seed, label, graphs in product(stage.seeds, stage.methods, stage.graphs or (None,)):
            config = linked(base, link).but(**VARIANTS[label].changes, precision=precision, seed=seed)
            if graphs:
                config = config.but(graphs=graphs)
            several = f", {graphs} graphs" if (graphs or 1) > 1 else ""
            found.setdefault(config.key, (stage.number, f"{title}: {label}{several}", config))
    return list(found.values())


def meant(options: argparse.Namespace) -> list[int] | None:
    """The stages that a command names, and a note on what they are, since the third release had other numbers.

    Raises ConfigError for a number that no stage has.
    """
    if options.stages is None:
        return None
    if not {*options.stages} <= {*COUNTED}:
        raise ConfigError(f"--stages are numbers from 1 to {len(STAGES)}")
    stages, then = options.stages, [COUNTED[number] for number in options.stages]
    said = f"for those of the third release write --stages {' '.join(map(str, then))}"
    # The command of that release's docs/machines.md, which no other release showed.
    if (stages, [*(options.seeds or ())], options.precision) == ([2, 5], [0, 1, 2], "bf16"):
        stages, said = then, "these were 2 and 5 in the third release; for today's write --stages 5 2"
    titles = "; ".join(f"{stage.number} is {stage.title}" for stage in STAGES if stage.number in stages)
    if len({*stages}) < len(STAGES):
        print(f"note: stage {titles} ({said})", file=sys.stderr)
    return stages


def minutes(run: Run | None) -> float | None:
    """How long a run took by its own clocks, over all sessions that it was cut into; None unless on a GPU."""
    if run is None or run.meta["environment"]["hardware"]["device"] is None:
        return None
    return sum(run.final[clock] for clock in CLOCK_COLUMNS) / 60


def listing(lines: list[Line], store: RunStore, options: argparse.Namespace) -> str:
    """The grid as a table: the command of each stage, its runs, the minutes each took and where, its accuracies."""
    out, stage = [f"{'run':58s} {'seed':>4s} {'precision':9s} {'minutes':>12s}  {'worst':>6s} {'average':>7s}  on"], 0
    own = ["--preset", options.preset] * (options.preset != "paper")
    own += ["--results", options.results] * bool(options.results)
    for number, label, config in lines:
        if number != stage:
            stage = number
            command = call("paper_grid", "--device", "cuda", "--data", "DIR", "--stages", stage, *own)
            out.append(f"stage {stage}: {command}")
        run = store.load(config.record())
        took = minutes(run)
        end = {} if run is None else run.final
        ended = f"{'':>6s} {'':>7s}" if run is None else f"{end['worst_accuracy']:6.4f} {end['averaged_accuracy']:7.4f}"
        device = "" if run is None else run.meta["environment"]["hardware"]["device"] or "cpu"
        shown = "not measured" if took is None else f"{took:.1f}"
        out.append(f"{label:58s} {config.seed:4d} {config.precision:9s} {shown:>12s}  {ended}  {device}")
    return "\n".join(out)


def comparison(lines: list[Line], precision: str, store: RunStore) -> str:
    """Final accuracies in ``precision`` minus float32, paired by seed, for each configuration with 3 pairs or more."""
    from aldsgd.support.statistics import paired_interval

    pairs: dict[str, list] = {}
    for _, label, config in lines:
        one, two = (store.load(config.but(precision=each).record()) for each in ("float32", precision))
        if one is not None and two is not None:
            pairs.setdefault(label, []).append((one.final, two.final))
    out = []
    for label, found in pairs.items():
        if len(found) < 3:
            out.append(f"{label}: {len(found)} pairs of seeds, 3 are needed")
            continue
        for column in COMPARED:
            interval = paired_interval([two[column] for _, two in found], [one[column] for one, _ in found])
            inside = "contains 0" if abs(interval.mean) <= interval.half_width else "EXCLUDES 0"
            out.append(
                f"{label}: {column} {interval.mean:+.4f} ± {interval.half_width:.4f} ({len(found)} seeds) {inside}"
            )
    return "\n".join(out) or f"no run of the grid exists in float32 and in {precision} with the same seed"


def prepare_weights(lines: list[Line]) -> str:
    """Solve MATCHA's weights of the whole grid, so that the cache folder serves a machine without cvxpy."""
    folder = cache_dir() / "matcha"
    for _, _, config in lines:
        if config.method == "matcha":
            config.algorithm(steps_per_epoch=1)
    if not any(folder.glob("*")):
        raise ConfigError(f"{folder} cannot be written; name another folder in ALDSGD_CACHE")
    return f"solved; copy {folder} to the same folder of the other checkout"


def main(session: Session) -> None:
    p = parser(__doc__, None, preset="paper", presets=("smoke", "paper"))
    p.add_argument(
        "--stages", type=int, nargs="+", metavar="STAGE", help="these stages alone, by the numbers of --list"
    )
    p.add_argument("--precision", choices=("float32", "tf32", "bf16"), default="float32",
                   help="arithmetic of all runs (default: float32, the reference)")  # fmt: skip
    p.add_argument("--list", action="store_true", help="print the grid and what is known of it, train nothing")
    p.add_argument(
        "--prepare",
        action="store_true",
        help="solve MATCHA's weights (needs cvxpy), with --download fetch the data too; train nothing",
    )
    p.add_argument("--compare", choices=("tf32", "bf16"), help="compare the store's runs with float32, train nothing")
    options = p.parse_args()
    how = execution(options)
    lines = grid(options.preset, options.compare or options.precision, meant(options), options.link)
    if options.seeds is not None:
        lines = [line for line in lines if line[2].seed in options.seeds]
    if not lines:
        raise ConfigError("no run of the grid has these stages and seeds; see --list")
    store = RunStore(how.results)
    if options.prepare:
        if how.download:
            from experiments.running.samples import samples_of

            for config in {config.dataset: config for _, _, config in lines}.values():
                print(samples_of(config, how))
        return print(prepare_weights(lines))
    if options.compare:
        return print(comparison(lines, options.compare, store))
    if not options.list:
        from experiments.running.runner import train_missing

        try:
            train_missing(session, "paper_grid", [(label, c.seed, c) for _, label, c in lines], how)
        finally:  # for the tables, also where the time limit comes first
            every = [(label, c.seed, c.record()) for _, label, c in grid(options.preset, link=options.link)]
            done = [entry for entry in every if store.load(entry[2]) is not None]
            if done and (session.world is None or session.world.rank == 0):
                write_experiment(how.results, "paper_grid", options.preset, done)
    print(listing(lines, store, options))


if __name__ == "__main__":
    command(main)
