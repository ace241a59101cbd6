"""The table of assumptions that ``check_assumptions`` shows in a terminal, in a notebook, on a page and in LaTeX."""

from collections.abc import Mapping, Sequence
from html import escape
from typing import NamedTuple

from aldsgd.theory.description import method_title
from aldsgd.theory.leader_verdicts import LEADER_ROWS
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import Check
from aldsgd.tracking.certified import edits

VERDICTS = {True: "yes", False: "NO", None: "unknown"}
#: How the note on a row begins whose failure is part of the method's design.
EXPECTED = "NO is expected"
_BASE_ROWS = (
    "w_symmetric",
    "w_rows",
    "w_columns",
    "w_nonnegative",
    "rho",
    "tau",
    "tau_factor",
    "base_rate",
    "base_alpha_range",
    "step_size",
    "bound",
)
_LOSSES = "The losses are independent between workers and steps, and uniform on [0, 1]."
_SYMBOLS = (
    "W is the averaging matrix of the base algorithm, and α is its weight on an edge. In the long run, each step "
    "multiplies the workers' expected squared distance from their mean by the contraction rate r. Without leaders, a "
    "single step multiplies it by at most ρ, and a block of τ steps by at most q. The bound is for K steps with the "
    "learning rate η, on the models X and their stochastic gradients G. F is the mean loss, Δ is its first value minus "
    "its minimum, and L is the Lipschitz constant of a gradient. σ is the RMS noise of a stochastic gradient, and ζ is "
    "the RMS distance of a worker's gradient from ∇F."
)
_SYMBOLS_OF_C = "C is the mixing matrix of the whole method."
_SYMBOLS_OF_LEADERS = (
    "w_N and λ_N are the averaging weight and the pull of the lowest-loss leader, and w_τ and λ_τ those of the "
    "highest-degree leader. ω is the weight that both get in C."
)
_ESTIMATE_NOTE = (
    "Values marked (estimate) come from a sample. A range for such a rate is its 99 % interval, or its spread over the "
    "run if the weights keep changing. The worst case is then that of the worst weights."
)
_UNKNOWN_NOTE = 'For the worst case, "unknown" means that the bounds found do not show whether r is below 1.'


class Row(NamedTuple):
    """One assumption as text. It has a ``consequence`` only if it does not hold."""

    assumption: str
    verdict: str
    value: str
    consequence: str


def heading(setting: Setting) -> str:
    """Name the method, and say if the code behind it was edited. Given matrices without leaders need no such code."""
    is_edited = bool(edits()) and (setting.matrix is None or setting.has_leaders)
    return method_title(setting) + " (edited code)" * is_edited


def sections(setting: Setting, checks: Mapping[str, Check]) -> dict[str, list[Row]]:
    """Return the rows under their headings. Those about the method that was named come first."""
    base = () if setting.obstacle else _BASE_ROWS
    first = ("connected", "consensus") if checks["steady"].holds is not False else ("steady", "connected", "consensus")
    keys = {heading(setting): (*first, *base)}
    if setting.has_leaders:
        keys = {heading(setting): (*first, *LEADER_ROWS, "method_bound"), "Its base algorithm": base}
    # The ranges of alpha and omega are no assumptions, so those that were not searched need no row.
    shown = {key for key, check in checks.items() if not (key.endswith("_range") and check.method == "none")}
    return {title: [_row(setting, checks, k) for k in part if k in shown] for title, part in keys.items() if part}


def _row(setting: Setting, checks: Mapping[str, Check], key: str) -> Row:
    check = checks[key]
    consequence = check.consequence if check.holds is False else ""
    if consequence and key == "mixing_columns" and setting.leader_options:
        consequence = f"{EXPECTED} with leaders. {consequence}"
    is_probed_push_sum = key == "w_columns" and setting.probed is not None and setting.probed.is_push_sum
    is_push_sum = key == "w_rows" and setting.matrix is None and setting.reading.behaviour.weight
    if consequence and (is_probed_push_sum or is_push_sum):
        consequence = f"{EXPECTED} with push-sum, which has a bound of its own."
    return Row(check.assumption, VERDICTS[check.holds], check.value, consequence)


def assumed(setting: Setting) -> list[str]:
    """Return a sentence for each assumption that was made about the input and the losses."""
    return [*setting.notes, *[_LOSSES] * (setting.has_leaders and not setting.reading.behaviour.remembers_scores)]


def legend(setting: Setting, checks: Mapping[str, Check]) -> str:
    """Explain the symbols and the marks of the table."""
    sentences = [_SYMBOLS, *[_SYMBOLS_OF_C] * setting.is_judged_by_c, *[_SYMBOLS_OF_LEADERS] * setting.has_leaders]
    if any(check.method == "estimate" for check in checks.values()):
        sentences.append(_ESTIMATE_NOTE)
    if checks["worst_rate"].holds is None and checks["worst_rate"].method != "none":
        sentences.append(_UNKNOWN_NOTE)
    return " ".join(sentences)


def as_html(table: Mapping[str, Sequence[Row]]) -> str:
    """Return the rows of ``sections`` as an HTML table. It needs no style sheet, since a notebook has its own."""
    left = 'style="text-align: left"'
    titles = "".join(f'<th scope="col" {left}>{title}</th>' for title in ("Assumption", "Holds", "Value"))
    lines = ['<table class="checks">', f"<thead><tr>{titles}</tr></thead>"]
    for title, rows in table.items():
        lines.append(f'<tbody><tr class="block"><th colspan="3" scope="rowgroup" {left}>{escape(title)}</th></tr>')
        for assumption, verdict, value, consequence in (map(escape, row) for row in rows):
            note = f' <div class="note">{consequence}</div>' if consequence else ""
            lines.append(
                f'<tr><td {left}>{assumption}</td><td class="{verdict}" {left}>{verdict}</td>'
                f"<td {left}>{value}{note}</td></tr>"
            )
        lines.append("</tbody>")
    return "\n".join([*lines, "</table>"])


class Checks(dict[str, Check]):
    """The checks of a setting by key. A notebook displays them as the table of the command."""

    def __init__(self, setting: Setting, checks: Mapping[str, Check]) -> None:
        super().__init__(checks)
        # Only text is kept. A setting may hold the user's functions, and could then not be pickled.
        notes = " ".join([*(f"Assumed: {note}" for note in assumed(setting)), legend(setting, checks)])
        self._html = f"{as_html(sections(setting, checks))}\n<p>{escape(notes)}</p>"

    def _repr_html_(self) -> str:
        return self._html
