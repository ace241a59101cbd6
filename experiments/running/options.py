"""What every script understands on the command line: how to run, and fields as options. Importing it loads no torch."""

import argparse
import contextlib
import os
import sys
import textwrap
import types
from collections.abc import Collection, Sequence
from dataclasses import MISSING, Field, dataclass, fields, replace
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NoReturn, get_args, get_type_hints

from aldsgd.engines import ENGINE_CHOICES
from aldsgd.graphs.links import LINKS
from aldsgd.method.catalogue import choices_of, option
from aldsgd.network.cluster import under_torchrun
from aldsgd.support.cache import cache_dir
from aldsgd.support.commands import call, registry
from aldsgd.support.errors import ConfigError, checked_choice, plain
from aldsgd.support.graph_limits import is_number
from aldsgd.support.machine import has_given_threads
from aldsgd.support.paths import expand_arguments, expand_value
from experiments.running.short_help import USAGE, Help

TIMEOUT = 300.0
MAX_SEEDS = 1000
#: Where runs of one's own are kept, beside the committed ones.
OWN = "my_results"
#: The preset of a script that shows what is recorded before it trains anything.
RECORDED = "the largest one that has results; to train, cpu, or mid for a study that is given only --data"
#: What the presets are.
SCALES = {
    "smoke": "takes seconds and only checks that the script runs",
    "cpu": "scaled down for two CPU cores",
    "mid": "all of CIFAR-10 with a small network, hours on a CPU",
    "long": "like mid, but for the paper's 200 epochs, hours per run",
    "paper": "the paper's settings; a run takes a GPU, or many hours on a CPU",
}


