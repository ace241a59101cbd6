"""The first half hour on a GPU: check, measure, train what tells most, and pack what came of it into one file.

What:     the tests that need a GPU; the bench of the paper's case and its profile; then the runs of ``paper_grid``,
          most telling first. What a call does not finish, the next one does.
Command:  python -m experiments.tools.half_hour --prepare --data DIR
              where the data are: loads of 45 MB that travel there
          python -m experiments.tools.half_hour --minutes 9             on the GPU; again while its exit code is 3
          python -m experiments.tools.half_hour --pretend               a dry run at smoke size, without a GPU
Hardware: one GPU. It has only been tried on a pretended one.
"""

import os
import subprocess
import sys
import time
import zipfile
from importlib.util import find_spec
from pathlib import Path

from aldsgd.support.errors import ConfigError
from experiments.running.command import Session, command
from experiments.running.options import Parser
from experiments.running.paper_plan import cifar10_stages
from experiments.shared.offline_machines import LOADS, prepare, unpack

TESTS = ("tests/workers/test_stacked.py", "tests/training/test_replayed.py", "tests/experiments/test_paper_grid.py")
CASE = ("experiments.tools.bench.gpu", "--models", "resnet50_narrow", "--workers", "8", "--batches", "16")
SMALL = ("experiments.tools.bench.gpu", "--quick", "--models", "mlp", "--workers", "2", "--precisions", "float32")
#: Seconds that a step needs to be worth its start.
LEAST = 30


def steps(folder: Path, data: Path | None, pretend: bool) -> dict[str, list[str]]:
    """Name -> module and its arguments, in order; ``paper_grid`` comes last and gets the rest of the time."""
    chosen = ["-k", "gpu and dpsgd"] if pretend else ["-k", "gpu", "--every-variant"]
    chosen += ["-n", "4"] if find_spec("xdist") and not pretend else []
    case = [*(SMALL if pretend else CASE), "--results", str(folder)]
    grid = ["experiments.paper_grid", "--device", "cuda", "--results", str(folder), "--quiet"]
    there = cifar10_stages()  # CIFAR-10, which is all that travels
    grid += ["--preset", "smoke", "--stages", "1"] if pretend else ["--stages", *map(str, there)]
    return {
        "checks": ["pytest", "-q", *TESTS, *chosen],
        "bench": case,
        "profile": [*case, "--profile"],
        "grid": grid + (["--data", str(data)] if data else []),
    }


def finished(words: list[str], log: Path, seconds: float, surroundings: dict[str, str]) -> int | None:
    """Exit code of a module that has so long to run, None where that was not enough; what it prints goes to ``log``."""
    part = log.with_name(log.name + ".part")
    with part.open("w") as file:
        try:
            code = subprocess.run(
                [sys.executable, "-m", *words], stdout=file, stderr=file, timeout=seconds, env=surroundings
            ).returncode
        except subprocess.TimeoutExpired:
            return None
    os.replace(part, log)
    return code


def pack(folder: Path, out: Path) -> None:
    """All that was found, without checkpoints, which are large."""
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        for path in sorted(folder.rglob("*")):
            if path.is_file() and "checkpoints" not in path.parts and path != out:
                archive.write(path, path.relative_to(folder))


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--minutes", type=float, default=9.0, help="that this call may take (default: 9)")
    p.add_argument("--results", default="my_results/half_hour", metavar="DIR",
                   help="where everything is kept (default: my_results/half_hour)")  # fmt: skip
    p.add_argument("--data", help="folder of the data sets (default: what arrived in loads/, else as everywhere)")
    p.add_argument("--out", default="half_hour.zip", help="the one file (default: half_hour.zip)")
    p.add_argument("--pretend", action="store_true", help="small, on the pretended GPU of the tests")
    p.add_argument("--prepare", action="store_true", help="pack what has to travel, run nothing")
    p.add_argument("--packages", nargs="+", default=[], help="with --prepare: what that machine lacks, as wheels")
    p.add_argument("--python", default="3.12", help="with --packages: the version of its Python (default: 3.12)")
    options = p.parse_args()
    if options.prepare:
        root = Path(options.data or os.environ.get("ALDSGD_DATA") or "data")
        return print(prepare(root, options.packages, options.python))
    if not 0 < options.minutes < 1e4:
        raise ConfigError(f"--minutes {options.minutes:g} must be a number above zero")
    import torch

    if not (options.pretend or torch.cuda.is_available()):
        raise ConfigError("torch finds no CUDA device; --pretend tries everything without one")
    folder, out, arrived = Path(options.results), Path(options.out), unpack(LOADS)
    folder.mkdir(parents=True, exist_ok=True)
    surroundings = dict(os.environ)
    if (LOADS / "packages").is_dir():
        surroundings["PYTHONPATH"] = os.pathsep.join([str(LOADS / "packages"), os.environ.get("PYTHONPATH", "")])
    if arrived:
        surroundings["ALDSGD_CACHE"] = str(arrived / "cache")
    waiting = LOADS.is_dir() and not (arrived or options.data or options.pretend)
    data = Path(options.data) if options.data else arrived and arrived / "data"
    left = failed = False
    for name, words in steps(folder, data, options.pretend).items():
        log, rest = folder / f"{name}.log", session.started + 60 * options.minutes - time.perf_counter()
        if log.exists() and name != "grid":
            print(f"{name}: done before; delete {log} to do it again")
            continue
        if rest < LEAST or name == "grid" and waiting:
            print(f"{name}: left for the next call" + " and load" * waiting)
            left = True
            continue
        if name == "grid":
            words = [*words, "--time-limit", f"{rest - LEAST / 2:.0f}"]
        if options.pretend and words[0] != "pytest":
            words = ["tests.helpers.pretended_gpu", *words]
        code = finished(words, log, rest, surroundings)
        left |= code is None or name == "grid" and code == 3
        failed |= code not in (None, 0, 3)
        lines = log.read_text().splitlines()[-30:] if log.exists() else []
        print(f"{name}: {'out of time' if code is None else f'exit code {code}'}", *lines, sep="\n", flush=True)
        pack(folder, out)
    if not out.exists():  # where nothing was begun
        pack(folder, out)
    print(f"everything is in {out}")
    session.end(3 if left else int(failed))


if __name__ == "__main__":
    command(main)
