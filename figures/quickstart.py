"""The quickstart's figure: each method's accuracy against epochs."""

from functools import partial

from matplotlib.figure import Figure

from experiments.report.runs import Experiment
from experiments.study.results import Results
from figures.common import figure
from figures.compare import plot_comparison


@figure("quickstart", partial(Experiment, whole=True))
def draw(results: Results) -> Figure:
    return plot_comparison(results.recorded_rows)
