"""Question: does a step take as long on a real network as the model says, and does AL-DSGD need less communication?

What:     four hosts of this machine's own, joined by links of a set speed, a process on each; a small ResNet and
          D-PSGD, AL-DSGD on one and on three graphs, MATCHA, all-reduce, CHOCO-SGD and DiLoCo. Links of 1000, 100 and
          10 Mb/s, 100 Mb/s with one of 10, and 100 that become 10 half-way. Measured seconds a step beside the modelled
          ones (aldsgd/graphs/links.py), whose time of a gradient is that of workers that exchange nothing.
Command:  python -m experiments.tools.real_links        prints what is recorded; --results DIR measures anew
Hardware: Linux and root (network namespaces and tc). Two cores, otherwise idle: some minutes.
Expect:   written before the first run: measured and modelled time at most 1.33 apart for every method and link of 100
          Mb/s or less; on 1000 Mb/s the exchange itself, which the model leaves out, may show. AL-DSGD takes as long as
          D-PSGD: it sends as many models, and a loss with each.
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
    p.add_argument("--results", type=Path, help="measure anew, and keep it in this folder")
    options = p.parse_args()
    if options.results:
        from experiments.tools.bench.common import write

        (options.results / CSV).parent.mkdir(parents=True, exist_ok=True)
        with hosts(HOSTS) as made:
            write(on_ranks(HOSTS, measured, made, made=made), options.results / CSV)
    print(to_markdown(table(options.results or Path("results"))))


if __name__ == "__main__":
    command(main)
