"""What a data set is, in a few lines: what was read, and what guessing alone would reach."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import torch

if TYPE_CHECKING:
    from aldsgd.files.tables import Column

#: Columns and classes that are named; of more, the number.
SHOWN = 12


def summary(data: Any) -> str:
    """Samples, inputs, targets, and what always guessing the same would give, as lines."""
    sizes = f"{len(data.train_inputs):,} training and {len(data.test_inputs):,} test samples"
    lines = [f"{data.name}: {sizes}, {inputs_of(data)}"]
    if data.table is not None:
        lines += [f"{column.name}: {column.about}" for column in data.table.columns[:SHOWN]]
        lines += more_columns(data.table.columns[SHOWN:])
    lines += data.notes
    return "\n  ".join([*lines, *targets_of(data)])


def more_columns(columns: Sequence["Column"]) -> list[str]:
    """How many more there are of each kind, and the first ones' names: one that is not of its kind stands out."""
    kinds: dict[str, list[str]] = {}
    for column in columns:
        kinds.setdefault(column.kind, []).append(column.name)
    return [
        f"{len(names)} more columns of {kind}s: {', '.join(names[:SHOWN])}" + ", ..." * (len(names) > SHOWN)
        for kind, names in sorted(kinds.items(), key=lambda each: len(each[1]))
    ]


def inputs_of(data: Any) -> str:
    """What one sample is."""
    if data.vocabulary is not None:
        return f"windows of {data.shape[0]} of {data.vocabulary:,} tokens"
    if data.train_inputs.dtype == torch.uint8:
        channels, height, width = data.shape
        return f"{ {1: 'grey', 3: 'colour'}.get(channels, f'{channels}-channel') } images {width}x{height}"
    return f"{data.train_inputs[0].numel():,} inputs" + f" {data.shape}" * (len(data.shape) > 1)


def targets_of(data: Any) -> list[str]:
    """What is predicted, and how well a guess does that is always the same."""
    train, test = data.train_targets, data.test_targets
    name = f" {data.table.target}" if data.table else ""
    if data.task == "regression":
        found = torch.cat([train, test]).double()
        errors = (test.double() - train.double().mean(dim=0)).square().mean(dim=0).sqrt().mean().item()
        shown = f"numbers from {found.min().item():,.6g} to {found.max().item():,.6g}"
        return [f"target{name}: {shown} (regression)", f"guessing the training mean: RMSE {errors:,.4g}"]
    counts = torch.bincount(train.flatten(), minlength=data.outputs)
    most = int(counts.argmax())
    right = (test == most).double().mean().item()
    names, each = data.class_names or [*map(str, range(len(counts)))], ""
    if data.task != "tokens" and len(counts) <= SHOWN:
        each = ": " + ", ".join(f"{names[i]} ({count:,})" for i, count in enumerate(counts.tolist()))
    guess = f"guessing {names[most]!r}, the most frequent, each time: accuracy {right:.4g}"
    return [f"target{name}: {data.outputs:,} classes{each} ({data.task})", guess]
