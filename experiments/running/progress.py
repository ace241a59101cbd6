"""What a command reports while one run trains: where it resumes, its epochs, its speed, and TensorBoard logs."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from aldsgd.network.world import World
from aldsgd.records.store import RunStore
from aldsgd.training.engine_choice import describe_engine
from aldsgd.training.trainer import Trainer
from aldsgd.training.watching import Lines, TensorBoard, Watcher, everyone
from experiments.running.configuration import RunConfig
from experiments.running.forecast import Pace, Stopwatch
from experiments.running.interrupted import Layout, checkpointed_setup
from experiments.running.options import Execution


class Progress:
    """The callbacks that report on one run.

    Args:
        on_pace: Receives the measured speed now and then.
        say: Prints a line. Without it, the epochs go to stdout, and resuming is not reported.
    """

    def __init__(
        self,
        trainer: Trainer,
        store: RunStore,
        config: RunConfig,
        world: World,
        on_pace: Callable[[Pace], None],
        say: Callable[[str], None] | None,
    ) -> None:
        self.trainer, self.store, self.config, self.world, self.say = trainer, store, config, world, say
        self.stopwatch = Stopwatch(config.epochs * trainer.steps, on_pace, lambda: trainer.seconds_evaluation)
        self.planned_engine = trainer.workers.engine
        _, self.earlier_layout = checkpointed_setup(store, config)
        self.has_begun = False

    def after_step(self, step: int, _losses: object) -> None:
        self._report_start()
        self.stopwatch(step)

    @contextmanager
    def watching(self, execution: Execution, log: Callable | None, *, bars: bool, apart: float) -> Iterator[Watcher]:
        """Yield the function that receives the rows of each evaluated epoch.

        Args:
            log: Stores the rows. Only rank 0 has one.
            bars: Whether a progress bar replaces the line for each epoch.
            apart: The least number of seconds between two such lines.
        """
        trainer = self.trainer
        watchers: list[Watcher | None] = [lambda rows: self._report_start(), log]
        if not (bars or execution.quiet):
            watchers.append(Lines(self.config.epochs, lambda: trainer.begun_steps / trainer.steps, apart, say=self.say))
        with ExitStack() as stack:
            if execution.tensorboard and log:
                board = TensorBoard(Path(execution.tensorboard) / self.store.stem(self.config.record()))
                watchers.append(stack.enter_context(closing(board)))
            yield everyone(*watchers)

    def _report_start(self) -> None:
        """Report a changed engine and a resumed checkpoint, once. The trainer knows them only after it has begun."""
        if self.has_begun or self.say is None:
            return
        self.has_begun, threads = True, self.trainer.threads
        if self.trainer.workers.engine != self.planned_engine:
            self.say(describe_engine(self.trainer.workers, self.trainer.network, threads.count))
        if self.trainer.resumed:
            self.say(f"resuming from the checkpoint {self.trainer.resumed}")
            earlier, layout = self.earlier_layout, Layout(self.world.size, threads.count, **threads.note())
            if earlier not in (None, layout) and self.world.device == "cpu":
                self.say(f"the rounding will differ: this run began in {earlier}, and resumes in {layout}")
