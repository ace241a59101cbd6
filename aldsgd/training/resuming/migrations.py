"""Checkpoints of formats 2 and 3: their identities, compared with a run of today, and what they lack.

They knew functions by their names and by hashes of their code, of which nothing can be said any more.
"""

import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.graphs.links import Link
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.step import Step
from aldsgd.network.clocks import Clock, SynchronousClock
from aldsgd.support.as_python import DIGITS, digest, plain, python
from aldsgd.training.rehearsal import FIRST
from aldsgd.training.resuming.checkpoint import Compared
from aldsgd.training.resuming.identity import ADDRESS, ELSEWHERE, LONGEST
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings, several
from aldsgd.workers.optimizer import OPTIMIZERS, LocalRule

#: Of a normalisation, what some releases of torch print and others do not.
BIAS = re.compile(r"(affine=\w+)(?:, bias=\w+)?")
#: A number as Python writes it, unless it is whole.
FRACTION = re.compile(r"-?\d+(\.\d+(e[-+]?\d+)?|e[-+]?\d+)")
#: The fields of ``Averaging`` were fields of ``Following`` itself.
FOLLOWING = re.compile(r"Following\(paper=Averaging\((.*?)\), selection=")
#: Methods whose classes had other names.
RENAMED = {"AnnealedConsensus": "AdaptiveConsensus"}
#: What the name of a hash of code begins with in format 3.
CODE = "code of "


def compared_then(
    there: dict,
    form: int,
    today: dict,
    algorithm: Algorithm,
    settings: Settings,
    samples: Samples,
    model: nn.Module,
    local: LocalRule,
) -> Compared:
    """Compare the identity ``there`` of an old format with the run whose identity is ``today``."""
    parts = {entry.name: getattr(settings, entry.name) for entry in fields(Settings)}
    parts |= {"method": algorithm, "model": model, "loss": samples.task.loss}
    here = {name: today[name] for name in ("workers", "parameters", "data", "shards")}
    here["normalisation"] = [None if v is None else v.tolist() for v in (samples.data.mean, samples.data.std)]
    here["exchanges"] = exchanges_hash(algorithm, samples.steps)
    there["method"] = RENAMED.get(there["method"], there["method"])
    if form == 2:
        there, here, unproven = second(there, here, today, parts, local, is_table=bool(samples.data.table))
    else:
        there, here, unproven = third(there, here, today, parts)
    for name, then, now in corrected(algorithm, form, settings.epochs * samples.steps):
        there[name], here[name] = then, now
    return there, here, unproven


def corrected(method: Any, form: int, steps: int) -> Iterator[tuple[str, str, str]]:
    """What a method does otherwise than in the versions of a format, whose run it would end as another: (what, how
    then, how now). steps: of the whole run. ``experiments.running.outdated`` knows the complete runs of these."""
    outer, *cores = ({kind.__name__ for kind in type(each).__mro__} for each in nested(method))
    inner = set[str]().union(*cores)
    sparse, partly = "SparseLoCo" in outer, outer & {"SparseLoCo", "StreamingDiLoCo"}
    if sparse and method.codec and form == 2:
        yield "entries sent", "the largest of the model", "the largest of each block"
    if "OuterStep" in outer and (inner & {"AdaptiveConsensus", "DecentLaM"} or "QuasiGlobal" in inner and not partly):
        yield "outer step", "before the method inside has ended its step", "after that"
    merged_early = "LocalSteps" in outer and method.merge is not None and method.merge < steps - 1
    if merged_early and inner & {"DecentLaM", "QuasiGlobal"}:
        yield "merge", "before the method inside has ended its step", "after that"


