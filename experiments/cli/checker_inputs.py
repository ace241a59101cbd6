"""The options of ``check_assumptions`` that refer to the user's method, code, model and data."""

import argparse
import ast
import os
import re
import sys
from collections.abc import Collection
from dataclasses import fields
from typing import Any

import numpy as np

from aldsgd.network.cluster import current_task
from aldsgd.support.errors import ConfigError, plain
from aldsgd.theory.built_methods import options_of
from aldsgd.theory.check_options import MODELLED_BASES
from aldsgd.theory.probe import probe
from aldsgd.theory.sequence import split_array_name
from aldsgd.theory.setting import Setting
from aldsgd.tracking.users_modules import imported, of_the_user
from aldsgd.training.signals import signals_as_exceptions
from experiments.running.options import read_fields
from experiments.running.run_options import read_method_options

#: Each constant of the bound, as its field of ``Setting``, its symbol and its field of ``Constants``.
ESTIMATED = (("smoothness", "L", "smoothness"), ("sigma", "σ", "sigma"), ("zeta", "ζ", "zeta"), ("gap", "Δ", "loss"))


def method_option(text: str) -> tuple[str, Any]:
    """Parse NAME=VALUE, where the value is a Python literal or plain text."""
    name, equals, value = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError("write NAME=VALUE, such as tau=4")
    name = name.replace("-", "_")
    try:
        return name, ast.literal_eval(value.title() if value in ("true", "false", "none") else value)
    except (ValueError, SyntaxError):
        return name, value


def with_method_options(parsed: argparse.Namespace) -> dict[str, Any]:
    """Return the parsed options, with those of the named method under "method_options".

    The flags that this command shares with methods, such as --period, go to a method that has such an option.
    """
    options = vars(parsed)
    options |= read_fields(parsed, Setting)
    for field in fields(Setting):
        if options.get(field.name) is None:
            options.pop(field.name, None)
    name, given = options.get("method", ""), dict(options.pop("method_options", ()))

    def hand_over(field: str, option: str) -> None:
        if name and field in options and option not in given and option in options_of(name, given):
            value = options.pop(field)
            given[option] = MODELLED_BASES.get(value, value)

    hand_over("base", "core")  # first, since the base algorithm has options of its own
    given |= read_method_options(parsed, name, given)
    hand_over("budget", "budget")
    hand_over("period", "period")
    return options | ({"method_options": given} if given else {})


def matrix_source(arguments: list[str]) -> Any:
    """Return the files that --matrix names, or the objects that it names as module:name."""
    sources = [
        _import_source(text) if _names_python_object(text) else text
        for text in (argument.removeprefix("file:") for argument in arguments)
    ]
    if len(sources) > 1 and any(map(callable, sources)):
        raise ConfigError("a function of the step is a whole schedule: give no other --matrix beside it")
    return sources[0] if len(sources) == 1 else sources


def _names_python_object(text: str) -> bool:
    return bool(re.fullmatch(r"[\w./]+:\w+", text)) and not os.path.isfile(split_array_name(text)[0])


def _import_source(name: str) -> Any:
    source = imported(name)
    if not callable(source):
        return source

    def matrix_at(t: int) -> Any:
        advice = f"if it ends there, add --period {t}" if t else "it must take the step t and return one matrix"
        with of_the_user(f"{name} fails at step {t}; {advice}"):
            return source(t)

    return matrix_at


def run_probe(setup: str, options: dict[str, Any], *, timeout: float | None) -> dict[str, Any]:
    """Probe the user's code, and return the options of ``Setting`` that check the result.

    --steps is the number of steps to record here, instead of the length of the run in the bound.
    """
    if "matrix" in options or "method" in options:
        raise ConfigError("--probe reads the matrices off your code: leave out --matrix and --method")
    options = dict(options)
    steps, workers = options.pop("steps", None), options.get("workers")
    Setting(**options, matrix=np.eye(2))  # wrong options should not have to wait for the ranks
    if workers is None and (task := current_task()):
        workers = task.size
    if "graph" in options:
        workers = Setting(graph=options["graph"], workers=workers).worker_count
    if steps is None and "period" in options:
        steps = 2 * options["period"]
    with signals_as_exceptions():
        result = probe(setup, workers, steps=steps, **({} if timeout is None else {"timeout": timeout}))
    if result.fault:
        options.pop("period", None)
    return options | {"matrix": result}


def add_network_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group(
        "constants from a network",
        "Estimate L, sigma, zeta and Delta on the CPU. The defaults are those of experiments.run, or those of the "
        "recorded run for a model in results/models.",
    ).add_argument
    add("--model", metavar="NAME", help="a built-in network, or your function as module:function")
    add("--saved-model", "--init", metavar="PATH", help="a .safetensors file or a folder of saved models")
    add("--dataset", metavar="NAME", help="the data set, as for experiments.run")
    add("--data", metavar="DIR", help="folder of the data sets (default: $ALDSGD_DATA, else data)")
    add("--train-images", type=int, metavar="N", help="use only this many samples; smaller shards have a larger zeta")
    add("--curvature-samples", type=int, metavar="N", help="number of samples for L (default: 512)")
    add("--batch", type=int, metavar="N", help="size of a mini-batch")
    add("--weight-decay", type=float, metavar="X", help="weight decay")
    add("--augment", action=argparse.BooleanOptionalAction, help="crop and flip the images at random")
    add("--split", metavar="NAME", help="how the data is divided: iid or dirichlet")
    add("--dirichlet-alpha", type=float, metavar="X", help="concentration of the Dirichlet split")
    add("--seed", type=int, metavar="N", help="seed of the initial weights and of the samples")


def estimate_from_network(
    options: dict[str, Any], *, workers: int, given: Collection[str]
) -> tuple[dict[str, Any], str]:
    """Return the estimates of the constants that are not ``given``, and a sentence that says what they are."""
    options = options | {"workers": workers}
    saved, folder = options.pop("saved_model", None), options.pop("data", None)
    if folder and ":" in folder and not os.path.exists(folder) and "dataset" not in options:  # such as table:FILE
        options["dataset"], folder = folder, None
    if saved is None and not options.keys() & {"model", "dataset"}:
        flag = "--" + min(options.keys() - {"workers"}, default="data").replace("_", "-")
        raise ConfigError(
            f"{flag} is for estimating the bound's constants: give --model and --dataset, or --saved-model"
        )
    missing = [constant for constant in ESTIMATED if constant[0] not in given]
    if not missing:
        raise ConfigError("all four constants are given, so there is nothing to estimate: leave out the model")
    from experiments.running.configuration import RunConfig
    from experiments.shared.theory.network_constants import constants_of_run, run_of_saved_model  # imports torch

    if "dirichlet_alpha" in options:
        options.setdefault("split", "dirichlet")
    samples = {"curvature_samples": options.pop("curvature_samples")} if "curvature_samples" in options else {}
    config = RunConfig(**options) if saved is None else run_of_saved_model(saved, **options)
    found = constants_of_run(config, folder, progress=sys.stderr.isatty(), **samples)
    values = ", ".join(f"{symbol} = {getattr(found, source):.3g}" for _, symbol, source in missing)
    note = (
        f"{values}. These are local estimates for {plain(config.model)} on {plain(config.dataset)}, at the "
        f"{'initial' if saved is None else 'saved'} weights, with {config.split} shards and mini-batches of "
        f"{config.batch}. At other weights they can be larger."
    )
    return {name: getattr(found, source) for name, _, source in missing}, note
