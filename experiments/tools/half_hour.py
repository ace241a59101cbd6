"""The first half hour on a GPU: test the GPU code, measure its speed, start the paper's runs, and pack the results.

What:     the tests that need a GPU, a benchmark of the paper's setting, and then the CIFAR-10 runs of the paper's
          scripts, the most informative first. Nothing is trained unless the tests pass. The next call continues
          whatever this one leaves unfinished.
Command:  python -m experiments.tools.half_hour --data DIR --download   on the GPU; repeat while the exit code is 3
          python -m experiments.tools.half_hour --pretend               a small dry run on the simulated GPU
Exit:     0 when done, 3 when the time is up, 1 when a step failed (see its .failed.log).
Hardware: one GPU. Its tests and its benchmark have run on an H200, but the whole command only on a simulated GPU.
"""

import io
import subprocess
import sys
import time
import zipfile
from importlib.util import find_spec
from pathlib import Path

from aldsgd.support import attempt
from aldsgd.support.atomic import rename
from aldsgd.support.errors import ConfigError
from aldsgd.support.outputs import write_named, write_output
from experiments.running.command import Session, command
from experiments.running.options import Parser

TESTS = (
    "tests/workers/test_stacked.py",
    "tests/workers/test_triton.py",
    "tests/training/test_replayed.py",
    "tests/experiments/test_paper_grid.py",
)
CASE = ("--models", "resnet50_narrow", "--workers", "8", "--batches", "16")
PATHS = ("--paths", "plain", "stacked, captured", "streams, captured", "triton, captured", "peer")
SMALL = ("--quick", "--models", "mlp", "--workers", "2", "--precisions", "float32")
#: Seconds that a step needs to be worth its start.
LEAST = 30
DONE, FAILED, UNFINISHED = 0, 1, 3


def steps(folder: Path, data: str | None, pretend: bool) -> dict[str, list[str]]:
    """Name -> module and its arguments, in order; ``paper_grid`` comes last and gets the rest of the time."""
    chosen = ["-k", "gpu and dpsgd"] if pretend else ["-k", "gpu", "--every-variant"]
    chosen += ["-n", "4"] if find_spec("xdist") and not pretend else []
    grid = ["experiments.paper_grid", "--device", "cuda", "--results", str(folder), "--quiet"]
    grid += ["--preset", "smoke", "--only", "main_result", "--seeds", "0"] if pretend else ["--dataset", "cifar10"]
    return {
        "tests": ["pytest", "-q", *TESTS, *chosen],
        "bench": ["experiments.tools.bench", "--gpu", *(SMALL if pretend else CASE + PATHS), "--results", str(folder)],
        "grid": grid + (["--data", data] if data else []),
    }


def finished(words: list[str], log: Path, seconds: float) -> int | None:
    """Exit code of a module that has so long to run, None where that was not enough; what it prints goes to ``log``."""
    part = log.with_name(log.name + ".part")
    with part.open("w") as file:
        try:
            code = subprocess.run([sys.executable, "-m", *words], stdout=file, stderr=file, timeout=seconds).returncode
        except subprocess.TimeoutExpired:
            return None
    rename(part, log)
    return code


def pack(folder: Path, out: Path | None) -> Path:
    """Write an archive of all that was found, without checkpoints, which are large. Return its path."""
    with zipfile.ZipFile(content := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for path in sorted(folder.rglob("*")):
            if path.is_file() and "checkpoints" not in path.parts and path.suffix != ".zip":
                archive.write(path, path.relative_to(folder))
    return write_named(out, content.getvalue()) if out else write_output(Path("half_hour.zip"), content.getvalue())


def main(session: Session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--minutes", type=float, default=9.0, help="time limit of this call (default: 9)")
    p.add_argument("--results", default="my_results/half_hour", metavar="DIR",
                   help="folder for runs and logs (default: my_results/half_hour)")  # fmt: skip
    p.add_argument("--data", help="folder of the data sets (default: $ALDSGD_DATA, else ./data)")
    p.add_argument("--download", action="store_true", help="download CIFAR-10 if it is not in that folder")
    p.add_argument("--out", type=Path, help="archive of all results (default: half_hour.zip)")
    p.add_argument("--pretend", action="store_true", help="do a small dry run on the simulated GPU of the tests")
    options = p.parse_args()
    if not 0 < options.minutes < 1e4:
        raise ConfigError(f"--minutes {options.minutes:g} must be a number above zero")
    import torch

    if not (options.pretend or torch.cuda.is_available()):
        raise ConfigError("torch finds no CUDA device; --pretend tries everything without one")
    folder = Path(options.results)
    folder.mkdir(parents=True, exist_ok=True)

    def run_step(name: str, words: list[str]) -> int:
        """Run a step unless it is done, and return the exit code that it means for this command."""
        log, rest = folder / f"{name}.log", session.started + 60 * options.minutes - time.perf_counter()
        if name != "grid" and log.exists():
            print(f"{name}: done before; delete {log} to do it again")
            return DONE
        if rest < LEAST:
            print(f"{name}: left for the next call")
            return UNFINISHED
        if name == "grid":
            words = [*words, "--time-limit", f"{rest - LEAST / 2:.0f}", *["--download"] * options.download]
        if options.pretend and words[0] != "pytest":
            words = ["tests.helpers.pretended_gpu", *words]
        code = finished(words, log, rest)
        if code is None:
            print(f"{name}: out of time", flush=True)
            return UNFINISHED
        print(f"{name}: exit code {code}", *log.read_text(errors="replace").splitlines()[-30:], sep="\n", flush=True)
        if code == DONE:
            attempt.record_progress()
            log.with_suffix(".failed.log").unlink(missing_ok=True)
        elif (name, code) != ("grid", UNFINISHED):  # for pytest, that exit code is an internal error
            rename(log, log.with_suffix(".failed.log"))  # so that the next call tries the step again
            return FAILED
        return code

    codes: dict[str, int] = {}
    for name, words in steps(folder, options.data, options.pretend).items():
        if codes.get("tests", DONE) != DONE:
            print(f"{name}: not started, because the tests have not passed")
            continue
        codes[name] = run_step(name, words)
        out = pack(folder, options.out)
    print(f"everything is in {out}")
    session.end(FAILED if FAILED in codes.values() else max(codes.values()))


if __name__ == "__main__":
    command(main)
