"""Gossip in Lightning's ``Trainer``: ``Trainer(strategy=GossipStrategy(ALDSGD(DPSGD(ring(4)))), devices=4)``."""

import os
from functools import partial
from typing import Any

from lightning.fabric.utilities.cloud_io import get_filesystem
from lightning.pytorch import Trainer
from lightning.pytorch.plugins.precision import Precision
from lightning.pytorch.strategies import DDPStrategy
from lightning.pytorch.trainer.states import TrainerFn
from torch import Tensor, nn

from aldsgd.method.algorithm import Algorithm
from aldsgd.own_loop.frameworks import ToldOptimizer, told, warn_missing
from aldsgd.own_loop.model_row import begun


class GossipStrategy(DDPStrategy):
    """A Lightning strategy like ``DDPStrategy``, whose workers exchange models as ``algorithm`` prescribes.

    The other arguments are those of ``DDPStrategy``. Each optimizer of the module becomes a ``DecentralizedOptimizer``.
    Rank 0 writes the main checkpoint. Every other worker saves its own next to it, in a file whose name ends with the
    worker's number.
    """

    optimizers: Any  # both said here too, for a type check without Lightning
    model: Any

    def __init__(self, algorithm: Algorithm, **named: Any):
        super().__init__(**named)
        self.algorithm = algorithm
        self.removed: list[str] = []  # by rank 0, since then

    def setup(self, trainer: Trainer) -> None:
        if trainer.state.fn == TrainerFn.FITTING and self._layer_sync:
            self.model = self._layer_sync.apply(self.model)
        super(DDPStrategy, self).setup(trainer)  # whose own would give all workers the model of rank 0 for a test

    def _setup_model(self, model: nn.Module) -> nn.Module:
        return model  # without the wrapper that averages gradients

    def setup_optimizers(self, trainer: Trainer) -> None:
        super().setup_optimizers(trainer)
        self.optimizers = [ToldOptimizer(each, self.lightning_module, self.algorithm) for each in self.optimizers]

    def setup_precision_plugin(self) -> None:
        super().setup_precision_plugin()
        plugin: Any = self.precision_plugin
        if getattr(plugin, "scaler", None) is not None:
            # It refuses to clip gradients of optimizers that take the scale themselves, as it has not unscaled them;
            # ``optimizer_step`` has.
            plugin.clip_gradients = partial(Precision.clip_gradients, plugin)

    def backward(self, closure_loss: Tensor, optimizer: Any, *given: Any, **named: Any) -> Tensor:
        with told(self.optimizers, closure_loss.detach()):
            return super().backward(closure_loss, optimizer, *given, **named)

    def optimizer_step(self, optimizer: Any, closure: Any, model: Any = None, **named: Any) -> Any:
        scaler = getattr(self.precision_plugin, "scaler", None)

        def unscaled() -> Any:
            result = closure()
            if scaler is not None and result is not None:
                scaler.unscale_(optimizer)
            return result

        return super().optimizer_step(optimizer, unscaled, model, **named)

    def _own(self, path: Any) -> Any:
        return path if self.is_global_zero else f"{path}.worker-{self.global_rank}"

    # Names and what is kept may follow from a metric, which each worker has of its own model; rank 0's counts.
    def save_checkpoint(self, checkpoint: dict[str, Any], filepath: Any, storage_options: Any = None) -> None:
        self._follow_removed()
        own = self._own(self.broadcast(filepath))
        self.checkpoint_io.save_checkpoint(checkpoint, own, storage_options=storage_options)

    def load_checkpoint(self, checkpoint_path: Any, *given: Any, **named: Any) -> dict[str, Any]:
        path = str(self.broadcast(checkpoint_path))
        own = self._own(os.path.realpath(path) if os.path.islink(path) else path)  # as the last one can be
        if not get_filesystem(own).exists(own):
            warn_missing(own, self.global_rank)
            own = path
        begun(self.lightning_module)  # each worker goes on with its own
        return super().load_checkpoint(own, *given, **named)

    def remove_checkpoint(self, filepath: Any) -> None:
        if self.is_global_zero:
            self.checkpoint_io.remove_checkpoint(filepath)
            self.removed.append(str(filepath))

    def _follow_removed(self) -> None:
        for path in self.broadcast(self.removed):
            if not self.is_global_zero:
                self.checkpoint_io.remove_checkpoint(self._own(path))
        self.removed = []

    def on_train_end(self) -> None:
        super().on_train_end()
        self._follow_removed()
