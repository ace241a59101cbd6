"""Resume after a crash, to the same numbers as an uninterrupted run.

torchrun --standalone --nproc_per_node 4 --max-restarts 3 docs/examples/resume.py
"""

import os
from pathlib import Path

import torch

from aldsgd import ALDSGD, DPSGD, DecentralizedOptimizer, load
from aldsgd.graphs import ring

rank, n, digits = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"]), load("digits")
inputs, targets = (part[rank : len(part) // n * n : n] for part in (digits.train_inputs / 255, digits.train_targets))
model = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))
sgd = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
optimizer = DecentralizedOptimizer(sgd, model, ALDSGD(DPSGD(ring(n))))
done = sum(all(Path(f"{epoch}-{other}.pt").exists() for other in range(n)) for epoch in range(5))  # epochs saved by all
if done:
    for part, state in zip((model, optimizer), torch.load(f"{done - 1}-{rank}.pt"), strict=True):
        part.load_state_dict(state)
for epoch in range(done, 5):
    for batch in torch.randperm(len(inputs), generator=torch.Generator().manual_seed(epoch)).split(64):
        optimizer.zero_grad()
        loss = torch.nn.functional.cross_entropy(model(inputs[batch]), targets[batch])
        loss.backward()
        optimizer.step(loss=loss)
    torch.save([model.state_dict(), optimizer.state_dict()], f"{rank}.part")
    os.replace(f"{rank}.part", f"{epoch}-{rank}.pt")  # a crash never leaves half a checkpoint
