"""Question: does a step take as long on a real network as the model says, and does AL-DSGD need less communication?

Topic:    The code: does a step take as long on a real network as the model says?
What:     four hosts of this machine's own, joined by links of a set speed, a process on each; a small ResNet and
          D-PSGD, AL-DSGD on one and on three graphs, MATCHA, all-reduce, CHOCO-SGD and DiLoCo. Links of 1000, 100 and
          10 Mb/s, 100 Mb/s with one of 10, and 100 that become 10 half-way. Measured seconds a step beside the modelled
          ones (aldsgd/graphs/links.py), whose time of a gradient is that of workers that exchange nothing.
Command:  python -m experiments.real_links        prints what is recorded; --results DIR measures anew
Hardware: Linux and root (network namespaces and tc). Two cores, otherwise idle: some minutes.
Expect:   written before the first run: measured and modelled time at most 1.33 apart for every method and link of 100
          Mb/s or less; on 1000 Mb/s the exchange itself, which the model leaves out, may show. AL-DSGD takes as long as
          D-PSGD: it sends as many models, and a loss with each.
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from aldsgd.graphs.links import Link
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, mean_interval
from experiments.bench.hosts import Hosts, hosts
from experiments.bench.ranks import on_ranks
from experiments.plan import errors, modelled
from experiments.report.cells import Cell, Estimate, Table, plus_minus
from experiments.report.layouts import to_markdown
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import Parser

HOSTS, REPEATS, TAU = 4, 5, 16
#: As ``experiments.run`` calls it.
MODEL = "resnet_small"
#: Seconds that a message takes beside its bytes.
LATENCY = 2e-4
#: Workers that exchange nothing.
ALONE = "no exchange"
BASE = RunConfig(workers=HOSTS, graph="ring")
#: Method -> its run, and over how many steps it is timed: whole periods.
METHODS = {
    ALONE: (BASE.but(method="single"), 4),
    "D-PSGD": (BASE.but(method="dpsgd"), 2),
    "AL-DSGD": (BASE.but(method="aldsgd", core="dpsgd"), 2),
    "AL-DSGD, three graphs": (BASE.but(method="aldsgd", core="dpsgd", graphs=3), 3),
    "MATCHA": (BASE.but(method="matcha"), 8),
    "all-reduce": (BASE.but(method="allreduce"), 2),
    "CHOCO-SGD": (BASE.but(method="choco"), 4),
    f"DiLoCo, every {TAU} steps": (BASE.but(method="diloco", tau=TAU), TAU),
}
#: Links -> megabits a second of each host, at first and in the second half of the repetitions.
SPEEDS = {
    "1000 Mb/s": ((1000,) * HOSTS,),
    "100 Mb/s": ((100,) * HOSTS,),
    "10 Mb/s": ((10,) * HOSTS,),
    "100 Mb/s, one of 10": ((100, 100, 10, 100),),
    "100 Mb/s, then 10": ((100,) * HOSTS, (10,) * HOSTS),
}
#: Of these, what pages and the figure show.
SHOWN = ("100 Mb/s", "10 Mb/s", "100 Mb/s, one of 10")
#: The recorded measurement, below a folder of results.
CSV = Path("bench", "real_links.csv")


def measured(world: Any, made: Hosts) -> list[dict]:
    """What each host does: set its own link, and time every method on it; a row for each repetition."""
    import torch.distributed as dist

    from experiments.bench.common import machine, seconds_of
    from experiments.bench.network import ours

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


@dataclass(frozen=True)
class Timed:
    """Seconds that a step of a method takes on some links, as measured and as modelled."""

    links: str
    method: str
    measured: Interval
    modelled: float

    @property
    def ratio(self) -> float:
        return self.measured.mean / self.modelled


def timed(root: Path, name: str = "") -> list[Timed]:
    """What is recorded, beside the model. Raises ConfigError where nothing is."""
    import pandas as pd

    if not (root / CSV).exists():
        raise ConfigError(f"{root / CSV} is not there: measure with {call('real_links', results=root)}")
    recorded, found = pd.read_csv(root / CSV), []
    size = int(recorded["parameters"].iloc[0])
    alone = recorded[recorded["method"] == ALONE].groupby(["links", "part"])["seconds"].mean()
    for (links, part, method), own in recorded.groupby(["links", "part", "method"], sort=False):
        config, period = METHODS[method]
        speeds = [Link(LATENCY, speed * 1e6 / 8) for speed in SPEEDS[links][part]]
        _, seconds = modelled(config.algorithm(period), period, size, alone[links, part], speeds)
        interval = mean_interval(own["seconds"].tolist())
        found.append(Timed(links + ", second half" * part, method, interval, seconds))
    return found


def table(root: Path) -> Table:
    """Every method on all links."""
    rows = [
        {
            "links": each.links,
            "method": each.method,
            "measured (s a step)": Estimate(each.measured, lambda one: plus_minus(one, "")),
            "modelled": Cell(each.modelled, "{:.3g}".format),
            "measured / modelled": Cell(each.ratio, "{:.2f}".format),
        }
        for each in timed(root)
    ]
    return Table.of(
        f"Seconds a step between {HOSTS} hosts over real links, and as modelled; mean ± half-width of the 95 % "
        f"interval over {REPEATS} repetitions. Small ResNet.",
        rows,
    )


def in_short(root: Path) -> Table:
    """A row a method, a column for each of the links that ``SHOWN`` names."""
    rows: dict[str, dict[str, str]] = {}
    for each in timed(root):
        if each.links in SHOWN:
            row = rows.setdefault(each.method, {"method": each.method})
            # Without an exchange the model has nothing to say: it takes its time of a gradient from there.
            over = f" ({each.ratio:.2f})" * (each.method != ALONE)
            row[each.links] = f"{each.measured.mean:.2f}{over}"
    caption = (
        f"Seconds a step between {HOSTS} emulated hosts, over links of a set speed; in brackets over the modelled "
        "time. Small ResNet."
    )
    return Table.of(caption, [*rows.values()])


def error_table(root: Path) -> Table:
    """How far the model is from what others measured, by the speed of their links."""
    found, rows = errors(), []
    for megabits in dict.fromkeys(speed for speed, _ in found):
        own = sorted(ratio for speed, ratio in found if speed == megabits)
        ends = {"least": Cell(own[0], "{:.2f}".format), "most": Cell(own[-1], "{:.2f}".format)}
        rows.append({"links": f"{megabits:g} Mb/s", "runs": Cell(len(own)), **ends})
    return Table.of(
        "Measured over modelled seconds a step of DiLoCo: four GPU machines, 31 million parameters, an exchange every "
        "1 to 128 steps. Measured by others (github.com/Adnan082/diloco-measured, commit 07b7885).",
        rows,
    )


TABLES = {"plan_error": error_table, "real_links": table, "found_real_links": in_short}


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--results", type=Path, help="measure anew, and keep it in this folder")
    options = p.parse_args()
    if options.results:
        from experiments.bench.common import write

        (options.results / CSV).parent.mkdir(parents=True, exist_ok=True)
        with hosts(HOSTS) as made:
            write(on_ranks(HOSTS, measured, made, made=made), options.results / CSV)
    print(to_markdown(table(options.results or Path("results"))))


if __name__ == "__main__":
    command(main)
