"""The mean and the worst worker by the share of messages that are lost. python -m figures.studies.losses"""

from collections.abc import Callable, Mapping

from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, figure, finish, script, under_conditions


def lost(config: Mapping) -> str:
    """Percent of the messages."""
    return f"{100 * config.get('message_loss', 0):g}"


@figure("losses")
def draw(runs: Experiment, value: Callable[[Mapping], str] = lost, label: str = "messages lost (%)") -> Figure:
    """Every method over the ``value`` of a configuration, called ``label``."""
    fig, (panels,) = style.grid(1, 2, 2.9, 1.8)
    under_conditions(panels, runs, list(map(value, runs.conditions.values())), ("mean", "worst"), joined=True)
    for axes in panels:
        axes.set_xlabel(label)
    return finish(fig, runs, runs.variants)


if __name__ == "__main__":
    raise SystemExit(script("losses", draw))
