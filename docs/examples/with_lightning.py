"""Train with Lightning. On NVIDIA GPUs, leave out ``accelerator``.

torchrun --standalone --nproc_per_node 4 docs/examples/with_lightning.py
"""

import lightning
import torch

from aldsgd import ALDSGD, DPSGD, graphs, load
from aldsgd.own_loop.frameworks.lightning import GossipStrategy


class Digits(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.scores = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))

    def training_step(self, batch, _):
        return torch.nn.functional.cross_entropy(self.scores(batch[0] / 255), batch[1])

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)


data = torch.utils.data.TensorDataset(load("digits").train_inputs, load("digits").train_targets)
loader = torch.utils.data.DataLoader(data, batch_size=16, shuffle=True)
strategy = GossipStrategy(ALDSGD(DPSGD(graphs.ring(4))))
lightning.Trainer(strategy=strategy, accelerator="cpu", devices=4, max_epochs=3).fit(Digits(), loader)
