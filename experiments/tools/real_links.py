"""Do modelled step times match those on an emulated network, and does AL-DSGD need less communication?

    python -m experiments.tools.real_links                  print the recorded results
    python -m experiments.tools.real_links --results DIR    measure again

Four emulated hosts on this machine each run one process and train a small ResNet. The methods are
D-PSGD, AL-DSGD on one graph and on three, MATCHA, all-reduce, CHOCO-SGD and DiLoCo. In three
settings, all links run at 1000, 100 or 10 Mb/s. In a fourth, one link runs at 10 Mb/s and the
others at 100. In a fifth, all drop from 100 to 10 Mb/s halfway through. The table shows the
measured seconds per step and those modelled by aldsgd/graphs/links.py. The modelled times use a
computation time measured on workers that do not communicate.

Pre-registered rule: measured and modelled times differ by a factor of at most 1.33, for every
method on links of 100 Mb/s or less. At 1000 Mb/s the overhead of the exchange itself, which the
model ignores, may be noticeable. AL-DSGD should take as long as D-PSGD, because it sends the same
models plus one loss with each.

This needs Linux and root (for network namespaces and tc), and takes a few minutes on two idle CPU
cores.
"""

from pathlib import Path
from typing import Any

from experiments.report.layouts import to_markdown
from experiments.report.tables.real_links import table
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.shared.setups.real_links import CSV, HOSTS, METHODS, MODEL, REPEATS, SPEEDS
from experiments.tools.bench.hosts import Hosts, hosts
from experiments.tools.bench.ranks import on_ranks


def measured(world: Any, made: Hosts) -> list[dict]:
    """What each host does: set its own link, and time every method on it; a row for each repetition."""
    import torch.distributed as dist

    from experiments.tools.bench.common import machine, seconds_of
    from experiments.tools.bench.network import ours

    rows, context = [], machine()
    steps = {name: ours(MODEL, config.algorithm(period), world) for name, (config, period) in METHODS.items()}
    for links, parts in SPEEDS.items():
        for part, speeds in enumerate(parts):
            made.limit(world.rank, speeds[world.rank])
            for method, step in steps.items():
                times = [seconds_of(step, dist.barrier, METHODS[method][1]) for _ in range(REPEATS + 1)]
                case, size = {"links": links, "part": part, "method": method}, step.workers.parameters.shape[1]
                rows += [case | {"seconds": one, "parameters": size} | context for one in times[1:]]  # after a warm-up
    return rows


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help="measure again, and store the results in this folder")
    options = p.parse_args()
    if options.results:
        from experiments.tools.bench.common import write

        (options.results / CSV).parent.mkdir(parents=True, exist_ok=True)
        with hosts(HOSTS) as made:
            write(on_ranks(HOSTS, measured, made, made=made), options.results / CSV)
    print(to_markdown(table(options.results or Path("results"))))


if __name__ == "__main__":
    command(main)
