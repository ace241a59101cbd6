"""Recognise the stored runs whose numbers an earlier version computed wrongly. ``CORRECTIONS`` lists the causes.

A condition reads only the record and the source on disk, and imports nothing that the record names. In doubt, it
reports the run as outdated.
"""

import ast
import re
import warnings
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.tracking.users_modules import imported, of_the_user
from aldsgd.workers.model_builders import gets_data_by_position
from baselines.discovery import METHODS
from experiments.running.configuration import RunConfig
from experiments.running.first_exchange import costs_after, has_outer_step_from_one_model, overcharged
from experiments.running.record import named_code
from experiments.running.versions.users_code import code_on_disk

if TYPE_CHECKING:
    from experiments.running.options import Execution

#: Methods with an outer step -> those inside them that ended their step only after it.
ENDED_LATE = {
    **dict.fromkeys(("diloco", "slowmo"), ("qg", "decentlam", "dsgd_ac")),
    **dict.fromkeys(("sparseloco", "streaming_diloco"), ("decentlam", "dsgd_ac")),
}
#: The only difference that leaves the models as they are today.
FEWER_BYTES = "did not count the bytes of lost messages that were sent again"
#: What ``experiments.tools.recount`` corrects.
OVERCHARGED = "charged the first outer step for averaging starting models that are equal"


class Correction(NamedTuple):
    """A wrong result: the last version that had it, what that version did, and the runs that it affects."""

    last_wrong: tuple[int, int]
    cause: str
    affects: Callable[[Run], object]


def version_of(run: Run) -> tuple[int, ...]:
    """Return the major and minor version that trained a run. Records up to 0.4 name none."""
    version = run.meta.get("environment", {}).get("versions", {}).get("aldsgd")
    return tuple(map(int, re.findall(r"\d{1,9}", str(version))[:2])) or (0, 4)


def inner_method(run: Run) -> str | None:
    """Return the method inside local steps, or its base algorithm if that is AL-DSGD."""
    return run.config.get("core") if run.config.get("inner") == "aldsgd" else run.config.get("inner")


def lost_its_defaults(run: Run) -> bool:
    """Return whether a custom class has defaults in its ``**others``, and the run has those of the base class instead.

    Up to version 0.10, a command passed every option, so ``others.setdefault("selection", "soft")`` had no effect.
    """
    module, _, name = str(run.config.get("method")).partition(":")
    if not name or version_of(run) > (0, 10):
        return False
    try:
        trees = [*map(ast.parse, code_on_disk(f"{module}:{name}").modules.values())]
    except (ConfigError, SyntaxError):
        return False
    classes = [node for tree in trees for node in tree.body if isinstance(node, ast.ClassDef) and node.name == name]
    # The class takes **others, and looks up a key in it or merges it into a dictionary.
    uses_others = r"\*\*(\w+)[^\n]*:\n.*(\b\1\.(setdefault|get|pop)\(|(not in|\|) \1\b|\*\*\1\})"
    if not any(re.search(uses_others, ast.unparse(node), re.DOTALL) for node in classes):
        return False
    words = set(re.findall(r"\w+", " ".join(map(ast.unparse, trees))))
    defaults = {key: value for entry in METHODS.of_paper.values() for key, value in entry.defaults.items()}
    defaults["share"] = None
    return any(run.config.get(key) in (None, defaults[key]) for key in words & defaults.keys())


def check_builder(run: Run, config: RunConfig, execution: "Execution") -> None:
    """Raise ConfigError if version 0.7.0, which passed None instead of the dataset to it, built another model."""
    if version_of(run) != (0, 7) or ":" not in config.model:
        return
    import torch

    from aldsgd.workers.virtual_workers import initial_model
    from experiments.running.samples import samples_of

    builder = imported(config.model)
    if not gets_data_by_position(builder):
        return
    data = samples_of(config, execution)
    with of_the_user(f"--model {config.model} fails"):
        then, now = (initial_model(partial(builder, given), config.seed, 0) for given in (None, data))
    tensors = zip(then.state_dict().values(), now.state_dict().values(), strict=False)
    if repr(then) != repr(now) or not all(torch.equal(*pair) for pair in tensors):
        raise ConfigError(
            f"{run.file} was trained by a version that passed None instead of the dataset to {config.model}; name "
            f"another folder with --results, or {run.again} to train the run again"
        )


