"""What every method reaches in the same virtual time, by how slow one worker is.

python -m figures.studies.stragglers
"""

import pandas as pd
import seaborn as sns

from experiments.report.cells import Unit
from experiments.report.runs import Experiment
from experiments.report.tables.stragglers import factor_of
from experiments.shared.scales import FORMS
from figures import style
from figures.common import Figure, figure, measured, script, title


def groups(variants: list[str]) -> list[list[str]]:
    """Each method that waits, followed by its asynchronous forms; then what belongs to none."""
    forms = {waiting: [name for name, its in FORMS.items() if its == waiting] for waiting in FORMS.values()}
    found = [[name for name in (waiting, *own) if name in variants] for waiting, own in forms.items()]
    others = [name for name in variants if name not in FORMS and name not in forms]
    return [group for group in (*found, others) if group]


@figure("stragglers")
def draw(runs: Experiment) -> Figure:
    unit, factors = Unit.of(runs), {number: factor_of(config) for number, config in runs.conditions.items()}
    shown = {number: f"{factor:g}" if factor else runs.named(number) for number, factor in factors.items()}
    together = groups(runs.variants)
    rows = [variant for group in together for variant in group]
    reached = pd.DataFrame(
        [[runs.select(variant=variant, condition=number).interval("mean") for number in shown] for variant in rows],
        index=rows,
        columns=[style.wrapped(name or "others", style.SMALLEST, 0.8) for name in shown.values()],
    ).map(lambda interval: unit.scale * interval.mean if interval else float("nan"))
    fig, ((axes,),) = style.grid(1, 1, 1.1 + 0.2 * len(rows), 0.6 + 0.2 * len(rows))
    sns.heatmap(
        reached, cmap="viridis", cbar=False, ax=axes, annot=True, fmt=".0f" if unit.scale == 100 else ".3g",
        annot_kws={"fontsize": style.small()},
    )  # fmt: skip
    axes.grid(False)
    axes.tick_params(axis="y", rotation=0)
    axes.tick_params(axis="x", rotation=90 * style.narrow())
    names = axes.get_yticklabels()
    for group in together:
        axes.axhline(rows.index(group[0]), color="white", linewidth=3)
        names[rows.index(group[0])].set_fontweight("bold" if group[0] in FORMS.values() else "normal")
    axes.set(title=f"mean worker's {measured(unit)}", xlabel="slowdown factor of one worker", ylabel="")
    note = f"mean worker's {measured(unit)} in equal virtual time; synchronous methods are in bold"
    style.heading(fig, f"{title(runs, 'averages')}\n{note}")
    return fig


if __name__ == "__main__":
    raise SystemExit(script("stragglers", draw))
