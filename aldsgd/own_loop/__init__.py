"""AL-DSGD, and every other synchronous method, in a training loop of one's own: one worker a process.

    optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, ALDSGD(DPSGD(ring(8))))
    ...
    loss.backward()
    optimizer.step(loss=loss)  # moves, averages with the neighbours, follows the leader

The steps, links and messages are those of ``aldsgd.train``; the optimizer that it wraps is the local rule. The model
stays the user's: its tensors are read when they are sent, written when something has arrived, and never replaced.
"""

import warnings
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any
from weakref import WeakKeyDictionary

import torch
import torch.distributed as dist
from torch import Tensor, nn

from aldsgd.graphs.links import AllReduce, Link
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.cautions import warn_of_two_momenta
from aldsgd.method.contact import ContactMonitor
from aldsgd.method.iteration import advance, send_ahead
from aldsgd.method.step import Meter
from aldsgd.network.nonfinite import waits
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.world import TIMEOUT
from aldsgd.own_loop.average import in_place
from aldsgd.own_loop.membership import Members
from aldsgd.own_loop.method_state import OWN, Memory, first_group, fresh, joined, parted, remembered, restore
from aldsgd.own_loop.model_row import Trained, begun, chosen, looks
from aldsgd.own_loop.one_worker import GO_ON, Alone, OneWorkerNetwork, meet
from aldsgd.own_loop.replicas import as_single_process, keep_checkpoints_apart
from aldsgd.own_loop.wrapped_optimizer import Move, OptimizerProxy, check_unwrapped, check_wrapped, fitting, pretended
from aldsgd.support.errors import ConfigError
from aldsgd.tracking.source_digests import source_digests
from aldsgd.training.resuming.identity import method_of
from aldsgd.training.users_code import attributes, warn_of_changed
from aldsgd.workers.evaluation import Evaluation, said
from aldsgd.workers.flat_models import unwrapped
from aldsgd.workers.torch_optimizer import begin_second, followed, loading

#: Model -> for how long its workers have been alone, under whichever optimizers.
ALONE: WeakKeyDictionary[nn.Module, Alone] = WeakKeyDictionary()
#: Optimizer that sends ahead -> its hook, until it has. It stays until another is made, which all processes do at the
#: same point, while each collects its garbage at another.
SENDING: dict["DecentralizedOptimizer", Any] = {}