def sent_plainly(run: Run) -> bool:
    """Whether the bytes of a run are those of its steps with each message sent once, and with a model as one block,
    which it is to a method that has not begun."""
    if "method" in named_code(run.config):  # reading a record must not import what it names
        return False
    try:
        [(sent, _, _)] = costs_after(run, [int(run.final["step"])], same_start=False)  # as those versions took it
    except ConfigError:  # the file of its graph is gone
        return False
    return sent == run.final["logical_bytes"]


CORRECTIONS = (
    Correction(
        (0, 4),
        "drew other wrong labels for the same seed",
        lambda run: (
            run.config.get("label_noise")
            and run.config.get("noisy_workers")
            and "content" not in run.meta.get("extra", {})
        ),
    ),
    Correction(
        (0, 4),
        "did not standardise the targets of a table",
        lambda run: (
            run.config["dataset"].startswith("table:")
            and "rmse" in run.metrics
            and "more_is_better" not in run.meta.get("extra", {})
        ),
    ),
    Correction(
        (0, 4),
        "merged the models before DecentLaM had ended its step",
        lambda run: run.config.get("merge") and inner_method(run) == "decentlam",
    ),
    Correction(
        (0, 4),
        "took the outer step before the method inside had ended its own",
        lambda run: inner_method(run) in ENDED_LATE.get(run.config["method"], ()),
    ),
    Correction(
        (0, 4),
        "let SparseLoCo send the largest entries of the whole model, not of each block",
        lambda run: (
            run.config["method"] == "sparseloco" and run.final["step"] >= run.config["tau"] and sent_plainly(run)
        ),
    ),
    Correction(
        (0, 4),
        FEWER_BYTES,
        lambda run: run.config.get("virtual") and run.final.get("messages_lost") and sent_plainly(run),
    ),
    Correction(
        (0, 5),
        "left out the pull toward the leaders in the printed order",
        lambda run: (
            version_of(run) == (0, 5)
            and run.config.get("order") == "printed"
            and run.config.get("core") in ("qg", "decentlam")
        ),
    ),
    Correction(
        (0, 5),
        "averaged starting models that are equal, which changed the clock or what faulty workers sent",
        lambda run: has_outer_step_from_one_model(run) and (run.config.get("virtual") or run.config.get("fault")),
    ),
    Correction((0, 10), "replaced the defaults of a custom class by those of its base class", lost_its_defaults),
)


def outdated(run: Run) -> str | None:
    """Return what the version that trained a run did wrongly, or None if today's would give the same numbers."""
    version = version_of(run)
    causes = (each.cause for each in CORRECTIONS if version <= each.last_wrong and each.affects(run))
    # Any version may have resumed an overcharged run from an old checkpoint.
    return next(causes, None) or (OVERCHARGED if overcharged(run) else None)


def check_current(runs: Iterable[Run], refuse: bool = False) -> None:
    """Warn of outdated runs, once for each kind. refuse: raise ConfigError instead."""
    found: dict[str, list[Run]] = {}
    for run in runs:
        if how := outdated(run):
            found.setdefault(how, []).append(run)
    for how, (run, *others) in found.items():
        which = f"{run.file} was" if not others else f"{run.file} and {len(others)} more runs were"
        remedy = f"name another folder with --results, or {run.again} to train the run again"
        if how == OVERCHARGED:
            remedy = "python -m experiments.tools.recount --results DIR corrects the bytes and times without training"
        said = f"{which} trained by a version that {how}; {remedy}"
        if refuse:
            raise ConfigError(said)
        warnings.warn(said, stacklevel=2)
