"""The tables of the study ``real_links``."""

from pathlib import Path

from aldsgd.graphs.links import Link
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import mean_interval
from experiments.report.cells import Cell, Estimate, Table, plus_minus
from experiments.shared.setups.real_links import ALONE, CSV, HOSTS, LATENCY, METHODS, REPEATS, SPEEDS
from experiments.shared.step_times import errors, modelled


def table(root: Path) -> Table:
    """Return the measured and the modelled step time of every method on all links. Raises ConfigError without any."""
    import pandas as pd

    if not (root / CSV).exists():
        raise ConfigError(f"{root / CSV} is not there: measure with {call('real_links', results=root)}")
    recorded, rows = pd.read_csv(root / CSV), []
    size = int(recorded["parameters"].iloc[0])
    alone = recorded[recorded["method"] == ALONE].groupby(["links", "part"])["seconds"].mean()
    for (links, part, method), own in recorded.groupby(["links", "part", "method"], sort=False):
        config, period = METHODS[method]
        speeds = [Link(LATENCY, speed * 1e6 / 8) for speed in SPEEDS[links][part]]
        _, seconds = modelled(config.algorithm(period), period, size, alone[links, part], speeds)
        measured = mean_interval(own["seconds"].tolist())
        rows.append(
            {
                "links": links + ", second half" * part,
                "method": method,
                "measured (s a step)": Estimate(measured, plus_minus),
                "modelled": Cell(seconds, "{:.3g}".format),
                "measured / modelled": Cell(measured.mean / seconds, "{:.2f}".format),
            }
        )
    return Table.of(
        f"Measured and modelled seconds per step between {HOSTS} emulated hosts with rate-limited links; mean ± "
        f"half-width of the 95 % interval over {REPEATS} repetitions. Small ResNet.",
        rows,
        shown={"measured (s a step)": "measured (s per step)"},
    )


def error_table(root: Path) -> Table:
    """How far the model is from what others measured, by the speed of their links."""
    found, rows = errors(), []
    for megabits in dict.fromkeys(speed for speed, _ in found):
        own = sorted(ratio for speed, ratio in found if speed == megabits)
        ends = {"least": Cell(own[0], "{:.2f}".format), "most": Cell(own[-1], "{:.2f}".format)}
        rows.append({"links": f"{megabits:g} Mb/s", "runs": Cell(len(own)), **ends})
    return Table.of(
        "Measured time per step of DiLoCo divided by the modelled time: four GPU machines, 31 million parameters, "
        "an exchange every 1 to 128 steps. Measured by others (github.com/Adnan082/diloco-measured, commit "
        "07b7885).",
        rows,
        shown={"least": "smallest ratio", "most": "largest ratio"},
    )


TABLES = {"plan_error": error_table, "real_links": table}
