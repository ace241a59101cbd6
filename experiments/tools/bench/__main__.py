"""Time every interface that users call beside its baseline, on a small and a large input.

  python -m experiments.tools.bench --data DIR

Run it on an idle machine. It takes about six minutes, and writes bench/speed.csv. It compares:

- train and Trainer with the same work in plain PyTorch, on random data, also as two copies that share the cores;
- Trainer and DecentralizedOptimizer on two processes with DistributedDataParallel;
- a sweep, and a tuned comparison in the library, with the same in one job.

A script, compare and the checker have no baseline. Except for whole commands, each time is a median, and the two
sides take turns.
"""

from importlib import import_module

from aldsgd.support.choices import MODELS
from aldsgd.support.errors import ConfigError
from experiments.running.command import command
from experiments.running.options import Parser, positive


def main(_session: object) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--repeats", type=positive, default=5, help="number of timings per median (default: 5)")
    p.add_argument("--quick", action="store_true", help="leave out the largest models")
    other = p.add_mutually_exclusive_group()
    other.add_argument("--cores", action="store_true", help="measure only on all cores, alone and as two copies")
    other.add_argument("--gpu", action="store_true", help="measure every engine and precision on a GPU")
    p.add_argument("--results", metavar="DIR", help="folder for the CSV (default: my_results)")
    p.add_argument("--data", metavar="DIR", help="also time a script on the CIFAR-10 in DIR")
    cases = p.add_argument_group("with --gpu, measure only these cases (see gpu.py)")
    cases.add_argument("--models", nargs="+", choices=MODELS, metavar="MODEL")
    cases.add_argument("--workers", nargs="+", type=positive)
    cases.add_argument("--batches", nargs="+", type=positive)
    cases.add_argument("--precisions", nargs="+", choices=("float32", "tf32", "bf16"))
    cases.add_argument("--paths", nargs="+", metavar="PATH", help="such as plain, peer or 'streams, captured'")
    options = p.parse_args()
    if not options.gpu and any(getattr(options, action.dest) for action in cases._group_actions):
        raise ConfigError("--models, --workers, --batches, --precisions and --paths need --gpu")
    if options.data and options.gpu:
        raise ConfigError("this measurement needs no CIFAR; leave out --data")
    if options.repeats < 5 and not options.gpu:
        raise ConfigError(f"--repeats {options.repeats} is too few for a median; give 5 or more")
    import_module(f"experiments.tools.bench.{'gpu' if options.gpu else 'wide'}").run(options)


if __name__ == "__main__":
    command(main)