def second(there: dict, here: dict, today: dict, parts: dict, local: LocalRule, *, is_table: bool) -> Compared:
    """Format 2 knew a model by what torch prints of it."""
    here |= {"method": type(parts["method"]).__name__, "loss": described(parts["loss"])}
    for entry in fields(Settings):
        # What a checkpoint does not name had its default, or came later.
        if entry.name in there or entry.name not in (*ELSEWHERE, *today["defaults"]):
            here[entry.name] = described(parts[entry.name], there.get(entry.name))
    printed = repr(parts["model"])
    alike = {digest(text) for text in (printed, BIAS.sub(r"\1", printed), BIAS.sub(r"\1, bias=True", printed))}
    here["model"] = there["model"] if there.get("model") in alike else digest(printed)
    known = there.pop("contents", {})
    classes = {kind.__name__: name for name, kind in OPTIMIZERS.items()}
    if str(there.get("optimizer")) in classes:  # given as a class, which was no name of ours once
        there["optimizer"] = classes[there["optimizer"]]
        there["weight_decay"] = here["weight_decay"]
    own = any(group.get("weight_decay") for each in local.own for group in each.optimizer.param_groups)
    if callable(parts["optimizer"]) and not own:  # it had this one then, and ends as it began
        local.decay = there["weight_decay"]
    for name, number in numbers(parts["method"]):
        if name in known:
            there[name], here[name] = known[name], digest(repr(number))
    there = {name: ADDRESS.sub("", value) if isinstance(value, str) else value for name, value in there.items()}
    unproven = [name for name in ("optimizer", "schedule", "loss", "method", "model") if of_the_user(parts[name])]
    if is_table and not known:  # the first version that read tables rounded their inputs otherwise
        here["data"], unproven = there["data"], ["data", *unproven]
    return there, here, sorted(unproven)


def third(there: dict, here: dict, today: dict, parts: dict) -> Compared:
    """Format 3 listed what settings, method, model and loss were made of, by where it lay."""
    code = [name for name in there if name.startswith(CODE)]
    usual = {*there.pop("defaults"), *today["defaults"]}
    there = {name: value for name, value in there.items() if name not in code}
    here |= {name: at(parts, name, value) for name, value in there.items() if name not in here}
    here |= {name: today[name] for name in today.keys() & parts.keys() - there.keys() - usual}
    return there, here, sorted(name.removeprefix(CODE) for name in code)


def of_the_user(part: Any) -> bool:
    """Whether a name does not tell what this does."""
    parts = part.modules() if isinstance(part, nn.Module) else [getattr(part, "func", part)]
    homes = {(getattr(each, "__module__", None) or "torch").partition(".")[0] for each in parts}
    return not homes <= {"aldsgd", "builtins", "torch"}


def at(value: Any, name: str, then: Any) -> Any:
    """What lies now where format 3 found ``then``, which stays where nothing does."""
    for key in name.split("."):
        if isinstance(value, list | tuple) and len(value) == 1 and not key.isdecimal():
            value = value[0]
        held = vars(value).get("made_with") if isinstance(value, Algorithm) else getattr(value, "keywords", value)
        if isinstance(held, list | tuple):
            held = {str(k): part for k, part in enumerate(held)}
        value = held.get(key, ...) if isinstance(held, dict) else getattr(held, key, ...)
        if value is ...:
            return then
    if isinstance(value, Tensor) and str(then).startswith(str(value.dtype).removeprefix("torch.")):
        return then if f" {tuple(value.shape)}" in then else f"{tuple(value.shape)}"
    value = getattr(value, "func", value)  # of a partial
    if (known := plain(value)) is ...:
        return getattr(value, "__name__", type(value).__name__) if isinstance(then, str) and " " not in then else then
    return known if len(text := json.dumps(known)) <= LONGEST else digest(text)


def exchanges_hash(algorithm: Algorithm, steps_per_epoch: int) -> str:
    """Hash of a method's first steps and of the weights that it worked out."""
    texts = json.dumps([text_of(algorithm.step(t)) for t in range(min(FIRST, steps_per_epoch))])
    return digest(agreed(texts) + agreed(json.dumps(algorithm.description(), sort_keys=True, default=str)))


