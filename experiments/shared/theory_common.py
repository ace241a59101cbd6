"""What the scripts of the theory share: their command line, where their tables go, and writing them."""

from __future__ import annotations

import argparse
import hashlib
import json
import shlex
import sys
import time
from collections.abc import Callable, Mapping
from itertools import chain, count
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aldsgd.support.atomic import replace_file
from aldsgd.support.cache import cache_dir
from aldsgd.support.commands import name_of_script
from aldsgd.support.errors import ConfigError
from aldsgd.theory import records
from aldsgd.tracking.certified import edits
from aldsgd.tracking.source_digests import project_digest
from experiments.running.command import command
from experiments.running.options import Parser

if TYPE_CHECKING:
    import pandas as pd

#: A table of pandas, and a column of one, as types that do not load it.
type Frame = pd.DataFrame
type Series = pd.Series
#: The tables of one script by name.
Frames = dict[str, Frame]
PRESETS = ("smoke", "cpu")
#: Options that do not change what a table says.
PLACES = ("preset", "results", "data")
#: The beginnings of the names of the files whose equations ``aldsgd.theory`` also has in closed form.
MODELLED_FILES = ("aldsgd/al_dsgd", "aldsgd/method/", "baselines/dpsgd.py", "baselines/matcha.py")


def parser(study: Mapping[str, Any]) -> Parser:
    """The options of the script with these ``globals()``.

    ``SEEDS`` are its default ones, five unless it says, and without any it has no --seeds; ``USES_IMAGES`` adds --data.
    """
    p, seeds = Parser(description=study["__doc__"]), study.get("SEEDS", range(5))
    p.add_argument("--preset", choices=PRESETS, default="cpu",
                   help="smoke is a quick test run; cpu gives the results in THEORY.md (default: cpu)")  # fmt: skip
    if seeds:
        p.add_argument("--seeds", type=int, nargs="+", default=list(seeds), metavar="SEED",
                       help=f"seeds of the independent runs (default: {' '.join(map(str, seeds))})")  # fmt: skip
    p.add_argument("--results", metavar="DIR", help="folder for the tables (default: my_results; smoke: a cache)")
    if study.get("USES_IMAGES"):
        p.add_argument("--data", metavar="DIR", help="folder of image data sets (default: $ALDSGD_DATA, else data)")
    return p


def unlike(results: str | Path, script: str, options: argparse.Namespace, p: Parser) -> str:
    """An option with which a script's tables of preset cpu there were made otherwise, "" where none was."""
    kept = records.described(results, script)
    if not kept or kept["preset"] != "cpu":
        return ""
    before = {"preset": "cpu", **kept["configuration"]}
    chosen = {name: value for name, value in vars(options).items() if name not in PLACES or name == "preset"}
    return next((name for name, value in chosen.items() if before.get(name, p.get_default(name)) != value), "")


def script(study: Mapping[str, Any]) -> None:
    """The command line of the script with these ``globals()``: write what its ``tables`` make of the options."""
    command(lambda _: main(study))


def check_unedited(script: str) -> None:
    """Raise ConfigError if a method has been edited, because its closed form would then describe another method."""
    if edited := [edit.partition(":")[0] for edit in edits() if edit.startswith(MODELLED_FILES)]:
        raise ConfigError(
            f"{script} uses the equations of the unedited methods, but {', '.join(edited)} has been edited: undo the "
            "edit, or check the edited method with python -m experiments.check_assumptions"
        )


def main(study: Mapping[str, Any]) -> None:
    """Compute the tables of a script and write them.

    Tables of preset cpu are only ever replaced by those of the same options. Raises ConfigError before any work where
    they would be replaced by others, or cannot be written. It also does so for an edited method, if the script sets
    ``USES_CLOSED_FORM``.
    """
    script, p = name_of_script(study["__file__"]), parser(study)
    options = p.parse_args()
    if study.get("USES_CLOSED_FORM"):
        check_unedited(script)
    seeds = getattr(options, "seeds", [])
    if not all(0 <= seed < 2**32 for seed in seeds):
        raise ConfigError("--seeds must not be negative, and must be below 2^32")
    if len(set(seeds)) < len(seeds):
        raise ConfigError("--seeds names a seed twice: runs with one seed are one run")
    configuration = {name: value for name, value in vars(options).items() if name not in PLACES}
    if options.results is None:
        if options.preset == "smoke":
            options.results = cache_dir() / "smoke"
        else:  # tables by other options stay
            places = chain(["my_results"], (f"my_results/{k}" for k in count(2)))
            options.results = next(place for place in places if not unlike(place, script, options, p))
    records.check_writable(options.results)
    if name := unlike(options.results, script, options, p):
        raise ConfigError(f"{options.results} holds {script}'s tables with other --{name}: choose another --results")
    import pandas as pd

    started, used = time.perf_counter(), time.process_time()
    frames = {name: pd.DataFrame(rows) for name, rows in study["tables"](options).items()}
    configuration["seconds"] = round(time.perf_counter() - started, 1)
    # Of one core: what the script costs on a machine that does nothing else.
    configuration["cpu_seconds"] = round(time.process_time() - used + getattr(options, "spent", 0.0), 1)
    records.write(options.results, script, frames, options.preset, configuration)
    rows = ", ".join(f"{name}.csv ({len(frame)} rows)" for name, frame in frames.items())
    print(f"{script}: {rows} in {configuration['seconds']} s, in {options.results}/{records.FOLDER}")
    command = shlex.join(["python", "theory_report.py", "--only", script, "--results", str(options.results)])
    print(f"to see the verdicts, run: {command}", file=sys.stderr)


def kept(options: argparse.Namespace, what: Mapping, work: Callable[[], list[list[dict]]]) -> list[list[dict]]:
    """``work()``, lists of rows, or what the same code made of the same ``what`` before a script was interrupted.

    what: all that determines the rows, JSON. The processor time of rows made before is added to ``options.spent``.
    """
    text = json.dumps({"code": project_digest(), **what}, sort_keys=True)
    path = cache_dir() / "theory" / f"{hashlib.sha256(text.encode()).hexdigest()[:32]}.json"
    try:
        made = json.loads(path.read_text(encoding="utf-8"))
        options.spent = getattr(options, "spent", 0.0) + made["cpu_seconds"]
    except (OSError, ValueError, KeyError, TypeError):
        used = time.process_time()
        made = {"rows": work()}
        made["cpu_seconds"] = time.process_time() - used
        replace_file(path, lambda temporary: temporary.write_text(json.dumps(made)))
    return made["rows"]
