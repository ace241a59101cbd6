"""What one sees of a run while it trains: a line for each tested epoch, bars on a terminal, and TensorBoard."""

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from aldsgd.support.errors import ConfigError, writing
from aldsgd.support.paths import user_path

if TYPE_CHECKING:
    from tqdm import tqdm

#: Columns of a terminal that everything fits into.
WIDTH = 79
#: What is told of a run as soon as some rows exist: those of one tested epoch, the network's last.
Watcher = Callable[[Sequence[Mapping]], None]


def everyone(*watchers: Watcher | None) -> Watcher:
    """All of these, in order."""

    def tell(rows: Sequence[Mapping]) -> None:
        for watcher in filter(None, watchers):
            watcher(rows)

    return tell


def summary(row: Mapping, metric: str) -> str:
    """The end of an epoch in short: loss, worst and mean worker."""
    values = row["train_loss"], row[f"worst_{metric}"], row[f"mean_{metric}"]
    return " ".join(f"{name} {short(value)}" for name, value in zip(("loss", "worst", "mean"), values, strict=True))


def short(value: float | None) -> str:
    """A number in few characters, also where a run diverges, or has none."""
    if value is None:
        return "-"
    return f"{value:.3f}" if abs(value) < 1000 else f"{value:.2g}"


class Lines:
    """A line on stdout for each tested epoch; seconds left go by what epochs took since this began.

    begun: () -> epochs that were done before, asked when there are rows. Those of a checkpoint come first. apart: the
    least seconds between lines, and before the first. say: receives the lines instead of stdout.
    """

    def __init__(
        self,
        epochs: int,
        begun: Callable[[], float] = lambda: 0,
        apart: float = 0.0,
        *,
        say: Callable[[str], None] | None = None,
    ):
        self.epochs, self.begun, self.apart = epochs, begun, apart
        self.say = say or (lambda line: print(line, flush=True))
        self.began = self.last = time.perf_counter()

    def __call__(self, rows: Sequence[Mapping]) -> None:
        if time.perf_counter() - self.last < self.apart:
            return
        self.last = time.perf_counter()
        row = rows[-1]
        metric = metric_of(row)
        done = row["epoch"] - self.begun()  # 0 or less for rows of a checkpoint, which took none of this time
        left = (time.perf_counter() - self.began) / done * (self.epochs - row["epoch"]) if done > 0 else None
        worst, mean, averaged = (short(row[f"{which}_{metric}"]) for which in ("worst", "mean", "averaged"))
        self.say(
            f"epoch {row['epoch']}/{self.epochs}: training loss {short(row['train_loss'])}; "
            f"{metric} of the worst worker {worst}, mean {mean}, averaged model {averaged}; "
            f"consensus distance {row['consensus_distance']:.3g}; sent {size(row['logical_bytes'])}"
            + (f"; {duration(left)} left" if left else "")
        )


def metric_of(row: Mapping) -> str:
    """The first metric of a row of the network."""
    return next(name.removeprefix("worst_") for name in row if name.startswith("worst_"))


def size(sent: float) -> str:
    """Bytes as "1.2 GB"."""
    for unit in ("B", "kB", "MB", "GB"):
        if sent < 1000:
            return f"{sent:.3g} {unit}"
        sent /= 1000
    return f"{sent:.3g} TB"


def duration(seconds: float) -> str:
    """ "3 h 05 min", "12 min" or "40 s"."""
    if seconds < 90:
        return f"{seconds:.0f} s"
    minutes = round(seconds / 60)
    return f"{minutes // 60} h {minutes % 60:02d} min" if minutes >= 60 else f"{minutes} min"


class NoBar(contextlib.AbstractContextManager):
    """In the place of a bar where tqdm is not installed."""

    def __exit__(self, *error: object) -> None:
        pass

    def update(self) -> None:
        pass

    def set_postfix_str(self, text: str) -> None:
        pass


def bar(total: int, unit: str, shown: bool, place: int = 0, initial: int = 0) -> "tqdm | NoBar":
    """A bar that fits the width; the bar of runs stands above that of the steps of one."""
    try:
        from tqdm import tqdm
    except ImportError:
        return NoBar()
    options = dict(unit=unit, disable=not shown, position=place, leave=place == 0, ncols=WIDTH)
    return tqdm(total=total, initial=initial, **options)


class TensorBoard:
    """Every number of the network's rows, in torch's own writer. Raises ConfigError where TensorBoard is not there."""

    def __init__(self, folder: str | Path):
        try:
            from torch.utils.tensorboard import SummaryWriter
        except ImportError:
            raise ConfigError("TensorBoard is not installed; python -m pip install tensorboard") from None
        with writing(folder, "; name another folder"):
            # A run that goes on from a checkpoint tells its rows from the first: they replace those of before.
            self.writer = SummaryWriter(str(user_path(folder)), purge_step=0)

    def __call__(self, rows: Sequence[Mapping]) -> None:
        for row in rows:
            if row.get("worker") is None:
                for name, value in row.items():
                    if isinstance(value, int | float) and name not in ("epoch", "step"):
                        self.writer.add_scalar(name, value, row["step"])
        self.writer.flush()

    def close(self) -> None:
        self.writer.close()


def divergence(step: int, total: int, bound: float, lr, algorithm) -> str:
    """That a run diverged at a step of ``total``, and what may have made it: its largest learning rate,
    coefficients above one, and the gamma of compressed gossip, whatever it is."""
    rates = lr if isinstance(lr, Sequence) else (lr,)
    largest = max(range(len(rates)), key=rates.__getitem__)
    of = f" (worker {largest}'s)" if len(rates) > 1 else ""
    suspects = [
        f", {name} = {value:g}{' is above 1' if value > 1 else ''}"
        for name, value in algorithm.coefficients.items()
        if value > 1 or name == "gamma"
    ]
    return (
        f"the run diverged: a loss was {bound:g} or more, or no number, at step {step} of {total}; the method "
        f"is {type(algorithm).__name__}, and the largest learning rate is {rates[largest]:g}{of}"
        f"{''.join(suspects)}; try a smaller one"
    )