@dataclass(frozen=True)
class Execution:
    """How runs are executed, which does not change their numbers beyond rounding."""

    device: str = option(
        "cpu",
        "device to train on: cpu, cuda, cuda:1, ...; with several processes, cuda gives each its own GPU (default: an "
        "idle GPU if a run needs over a minute on one core and the GPU is faster, else cpu)",
    )
    data: str | None = option(
        None,
        "folder that holds the data sets, or a data set in any form that --dataset accepts; digits needs no folder "
        "(default: $ALDSGD_DATA, else ./data)",
    )
    download: bool = option(False, "download the data set if it is missing")
    results: str | None = option(None, "folder in which runs are stored")
    threads: int | None = option(
        None, "number of CPU threads per process; turns off the automatic use of all cores (default: automatic)"
    )
    timeout: float = option(
        TIMEOUT, "end a job with several processes if one of them does not respond for this many seconds"
    )
    checkpoint_every: int = option(
        10, "epochs between checkpoints; the same command resumes from the last one; 0 turns all checkpoints off"
    )
    time_limit: float | None = option(
        None,
        "write a checkpoint and stop after this many seconds, with exit code 3 (0 under torchrun); run the same "
        "command again to continue",
    )
    save_models: str | None = option(None, "save the final models in this folder, one subfolder per run")
    tensorboard: str | None = option(
        None, "write TensorBoard logs to this folder, also of complete runs; needs the tensorboard package"
    )
    extend: int | None = option(
        None, "continue the finished runs for this many more epochs, as new runs; the learning rate drops stay put"
    )
    keep_state: bool | None = option(
        None,
        "keep the final state of each run in RESULTS/states, for --extend; --no-keep-state keeps none (default: "
        "runs that take over a minute keep it)",
    )
    engine: str = option(
        "auto",
        "how the gradients are computed, which affects only speed and rounding; auto chooses fused for a long CPU run, "
        "and loop is plain PyTorch",
        ENGINE_CHOICES,
    )
    deterministic: bool = option(
        False,
        "make runs on a GPU repeat bit for bit, also after resuming from a checkpoint; this is slower (runs on a "
        "CPU repeat if the engine and the numbers of processes and threads are the same)",
    )
    jobs: int = option(
        1,
        "number of runs to train at the same time, each in one process (default: long CPU jobs use all cores, unless "
        "--threads or OMP_NUM_THREADS is set)",
    )
    quiet: bool = option(False, "show no progress bars and no progress lines")
    checkpoint_minutes: float = option(
        10.0, "also write a checkpoint when the last one is this many minutes old, even within an epoch; 0 for never"
    )
    file_order: bool = option(
        False,
        "split CIFAR and Fashion-MNIST in the order of their files, as up to version 0.5; this is chosen "
        "automatically to continue an experiment that was started that way",
    )
    #: Whether ``experiments.running.placement`` may choose the jobs, the processes and the threads.
    all_cores: bool = False
    #: Whether ``experiments.running.default_device`` may choose the device, because the user has not.
    may_choose_gpu: bool = False
    #: The number of local processes over which the workers of a run are spread.
    processes: int = 1
    #: Whether ``threads`` is only a limit, within which ``aldsgd.training.threads`` chooses.
    divides_threads: bool = False
    #: Why the command chose the engine; empty if the user did.
    engine_reason: str = ""
    gpus: int | str | None = option(
        None,
        "train on this many GPUs of this machine, or on all idle ones; each trains one run at a time, unless it is "
        "faster to spread the workers of a run over them, or it needs their memory (default: as --device says)",
    )
    #: The GPUs that ``gpus`` stands for, as CUDA_VISIBLE_DEVICES names them; empty until they have been checked.
    gpu_names: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.gpus is not None and self.device == "cpu":
            object.__setattr__(self, "device", "cuda")
        for name in ("data", "results", "save_models", "tensorboard"):
            if isinstance(path := getattr(self, name), str):
                object.__setattr__(self, name, expand_value(path))

    def check(self) -> None:
        """Raise ConfigError for an option that makes no sense, without loading torch."""
        for name in ("data", "results", "save_models", "tensorboard"):
            if getattr(self, name) == "":
                raise ConfigError(f"--{name.replace('_', '-')} is empty; name a folder, or leave it out")
        for name in ("threads", "jobs"):
            if getattr(self, name) is not None and not 1 <= getattr(self, name) <= 4096:
                raise ConfigError(f"--{name} {getattr(self, name)} must be 1 or more, and at most 4096")
        if self.data and os.path.isfile(self.data):
            raise ConfigError(f"--data {self.data} is a file, not a folder; name a table as --data table:{self.data}")
        if self.extend is not None and not (self.extend >= 1 and self.checkpoint_every):
            raise ConfigError("--extend needs 1 or more epochs, and checkpoints must be enabled")
        if self.time_limit is not None and not (0 < self.time_limit < float("inf") and self.checkpoint_every):
            raise ConfigError("--time-limit needs a positive number of seconds, and checkpoints must be enabled")
        if not 0 <= self.checkpoint_minutes < float("inf"):
            raise ConfigError(f"--checkpoint-minutes {self.checkpoint_minutes:g} must be positive, or 0 for never")
        if self.jobs > 1 and launched() > 1:
            raise ConfigError(f"--jobs has no effect on {launched()} processes that a launcher started: leave it out")
        if self.gpus is not None:
            self._check_gpus()
        if self.tensorboard and find_spec("tensorboard") is None:
            raise ConfigError("--tensorboard needs TensorBoard; python -m pip install tensorboard")
        if self.checkpoint_every < 0:
            raise ConfigError(f"--checkpoint-every {self.checkpoint_every} must be a number of epochs, or 0 for never")
        if not 0 < self.timeout <= 1e6:
            raise ConfigError(f"--timeout {self.timeout:g} must be a number of seconds above zero, up to 1000000")

    def _check_gpus(self) -> None:
        if self.gpus != "all" and not (isinstance(self.gpus, int) and 1 <= self.gpus <= 4096):
            raise ConfigError(
                f"--gpus {plain(str(self.gpus))} must be all or a number of GPUs from 1 to 4096; to choose particular "
                "GPUs, name them in CUDA_VISIBLE_DEVICES and use --gpus all; for the CPU, use --device cpu instead"
            )
        if launched() > 1 or under_torchrun():
            raise ConfigError(
                "--gpus starts its own processes; start the command without a launcher, or use --device cuda instead"
            )
        if self.jobs > 1:
            raise ConfigError("with --gpus, each GPU trains one run at a time; leave out --jobs")


