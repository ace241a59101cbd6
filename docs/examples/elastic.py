"""Continue when workers fail, and let replacements join. This needs Python 3.13, the last that torchft has a build for.

python -m pip install torchft==0.2.0 opentelemetry-sdk==1.45.3
python -m aldsgd.own_loop.launch --nproc_per_node 4 docs/examples/elastic.py
"""

import os

import torch

from aldsgd import ALDSGD, DPSGD, DecentralizedOptimizer, load
from aldsgd.graphs import line, ring


def method(n):  # for any number of workers
    return ALDSGD(DPSGD(ring(n) if n > 2 else line(n)))


rank, n, digits = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"]), load("digits")
inputs, targets = digits.train_inputs[rank::n] / 255, digits.train_targets[rank::n]
model = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))
optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, method, elastic=True)
while optimizer.taken < 300:  # counts the steps of the whole job, also for a worker that joined later
    batch = torch.randint(len(inputs), (16,))
    optimizer.zero_grad()
    loss = torch.nn.functional.cross_entropy(model(inputs[batch]), targets[batch])
    loss.backward()
    optimizer.step(loss=loss)
found = optimizer.evaluate(lambda m: (m(digits.test_inputs / 255).argmax(1) == digits.test_targets).float().mean())
if rank == 0:
    print(f"worst {found.worst():.3f}, averaged {found.averaged:.3f}", *found.happened, sep="\n")
