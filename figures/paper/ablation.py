"""The worst worker's accuracy and its gain over the first row of a block, with one line per method.

python -m figures.paper.ablation results/ablation.mid.csv --out my_figures
"""

import sys

import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import final_values
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.plots.sheets import narrow, small

SUBJECT = (
    "(a) The worst worker's test accuracy after the last epoch. (b) Its gain over the baseline, the first row of its "
    "block, paired by seed and not corrected for multiple comparisons."
)
SECOND_SET = (
    "Grey crosses compare with D-PSGD retrained with the same seeds but other rounding, which is enough to change the "
    "course of a run. A difference is established only if both of its intervals exclude zero."
)
PARTS = (
    "The leaders are the neighbours with the lowest loss and the highest degree. They act through averaging weights "
    "and through a pull after the averaging. Rotation gives a method three graphs instead of graph A."
)
NO_PARTS = "No run with a single part of AL-DSGD is recorded in this setting, so nothing is ablated yet."
ROW = ["block", "method"]


def plot(log: pd.DataFrame, notes: str = "") -> Figure:
    """``notes`` replaces the caption's definitions of the methods."""
    log = values.drawable(log)
    log["block"] = log["block"].str.replace("As the authors compare", "Added to the authors' D-PSGD")
    figure, (left, right), lines = panels.forest(log[ROW].drop_duplicates(), width_ratios=[1, 1.7])
    accuracies = values.of_runs(final_values(log), "worst").merge(lines)
    gains, repeated = (values.gains(log, "worst", retrained=flag).merge(lines) for flag in (False, True))
    gains["line"] -= 0.13 * gains["line"].isin(repeated["line"])
    repeated["line"] += 0.22
    is_clear = gains.join(values.gain_texts(gains), ROW)["excludes_zero"].astype(bool)
    unclear = "interval includes zero" + ", or a single run" * int(log.groupby(ROW)["seed"].nunique().min() == 1)

    ink, handles = palette.color(0, "0.1"), []
    bars = {"orient": "y", "errorbar": seeds.interval, "err_style": "bars", "err_kws": {"elinewidth": 0.9}}
    for axes, data, label, marker, color, face in (
        (left, accuracies, "", "|", ink, ink),
        (right, gains[is_clear], "interval excludes zero", "o", ink, ink),
        (right, gains[~is_clear], unclear, "o", ink, "white"),
        (right, repeated, "against retrained D-PSGD" * (len(repeated) > 0), "x", "0.55", "0.55"),
    ):
        look = {"marker": marker, "color": color, "mec": color, "mfc": face, "ms": 4, "mew": 0.8, "linestyle": "none"}
        sns.lineplot(data, x="value", y="line", **look, **bars, zorder=3, ax=axes)
        handles += [Line2D([], [], label=label, **look)] if label else []
    for line in accuracies.loc[accuracies["diverged"], "line"].unique():
        left.text(0.03, line, "diverged", transform=left.get_yaxis_transform(), color=style.ALERT, size=small())
    right.axvline(0, color="0.3", linewidth=0.7, zorder=1)
    left.set(title="Worst worker", xlabel=values.ACCURACY, ylabel="")
    right.set(title="Gain over the baseline of the block", xlabel="percentage points")
    if narrow():
        left.set(title="Worst", xlabel="accuracy (%)")
        right.set(title="Gain", xlabel="points")
    style.key(figure, handles)

    frame = pd.concat([accuracies.assign(panel="a"), pd.concat([gains, repeated]).assign(panel="b")])
    has_parts = values.whole(log)["method"].str.contains(" only").any()
    parts = PARTS if has_parts else NO_PARTS * (log["study"].iloc[0] == "ablation")
    notes = notes or panels.explain_methods(log)
    return panels.finish(figure, log, frame, SUBJECT, SECOND_SET * (len(repeated) > 0), notes, parts)


if __name__ == "__main__":
    sys.exit(main(plot, "paper_ablation", find_log="figures.catalogue:recorded_log"))
