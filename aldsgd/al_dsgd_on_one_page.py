"""AL-DSGD (arXiv 2405.11389) and the README's three headline runs, in plain PyTorch, to read and to copy.

    python aldsgd/al_dsgd_on_one_page.py

This trains the baseline, AL-DSGD and the control with the authors' graphs, schedule and coefficients. To finish within
a minute, it uses an MLP on scikit-learn's digits, which says nothing about the gains of the ResNet-50 on CIFAR-10.
The file imports nothing from this package, and the experiments do not use it: to change them, edit al_dsgd.py. A test
checks that both train the same models.
"""

import copy
from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch import Tensor, nn

type Edges = Sequence[tuple[int, int]]
#: Returns the edges that are used at step t, and their mixing weight.
type Schedule = Callable[[int], tuple[Edges, float]]

# The authors' densest graphs, as lists of matchings. A matching is a set of edges that share no worker.
A = [[(1, 5), (6, 7), (0, 4), (2, 3)], [(1, 7), (3, 6)], [(1, 0), (3, 7), (5, 6)], [(1, 2), (7, 0)], [(3, 1)]]
B = [[(4, 6), (5, 2), (3, 1), (7, 0)], [(4, 2), (0, 5)], [(4, 3), (0, 2), (6, 5)], [(4, 7), (2, 3)], [(0, 4)]]
NO_LEADERS = {"c1": 0.0, "c2": 0.0, "p1": 0.0, "p2": 0.0}  # AL-DSGD is then D-PSGD
#: The graphs of each run, and its coefficients where they differ from the defaults.
RUNS = {"baseline": ([A], NO_LEADERS), "AL-DSGD": ([A, B], {}), "control": ([A, B], NO_LEADERS)}


def al_dsgd(
    model: nn.Module,
    batch: Callable[[int, int], tuple[Tensor, Tensor]],
    graphs: Sequence[Edges],
    steps: int,
    lr: float = 0.1,
    c1: float = 0.3,
    c2: float = 0.1,
    p1: float = 0.2,
    p2: float = 0.2,
    schedule: Schedule | None = None,
    **sgd: Any,
) -> list[nn.Module]:
    """Train a copy of ``model`` for each worker, and return them all.

    ``batch(t, i)`` returns the inputs and targets of worker i at step t. Without a ``schedule``, the ``graphs`` rotate
    and all their edges are used. c1 and c2 are the averaging weights of the two leaders, and p1 and p2 are the
    strengths of the pull toward them. ``sgd`` has further options of torch's SGD.
    """
    n = 1 + max(worker for edges in graphs for edge in edges for worker in edge)
    models = [copy.deepcopy(model) for _ in range(n)]
    optimizers = [torch.optim.SGD(model.parameters(), lr, **sgd) for model in models]

    for t in range(steps):
        losses = []
        for i in range(n):  # every worker takes a step on its own data
            inputs, targets = batch(t, i)
            optimizers[i].zero_grad()
            loss = nn.functional.cross_entropy(models[i](inputs), targets)
            loss.backward()
            optimizers[i].step()
            losses.append(loss.item())

        graph = graphs[t % len(graphs)]
        edges, weight = schedule(t) if schedule else (graph, alpha(graph, n))
        # A worker is first in its own neighbourhood, so it wins a tie.
        neighbourhood = [[i, *(b if a == i else a for a, b in edges if i in (a, b))] for i in range(n)]
        y = [nn.utils.parameters_to_vector(model.parameters()).detach() for model in models]
        for i in range(n):  # it averages with its neighbours, and is pulled toward two leaders among them
            best = min(neighbourhood[i], key=lambda j: losses[j])
            largest = max(neighbourhood[i], key=lambda j: len(neighbourhood[j]))
            mixed = y[i] + weight * sum(y[j] - y[i] for j in neighbourhood[i])
            u = (1 - c1 - c2) * mixed + c1 * y[best] + c2 * y[largest]
            x = u - p1 * (u - y[best]) - p2 * (u - y[largest])
            nn.utils.vector_to_parameters(x, models[i].parameters())
    return models


def alpha(edges: Edges, n: int) -> float:
    """Return the best equal edge weight, 2 / (lambda_2 + lambda_max) of the Laplacian (Xiao and Boyd 2004)."""
    laplacian = torch.zeros(n, n, dtype=torch.double)
    for a, b in edges:
        laplacian[[a, b], [a, b]] += 1
        laplacian[[a, b], [b, a]] -= 1
    eigenvalues = torch.linalg.eigvalsh(laplacian)
    return 2 / float(eigenvalues[1] + eigenvalues[-1])


def train_run(name: str, model: nn.Module, batch: Callable, steps: int, lr: float = 0.1) -> list[nn.Module]:
    """Train one of ``RUNS`` with the schedule of the authors' code, which alternates between two matchings.

    On graph A alone, these matchings join workers 0 and 4 only to each other. Graph B reconnects them.
    """
    matchings, coefficients = RUNS[name]
    graphs = [[edge for matching in graph for edge in matching] for graph in matchings]
    weights = [alpha(edges, 8) for edges in graphs]
    first = 0 if len(graphs) == 1 else 1  # the matching with which the recorded runs start

    def schedule(t: int) -> tuple[Edges, float]:
        earlier_uses, k = divmod(t, len(graphs))
        return matchings[k][(first + earlier_uses) % 2], weights[k]

    return al_dsgd(model, batch, graphs, steps, lr, schedule=schedule, weight_decay=5e-4, **coefficients)


def main(steps: int = 500) -> None:
    from sklearn.datasets import load_digits

    torch.manual_seed(0)
    images, labels = map(torch.tensor, load_digits(return_X_y=True))
    images, order = images.float() / 16, torch.randperm(len(labels))
    shards, test = order[:1440].view(8, -1), order[1440:]  # each worker has 180 training images of its own
    draws = torch.randint(shards.shape[1], (steps, 8, 16))  # all three runs get the same batches of 16
    model = nn.Sequential(nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 10))

    def batch(t: int, i: int) -> tuple[Tensor, Tensor]:
        samples = shards[i, draws[t, i]]
        return images[samples], labels[samples]

    print("Test accuracy (%) of workers 0 to 7 on the digits, with one seed")
    for name in RUNS:
        workers = train_run(name, model, batch, steps)
        accuracy = 100 * torch.stack([net(images[test]).argmax(1) == labels[test] for net in workers]).float().mean(1)
        each_worker = " ".join(f"{value:.1f}" for value in accuracy)
        print(f"{name:8}  {each_worker}  mean {accuracy.mean():.1f}  worst {accuracy.min():.1f}")


if __name__ == "__main__":
    main()