#: The headings of ``--help all`` over the fields of ``Execution``. The other fields stand beside ``--results``.
_GROUPS = {
    "hardware and speed": ("device", "gpus", "jobs", "threads", "engine", "deterministic", "timeout"),
    "stopping and resuming": ("checkpoint_every", "checkpoint_minutes", "time_limit", "extend", "keep_state"),
}


def launched() -> int:
    """How many processes a launcher such as torchrun says that it started; 1 without one, or where it says no number,
    which is refused once they meet."""
    text = os.environ.get("WORLD_SIZE", "1")
    return int(text) if is_number(text) else 1


def module() -> str:
    """The module that ``python -m`` or the console command runs; "" for any other program."""
    spec = getattr(sys.modules["__main__"], "__spec__", None)
    return spec.name.removesuffix(".__main__") if spec else ""


def called() -> str | None:
    """The command of the script that runs, where it is one of ours; None leaves it to argparse."""
    if module().startswith(("experiments.", "figures.")):
        name = next((one.name for one in registry().values() if one.module == module()), None)
        return call(name) if name else f"python -m {module()}"
    return None


class HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Keeps the description as it is written, and never breaks a line within a name such as --no-day-first."""

    def _split_lines(self, text: str, width: int) -> list[str]:
        return textwrap.wrap(" ".join(text.split()), width, break_on_hyphens=False)


class Parser(argparse.ArgumentParser):
    """Options are written out in full. Bad use is one line and exit code 2."""

    def __init__(self, **settings: Any):
        settings = {"prog": called(), "formatter_class": HelpFormatter, **settings}
        super().__init__(**settings, allow_abbrev=False)
        self._words: list[str] = []
        if self.description and module():
            self.description = self.description.replace(f"python -m {module()}", self.prog)

    def parse_args(self, args: Any = None, namespace: Any = None) -> Any:
        self._words = [*map(self._with_hyphens, sys.argv[1:] if args is None else args)]
        return super().parse_args(expand_arguments(self._words), namespace)

    def _with_hyphens(self, word: str) -> str:
        """Accept --weight_decay for --weight-decay, as sweep tools write it."""
        name, equals, value = word.partition("=")
        hyphenated = name.replace("_", "-")
        return hyphenated + equals + value if hyphenated in self._option_string_actions else word

    def format_help(self) -> str:
        self.explain()
        return super().format_help()

    def explain(self) -> None:
        """Give each option its text; only now, since choices of one's own may stand in modules that load torch."""
        for action in self._actions:
            if described := getattr(action, "field", None):
                action.help = escaped(describe(described))

    def error(self, message: str) -> NoReturn:
        known = self._option_string_actions
        full_help = "--help all" if isinstance(known.get("--help"), Help) else "--help"
        from experiments.running.option_hints import suggestions

        clauses = [message, *suggestions(self._words, known), f"{full_help} lists the options"]
        raise ConfigError(" ".join("; ".join(clauses).split()))


def parser(
    doc: str, seeds: Sequence[int] | None, preset: str | None = "cpu", jobs: bool = False, folder: str = OWN,
    presets: Collection[str] = tuple(SCALES), extend: bool = False, **help_settings: Any,
) -> Parser:  # fmt: skip
    """The options that every experiment script understands; its text is the head of the script.

    preset: the default one of ``presets``, None for a script without. folder: where runs are kept by default
    (``execution``). extend: whether the script applies ``--extend``. Other arguments are those of ``Help``.
    """
    p = Parser(description=doc.strip(), usage=USAGE, add_help=False)
    p.add_argument("-h", "--help", action=Help, **help_settings)
    runs = p.add_argument_group("runs, data and results")
    if preset:
        known = "; ".join(f"{name}: {text}" for name, text in SCALES.items() if name in presets)
        runs.add_argument("--preset", choices=list(presets), default=None if preset == RECORDED else preset,
                          help=f"{known} (default: {preset})")  # fmt: skip
    shown = "the experiment's own" if seeds is None else " ".join(map(str, seeds))
    runs.add_argument("--seeds", type=int, nargs="+", default=seeds, metavar="SEED",
                      help=f"train every configuration once with each of these seeds (default: {shown})")  # fmt: skip
    runs.add_argument("--link", choices=LINKS, default=None,
                      help="network link that is assumed for the modelled communication time (default: 10gbe, unless "
                           "the experiment sets another)")  # fmt: skip
    where = f"{folder}; for preset smoke a cache folder" if preset else folder
    runs.add_argument("--results", metavar="DIR", help=f"folder in which runs are stored (default: {where})")
    skipped = {"results", *([] if jobs else ["jobs"]), *([] if extend else ["extend"])}
    names = {f.name for f in fields(Execution)}
    for title, members in _GROUPS.items():
        add_fields(p.add_argument_group(title), Execution, skip=names - set(members) | skipped)
    add_fields(runs, Execution, skip=skipped.union(*_GROUPS.values()))
    return p


