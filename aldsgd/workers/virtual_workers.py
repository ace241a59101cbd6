"""Virtual workers: n models hosted as the rows of one flat tensor, with their gradients.

Every module's parameters are views into its row of ``parameters`` (w, P), and their ``.grad`` views into
``gradients`` (w, P): mixing is a product with one tensor, and a plain SGD step is one fused operation. A worker's
initial model and random stream depend on its number and the seed alone, never on who hosts it.
"""

import random
import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.data.tasks import Loss
from aldsgd.engines.loop import Loop
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.streams import torch_seed
from aldsgd.workers.engines import first_engine, start_engine
from aldsgd.workers.flat_models import (
    LARGE_MODEL,
    asleep,
    assign,
    built,
    checked_model,
    fingerprint,
    flat,
    lent,
    structure,
    tested,
    trainable,
    untrained,
)
from aldsgd.workers.losses import Losses, copied, same
from aldsgd.workers.precision import Arithmetic, device_of, select_gpu
from aldsgd.workers.units import out_of_units


class Workers:
    """The models of some of n workers, side by side in this process.

    What is not trained (frozen parameters, and buffers as they are at first) is one for all: that of worker 0's initial
    model. BatchNorm's running statistics then become each worker's own. A checkpoint keeps parameters and buffers: what
    a module counts in other attributes is lost when a run goes on from one.

    Args:
        build: makes one ``nn.Module``; called with torch's random stream fixed by (seed, worker).
        hosted: numbers of the workers hosted here. n: number of workers in all.
        start: "different" random models (released code), "same" (that of worker 0 for all), or "mean" of the n random
            models (MATCHA's code). seed: of the initial models and of dropout.
        loss: (outputs, targets) -> scalar mean loss. device: of parameters and inputs. precision: a name of
            ``aldsgd.workers.precision``, or None for that of the model. engine: a name of ``aldsgd.engines``,
            or "auto". centres: rows without data to host, which start as worker 0's initial model.

    Attributes:
        rows: (w + centres, P). parameters: (w, P), those with data. gradients: (w, P). modules: one per hosted worker.
        losses: the loss as each worker calls it. tensors: the parameters that each module trains. unused: position of a
        worker -> those that its last gradient does not depend on, where the engine can tell. draws: whether model or
        loss draw from Python's or NumPy's random numbers as well. forgotten: names of what these change and no
        checkpoint keeps. fingerprint: of worker 0's initial model, 0 where all workers live here. dtype: of parameters
        and inputs. layout: in memory, of the inputs that a model gets.
        engine, engine_reason: the name of the engine, and why it was chosen. active_engine: the engine itself.

    Raises:
        ConfigError: what ``build`` gives is no model that can be trained, or not one of its own for each worker; an
            unknown option; a model that the engine cannot run.
    """

    #: Whether ``probe`` has shown that the model draws no random numbers.
    deterministic = False
    #: Whether ``probe`` has seen Python code run in the backward pass, as hooks and activation checkpoints make it.
    has_python_backward = False

    def __init__(
        self,
        build: Callable[[], nn.Module],
        hosted: Sequence[int],
        n: int,
        seed: int = 0,
        start: str = "different",
        loss: Loss = F.cross_entropy,
        device="cpu",
        precision: str | None = None,
        engine: str = "auto",
        centres: int = 0,
    ):
        self.build, self.hosted, self.n, self.seed, self.loss = build, tuple(hosted), n, seed, loss
        self.device = device_of(device)
        self.losses = Losses(loss.to(self.device) if isinstance(loss, nn.Module) else loss, len(self.hosted))
        select_gpu(self.device)
        self.modules = [initial_model(build, seed, 0 if start == "same" else worker, loss) for worker in self.hosted]
        first = self.modules[0] if self.hosted[0] == 0 else initial_model(build, seed, 0)
        self._check(first)
        with torch.no_grad():
            for module in self.modules:
                for own, shared in zip(untrained(module), untrained(first), strict=True):
                    assign(own, shared)
        # Of worker 0's initial model, which every process makes for itself.
        self.fingerprint = fingerprint(first) if len(self.hosted) < n else 0
        is_double = trainable(first)[0].dtype == torch.float64
        self.arithmetic = Arithmetic(precision or ("float64" if is_double else "float32"), device)
        self.dtype = self.arithmetic.dtype
        if is_double and self.dtype != torch.float64:
            raise ConfigError(
                f"the model is in float64, and the precision is {precision}; use precision float64, or convert the "
                "model with .float()"
            )
        if first is self.modules[0] and (part := asleep(first)) is not None:
            warnings.warn(
                f"{part!r} of the model trains in evaluation mode, as from_pretrained leaves it: without drop-out, and "
                f"with the BatchNorm statistics that it has; unless you mean that, call {part}.train() in build",
                stacklevel=5,
            )
        self.modules = [module.to(device=self.device, dtype=self.dtype) for module in self.modules]
        if self.device.type == "cuda" and any(isinstance(part, nn.RNNBase) for part in first.modules()):
            # torch advises flatten_parameters(), but the weights must stay in ``rows``, where they are mixed.
            warnings.filterwarnings("ignore", "RNN module weights are not part of single contiguous chunk")
        self.engine, self.engine_reason = first_engine(self, engine)
        self.rows = flat(first).to(self.device, self.dtype).repeat(len(self.hosted) + centres, 1)
        self.parameters = self.rows[: len(self.hosted)]
        self.gradients = torch.zeros_like(self.parameters)
        self.tensors = [trainable(module) for module in self.modules]
        self.join()
        self.unused: dict[int, list[nn.Parameter]] = {}
        self.draws, self.forgotten = False, list[str]()
        # On channels-last activations, cuDNN needs aligned parameters, which most places in ``rows`` are not.
        self.layout = torch.contiguous_format if self.device.type == "cuda" else torch.preserve_format
        if start == "mean":
            self.parameters.copy_(sum(self.initial(worker).double() for worker in range(n)) / n)
        self.active_engine = start_engine(self, self.engine)

    def __getstate__(self) -> dict[str, Any]:
        """All but the engine and what follows from the rest, to go to another process or to a file."""
        made = ("active_engine", "losses", "parameters", "gradients")
        kept = {name: value for name, value in vars(self).items() if name not in made}
        return kept | {"layout": str(self.layout).removeprefix("torch.")}  # which torch.save does not take

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state | {"layout": getattr(torch, state["layout"])})
        self.losses, self.parameters = Losses(self.loss, len(self.hosted)), self.rows[: len(self.hosted)]
        self.gradients = torch.zeros_like(self.parameters)
        self.active_engine = start_engine(self, self.engine)

    def _check(self, first: nn.Module) -> None:
        """Raise ConfigError unless the models are like ``first``, that of worker 0, and each has tensors of its own."""
        modules = self.modules if first is self.modules[0] else [first, *self.modules]
        known, seen = structure(first), set()
        for module in modules:
            if structure(module) != known:
                raise ConfigError(
                    "build gives workers different models, or models of different sizes; build equal ones"
                )
            dense = (t for t in (*trainable(module), *module.buffers()) if t.numel() and t.layout == torch.strided)
            moving = {t.untyped_storage().data_ptr() for t in dense}
            if seen & moving:
                raise ConfigError(
                    "build gives workers the same parameters or buffers; make new ones at each call, as a class does"
                )
            seen |= moving

    def train(self, mode: bool = True) -> None:
        """Switch all models to training, or to testing."""
        for model in self.modules:
            model.train(mode)

    def join(self) -> None:
        """Let the parameters of the models lie side by side in ``rows``, where they are trained, with their values."""
        sizes = [p.numel() for p in self.tensors[0]]
        for own, row, gradients in zip(self.tensors, self.parameters, self.gradients, strict=True):
            for p, place, gradient in zip(own, row.split(sizes), gradients.split(sizes), strict=True):
                p.data = place.view_as(p).copy_(p.detach())
                p.grad = gradient.data.view_as(p)  # by ``data`` each counts its own changes, which tell if it was used

    def reclaim(self, i: int) -> None:
        """Return to ``rows`` the parameters that the model at position ``i`` has moved to other memory.

        On a GPU, ``flatten_parameters()`` of a recurrent layer does that. Updates change only ``rows``, so such
        parameters would stop training.
        """
        row, start = self.parameters[i], 0
        address, size = row.data_ptr(), row.element_size()
        for p in self.tensors[i]:
            if p.data_ptr() != address + start * size:
                p.data = row[start : start + p.numel()].view_as(p).copy_(p.detach())
            start += p.numel()

    def use_engine(self, name: str, reason: str) -> None:
        """Run all further passes with another engine; ``reason`` goes into the record of the run."""
        self.active_engine, self.engine, self.engine_reason = start_engine(self, name), name, reason

    def part(self) -> None:
        """Give each model tensors of its own again, as its user made them, and no gradients."""
        for own in self.tensors:
            for p in own:
                p.data, p.grad = p.data.clone(), None

    def check_trained(self) -> None:
        """Raise ConfigError where other parameters are trained by now than when the run began."""
        for module, own in zip(self.modules, self.tensors, strict=True):
            if [id(p) for p in trainable(module)] != [id(p) for p in own]:
                raise ConfigError(
                    "parameters were frozen or unfrozen during the run; let it finish, and start a new run from its "
                    "models, with a build that freezes the parameters you want fixed"
                )

    def initial(self, worker: int) -> Tensor:
        """The random model (P,) of any worker, hosted or not."""
        return flat(initial_model(self.build, self.seed, worker))

    def compute_gradients(
        self, inputs: Tensor, targets: Tensor, step: int, which: Sequence[int] | None = None
    ) -> Tensor:
        """Mini-batch losses (w,), and their gradients into ``gradients``.

        Args:
            inputs: (w, b, ...), targets: (w, b, ...); row i belongs to ``hosted[i]``.
            step: global step; with the seed and the worker it fixes what dropout draws.
            which: positions of some hosted workers; then inputs, targets and losses are theirs, and nothing of any
                other worker changes.
        """
        with self.arithmetic.flags():
            if which is None:
                return self.active_engine.gradients(inputs, targets, step)
            return self.active_engine.some(inputs, targets, step, which)

    def decay(self, share: float) -> None:
        """Add weight decay to the gradients; what had none keeps none."""
        self.gradients.add_(self.parameters, alpha=share)
        for each in self.unused.values():
            for p in each:
                p.grad.zero_()

    def compute_together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        """The same of the hosted workers at the positions ``which``, in ascending order, each at a step of its own."""
        with self.arithmetic.flags():
            return self.active_engine.together(inputs, targets, steps, which)

    def probe(self, inputs: Tensor, targets: Tensor, check: Callable[[Tensor, Tensor], None]) -> None:
        """Try the first model and the loss on the batch (b, ...) of one worker, and leave no trace but the knowledge of
        what it draws, which parameters it moves by itself, and what the loss remembers.

        Raises ConfigError where the model cannot take it, ``check`` refuses its outputs, or the loss is no scalar that
        the parameters move.
        """
        if not torch.is_grad_enabled():
            raise ConfigError("gradients are switched off here; train outside of torch.no_grad and inference_mode")
        if inputs.is_cpu and self.parameters.shape[1] >= LARGE_MODEL and len(inputs) > 2:
            with suppress(ConfigError):  # the model or the loss may need a whole batch
                self.probe(few := inputs[:2].clone(), targets[:2].clone(), check)
                if torch.equal(few, inputs[:2]):  # else checkpoints know the run by the batch as the model leaves it
                    return
        with (
            self.losses.tried(),
            forked() as undrawn,
            self.arithmetic.flags(),
            self._moving(inputs),
            lent(self.modules[0], self.parameters[0].clone()) as model,
        ):
            before = [(vars(part), copied(vars(part))) for part in model.modules()]
            generator = torch.get_rng_state()
            try:
                with self.arithmetic.forward():
                    # Grey images fit both layouts, and torch takes the slower one unless it is told otherwise.
                    if grey := is_large_and_grey(inputs) and any(isinstance(m, nn.Conv2d) for m in model.modules()):
                        self.layout = torch.channels_last
                    try:
                        outputs = model(inputs.to(memory_format=self.layout))
                    except RuntimeError:
                        if inputs.is_contiguous() and not grey:
                            raise
                        self.layout = torch.contiguous_format  # by which a model may view what a DataLoader gives
                        outputs = model(inputs.contiguous())
                self.deterministic = undrawn() and torch.equal(generator, torch.get_rng_state())
                if not isinstance(outputs, Tensor):
                    way = ", by a module around it whose forward gives model(x).logits" * hasattr(outputs, "logits")
                    kind = type(outputs).__name__
                    raise ConfigError(
                        f"the model returns a{'n' * (kind[0] in 'AEIOU')} {kind}; return one tensor, the outputs{way}"
                    )
                own = trainable(model)
                if {id(p) for p in own} - {id(p) for p in self.tensors[0]}:
                    raise ConfigError("the model makes parameters when it is first called; make all of them in build")
                check(outputs, targets)
                loss = self.loss(outputs.to(self.dtype), targets)
                if not (isinstance(loss, Tensor) and loss.ndim == 0 and loss.is_floating_point()):
                    raise ConfigError("the loss is not a scalar tensor of real numbers; return the mean over the batch")
                with self._watching_backward():
                    moved = torch.autograd.grad(loss, own, allow_unused=True) if loss.requires_grad else (None,)
            except ConfigError:
                raise
            except Exception as error:
                told, way = str(error).lower(), ""
                if inputs.dtype == torch.int64 and "long" in told:
                    way = "; integers are tokens, so give features as floats"
                elif "double" in told and self.dtype == torch.float32:  # as what NumPy and scikit-learn work out is
                    way = "; give constants, such as the weights of a loss, as float32, by .float()"
                raise ConfigError(
                    f"the model or the loss fails on a batch of inputs {tuple(inputs.shape)} and targets "
                    f"{tuple(targets.shape)} ({type(error).__name__}: {one_line(error)}){way}"
                ) from error
            if all(gradient is None for gradient in moved):
                raise ConfigError("the loss does not depend on the model's parameters; do not detach it")
            alone = False
            with suppress(Exception):  # it may need outputs that follow from a model
                alone = self.loss(outputs.detach().to(self.dtype), targets).requires_grad
            if alone:
                raise ConfigError(
                    "the loss has parameters of its own, which would not be trained; make them part of the model, or "
                    "detach them"
                )
            self.draws = not undrawn()
            counted = {
                name
                for now, then in before
                for name, value in now.items()
                if type(value) in (int, float)
                and value != then.get(name)
                or isinstance(value, Tensor)
                and isinstance(then.get(name), Tensor)  # else it may be made anew in each call
                and not {f"{name}_orig", f"{name}_g"} & then.get("_parameters", {}).keys()  # made from these
                and not same(value, then[name])
            }
        self.forgotten = sorted(map(str, counted.union(*(names for _, names in self.losses.changing))))
        if not self._alike(inputs):
            raise ConfigError(
                "the workers' models differ by more than parameters and buffers, so they cannot be averaged: store "
                "random values from build with register_buffer, and layers in nn.ModuleList"
            )

    @contextmanager
    def _watching_backward(self) -> Iterator[None]:
        def note(*_: object) -> None:
            self.has_python_backward |= torch._C._current_graph_task_id() >= 0

        before = sys.getprofile()
        sys.setprofile(note)
        try:
            yield
        finally:
            sys.setprofile(before)

    def _alike(self, inputs: Tensor) -> bool:
        """Whether the first two models are the same function of what they train and keep."""
        answers = []
        with forked(), self.arithmetic.flags():
            for module in self.modules[:2]:
                self.reseed("test")
                # With gradients, as in training: a model in that mode may count on them.
                with lent(module, self.parameters[0].clone()) as model, self.arithmetic.forward():
                    answers.append(model(inputs.clone(memory_format=self.layout)).detach())
        return torch.allclose(answers[0], answers[-1], rtol=0.01, atol=1e-3, equal_nan=True)

    @contextmanager
    def _moving(self, inputs: Tensor) -> Iterator[None]:
        """Afterwards what is not trained is as it was, and known to be ``remembered`` where the model moves it."""
        still = [(k, p, p.detach().clone()) for k, p in enumerate(self.modules[0].parameters()) if not p.requires_grad]
        yield
        if still:  # seen from elsewhere, since a teacher begins as a copy of who learns
            with suppress(Exception), lent(self.modules[0], 2 * self.parameters[0]) as model:
                self.output(model, inputs)
        for k, p, before in still:
            if not torch.equal(p, before):
                p.data.copy_(before)
                for module in self.modules:
                    list(module.parameters())[k].moves = True

    def reseed(self, purpose: str, *numbers: int) -> None:
        """Begin one of the streams that torch draws from on this device; ``torch.manual_seed`` asks every kind of
        device, which takes as long as a small layer."""
        torch.default_generator.manual_seed(torch_seed(purpose, self.seed, *numbers))
        if self.device.type == "cuda":
            torch.cuda.manual_seed(torch_seed(purpose, self.seed, *numbers))
        if self.draws or purpose == "method":  # once an epoch, for what a method draws
            random.seed(torch_seed(purpose, self.seed, *numbers))
            np.random.seed(torch_seed(purpose, self.seed, *numbers) % 2**32)

    def output(self, model: Callable[[Tensor], Tensor], inputs: Tensor, worker: int | None = None) -> Tensor:
        """Outputs (b, ...) of one model in a test: that of a worker, or another."""
        # A model may change its inputs in place, and draw at random also when it is tested.
        self.reseed("test", self.n if worker is None else worker)
        with self.arithmetic.forward():
            return tested(lambda: model(inputs.clone(memory_format=self.layout))).to(self.dtype)

    @torch.no_grad()
    def outputs(self, inputs: Tensor, engine: Loop | None = None) -> Tensor:
        """Outputs (w, b, ...) of every hosted model on the same inputs (b, ...), by default with the active engine."""
        with self.arithmetic.flags(), self.arithmetic.forward():
            return (engine or self.active_engine).outputs(inputs).to(self.dtype)


