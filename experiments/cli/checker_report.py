"""The reviewer's report of ``check_assumptions``: one self-contained page, and its table as LaTeX."""

import base64
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

import jinja2
import numpy as np
from markupsafe import Markup
from matplotlib.figure import Figure

import figures
from aldsgd.plots.sheets import restyled, sheet
from aldsgd.support.errors import amount, join_first
from aldsgd.support.outputs import write_named, write_output
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import to_latex
from aldsgd.theory import short_training
from aldsgd.theory.assumptions import Check
from aldsgd.theory.description import describe
from aldsgd.theory.setting import Setting
from aldsgd.theory.table import EXPECTED, Row, as_html, assumed, heading, legend, sections
from experiments.cli.checker_origin import Origin
from experiments.cli.checker_summary import paper_verdict, summarise, summarise_base
from figures.paper.graph import plot_groups
from figures.paper.theory_check import ROUNDING, plot_against_prediction

DEFAULT_FILE = Path("theory_check.html")
THEOREM = (
    "The assumptions are those of the standard proofs for decentralized SGD. The authors of this checker have not seen "
    "the paper's own theorem for AL-DSGD."
)
#: The text width of LaTeX's class article, in inches. Conference styles have more.
ARTICLE_WIDTH = 4.77
_OPTION = r"(?<![^ (])--[a-z]"


class Picture(NamedTuple):
    """A figure of the page, with its image as a data URL."""

    title: str
    image: str
    caption: str


def write_report(
    path: Path | None,
    setting: Setting,
    checks: Mapping[str, Check],
    origin: Origin,
    *,
    notes: Sequence[str],
    with_verdict: bool,
) -> list[Path]:
    """Write the page to the file that the user has named, if any, and the LaTeX table beside it. Return both paths."""

    def public(text: str) -> str:
        return without_advice(origin.without_folders(text.removeprefix("none: ")))

    def public_lines(lines: Iterable[Sequence[str]]) -> list[tuple[str, str]]:
        return [(label.strip(), shown) for label, text in lines if (shown := public(text.strip()))]

    title, code = _name_subject(setting, origin)
    headings = {heading(setting): title}
    table = {
        origin.without_folders(headings.get(name, name)): [Row(*map(public, row)) for row in rows]
        for name, rows in sections(setting, checks).items()
    }
    described = public_lines(line.split(":", 1) for line in describe(setting))
    assumptions = public_lines(("Assumed", note) for note in (*assumed(setting), *notes))
    answer = [line for line in summarise(setting, checks).items() if line[0] != "Edited code"]  # the origin has them
    about_training, curves = _training_pictures(setting, checks)
    origin_lines = list(origin.describe(code).items())
    page = _render(
        title=origin.without_folders(title),
        paper=paper_verdict(checks) if with_verdict else {},
        theorem=THEOREM,
        answer=[*public_lines(answer), *assumptions],
        base=public_lines(summarise_base(setting, checks).items()),
        setting=described,
        origin=origin_lines,
        table=Markup(as_html(table)),
        legend=legend(setting, checks),
        graph=_graph_picture(setting),
        about_training=public(about_training),
        curves=curves,
    )
    sentences = [f"{label}: {text}." for label, text in (*origin_lines, *described)]
    details = " ".join([*sentences, *(note for _, note in assumptions), legend(setting, checks)])
    return _write(path, page, _as_latex(table, details))


def _name_subject(setting: Setting, origin: Origin) -> tuple[str, str]:
    """Return the title of the report, and a description of the code that was checked."""
    if origin.schedules:
        names = join_first([name.removeprefix("file:") for name in origin.schedules], 3)
        code = f"the mixing matrices {'that a probe read from' if setting.probed else 'in'} {names}"
        if setting.has_leaders:
            return heading(setting), f"{code}, with AL-DSGD's leaders"
        return f"The schedule of {names}", code
    method = type(setting.algorithm)
    return heading(setting), f"{method.__module__}:{method.__qualname__}"


def without_advice(text: str) -> str:
    """Remove each parenthesis, last clause or sentence that names an option, which a reviewer cannot give."""
    sentences = []
    for sentence in re.split(r"(?<=\.) ", re.sub(rf" \([^()]*{_OPTION}[^()]*\)", "", text)):
        clauses = list(takewhile(lambda clause: not re.search(_OPTION, clause), sentence.split("; ")))
        if kept := "; ".join(clauses):
            sentences.append(kept + "." * (kept != sentence and sentence.endswith(".")))
    return " ".join(sentences)


def _render(**values: object) -> str:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(Path(figures.__file__).with_name("page")),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    return environment.get_template("theory_check.html.jinja").render(values)


