"""A custom method that reads the model of each neighbour, by swapping a copy over each matching."""

import torch

from aldsgd import Algorithm, Exchange, Gossip, Pairs, Step


class Farthest(Algorithm):
    """Move each worker halfway toward the neighbour whose model is farthest from its own."""

    def __init__(self, graphs):
        graph = graphs[0] if isinstance(graphs, tuple) else graphs
        self.n, self.heard = graph.n, [f"heard{k}" for k in range(len(graph.matchings))]
        self.state = dict.fromkeys(self.heard, "row")
        pairs = zip(graph.matchings, self.heard, strict=True)
        self.exchanges = Step(after=[Exchange(Pairs((m,)), Gossip(1.0), name) for m, name in pairs])

    def step(self, t):
        return self.exchanges

    def update(self, step, state, gradients, local):
        local(gradients)
        if step.after:
            for name in self.heard:
                getattr(state, name).copy_(state.x)
            yield from step.after
            ways = torch.stack([getattr(state, name) - state.x for name in self.heard])  # (neighbours, workers, P)
            farthest = ways.norm(dim=2).argmax(dim=0)
            state.x.add_(ways[farthest, range(len(state.x))], alpha=0.5)
