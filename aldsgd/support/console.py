"""The console command: ``aldsgd run ...`` is ``python -m experiments.run ...``, and so is every other script."""

import os
import runpy
import sys

from aldsgd.support.commands import find, topics
from aldsgd.support.shared_names import claim_names


def listed() -> str:
    """Return every command by topic, with the paper's first and apart."""
    paper: list[str] = []
    others: list[str] = []
    for topic, commands in topics().items():
        lines = paper if topic.startswith("The paper's") else others
        lines += ["", f"{topic}:", *(f"  {name:21s} {about}" for name, about in commands.items())]
    usage = "usage: aldsgd COMMAND [OPTIONS]; for details, run aldsgd COMMAND --help"
    return "\n".join([usage, *paper, "", "-" * 80, "The paper can be reproduced without the commands below.", *others])


def main() -> None:
    """Run the script that the first argument names, with the rest. Unknown names are one line and exit code 2."""
    claim_names()
    try:
        run_command()
        sys.stdout.flush()
    except BrokenPipeError:  # the reader, such as head, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python flushes once more when it exits
        sys.exit(141)


def run_command() -> None:
    name = sys.argv[1] if len(sys.argv) > 1 else "--help"
    if name in ("--version", "-V"):
        from aldsgd import __version__

        print(f"aldsgd {__version__}")
    elif name in ("--help", "-h"):
        print(listed())
    elif (script := find(name)) is None:
        advice = "aldsgd --help lists them, and docs/upgrading.md has the replacements of former ones"
        print(f"error: there is no command {name!r}; {advice}", file=sys.stderr)
        sys.exit(2)
    else:
        sys.argv, module = [f"aldsgd {name}", *sys.argv[2:]], script.module
        runpy.run_module(module, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