def _write(path: Path | None, page: str, latex: str) -> list[Path]:
    advice, content = ": choose another file for --report", page.encode(errors="replace")
    written = write_named(path, content, advice) if path else write_output(DEFAULT_FILE, content, advice)
    return [written, write_output((path or DEFAULT_FILE).with_suffix(".tex"), latex.encode(errors="replace"), advice)]


def _as_latex(table: Mapping[str, Sequence[Row]], details: str) -> str:
    lines = []
    for title, rows in table.items():
        lines.append({"Assumption": f"**{title}**", "Holds": "", "Value": ""})
        for assumption, verdict, value, consequence in rows:
            note = f". {consequence}" if consequence.startswith(EXPECTED) else ""
            lines.append({"Assumption": assumption, "Holds": verdict, "Value": value + note})
    whole = Table.of(THEOREM, lines, title="Assumptions of the convergence theory")._replace(notes=details)
    return to_latex(whole, "assumptions", page_width=ARTICLE_WIDTH) + "\n"


def _as_data_url(figure: Figure) -> str:
    with restyled({"svg.hashsalt": "aldsgd"}), sheet():  # the salt makes the file reproducible
        figure.savefig(svg := io.BytesIO(), format="svg", metadata=dict.fromkeys(("Date", "Creator")))
    return f"data:image/svg+xml;base64,{base64.b64encode(svg.getvalue()).decode()}"


def _graph_picture(setting: Setting) -> Picture | None:
    if not setting.has_matrices:
        return None
    caption = "An edge is used if it has a weight at any step. Within a group, each model reaches all workers."
    return Picture("The graph and its groups", _as_data_url(plot_groups(setting)), caption)


def _training_pictures(setting: Setting, checks: Mapping[str, Check]) -> tuple[str, list[Picture]]:
    """Train the method, and return a description of the run with the two figures."""
    if setting.matrix is not None and setting.obstacle:
        return f"Nothing was trained, because {setting.obstacle}.", []
    if setting.worker_count > short_training.MOST_WORKERS:
        return f"Nothing was trained, because the digits suffice for up to {short_training.MOST_WORKERS} workers.", []
    if setting.algorithm.asynchronous:
        return "Nothing was trained, because the method is asynchronous.", []
    training = short_training.train_briefly(setting.algorithm, setting.lr)
    measured, steps = training.measured, len(training.gradients)
    text = (
        f"The method trained an MLP on the digits for {steps} steps, with plain SGD in float64, η = {setting.lr:g} and "
        f"mini-batches of {short_training.BATCH}, on iid shards. Each worker started from a different model. This is "
        "one seed."
    )
    text += " The verdict on consensus is about the mixing alone, and each gradient step adds to the distance."
    if steps < short_training.STEPS:
        text += f" Training diverged: in the next step, the consensus distance exceeded {short_training.DIVERGED:g}."
    if not steps:
        return text, []
    distance = drift = None
    if _is_predictable(setting, checks):
        distance, drift = short_training.predict(setting.algorithm, setting.lr, training)
        text += (
            " The predictions apply the method's matrices to the measured start and the measured gradients. They "
            "treat losses and gradients as independent noise, as the rate r does, so a gap shows how far training "
            "departs from that assumption."
        )
    else:
        text += " There are no predictions, because no matrices describe the whole update."
    pictures = (
        ("Consensus distance", 0, measured.distance, distance, "The workers' mean squared distance from their mean."),
        ("Drift of the mean", 1, measured.drift, drift, "How far each step moves the mean model beyond its SGD step."),
    )
    return text, [
        Picture(
            title,
            _as_data_url(plot_against_prediction(values, predicted, label=title.lower(), first=first)),
            f"{caption} {_compare(values, predicted)}",
        )
        for title, first, values, predicted, caption in pictures
    ]


def _is_predictable(setting: Setting, checks: Mapping[str, Check]) -> bool:
    """Return whether the step is X <- M X - eta N G, with an M whose rows sum to 1."""
    found = setting.reading.behaviour
    if found.copies or found.remembers_scores or setting.algorithm.centres:
        return False
    if setting.is_judged_by_c:
        return bool(checks["mixing_rows"].holds)
    return bool(checks["w_rows"].holds) and (not setting.algorithm.state or found.steps_then_mixes)


def _compare(measured: np.ndarray, predicted: np.ndarray | None) -> str:
    is_zero = measured <= ROUNDING
    if is_zero.all():
        return f"It is zero up to rounding, and is drawn at {ROUNDING:g}."
    sentences = [f"It is zero in {amount(is_zero.sum(), 'step')}, which the logarithmic axis leaves out."] * bool(
        is_zero.any()
    )
    if predicted is not None:
        ratios: np.ndarray = measured / predicted.clip(min=ROUNDING)
        ratio = np.median(ratios[~is_zero])
        sentences.append(f"The median ratio of the measured to the predicted value is {ratio:.2g}.")
    return " ".join(sentences)
