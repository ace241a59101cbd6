"""Asynchronous methods between real processes, one worker each: averaging in pairs, and a server, over gloo with tags.

Each process has two threads. One trains, and asks another process when a gradient is done; the other answers those that
ask. A process that is waiting for an answer cannot average now: it refuses one of a lower number, and lets one of a
higher number wait until its own answer is there. So numbers fall along every chain of processes that wait, it has an
end, and no graph can deadlock. What a process sends as a question is its model, which stays as it is until the answer
is there, so that averaging in pairs conserves the sum of all models. Who averages with whom depends on the machine: two
runs with the same seed differ.
"""

import threading
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import ALL, World
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import uniform
from aldsgd.training.gradients import Passes
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import BetweenSteps, OnStep, Steps

QUESTION, ANSWER = 1, 2
#: What the last number of a message says: nothing else is in it, a row is, or there are no more questions.
EMPTY, ROW, END = 0.0, 1.0, 2.0
#: How long a process may be asked nothing: an epoch, however long that is. A lost one is noticed by who asks it.
UNASKED = timedelta(days=365)
#: In place of an answer: it comes later.
LATER = object()


class Listener:
    """The thread of a process that answers the others.

    Args:
        world: the processes. like: a row (P,). answer: (rank, row) -> row (P,) to send back, None where there is none,
            LATER where ``reply`` will be called.

    Attributes:
        bytes: sent by this process, questions and answers.
    """

    def __init__(self, world: World, like: Tensor, answer: Callable[[int, Tensor], Tensor | None]):
        self.world, self.like, self.answer = world, like, answer
        self.bytes = 0
        self.error: RuntimeError | None = None
        self.thread = threading.Thread(target=self._listen, daemon=True)
        self.thread.start()

    def ask(self, rank: int, row: Tensor) -> Tensor | None:
        """The answer of another process to a row (P,); None where it has none now."""
        with self.world.names(lambda: self.world.called([rank])):
            if self.error is not None:
                raise self.error
            self._send(row, ROW, rank, QUESTION)
            message = self.like.new_empty(len(self.like) + 1)
            dist.recv(message, rank, tag=ANSWER)
        return message[:-1] if message[-1] == ROW else None

    def finish(self) -> None:
        """There are no more questions from here; wait until there are none from anywhere."""
        others = [rank for rank in range(self.world.size) if rank != self.world.rank]
        with self.world.names(self.world.silent):
            for rank in others:
                self._send(self.like, END, rank, QUESTION)
            while self.thread.is_alive():  # others may be at their last gradients for long
                self.thread.join(self.world.timeout)
                if self.thread.is_alive() and self.world.silent() != ALL:
                    raise RuntimeError("timed out")
            if self.error is not None:
                raise self.error

    def _listen(self) -> None:
        message, left = self.like.new_empty(len(self.like) + 1), self.world.size - 1
        try:
            while left:
                question = dist.irecv(message, tag=QUESTION)
                question.wait(UNASKED)
                rank = question._source_rank()
                if message[-1] == END:
                    left -= 1
                    continue
                if (answer := self.answer(rank, message[:-1])) is not LATER:
                    self.reply(rank, answer)
        except RuntimeError as error:
            self.error = error

    def reply(self, rank: int, answer: Tensor | None) -> None:
        """Answer another process with a row (P,), or that there is none."""
        self._send(self.like if answer is None else answer, EMPTY if answer is None else ROW, rank, ANSWER)

    def _send(self, row: Tensor, kind: float, rank: int, tag: int) -> None:
        message = torch.cat([row, row.new_tensor([kind])])
        self.bytes += message.numel() * message.element_size()
        dist.send(message, rank, tag=tag)


