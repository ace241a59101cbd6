"""Stored runs whose numbers are not today's, although their key is: released versions computed these in another way.

Records before version 0.5.0 name no version of this package, and a commit only where they were made in a checkout. So
those kinds are known by what the record itself holds.
"""

import warnings
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.tracking.users_modules import imported, of_the_user
from aldsgd.workers.model_builders import gets_data_by_position
from experiments.running.configuration import RunConfig
from experiments.running.first_exchange import costs_after, has_outer_step_from_one_model, overcharged
from experiments.running.record import named_code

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


def outdated(run: Run) -> str | None:
    """What the version that trained a run did otherwise; None where today's would give the same."""
    version = run.meta.get("environment", {}).get("versions", {}).get("aldsgd")
    how = None if version else outdated_without_version(run)
    if how is None and version in (None, "0.5.0"):
        how = outdated_up_to_0_5(run, version)
    # Whatever the version: a later one may have resumed the run from an old checkpoint.
    return how or (OVERCHARGED if overcharged(run) else None)


def check_builder(run: Run, config: RunConfig, execution: "Execution") -> None:
    """Raise ConfigError if version 0.7.0, which passed None instead of the dataset to it, built another model."""
    if run.meta.get("environment", {}).get("versions", {}).get("aldsgd") != "0.7.0" or ":" not in config.model:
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


def outdated_up_to_0_5(run: Run, version: str | None) -> str | None:
    """Return what version 0.5.0, or one without a version in its records, did otherwise."""
    config = run.config
    if version and config.get("order") == "printed" and config.get("core") in ("qg", "decentlam"):
        return "left out the pull toward the leaders in the printed order"
    if has_outer_step_from_one_model(run) and (config.get("virtual") or config.get("fault")):
        return "averaged starting models that are equal, which changed the clock or what faulty workers sent"
    return None


def outdated_without_version(run: Run) -> str | None:
    """Return what a version before 0.5.0 did otherwise."""
    config, extra = run.config, run.meta.get("extra", {})
    inside = config.get("core") if config.get("inner") == "aldsgd" else config.get("inner")
    if config.get("label_noise") and config.get("noisy_workers") and "content" not in extra:
        return "drew other wrong labels for the same seed"
    if config["dataset"].startswith("table:") and "rmse" in run.metrics and "more_is_better" not in extra:
        return "did not standardise the targets of a table"
    if config.get("merge") and inside == "decentlam":
        return "merged the models before DecentLaM had ended its step"
    if inside in ENDED_LATE.get(config["method"], ()):
        return "took the outer step before the method inside had ended its own"
    if config["method"] == "sparseloco" and run.final["step"] >= config["tau"] and sent_plainly(run):
        return "let SparseLoCo send the largest entries of the whole model, not of each block"
    if config.get("virtual") and run.final.get("messages_lost") and sent_plainly(run):
        return FEWER_BYTES
    return None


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
