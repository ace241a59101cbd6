"""What to type in place of an unknown option: our name for one of the authors' program, or else the nearest one."""

import re
from collections.abc import Collection, Iterable
from difflib import get_close_matches

from aldsgd.support.commands import call

#: An option of the authors' run_cuda.py and its README -> what replaces it. The first entry is for
#: ``experiments.run``, and a second one for the scripts of studies. Options without an entry are not needed.
AUTHORS_OPTIONS: dict[str, tuple[str, ...]] = {
    "--bs": ("--batch",),
    "--epoch": ("--epochs",),
    "-e": ("--epochs",),
    "--randomSeed": ("--seeds",),
    "--datasetRoot": ("--data",),
    "--savePath": ("--results",),
    "--graphid": ("--graph paper:LEVEL (0 is paper:100)",),
    "--topology": ("--graph",),
    "--graph_rotate": ("--graphs 2",),
    "--LLDSGD": ("--method aldsgd", "--methods aldsgd"),
    "--matcha": ("--method matcha (under AL-DSGD, --core matcha)", "--methods matcha"),
    "--iteration": ("--period",),
    "--isNonIID": ("--split",),
    "--warmup": ("--warmup 5",),
    "--compress": ("--method choco", "--methods choco"),
    "--consensus_lr": ("--gamma",),
    **dict.fromkeys(("--name", "-n", "--description", "--p", "-p", "--save", "--numClass"), ()),
    **dict.fromkeys(("--data_rotate", "--sleep"), ()),
}
_OPTION = re.compile(r"--?(?!inf$|nan$)[A-Za-z][\w-]{0,60}")
#: More unknown options than the authors' program has are no typing errors.
_MOST_UNKNOWN = 40


def _bare(option: str) -> str:
    return option.lstrip("-").lower().replace("_", "-")


def nearest_option(typed: str, known: Iterable[str]) -> str | None:
    """Return the shortest option that begins with what was typed, or else one that is spelled nearly alike."""
    options, name = {_bare(option): option for option in known}, _bare(typed)
    begun = sorted((each for each in options if each.startswith(name) and len(name) > 2), key=len)
    reordered = [each for each in options if sorted(each) == sorted(name)]  # difflib misses these in short names
    found = begun or reordered or get_close_matches(name, options, n=1, cutoff=0.7)
    return options[found[0]] if found else None


def suggestions(words: Iterable[str], known: Collection[str]) -> list[str]:
    """Return clauses that say what to type in place of the unknown options among the words of a command line."""
    names = dict.fromkeys(word.partition("=")[0] for word in words)
    unknown = [name for name in names if _OPTION.fullmatch(name) and name not in known]
    trains = "--seeds" in known
    renamed, needless, mistyped = [], [], []
    for name in unknown[:_MOST_UNKNOWN]:
        ours = AUTHORS_OPTIONS.get(name)
        if here := next((each for each in ours or () if each.split()[0] in known), None):
            renamed.append(f"{here} for {name}")
        elif ours and trains:
            renamed.append(f"{ours[0]} of {call('run')} for {name}")
        elif ours is not None and trains:
            needless.append(name)
        elif nearest := nearest_option(name, known):
            mistyped.append(f"{nearest} for {name}")
    clauses = {
        "in place of the authors' options, use": renamed,
        "leave out the authors'": needless,
        "you may mean": mistyped,
    }
    return [f"{opening} {', '.join(items)}" for opening, items in clauses.items() if items]
