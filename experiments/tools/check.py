"""Compare your implementation of a method with the reference trajectory, and show where it first differs.

    python -m experiments.tools.check FILE

FILE holds the models that your code computes on the small problem in results/reference.
results/FORMAT.md shows how to write it. The command takes seconds, and exits with 1 if anything differs.

problem.json has these entries:
- start, shapes: the initial model x of all four workers (5 numbers), and the tensors in it.
- A, b, noise: at step t, worker i has the loss d' A[i] d / 2, where d = x - b[i] - noise[t][i].
  noise has a 21st step for looking ahead.
- rates: each step's learning rate, for plain SGD.

METHOD.json has these:
- rule, options: the equation, whose state starts at 0, and its parameters. With momentum, a worker
  steps along its own m <- momentum * m + g. An inner optimizer "single" is plain SGD.
- matrices, links[t]: the mixing matrices without leaders, and those applied at step t, from 0. With
  none, all workers are averaged if sent has an entry.
- acting[t]: the workers that train; null for all.
- models[t], sent[name][t]: the models after step t (a fifth row is central), and what was sent; x is
  the models.

Without FILE, it compares this library with all reference trajectories. After correcting a method in
the library, regenerate them:

    python -m experiments.tools.check --write results/reference

Commands treat an edit of the library as a change of its numbers, and train again. After an edit that
changes no number, such as a refactoring, certify it, so that they keep using the recorded runs:

    python -m experiments.tools.check --certify --same-numbers

This compares the reference trajectories first. They cover only 20 steps of a small problem, so
--same-numbers is your statement that the edit changes no later step, model or data set either.
Without it, --certify only lists the edited files, and exits with 1 if there are any.
"""

import json
from collections.abc import Iterator
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np

from aldsgd.support.atomic import replace_file
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, brief, checked_numbers, one_line
from aldsgd.support.installation import folder
from aldsgd.tracking.certified import CERTIFICATE, edits, file_of, write_certificate
from experiments.running.command import Session, command
from experiments.running.options import Parser

FOLDER = folder() / "results" / "reference"
#: Largest difference that float32 makes, and that between processors.
FLOAT32, ROUNDING = 1e-4, 1e-11


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("files", nargs="*", type=Path, metavar="FILE", help="your trajectory (default: check the library)")
    p.add_argument("--write", type=Path, metavar="DIR", help="regenerate the reference from the library")
    p.add_argument(
        "--tolerance", type=float, default=FLOAT32, help=f"largest difference that is ignored (default: {FLOAT32:g})"
    )
    p.add_argument("--certify", action="store_true", help="list the edited files that decide the numbers of runs")
    p.add_argument("--same-numbers", action="store_true", help="with --certify, state that the edits change no number")
    options = p.parse_args()
    if options.same_numbers and not options.certify or options.certify and (options.files or options.write):
        raise ConfigError("--same-numbers needs --certify, which takes neither a FILE nor --write")
    if options.certify:
        return certify(session, same_numbers=options.same_numbers)
    checked_numbers({"--tolerance": options.tolerance})
    if options.write is not None:
        return write(options.write)
    found = [judged(path, options.tolerance) for path in options.files] or own()
    for text, _ in found:
        print(text)
    if not all(right for _, right in found):
        session.end(1)


def certify(session: Session, *, same_numbers: bool) -> None:
    """Make the present code the unedited code, if the user and the reference trajectories agree that it is."""
    files = list(dict.fromkeys(map(file_of, edits(CERTIFICATE))))
    for file in files:
        print(f"edited: {file}")
    if files and not same_numbers:
        print(f"If these edits change no number at any step, run: {call('check', '--certify', '--same-numbers')}")
        session.end(1)
    if files and (methods := changed_trajectories()):
        print(f"Nothing is certified, because the reference trajectories have changed for {', '.join(methods)}.")
        session.end(1)
    if same_numbers:
        write_certificate(CERTIFICATE)
    print("all files are certified")


def changed_trajectories() -> list[str]:
    """Return the methods whose models differ from the reference. Their descriptions may differ."""
    found = beside(FOLDER, read(FOLDER / "problem.json"))
    return [
        path.stem for path, made, _ in found if path.exists() and not same(quantities(read(path)), quantities(made))
    ]


def read(path: Path) -> dict[str, Any]:
    """A file of the reference, or of another code. Raises ConfigError where it is none."""
    try:
        found = json.loads(path.read_text(encoding="utf-8"))
    except ValueError as error:
        raise ConfigError(f"{path} is not valid JSON ({one_line(error)})") from None
    if not isinstance(found, dict):
        raise ConfigError(f'{path} holds no object; write {{"method": ..., "models": ...}}')
    return found