class DecentralizedOptimizer(OptimizerProxy):
    """Wrap a torch optimizer so that each step also exchanges models as a decentralized method prescribes.

    Every process is one worker: it creates this optimizer for its own model and batches, and all processes take the
    same number of steps. An existing process group is used; otherwise the launcher's processes connect here. Only the
    parameters that ``optimizer`` trains are exchanged.

    Args:
        optimizer: Any ``torch.optim`` optimizer. Schedulers and gradient scalers must be given the wrapper instead.
        model: The model, which ``evaluate`` and ``averaged`` use.
        algorithm: A synchronous method with as many workers as there are processes.
        synchronise: True starts every worker from rank 0's model, including its buffers, as DistributedDataParallel
            does. False lets each start from its own. None means True, unless another ``DecentralizedOptimizer`` has
            already trained this model.
        timeout: Seconds to wait for another process. None uses the timeout of the process group, or 300.
        elastic: Continue when workers are lost, and admit new ones. ``algorithm`` must then be a function that takes
            the number of workers and returns the method.
        wait: In elastic training, the seconds to wait for a slow worker, which then skips its local steps. None waits
            until it arrives.

    Raises:
        ConfigError: The method does not fit one worker per process, the model cannot be sent, or the optimizer holds
            parameters of another model.
        PeerError: Raised by ``step`` and ``evaluate`` if another process is lost or does not answer in time.
    """

    taken = evaluating = 0
    members: Members | None = None
    observed: Tensor | float | None = None
    state_of_method: Memory | None = None  # begins with the first step, at the model as it is then
    expected: int | None = None  # mark of the model that belongs to a state
    foreign = False  # whether somebody has loaded the state of another worker, or of one among more or fewer
    checked = False  # whether a step has looked at both, and at what else holds the model
    unsound = False  # whether it is said that this worker's model is not finite
    told = False  # whether it is said that the method remembers what no state_dict holds
    _network: Any = None

    def __init__(
        self,
        optimizer: torch.optim.Optimizer,
        model: nn.Module,
        algorithm: Algorithm | AllReduce | Callable[[int], Algorithm | AllReduce],
        synchronise: bool | None = None,
        timeout: float | None = None,
        elastic: bool = False,
        wait: float | None = None,
    ):
        model = unwrapped(model)
        check_wrapped(optimizer, model)
        if wait is not None and not elastic:
            raise ConfigError("wait has no effect without elastic=True; leave it out")
        if elastic:
            self.members = Members(algorithm, TIMEOUT if timeout is None else timeout, wait)
        self.optimizer, self.model, self.synchronise, self.timeout = optimizer, model, synchronise, timeout
        self.algorithm = self.members.fitting(1) if elastic else fitting(algorithm)
        warn_of_two_momenta(self.algorithm, max(group.get("momentum") or 0.0 for group in optimizer.param_groups))
        self.__setstate__({})
        first_group(self.param_groups).setdefault(OWN, {})
        self.connect()
        if not elastic:
            self.begin_alike(bool(synchronise))

    def __getstate__(self) -> dict[str, Any]:
        """All but the ties to this process; a copy meets the others when it first needs them."""
        if self.members is not None:
            raise ConfigError("an elastic optimizer cannot be copied; keep its state_dict")
        kept = ("optimizer", "model", "algorithm", "synchronise", "timeout", "observed")
        return {name: getattr(self, name) for name in kept} | {OWN: remembered(self)}

    def __setstate__(self, state: dict[str, Any]) -> None:
        super().__setstate__(state)  # never __init__: groups, state and defaults are those of the wrapped optimizer
        self.meter, self.exchanged = Meter({}, self.algorithm.n, Link()), Trained({})
        self.contact = ContactMonitor()
        self.alone = ALONE.get(self.model) or ALONE.setdefault(self.model, Alone(self.model))
        if OWN in state:
            restore(self, self.__dict__.pop(OWN))
        else:
            self._choose()

    def begin_alike(self, again: bool = False) -> None:
        """Begin with what rank 0 has, but for the parts that have begun before."""
        tensors = dict(self.model.named_parameters()) | dict(self.model.named_buffers()) | self.exchanged.named
        old = begun(self.model, self.exchanged.beside)
        old |= {state.get("z") for p, state in self.state.items() if p in old}  # its second point begins with a weight
        if self.synchronise is not False and self.world.size > 1:
            with followed(self.optimizer):
                self.network.take_from_first(tensors, () if again else old)
        begin_second(self.optimizer)

    def _choose(self, known: Iterable[Tensor] = ()) -> None:
        """Exchange what the optimizer trains, and the ``known`` parameters."""
        named = chosen(self.optimizer, self.model, known)
        if [*map(id, named.values())] != [*map(id, self.exchanged.parameters)]:
            self._take_back()
            self.exchanged = Trained(named)
            if self._network is not None:
                self.world.level("trains other parameters", "add, freeze and thaw them on every process alike")
                self._compare()
                self._network.model = self.exchanged
                self.begin_alike()
        self.exchanged.looks = looks(self.optimizer)

    def connect(self) -> None:
        """Meet the other processes, also anew."""
        if self.members is not None:
            return self.members.renew(self)
        self.world, n = meet(self.exchanged.buffer.device, self.timeout), self.algorithm.n
        for other in [other for other in SENDING if other.world is self.world]:
            other._take_back()
        SENDING.clear()
        self._compare()
        if n != self.world.size:
            raise ConfigError(
                f"{n} workers on {self.world.size} processes; start as many processes as workers"
                f" (torchrun --nproc_per_node {n})"
            )
        if n > 1:
            keep_checkpoints_apart()
        self._network = LocalNetwork(1, self.world.device) if n == 1 else OneWorkerNetwork(self.world, self.exchanged)

    def _compare(self) -> None:
        self.world.compare_source(lambda: source_digests([self.algorithm]))
        self.world.compare(
            {
                **method_of(self.algorithm),
                "workers": self.algorithm.n,
                "numbers": str(self.exchanged.buffer.dtype).removeprefix("torch."),
                **{
                    f"parameter {k}": f"{[*p.shape]} {name}" for k, (name, p) in enumerate(self.exchanged.named.items())
                },
            },
            "the processes train different things: {}; give each the same method and model",
        )

    @property
    def network(self) -> Any:
        """Where the other workers are, and how models pass between them."""
        if self._network is None:
            self.connect()
        return self._network

    def renew_memory(self, kept: Iterable[str] = ()) -> None:
        """Let the method begin with the model as it is now, but for what is ``kept`` of its state."""
        old, size = self.state_of_method, self.exchanged.buffer.element_size()
        self.state_of_method = fresh(self.algorithm, self.exchanged, old, () if old is None else kept)
        self.held = attributes(self.algorithm)
        widths = {name: getattr(self.state_of_method, name).shape[1] for name in self.algorithm.state}
        self.meter.measure({name: (width, size) for name, width in {"x": sum(self.exchanged.sizes), **widths}.items()})

    @property
    def parameters(self) -> list[nn.Parameter]:
        """What is exchanged."""
        return self.exchanged.parameters

    @property
    def row(self) -> Tensor:
        """A copy (1, P) of it."""
        return torch.cat([p.detach().reshape(-1) for p in self.parameters])[None]

    def observe(self, loss: Tensor | float) -> None:
        """Report the mini-batch loss for the next step, if a framework calls ``step`` without it.

        Several calls before one step add up, as needed for gradient accumulation.
        """
        loss = loss.detach() if isinstance(loss, Tensor) else loss
        self.observed = loss if self.observed is None else self.observed + loss

    # torch.compile(optimizer.step) cannot trace what passes between processes. torch's own optimizers say so like this;
    # torch.compiler.disable would load the compiler with this module.
    @torch._disable_dynamo
    def step(self, closure: Callable[[], Any] | None = None, *, loss: Tensor | float | None = None) -> Any:
        """Take one step of the method: the optimizer's update and the exchanges.

        Args:
            closure: As for any torch optimizer. It returns the loss.
            loss: The mini-batch loss. Only methods with leaders need it.
        """
        if closure is not None and not callable(closure):
            raise ConfigError("step takes a closure first; give the loss by its name: step(loss=loss)")
        if closure is None and pretended(self.optimizer):
            return self.optimizer.step()
        network = self.network
        if self.members is not None:
            self.members.plan(self)
        if not self.checked:
            self._check()
        before = self.exchanged
        if before.changed(self.optimizer):
            self._choose(before.parameters)  # what is frozen is still exchanged, so that the workers agree on it
        self.exchanged.check(self.model)
        if self.state_of_method is None or self.exchanged is not before:
            self.renew_memory(self.algorithm.state)
        step, memory = self.algorithm.step(self.taken), self.state_of_method
        with torch.no_grad():
            move = Move(self, step, closure, loss)
            network.step, memory._look = self.taken, move.need_loss
            self.world.steps += 1
            advance(self.algorithm, step, network, memory, move.gradients(), move, move.losses)
            self.exchanged.give_back()
        self.observed = memory._look = None
        self.meter.count(step)
        self.alone.count(self)
        if self.world.rank == 0:
            self.contact.observe(self.algorithm, step, self.taken)
        self.taken += 1
        if self.members is not None:
            self.members.follow(self)
        self._watch()
        if not waits(self.exchanged.buffer):
            self._tell_unsound()
        return move.first if move.result is None else move.result

    def _check(self) -> None:
        """Before the first step, also from a loaded state: by now the loop has wrapped and loaded all that it will."""
        if dist.is_initialized():
            check_unwrapped(self.parameters[0])
        if self.expected is not None and self.expected != self.exchanged.mark():
            raise ConfigError(
                "the model differs from the one saved with this optimizer state; load the model after creating the "
                "DecentralizedOptimizer, which starts all workers from rank 0's model"
            )
        if self.foreign:
            self.renew_memory(self.algorithm.lasting)
            if self.world.rank == 0 and set(self.algorithm.state) - set(self.algorithm.lasting):
                warnings.warn(
                    f"a process has loaded the state of another worker: {type(self.algorithm).__name__} resets its "
                    "per-worker state; use the same number of processes as before, and let each load the state that "
                    "it saved",
                    stacklevel=3,
                )
        self.checked, self.foreign = True, False

    def _tell_unsound(self) -> None:
        """Say once that the others go on without this worker, which a loop that prints rank 0's loss never sees."""
        if not self.unsound and self.world.size > 1 and bool(self.network.unsound.any()):
            self.unsound = True
            warnings.warn(
                f"at step {self.taken} the model of rank {self.world.rank} holds values that are not finite, so the "
                f"other workers ignore it; {GO_ON}",
                stacklevel=3,
            )

    def _watch(self) -> None:
        """Have the next step send ahead what it can once a backward pass reaches the last parameter, whose gradient
        comes first. That is seen where autograd adds up gradients, so that nothing is left on the model."""
        if self.world.size > 1 and not SENDING.get(self) and self.algorithm.step(self.taken).ahead is not None:
            if trained := [p for p in self.parameters if p.requires_grad]:
                node = torch.autograd.graph.get_gradient_edge(trained[-1]).node
                SENDING[self] = node, node.register_prehook(lambda _: self._send_ahead())

    def _send_ahead(self) -> None:
        if SENDING.get(self) and dist.is_initialized():  # a loop may go on by itself once the job is over
            SENDING[self][1].remove()
            SENDING[self], self.network.step = None, self.taken
            send_ahead(self.algorithm.step(self.taken), self.network, self.state_of_method)
            self.exchanged.lent, self.exchanged.sent = False, self.exchanged.lent and self.network.under_way

    def _take_back(self) -> None:
        """Drop what was sent ahead, which is of the model before; where some have sent it, all do."""
        if self._network is not None:
            self._send_ahead()
            self._network.forget()
            self.exchanged.sent = False

    def averaged(self, calibration: Iterable | None = None) -> AbstractContextManager[nn.Module]:
        """Return a context in which the model is the average of all workers' models, to save or evaluate it.

        Every process must enter it. It costs as much as two all-reduces of the model.

        Args:
            calibration: Batches from which the BatchNorm statistics are re-estimated. A model with BatchNorm needs
                them, because the workers' statistics do not fit the averaged weights.
        """
        self.exchanged.check(self.model, removed=True)
        return in_place(self, calibration)

    def evaluate(self, function: Callable[[nn.Module], float], calibration: Iterable | None = None) -> Evaluation:
        """Apply ``function`` to every worker's model and to the averaged model. Every process must call this.

        ``function`` gets a model in evaluation mode and returns one number. For ``calibration``, see ``averaged``.
        """
        with as_single_process():
            own = said(function, self.model)
        self._tell_unsound()
        with self.averaged(calibration), as_single_process():
            averaged = said(function, self.model)
        everyone = self.network.gather(torch.tensor([own], dtype=torch.float64)).tolist()
        if self.members is not None and self.members.again(self):
            return self.evaluate(function, calibration)
        happened = () if self.members is None else tuple(self.members.happened)
        return Evaluation(everyone, averaged, self.distance, self.meter.bytes, self.evaluating, happened)

    def state_dict(self) -> dict[str, Any]:
        """Return the wrapped optimizer's state and the method's state for this worker. Save the model separately."""
        found = self.optimizer.state_dict()
        if self._network is not None:
            self._tell_unsound()
            if self.state_of_method is not None and self.world.rank == 0 and not self.told:
                self.told = warn_of_changed(self.algorithm, self.held, self.state_of_method, anew=False)
        return joined(found, remembered(self))

    def load_state_dict(self, state_dict: Mapping[str, Any]) -> None:
        """Resume from a saved state. Every process must call this.

        Raises ConfigError if the processes load states from different steps.
        """
        kept = parted(state_dict)[1]
        if missing := {"taken", "meter"} - set(kept):
            raise ConfigError(
                f"this is the state of another optimizer: it lacks {', '.join(sorted(missing))}; load that of a plain "
                "one into the optimizer that you wrap"
            )
        here = self.network.rank, self.algorithm.n
        other = (kept.get("worker", here[0]), kept.get("workers", here[1])) != here
        foreign = any(self.world.level("loads a state", "load states on every process, or on none", own=other))
        self.world.compare(
            int(kept["taken"]), "the processes resume from different steps ({}); load states saved together"
        )
        self.take_over(state_dict)
        self.foreign = foreign

    def take_over(self, state_dict: Mapping[str, Any]) -> None:
        """Go on from the state of another such optimizer, or an earlier one, in this process alone."""
        own, kept = parted(state_dict)
        self._take_back()
        with loading(self.optimizer):
            self.optimizer.load_state_dict(own)
        restore(self, kept)
        self.checked = False