def may_start_processes() -> bool:
    """A new process imports the main script again. Only our own scripts are known to be safe to import."""
    script = Path(getattr(sys.modules["__main__"], "__file__", None) or os.devnull).resolve()
    return script.is_relative_to(Path(__file__).resolve().parents[1])


def may_use_all_cores(given: Collection[str]) -> bool:
    """Return whether neither the ``given`` options nor the environment say how many cores to use."""
    in_environment = has_given_threads() or os.environ.get("WORLD_SIZE")
    return may_start_processes() and not ("jobs" in given or "threads" in given or in_environment)


def execution(options: argparse.Namespace, folder: str | None = None) -> Execution:
    """How the command line says to run, with results in ``folder`` where it names none; None: where its preset has
    them. Raises ConfigError for what is wrong, seeds included."""
    given = read_fields(options, Execution)
    names_device = "device" in given or "gpus" in given or launched() > 1 or under_torchrun()
    found = Execution(**given, all_cores=may_use_all_cores(given), may_choose_gpu=not names_device)
    found.check()
    if found.gpus is not None and given.get("device", "cuda") != "cuda":
        raise ConfigError(
            f"--gpus and --device {plain(given['device'])} both choose the devices; leave out one of them"
        )
    if len(options.seeds or ()) > MAX_SEEDS:
        raise ConfigError(f"--seeds has {len(options.seeds):,} values; the limit is {MAX_SEEDS:,}")
    for seed in options.seeds or ():
        if not 0 <= seed < 2**32:
            raise ConfigError(f"--seeds {seed} must not be negative, and must be below 2^32")
    options.seeds = options.seeds and list(dict.fromkeys(options.seeds))
    if folder is None:  # smoke runs would take the place of real ones in the lists of the experiments
        folder = str(cache_dir() / "smoke") if options.preset == "smoke" else OWN
    return found if found.results else replace(found, results=folder)


def add_wide(p: argparse._ActionsContainer) -> None:
    """The option of scripts that print a table."""
    p.add_argument("--wide", action="store_true", default=None,
                   help="print all columns and the full caption (default: a terminal gets the main columns, fitted "
                        "to its width or $COLUMNS; a pipe or a file gets everything)")  # fmt: skip


def positive(text: str) -> int:
    """A count of something, as a type of argparse."""
    if not text.isdecimal() or not 1 <= int(text) <= 4096:
        raise argparse.ArgumentTypeError(f"{text} must be 1 or more, and at most 4096")
    return int(text)


def add_fields(p: argparse._ActionsContainer, described: type, skip: Collection[str] = ()) -> None:
    """One option for each field of a dataclass of ``option``s."""
    hints = get_type_hints(described)
    for f in fields(described):
        if f.name not in skip and "help" in f.metadata:
            add_option(p, f, hints[f.name])


def add_option(p: argparse._ActionsContainer, f: Field, hint: Any) -> None:
    """The option of one field."""
    name = f"--{f.name.replace('_', '-')}"
    if hint is bool:
        action = argparse.BooleanOptionalAction if f.default else "store_true"
        p.add_argument(name, action=action, default=None, help=escaped(f.metadata["help"]))
    elif hint == bool | None:  # yes, no, or left open
        other = name.replace("--no-", "--") if name.startswith("--no-") else name.replace("--", "--no-", 1)
        p.add_argument(name, action="store_true", default=None, help=escaped(f.metadata["help"]))
        p.add_argument(other, action="store_false", default=None, dest=f.name, help=argparse.SUPPRESS)
    else:
        many: dict[str, Any] = {"nargs": "+"} if tuple in kinds(hint) else {}
        vars(p.add_argument(name, metavar=f.name.upper(), **many)).update(field=f, is_numeric=is_numeric(hint))


