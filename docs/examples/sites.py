"""Train across sites that keep their data. Start it at each site, with its own ``--node_rank``.

    torchrun --nnodes 2 --node_rank 0 --master_addr ADDRESS --nproc_per_node 1 docs/examples/sites.py

The connection is not encrypted or authenticated. Copy the folder ``shared`` to the other sites, which can then predict
with ``load_model("shared", build=...).predict("new.csv")``. For regression, train on ``(targets - mean) / std``, with
``mean, std = data.scale``.
"""

import torch

from aldsgd import DPSGD, DecentralizedOptimizer, load
from aldsgd.graphs import line
from aldsgd.network.world import join
from aldsgd.own_loop.sites import one_table
from aldsgd.workers.saved_models import describe, save_models

world = join()  # creates the process group on the network interface that reaches ADDRESS
rank, n = world.rank, world.size
file, classes = ("north.csv", "west.csv")[rank], ("no", "yes")
table = one_table(world, load(f"table:{file},readmitted", classes=classes).table)
data = load(f"table:{file},readmitted", classes=classes, table=table)

model = torch.nn.Linear(*data.shape, len(classes))
optimizer = DecentralizedOptimizer(torch.optim.SGD(model.parameters(), lr=0.1), model, DPSGD(line(n)))
for _ in range(200):  # the same number of steps at every site, whatever its size
    batch = torch.randint(len(data.train_targets), (16,))
    optimizer.zero_grad()
    torch.nn.functional.cross_entropy(model(data.train_inputs[batch]), data.train_targets[batch]).backward()
    optimizer.step()
found = optimizer.evaluate(lambda m: (m(data.test_inputs).argmax(1) == data.test_targets).float().mean())
print(f"{file}: own model {found.workers[rank]:.3f}, averaged {found.averaged:.3f}")
with optimizer.averaged() as averaged:
    if rank == 0:
        save_models("shared", describe(data, None), {"averaged": averaged.state_dict()})
world.leave()
