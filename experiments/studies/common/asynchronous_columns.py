"""The columns that the studies of asynchronous training share."""

from aldsgd.records.runs import Run
from experiments.report.columns import Column, Line, versus
from experiments.shared.scales import FORMS
from experiments.studies.common.asynchronous import BOUNDED
from experiments.study.results import Results


def gradients(run: Run) -> float:
    return run.final["gradients"]


def synchronous_form(line: Line) -> Results:
    return versus(variant=FORMS.get(line.row.variant))(line)


def _without_leaders(line: Line) -> Results:
    return versus(variant="ADSGD" if line.row.variant.startswith(BOUNDED) else None)(line)


GRADIENTS = Column.number("gradients", gradients, "{:.0f}")
LESS_SYNCHRONOUS = Column.less(
    "mean, less its synchronous form's", synchronous_form, "mean", name="mean gain on waiting"
)
LESS_ADSGD = Column.less("mean, less ADSGD's", _without_leaders, "mean")