class PeerStepper(Steps):
    """Gradients of an asynchronous method in real time: K of each worker in an epoch, then all are tested.

    ``algorithm.meets``: "pairs", with ``near``, whom each worker may ask, or "server", whose model is the centre's.

    Attributes: asked, refused: how often this process asked, and was told that the other was asking itself.

    Raises ConfigError where there is not one process for each worker, on a CPU.
    """

    has_stale_gradients = True
    network: ProcessNetwork

    def __init__(self, algorithm: Any, settings: Settings, network: ProcessNetwork, passes: Passes):
        workers = passes.workers
        if network.size != algorithm.n or workers.device.type != "cpu":
            raise ConfigError(
                f"real asynchrony takes one process for each of the {algorithm.n} workers, on CPUs; start it with "
                f"torchrun --nproc_per_node {algorithm.n}"
            )
        if getattr(algorithm, "meets", None) not in ("pairs", "server"):
            raise ConfigError(
                f"{type(algorithm).__name__} cannot run asynchronously across processes; leave out --real"
            )
        super().__init__(algorithm, settings, network, passes)
        x = self.state.x
        self.local = self.rule(x[:1], workers.hosted)
        self.rank, self.asking, self.lock = network.rank, False, threading.Lock()
        self.draw = uniform("random neighbour", settings.seed)
        self.asked = self.refused = self.served = self.sent = 0
        self.waiting: list[tuple[int, Tensor]] = []  # who asked while this process did, and with what
        self.server = algorithm.n - 1  # the last process has the centre
        if algorithm.meets == "server":
            if settings.start == "different":  # all begin at the centre
                x[0].copy_(workers.initial(0))
            if self.rank == self.server:
                self.server_rule = self.rule(x[1:], [0])

    def train(self, epoch: int, position: int, on_step: OnStep, between_steps: BetweenSteps) -> Tensor:
        x, passes = self.state.x[0], self.passes
        listener = Listener(self.network.world, x, self._answer)
        exchange = self._average if self.algorithm.meets == "pairs" else self._ask_server
        passes.begin(epoch)
        for t in range(epoch * self.steps, (epoch + 1) * self.steps):
            self.network.step = t
            with self.lock:
                self.workers.parameters[0].copy_(x)
            passes.gradients(t, self.local.decay)
            exchange(listener, t)
            self.local.next()
            on_step(t, passes.losses)
        listener.finish()
        self.network.wire_bytes += listener.bytes
        self.sent = self.network.total_wire_bytes()
        self.workers.parameters.copy_(self.state.x[:1])
        return self.finish(epoch * self.steps, self.steps)

    def _average(self, listener: Listener, t: int) -> None:
        """Move, then average with a random neighbour, if it has time."""
        x, near = self.state.x[0], self.algorithm.near[self.rank]
        with self.lock:
            self.local(self.workers.gradients)
            self.asking = True
        if near:
            answer = listener.ask(near[int(self.draw(self.rank, t) * len(near))], x)
            self.asked += 1
            self.refused += answer is None
            if answer is not None:
                x.copy_(answer)
        with self.lock:
            self.asking = False
            answers = [(rank, self._mean(row)) for rank, row in self.waiting]
            self.waiting.clear()
        for rank, mean in answers:
            listener.reply(rank, mean)

    def _ask_server(self, listener: Listener, t: int) -> None:
        """The gradient to the server, and its model back."""
        gradient, here = self.workers.gradients[0], self.rank == self.server
        self.state.x[0].copy_(self._answer(self.rank, gradient) if here else listener.ask(self.server, gradient))
        self.asked += 1

    def _answer(self, rank: int, row: Tensor) -> Tensor | None:
        with self.lock:
            if self.algorithm.meets == "pairs":
                if not self.asking:
                    return self._mean(row)
                if rank < self.rank:
                    return None
                self.waiting.append((rank, row.clone()))
                return LATER
            self.server_rule.reach(self.served // self.algorithm.n)
            self.server_rule(row[None] / self.algorithm.n)
            self.served += 1
            return self.state.x[1].clone()

    def _mean(self, row: Tensor) -> Tensor:
        """This worker's model becomes the mean of it and ``row``, which is returned."""
        x = self.state.x[0]
        return x.copy_((x + row) / 2).clone()

    def report(self, epoch: int, rows: list[dict]) -> None:
        super().report(epoch, rows)
        rows[-1] |= {"logical_bytes": self.sent, "rounds": None}

    def optimizer(self, i: int, place: int) -> dict[str, Tensor]:
        served = i == self.algorithm.n and self.rank == self.server
        return (self.server_rule if served else self.local).saved(0)

    def restore_rules(self, progress: Mapping, saved: Sequence[dict[str, Tensor]]) -> None:
        super().restore_rules(progress, saved)
        # An epoch ends when every gradient in it is answered. The next one takes the rule to its rate.
        self.served = progress["step"] * self.algorithm.n
        self.sent = self.network.wire_bytes  # on rank 0, which reports it, the checkpoint's total
        if self.algorithm.centres and self.rank == self.server:
            self.server_rule.restore(saved[1:], progress["step"] - 1)
