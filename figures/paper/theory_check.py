"""Draw a quantity of a short training against its prediction, for the report of ``check_assumptions``."""

import numpy as np
from matplotlib.figure import Figure

from aldsgd.plots.sheets import sheet

#: Smaller values are the rounding errors of float64. They are left out, or drawn at this height if all are.
ROUNDING = 1e-12
_LOOKS = {"measured": {"color": "#0072B2"}, "predicted": {"color": "#D55E00", "linestyle": "--"}}


def plot_against_prediction(measured: np.ndarray, predicted: np.ndarray | None, *, label: str, first: int) -> Figure:
    """Draw both curves on a logarithmic axis. Their first values belong to the step ``first``."""
    is_zero = measured.max(initial=0) <= ROUNDING

    def visible(values: np.ndarray) -> np.ndarray:
        return np.maximum(values, ROUNDING) if is_zero else np.where(values > ROUNDING, values, np.nan)

    with sheet():
        figure = Figure(figsize=(4.2, 2.7), layout="constrained")
        axes, steps = figure.subplots(), first + np.arange(len(measured))
        # Without markers, a value between two zeros would not show.
        marker = "." if (measured <= ROUNDING).any() and not is_zero else ""
        for name, values in (("measured", measured), ("predicted", predicted)):
            if values is not None:
                axes.plot(steps, visible(values), **_LOOKS[name], linewidth=1.0, marker=marker, ms=2.5, label=name)
        axes.set(xlabel="step", ylabel=label, yscale="log")
        if is_zero:
            axes.set_ylim(ROUNDING / 10, 1)
        figure.legend(loc="outside upper center", ncols=2)
    return figure
