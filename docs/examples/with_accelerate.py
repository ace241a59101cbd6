"""Train with Accelerate. On GPUs, leave out ``cpu=True``.

torchrun --standalone --nproc_per_node 4 docs/examples/with_accelerate.py
"""

import torch

from aldsgd import ALDSGD, DPSGD, graphs, load
from aldsgd.own_loop.frameworks.accelerate import GossipAccelerator

data = torch.utils.data.TensorDataset(load("digits").train_inputs / 255, load("digits").train_targets)
loader = torch.utils.data.DataLoader(data, batch_size=16, shuffle=True)
model = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
accelerator = GossipAccelerator(ALDSGD(DPSGD(graphs.ring(4))), cpu=True)
loader, model, optimizer = accelerator.prepare(loader, model, optimizer)
for inputs, targets in loader:
    accelerator.backward(torch.nn.functional.cross_entropy(model(inputs), targets))
    optimizer.step()
    optimizer.zero_grad()
