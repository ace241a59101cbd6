"""Compare a source CSV with the artists of its figure."""

import numpy as np
import pandas as pd
from scipy import stats

from aldsgd.plots.style import caption_of, panel_letter

HORIZONTAL = {"epoch": "epoch", "epochs": "epoch", "worker": "worker", "sent (GB)": "gigabytes_sent"}


def is_bar(line):
    """seaborn's pointplot draws an interval as a vertical line without markers."""
    return line.get_marker() == "None" and len(line.get_xdata()) == 2 and len(set(line.get_xdata())) == 1


def assert_shows(figure, path):
    """Every mean over seeds is a plotted point or a printed gain, with its interval, and no other point is plotted."""
    table = pd.read_csv(path, dtype={"worker": str})
    fewest_with_bars = 3 if "With two seeds, only the gains have intervals." in caption_of(figure) else 2
    panels = {panel_letter(axes): axes for axes in figure.axes if axes.axison and axes.lines}
    assert set(table["panel"]) <= set(panels) and len(table)
    keys = [name for name in table if name not in ("seed", "value", "gigabytes_sent")]
    for letter, axes in panels.items():
        rules = axes.get_xaxis_transform(), axes.get_yaxis_transform()
        lines = [line for line in axes.lines if line.get_transform() not in rules]
        points = np.concatenate([np.empty((0, 2)), *(line.get_xydata() for line in lines if not is_bar(line))])
        along = 0 if axes.yaxis_inverted() else 1
        ends = [path.vertices[:, along] for collection in axes.collections for path in collection.get_paths()]
        ends += [line.get_ydata() for line in lines if is_bar(line)]
        label = "".join({other.get_xlabel() for other in axes.get_shared_x_axes().get_siblings(axes)})
        unexplained = np.isfinite(points[:, along])
        of_panel = table[table["panel"] == letter]
        for _, rows in of_panel.groupby(keys, dropna=False):
            mean, quantity = rows["value"].mean(), rows["quantity"].iloc[0]
            assert not rows["seed"].duplicated().any()
            if "worst" in set(of_panel["worker"]) and str(rows["worker"].iloc[0]).isdecimal() and label == "epoch":
                continue  # only the curve of the worst of these workers is drawn
            if quantity.startswith("gain") and axes.child_axes:  # it is written above the panel
                words = [word for text in axes.child_axes[0].get_xticklabels() for word in text.get_text().split()]
                assert f"{mean:+z.1f}" in words
            else:
                found = np.isclose(points[:, along], mean, atol=1e-6, rtol=0)
                if label in HORIZONTAL:
                    found &= np.isclose(points[:, 0], rows[HORIZONTAL[label]].astype(float).mean())
                assert found.any(), rows
                unexplained &= ~found
                if len(rows) >= fewest_with_bars and ends:
                    upper = mean + stats.t.ppf(0.975, len(rows) - 1) * rows["value"].sem()
                    assert np.isclose(np.concatenate(ends), upper).any(), rows
        assert not unexplained.any(), (letter, points[unexplained])
