"""Measure how much time and memory this code needs, compared with plain PyTorch.

  python -m experiments.tools.bench

Run it on an idle machine. It takes about 15 minutes, and measures:

1. averaging 8 models of 11.2 M parameters, compared with copying them (target: at most 2.5 times as long);
2. averaging as a share of a training step (target: at most 0.02);
3. a training step of 8 workers, compared with eight plain torch.optim steps on the same batches, with SGD and with
   Nesterov momentum (target: at most 1.10 times as long);
4. the time per worker on a large ring, compared with a small one (target: at most 2 times as long);
5. peak memory, compared with the size of the tensors;
6. a training step with the plain, the compiled and the fused CPU engine.

Each time is the median of at least 5 repeats, which alternate between the candidates.
"""

from importlib import import_module

from aldsgd.support.errors import ConfigError
from experiments.running.command import command
from experiments.running.options import Parser, positive


def main(_session) -> None:
    p = Parser(description=__doc__)
    p.add_argument("--repeats", type=positive, default=7, help="number of timings per median (default: 7)")
    p.add_argument("--quick", action="store_true", help="leave out WRN-28-10")
    other = p.add_mutually_exclusive_group()
    other.add_argument("--engines", action="store_true", help="measure only the CPU engines")
    other.add_argument("--cores", action="store_true", help="measure how the commands use all cores by default")
    other.add_argument("--network", action="store_true", help="measure the exchange between processes")
    other.add_argument("--own-loop", action="store_true", help="measure DecentralizedOptimizer on two processes")
    other.add_argument("--gpu", action="store_true", help="measure every engine and precision on a GPU")
    p.add_argument("--results", metavar="DIR", help="folder for the CSV (default: results; with --quick: my_results)")
    p.add_argument("--data", metavar="DIR", help="with --cores, also profile a whole epoch on the CIFAR-10 in DIR")
    options = p.parse_args()
    if options.data and not options.cores:
        raise ConfigError("--data needs --cores; the other measurements use random images")
    if options.repeats < 5 and not options.gpu:
        raise ConfigError(f"--repeats {options.repeats} is too few for a median; give 5 or more")
    if options.gpu:
        parts = ["gpu"]
    elif options.cores:
        parts = ["all_cores"]
    elif options.network or options.own_loop:
        parts = ["network"]
    else:
        parts = ["cpu_engines"] if options.engines else ["cpu", "cpu_engines"]
    for part in parts:
        import_module(f"experiments.tools.bench.{part}").run(options)


if __name__ == "__main__":
    command(main)