def beside(root: Path, problem: dict[str, Any]) -> Iterator[tuple[Path, dict[str, Any], bool]]:
    """Of each method: its file in a folder, what the library does now on a problem, and whether the file says that."""
    from experiments.shared.reference import Problem, configurations, recorded

    for name in configurations():
        path, made = root / f"{name}.json", recorded(name, Problem(problem))
        yield path, made, path.exists() and same(read(path), made)


def write(root: Path) -> None:
    """The whole reference, with a line for each entry of a file; what is the same to rounding stays as it is."""
    from experiments.shared.reference import made_problem

    first, problem = root / "problem.json", made_problem()
    for path, made, right in [(first, problem, first.exists() and same(read(first), problem)), *beside(root, problem)]:
        if not right:
            lines = ",\n".join(f"{json.dumps(key)}: {json.dumps(value)}" for key, value in made.items())
            replace_file(path, partial(Path.write_text, data=f"{{\n{lines}\n}}\n"))
            print(path)


def own() -> list[tuple[str, bool]]:
    """What the library does now, beside each file."""
    found = beside(FOLDER, read(FOLDER / "problem.json"))
    return [(f"{path.stem}: {'as recorded' if right else f'not as in {path}'}", right) for path, _, right in found]


def same(a: Any, b: Any) -> bool:
    """Whether two entries of files say the same, numbers to rounding."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(same(a[key], b[key]) for key in a)
    if isinstance(a, list | tuple) and isinstance(b, list | tuple):
        return len(a) == len(b) and all(map(same, a, b))
    if isinstance(a, float) and isinstance(b, float):
        return abs(a - b) <= ROUNDING * max(1, abs(b))
    return a == b


def quantities(file: dict[str, Any]) -> dict[str, list]:
    """Name -> rows of all workers after each step, None where there are none."""
    return {"models": file["models"], **{f"sent {name}": rows for name, rows in file.get("sent", {}).items()}}


def apart(found: list | np.ndarray, right: list | np.ndarray, tolerance: float) -> np.ndarray:
    """Which numbers of some rows differ by more than ``tolerance``, relative to numbers above one."""
    return ~(abs(np.array(found, dtype=float) - right) <= tolerance * np.maximum(1, np.abs(right)))


def judged(path: Path, tolerance: float) -> tuple[str, bool]:
    """What is to be said of a trajectory, and whether it is right. Raises ConfigError where it is none."""
    from experiments.shared.reference import configurations

    file, names = read(path), configurations()
    if (name := file.get("method")) not in names:
        raise ConfigError(f"{path}: method is {brief(name)}; the reference has {', '.join(names)}")
    right = quantities(read(FOLDER / f"{name}.json"))
    found, gap = checked(path, file, right), 0.0
    for t, quantity in product(range(len(found["models"])), found):
        if found[quantity][t] is None:
            continue
        rows, expected = np.array(found[quantity][t], dtype=float), np.array(right[quantity][t])
        if (wrong := apart(rows, expected, tolerance)).any():
            worker, number = np.argwhere(wrong)[0]
            text = (
                f"{path}: not as {name} from step {t} on (the first is 0): {quantity} of worker {worker}: "
                f"{rows[worker, number]:.6g}, where {expected[worker, number]:.6g} is right"
            )
            return text, False
        gap = max(gap, abs(rows - expected).max())
    return f"{path}: as {name} in {len(found['models'])} steps, to {gap:.1g}", True


def checked(path: Path, file: dict[str, Any], right: dict[str, list]) -> dict[str, list]:
    """The quantities of a file. Raises ConfigError unless they have the shapes of the right ones."""
    if not isinstance(file.get("models"), list) or not isinstance(file.get("sent", {}), dict):
        raise ConfigError(f"{path}: give models, a list with the models of all workers after each step")
    found = quantities(file)
    if unknown := found.keys() - right.keys():
        raise ConfigError(f"{path}: {min(unknown)} is not in the reference, which has {', '.join(right)}")
    for name, steps in found.items():
        if not isinstance(steps, list) or len(steps) != len(found["models"]) or not 0 < len(steps) <= len(right[name]):
            raise ConfigError(f"{path}: {name} must be a list of 1 to {len(right[name])} steps, as many as of models")
        for t, rows in enumerate(steps):
            if rows is None and name != "models":
                continue
            try:
                shape = np.array(rows, dtype=float).shape
            except (TypeError, ValueError):
                shape = None
            if right[name][t] is None or shape != np.shape(right[name][t]):
                n, size = np.shape(right["models"][0])
                wanted = "null" if right[name][t] is None else f"{n} rows of {size} numbers"
                raise ConfigError(f"{path}: {name} at step {t} (the first is 0) must be {wanted}")
    return found


if __name__ == "__main__":
    command(main)