def agreed(text: str) -> str:
    """Text with its numbers to DIGITS decimals: what is worked out, such as eigenvalues, ends differently on different
    processors, and a run that was cut off may go on on another one."""
    # Adding zero turns -0.0 into 0.0.
    return FRACTION.sub(lambda found: str(round(float(found[0]), DIGITS) + 0.0), text)


def text_of(step: Step) -> str:
    """A step as text, which a judge other than the first one has joined since there were checkpoints."""
    text = FOLLOWING.sub(r"Following(\1, selection=", ADDRESS.sub("", repr(step)))
    if (fades := getattr(step, "fades", None)) is not None:  # DSGD-AC, which exchanged a copy of the models
        text = text.replace("Fading(", "Step(").replace(
            "payload=('x',)", "payload=('y',)" if fades else "payload=('x',)"
        )
    return text + (f" judged by {step.judge}" if step.judge != "batch" else "")


def numbers(method: Algorithm, name: str = "method") -> Iterator[tuple[str, Any]]:
    """Name and value of the numbers and words that a method and those inside it were made with, and still hold."""
    for key, value in getattr(method, "made_with", {}).items():
        if isinstance(value, Algorithm):
            yield from numbers(value, f"{name}.{key}")
        elif isinstance(value, int | float | str) and vars(method).get(key) == value:
            yield f"{name}.{key}", plain(value)


def split_optimizer_rows(
    saved: dict[str, Tensor], expected: dict[str, Tensor], shapes: Sequence[torch.Size]
) -> dict[str, Tensor]:
    """Convert a worker of format 2, where a custom optimizer kept rows, to one with a part for each of ``shapes``."""
    found, sizes = {}, [math.prod(shape) for shape in shapes]
    for name, value in expected.items():
        row = saved.get("optimizer." + name.rpartition(".")[2])
        if name.startswith("optimizer.state.") and name not in saved and row is not None:
            k = int(name.split(".")[2])
            found[name] = row.split(sizes)[k].view(shapes[k]) if row.ndim else row.to(value.dtype)
        else:
            found[name] = saved.get(name, value) if name.startswith("optimizer.param_groups.") else saved[name]
    return found


def came_later(tensors: dict[str, Tensor], *, is_centre: bool) -> dict[str, Tensor]:
    """What older checkpoints may lack: parameters that a model moves by itself, and the optimizer of a server."""
    served = "optimizer." if is_centre else ()
    return {k: value for k, value in tensors.items() if isinstance(value, nn.Parameter) or k.startswith(served)}


def recount(progress: Mapping, algorithm: Algorithm, clock: SynchronousClock) -> None:
    """Add the bytes of lost messages that were sent again, which format 2 did not count: the clock is run anew."""
    kept = progress.get("virtual", {}).get("clock", {})
    if kept.get("lost") and "repeated" not in kept:
        repeated = [0.0]
        for t in range(progress["virtual"]["steps"]):
            clock.now = clock.after(algorithm.step(t))
            repeated.append(clock.now.repeated)
        kept["repeated"] = repeated[-1]
        for row in progress["rows"]:
            if row["worker"] is None:
                row["logical_bytes"] += round(repeated[row["step"]])


def described(value: Any, was: Any = None) -> Any:
    """A setting as JSON held it: functions by their name, tuples as lists, a dataclass by the fields that it had."""
    value = python(value)
    if isinstance(value, Link | Clock):
        parts = {entry.name: (getattr(value, entry.name), entry.default) for entry in fields(value)}
        parts = {name: part for name, (part, default) in parts.items() if name in str(was) or part != default}
        if isinstance(was, dict):
            return parts
        return f"{type(value).__name__}({', '.join(f'{name}={part!r}' for name, part in parts.items())})"
    if several(value):
        return [described(entry) for entry in value]
    if isinstance(value, partial):
        return [described(value.func), *(ADDRESS.sub("", repr(part)) for part in (value.args, value.keywords))]
    return value if plain(value) is not ... else getattr(value, "__qualname__", ADDRESS.sub("", repr(value)))
