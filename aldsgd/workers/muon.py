"""Muon (Jordan et al. 2024) as the local rule of a whole model: torch's own for matrices, AdamW for all else.

Its steps are scaled to the size of AdamW's, so that one rate serves both. A tensor is known by its shape alone:
embeddings and the last layer are matrices, too, where most recipes leave them to AdamW.
"""

from collections.abc import Iterable

from torch import Tensor, optim


class Muon(optim.Optimizer):
    """betas: of AdamW. The weight decay of both is decoupled."""

    def __init__(self, params: Iterable[Tensor], lr: float, weight_decay: float, betas: tuple[float, float]):
        tensors, self.parts = list(params), []
        if matrices := [p for p in tensors if p.ndim == 2]:
            self.parts.append(optim.Muon(matrices, lr, weight_decay, adjust_lr_fn="match_rms_adamw"))
        if others := [p for p in tensors if p.ndim != 2]:
            self.parts.append(optim.AdamW(others, lr, betas, weight_decay=weight_decay))
        super().__init__([part.param_groups[0] for part in self.parts], {})

    def step(self) -> None:
        for part, group in zip(self.parts, self.param_groups, strict=True):
            part.param_groups, part.state = [group], self.state  # which load_state_dict makes anew
            part.step()
