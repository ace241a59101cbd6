"""Communicate only every 20 steps, with DiLoCo. ``LocalSGD`` is used in the same way.

torchrun --standalone --nproc_per_node 2 docs/examples/local_steps.py
"""

import os

import torch

from aldsgd import DecentralizedOptimizer, DiLoCo

n = int(os.environ["WORLD_SIZE"])
model = torch.nn.Linear(20, 1)
optimizer = DecentralizedOptimizer(torch.optim.AdamW(model.parameters(), lr=0.01), model, DiLoCo(n, tau=20))
for _ in range(100):
    inputs = torch.randn(32, 20)
    loss = (model(inputs) - inputs.sum(1, keepdim=True)).square().mean()
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
found = optimizer.evaluate(lambda model: (model(torch.eye(20)) - 1).square().mean())
if os.environ["RANK"] == "0":
    print(f"error {found.averaged:.3f}, {found.sent} bytes sent, and {found.evaluating} to evaluate")
