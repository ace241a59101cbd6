"""How much of a published gain is the search that its baseline did not get. python -m figures.studies.tuning_debt"""

import sys
from typing import Any

import numpy as np
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from experiments.report.claimed import MARGIN, claims_of, looks
from experiments.report.tables.tuning_debt import WITHIN, every, itself, reaching
from experiments.study.results import Results
from figures import style
from figures.common import Figure, figure, script

#: What a curve shows of a gain, in points; more lies outside.
SHOWN = (-6, 24)


@figure("tuning_debt", lambda results, _: looks(results, "referee")[0])
def draw(runs: Results) -> Figure:
    found = every(runs, claims_of(runs)) if runs else {}
    if not found:
        raise MissingRuns(f"no search of the referee is complete: make them with {call('referee')}")
    most = max(map(len, found.values()))
    tried = np.arange(1, most + 1)
    fig, ((curves, counts),) = style.grid(1, 2, 3.0, 2.2)
    for own in found.values():
        stays = own[-1] >= MARGIN
        curves.plot(tried[: len(own)], 100 * np.array(own), color=style.INK if stays else style.ASIDE, linewidth=0.9)
    curves.axhline(100 * MARGIN, color=style.ALERT, linewidth=0.8, linestyle="--")
    curves.set(ylim=SHOWN, title="gain of each method", ylabel="gain in validation accuracy (points)")
    counts.step(tried, [reaching(found, int(k)) for k in tried], where="mid", color=style.INK)
    same = itself(runs, found)
    counts.step(tried, [reaching(same, int(k)) for k in tried], where="mid", color=style.INK, linestyle=":")
    counts.set(ylim=(0, len(found) + 0.5), title=f"claims that show a gain, out of {len(found)}", ylabel="claims")
    for axes in (curves, counts):
        axes.set_xlabel("configurations that the baseline tried")
        axes.set_xlim(1, min(map(len, found.values())))
    style.heading(fig, "published gains, by how much the baseline was tuned")
    lines: dict[str, dict[str, Any]] = {
        "still a gain with a fully tuned baseline": dict(color=style.INK),
        "no gain with a fully tuned baseline": dict(color=style.ASIDE),
        "smallest gain that counts": dict(color=style.ALERT, linestyle="--"),
        "each baseline against itself": dict(color=style.INK, linestyle=":"),
    }
    handles = [Line2D([], [], label=label, **how) for label, how in lines.items()]
    style.key(fig, handles, columns=2, note=f"learning rates within {WITHIN} times the baseline's best")
    return fig


if __name__ == "__main__":
    raise SystemExit(script("tuning_debt", draw))