def is_large_and_grey(inputs: Tensor) -> bool:
    """Tell whether a batch on a CPU holds grey images that are large enough for their layout to matter."""
    return inputs.is_cpu and inputs.ndim == 4 and inputs.shape[1] == 1 and inputs[0].numel() >= 16 * 16


@contextmanager
def forked() -> Iterator[Callable[[], bool]]:
    """Afterwards all random numbers go on as if nobody had drawn any: Python's, NumPy's, and torch's of the CPU and of
    the GPU in use. Within, whether nobody has drawn from the first two."""
    python, numpy = random.getstate(), np.random.get_state()
    try:
        with torch.random.fork_rng(devices=[torch.cuda.current_device()] if torch.cuda.is_initialized() else []):
            yield lambda: random.getstate() == python and all(map(np.array_equal, np.random.get_state(), numpy))
    finally:
        random.setstate(python)
        np.random.set_state(numpy)


@contextmanager
def drawing(purpose: str, seed: int, *numbers: int, others: str | None = None) -> Iterator[None]:
    """Within, torch's random numbers are those of one stream, and Python's and NumPy's of it or of the ``others``;
    afterwards all go on as if nobody had drawn any."""
    # Where there are no other devices, to ask for them takes longer than to build a small model.
    devices = torch.accelerator.is_available()
    seeded = torch.manual_seed if devices else torch.default_generator.manual_seed
    with ExitStack() as after, forked():
        if devices and not torch.cuda.is_initialized():  # no state to put back yet: it gets the seed of the CPU again
            after.callback(torch.cuda.manual_seed_all, torch.initial_seed())
        seeded(torch_seed(purpose, seed, *numbers))
        random.seed(torch_seed(others or purpose, seed, *numbers))
        np.random.seed(torch_seed(others or purpose, seed, *numbers) % 2**32)
        yield


def initial_model(build: Callable[[], nn.Module], seed: int, worker: int, loss: Loss | None = None) -> nn.Module:
    """The random model of one worker, a function of (seed, worker); torch's own stream is left as it was.

    Raises ConfigError where ``build`` is no builder, or gives no model that can be trained, by ``loss`` if given.
    """
    # A builder may draw from all of these; its model is then the same wherever the worker lives.
    with drawing("initial model", seed, worker, others="builder"):
        model = built(build)
    return out_of_units(checked_model(model), loss)
