"""What a changed setting did: each affected row beside the same row with the default value."""

from collections.abc import Sequence
from typing import NamedTuple

from experiments.report.cells import Table
from experiments.report.paper import wording
from experiments.running.configuration import NAMES
from experiments.study.overrides import option_defaults, symbol
from experiments.study.results import MEASURES, Results, Row

TITLE = "Effect of the change"
CAPTION = (
    "Final test accuracy (%) of the mean and the worst worker with the default and the changed setting, and changed "
    "minus default in percentage points, paired by seed."
)
#: Fields that differ only because another one was changed.
_DERIVED = ("lr_drops", "eval_every", "disconnected")


class Effect(NamedTuple):
    """One method with the changed and with the default setting. Both rows have the same seeds."""

    changed: Row
    default: Row


def _on_shared_seeds(changed: Row, default: Row) -> Effect:
    seeds = sorted(changed.runs.keys() & default.runs.keys())
    return Effect(*(Row(row.trial, seeds, {seed: row.runs[seed] for seed in seeds}) for row in (changed, default)))


def effect_blocks(changed: Results, defaults: Results) -> dict[str, list[Effect]]:
    """Return the name of each comparison -> its rows that the change affects and that share a seed with the default."""
    # A graph or a model that all rows share may be what was changed.
    varying = [name for name in ("graph", "model") if len({getattr(row.config, name) for row in changed.rows}) > 1]

    def place(row: Row) -> tuple[str, ...]:
        return row.config.dataset, row.trial.comparison, row.label, *(getattr(row.config, name) for name in varying)

    default_rows = {place(row): row for row in defaults.rows}
    blocks: dict[str, list[Effect]] = {}
    for row in changed.rows:
        default = default_rows.get(place(row))
        if default and row.config.key != default.config.key and row.runs.keys() & default.runs.keys():
            blocks.setdefault(wording.group_name(changed, row), []).append(_on_shared_seeds(row, default))
    return blocks


def _values(row: Row) -> dict[str, object]:
    config = row.config
    return {**{name: getattr(config, name) for name in NAMES}, **option_defaults(config.method), **config.options}


def describe_change(effects: Sequence[Effect]) -> tuple[str, str]:
    """Return the default and the changed values, such as ("lambda_N = 0.2", "lambda_N = 0.4")."""
    differences: dict[str, tuple[object, object]] = {}
    for effect in effects:
        default, changed = _values(effect.default), _values(effect.changed)
        for name in changed:
            if changed[name] != default.get(name) and name not in _DERIVED:
                differences.setdefault(name, (default.get(name), changed[name]))
    default_text, changed_text = (
        ", ".join(
            f"{symbol(name)} = {'none' if pair[side] is None else pair[side]}" for name, pair in differences.items()
        )
        for side in (0, 1)
    )
    return default_text, changed_text


def effect_line(changed: Row, default: Row) -> wording.Line:
    """Return the line of one method, from the seeds that both rows have."""
    changed, default = _on_shared_seeds(changed, default)
    line = wording.row_head(changed)
    for name, measure in MEASURES.items():
        line[f"{name}, default"] = wording.estimate(default.interval(measure))
        line[f"{name}, changed"] = wording.estimate(changed.interval(measure))
        line[f"{name}, effect"] = wording.difference(changed.minus(default, measure))
    return line


def compared_rows(changed: Results, effects: Sequence[Effect]) -> Results:
    """Return the results that a caption describes: the changed rows, with the seeds that are compared."""
    return Results(changed.preset, [effect.changed for effect in effects], change_note=changed.change_note)


def effect_table(changed: Results, defaults: Results) -> Table | None:
    """Return the table of the rows that the change affects, or None if none shares a seed with its default."""
    if not (blocks := effect_blocks(changed, defaults)):
        return None
    effects = [effect for block in blocks.values() for effect in block]
    lines: list[wording.Line] = []
    for name, block in blocks.items():
        lines += [wording.heading(name), *(effect_line(*effect) for effect in block)]
    default_values, changed_values = describe_change(effects)
    headings = {"default": f"{default_values} (default)", "changed": changed_values, "effect": "difference"}
    shown = {f"{name}, {column}": f"{name}, {heading}" for name in MEASURES for column, heading in headings.items()}
    caption = wording.caption(compared_rows(changed, effects), CAPTION)
    return wording.make_table(caption, lines, title=f"{TITLE}: {changed_values}", shown=shown)
