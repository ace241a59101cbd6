"""Gossip in Hugging Face's ``Trainer``: ``GossipTrainer(model, arguments, algorithm=ALDSGD(DPSGD(ring(4))), ...)``."""

from functools import partial
from typing import Any

from torch import Tensor
from transformers import Trainer

from aldsgd.method.algorithm import Algorithm
from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.own_loop.frameworks import ToldOptimizer, check_processes, go_on, keep


class GossipTrainer(Trainer):
    """A Hugging Face ``Trainer`` whose workers, one per process, exchange models as ``algorithm`` prescribes.

    The other arguments are those of ``Trainer``. The saved model is rank 0's. A checkpoint also holds the other
    workers' models, and each worker resumes from its own. The loss is the mean over a worker's own tokens, regardless
    of ``average_tokens_across_devices``.
    """

    optimizer: Any  # said here too, for a type check without transformers

    def __init__(self, *given: Any, algorithm: Algorithm, **named: Any):
        super().__init__(*given, **named)
        check_processes(self.accelerator.num_processes, "TrainingArguments(..., use_cpu=True)")
        self.algorithm, self.args.average_tokens_across_devices = algorithm, False

    def create_optimizer(self, *given: Any) -> Any:
        # After a call of ``train`` it is inside what Accelerate makes of an optimizer.
        made = self.optimizer, getattr(self.optimizer, "optimizer", None)
        if not any(isinstance(each, DecentralizedOptimizer) for each in made):
            self.optimizer = ToldOptimizer(super().create_optimizer(*given), self.model, self.algorithm)
        # The model is prepared without the wrapper that averages gradients, as for a test.
        self.accelerator.prepare_model = partial(self.accelerator.prepare_model, evaluation_mode=True)
        return self.optimizer

    def training_step(self, *given: Any, **named: Any) -> Tensor:
        loss = super().training_step(*given, **named)
        self.optimizer.optimizer.observe(loss)  # by which leaders are chosen; the parts of a step add up
        return loss

    def _save_optimizer_and_scheduler(self, output_dir: str) -> None:
        super()._save_optimizer_and_scheduler(output_dir)
        keep(output_dir, self.args.process_index, [self.model.state_dict(), self.optimizer.state_dict()])
        # Before rank 0 deletes older ones, into which a worker may still write where exchanges are rare.
        self.accelerator.wait_for_everyone()

    def _load_best_model(self) -> None:
        super()._load_best_model()
        go_on(self.state.best_model_checkpoint, self.args.process_index, [self.model, self.optimizer])

    def _load_optimizer_and_scheduler(self, checkpoint: str | None) -> None:
        super()._load_optimizer_and_scheduler(checkpoint)
        if checkpoint is not None:
            go_on(checkpoint, self.args.process_index, [self.model, self.optimizer])
