"""A program of 3b9a5476: a method whose four hooks were since moved into ``update``, as docs/upgrading.md says.

``python hooked.py`` made the checkpoint and the rows beside it.
"""

from torch import nn

from aldsgd import Algorithm, Exchange, Gossip, Pairs, Settings, Step, Trainer, load
from aldsgd.graphs import ring


class Careful(Algorithm):
    """Two rounds of gossip, which a worker follows the less the larger its losses have been."""

    state = {"own": "row", "loss": "number"}

    def __init__(self, graph, weight=0.3):
        self.n, self.twice = graph.n, (Exchange(Pairs(graph.matchings), Gossip(weight)),) * 2

    def step(self, t):
        return Step(after=self.twice if t % 3 else ())

    def begin(self, state):
        state.loss.fill_(2.0)

    def update(self, step, state, gradients, local):
        state.loss.lerp_(state.losses[:, None].to(state.loss), 0.5)
        local(gradients)
        state.own.copy_(state.x)
        for exchange in step.after:
            state.x.lerp_(state.own, 0.1)
            yield exchange
        state.x.lerp_(state.own, state.loss / (4 + state.loss))


def model():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 8), nn.BatchNorm1d(8), nn.ReLU(), nn.Linear(8, 10))


def run(folder, on_record=lambda rows: None):
    trainer = Trainer(Careful(ring(4)), model, load("digits").subset(128, 32), Settings(epochs=5, batch=8, lr=0.1))
    return trainer.run(on_record, checkpoints=folder, checkpoint_every=3)


if __name__ == "__main__":
    print(run("checkpoints").final)
