"""Gossip in a loop with Hugging Face's ``Accelerator``: ``GossipAccelerator(ALDSGD(DPSGD(ring(4))))`` in its place."""

from typing import Any

from accelerate import Accelerator
from torch import nn

from aldsgd.method.algorithm import Algorithm
from aldsgd.own_loop.frameworks import ToldOptimizer, check_processes, go_on, keep, told
from aldsgd.support.errors import ConfigError


class GossipAccelerator(Accelerator):
    """An ``Accelerator`` whose processes exchange models as ``algorithm`` prescribes.

    The other arguments are those of ``Accelerator``. ``save_state`` saves the model and the optimizer of every worker
    that calls it, and ``load_state`` resumes from them.
    """

    def __init__(self, algorithm: Algorithm, *given: Any, **named: Any):
        super().__init__(*given, **named)
        check_processes(self.num_processes, "GossipAccelerator(..., cpu=True)")
        self.algorithm = algorithm

    def prepare_model(
        self, model: nn.Module, device_placement: bool | None = None, evaluation_mode: bool = False
    ) -> Any:
        # As for a test: without the wrapper that averages gradients.
        return super().prepare_model(model, device_placement, evaluation_mode=True)

    def prepare_optimizer(self, optimizer: Any, device_placement: bool | None = None) -> Any:
        if not getattr(optimizer, "_is_accelerate_prepared", False):
            held = {id(p) for group in optimizer.param_groups for p in group["params"]}
            models = [model for model in self._models if any(id(p) in held for p in model.parameters())]
            if not models:
                raise ConfigError("prepare the model before its optimizer: prepare(model, optimizer, ...)")
            whole = nn.ModuleList(models) if len(models) > 1 else models[0]
            optimizer = ToldOptimizer(optimizer, whole, self.algorithm)
        return super().prepare_optimizer(optimizer, device_placement)

    def backward(self, loss: Any, **named: Any) -> None:
        with told([each.optimizer for each in self._optimizers], loss.detach() / self.gradient_accumulation_steps):
            super().backward(loss, **named)

    def _own(self) -> list[Any]:
        """What differs between workers, also what is registered or follows a loss; in the order of older files."""
        registered = sorted(self._custom_objects, key=lambda each: not isinstance(each, nn.Module))
        return [*map(self.unwrap_model, self._models), *self._optimizers, *registered, *self._schedulers]

    def save_state(self, output_dir: str | None = None, *given: Any, **named: Any) -> str:
        folder = super().save_state(output_dir, *given, **named)
        keep(folder, self.process_index, [part.state_dict() for part in self._own()])
        return folder  # without waiting for the others: many scripts save in the main process alone

    def load_state(self, input_dir: str | None = None, *given: Any, **named: Any) -> None:
        self.wait_for_everyone()  # who may still be saving
        found: list[str] = []
        hook = self.register_load_state_pre_hook(lambda models, folder: found.append(folder))
        super().load_state(input_dir, *given, **named)
        hook.remove()
        go_on(found[0], self.process_index, self._own(), weights_only=not self._custom_objects)  # as Accelerate does