def shared(found: Sequence[Field]) -> Field:
    """One field for an option that several methods have: all that it means, and its default where it is one."""
    first = found[0]
    helps = list(dict.fromkeys(f.metadata["help"] for f in found))
    if len(helps) == 1 and len({repr(f.default) for f in found}) == 1:
        return first
    own = "" if len({repr(f.default) for f in found}) == 1 else " (default: depends on the method)"
    same_choices = len({f.metadata["choices"] for f in found}) == 1  # otherwise the help text names them
    joined = option(
        first.default, "; ".join(helps) + own, first.metadata["choices"] if same_choices else None, more=True
    )
    joined.name = first.name
    return joined


def kinds(hint: Any) -> list[type]:
    """The plain types of a hint: int | None -> [int, NoneType]; tuple[float, ...] -> [tuple]."""
    parts = get_args(hint) if isinstance(hint, types.UnionType) else (hint,)
    return [getattr(part, "__origin__", part) for part in parts]


def is_numeric(hint: Any) -> bool:
    """Return whether an option of this type can be a single number, and is not a list."""
    return tuple not in kinds(hint) and bool({int, float} & set(kinds(hint)))


def escaped(text: str) -> str:
    """Help texts are format strings to argparse."""
    return text.replace("%", "%%")


def describe(f: Field) -> str:
    """The help of one field: what it is, its choices and its default."""
    choices = choices_of(f.metadata)
    default = "none" if f.default in (None, ()) or f.default is MISSING else f.default
    said = "" if "(default" in f.metadata["help"] else f" (default: {default})"
    return f.metadata["help"] + (f"; choices: {', '.join(choices)}" if choices else "") + said


def read_fields(options: argparse.Namespace, described: type) -> dict:
    """The fields that were given on the command line, as their types. Raises ConfigError naming the option."""
    hints, found = get_type_hints(described), {}
    for f in fields(described):
        given = getattr(options, f.name, None)
        if given is None or "help" not in f.metadata:
            continue
        value = given if isinstance(given, bool) else value_of(f, hints[f.name], given)
        if (choices := choices_of(f.metadata)) and not f.metadata["more"] and value is not None:
            for one in value if isinstance(value, tuple) else (value,):
                checked_choice(f.name, one, choices)
        found[f.name] = value
    return found


def value_of(f: Field, hint: Any, given: Any) -> Any:
    """What was typed for one field, as its type. Raises ConfigError naming the option."""
    known = kinds(hint)
    try:
        if f.name == "lr_drops":
            return tuple((int(epoch), finite(factor)) for epoch, factor in (drop.split(":") for drop in given))
        if hint == tuple[str, ...]:
            return tuple(given)
        if hint == tuple[int, ...]:
            return tuple(finite(number, int) for number in given)
        if tuple in known:
            numbers = tuple(map(finite, given))
            return numbers[0] if len(numbers) == 1 and float in known else numbers
        if given == "none" and type(None) in known:
            return None
        for kind in known:
            if kind not in (str, type(None)):
                with contextlib.suppress(ValueError, OverflowError):
                    value = finite(given, kind)
                    return f.default if value == f.default else value  # 1 where that is the default, not 1.0
        if str in known:
            return given
        raise ValueError
    except (ValueError, OverflowError):
        shown = given if isinstance(given, str) else " ".join(given)
        raise ConfigError(f"--{f.name.replace('_', '-')} {shown} cannot be read; expected: {describe(f)}") from None


def finite(text: str, kind: type = float) -> Any:
    """A number. Raises ValueError where it is none, or too large to be meant."""
    value = kind(text)
    if not abs(value) < 2**53:
        raise ValueError
    return value
