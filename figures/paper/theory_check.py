"""Draw a quantity of a short training against its prediction, for the report of ``check_assumptions``."""

import numpy as np
from matplotlib.figure import Figure

from figures import style

#: Smaller values are the rounding errors of float64, and are drawn at this height.
ROUNDING = 1e-12


def plot_against_prediction(measured: np.ndarray, predicted: np.ndarray | None, *, label: str, first: int) -> Figure:
    """Draw both curves on a logarithmic axis. Their first values belong to the step ``first``."""
    with style.sheet():
        figure = Figure(figsize=(4.2, 2.7), layout="constrained")
        axes, steps = figure.subplots(), first + np.arange(len(measured))
        axes.plot(steps, np.maximum(measured, ROUNDING), color="#0072B2", linewidth=1.0, label="measured")
        if predicted is not None:
            axes.plot(steps, np.maximum(predicted, ROUNDING), "--", color="#D55E00", linewidth=1.0, label="predicted")
        axes.set(xlabel="step", ylabel=label, yscale="log")
        if measured.max(initial=0) <= ROUNDING:
            axes.set_ylim(ROUNDING / 10, 1)
        figure.legend(loc="outside upper center", ncols=2)
    return figure
