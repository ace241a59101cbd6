"""Trainers in virtual time, and a plain reference for them."""

import heapq
import math

import torch
from torch import nn
from torch.nn.functional import cross_entropy

from aldsgd.data.datasets import load
from aldsgd.data.shards import normalise
from aldsgd.training.start_run import trainer_for
from experiments.running.configuration import RunConfig

AT_ONCE = dict(latency=0.0, bandwidth=1e300)
BASE = RunConfig(
    model="logistic", graph="ring", train_images=320, test_images=40, epochs=3, lr=0.1, lr_drops=((2, 0.1),),
    momentum=0.9, precision="float64", bn_images=16, **AT_ONCE,
)  # fmt: skip
DATA = load("digits").subset(320, 40)


def trainer(**changes):
    config = BASE.but(**changes)
    data = DATA if config.train_images == 320 else load("digits").subset(config.train_images, 40)
    steps = -(-config.train_images // (config.workers * config.batch))
    return trainer_for(config.algorithm(steps), config.build(data), data, config.settings())


class Plain:
    """Asynchronous AL-DSGD, as its equation, worker after worker and event after event."""

    def __init__(self, run, config):
        self.run, self.config, self.n = run, config, run.algorithm.n
        self.modules = [nn.Sequential(nn.Flatten(), nn.Linear(64, 10)).double() for _ in range(self.n)]
        self.x = [row.clone() for row in run.state.x]

    def gradient(self, i, k):
        plan = self.run.batches.epoch(k // self.run.steps, [i])
        index = plan.index[0, k % self.run.steps]
        inputs = normalise(DATA.train_inputs[index], DATA.mean, DATA.std, torch.float64)
        module = self.modules[i]
        nn.utils.vector_to_parameters(self.x[i], module.parameters())
        loss = cross_entropy(module(inputs), DATA.train_targets[index])
        gradient = torch.autograd.grad(loss, list(module.parameters()))
        return loss.item(), torch.cat([g.flatten() for g in gradient]) + 5e-4 * self.x[i]

    def simulate(self, until, latency, link, limit):
        graph = self.config.algorithm(self.run.steps).core.graphs[0]
        near = [[a + b - i for m in graph.matchings for a, b in m if i in (a, b)] for i in range(self.n)]
        alpha = self.run.algorithm.core.alphas[0]
        events, order, box, velocity = [], 0, [{} for _ in near], [torch.zeros_like(x) for x in self.x]
        count, busy = [0] * self.n, [0.0] * self.n

        def at(*event):
            nonlocal order
            order += 1
            heapq.heappush(events, (*event[:2], order, *event[2:]))

        def begin(i, now, loss):
            busy[i] = max(busy[i], now)
            for j in near[i]:
                busy[i] += link
                at(busy[i] + latency, 1, j, (i, self.x[i].clone(), loss, len(near[i]), now))
            at(now + self.run.stepper.times(i, count[i]), 0, i, now)

        for i in range(self.n):
            begin(i, 0.0, math.inf)
        while events[0][0] <= until:
            now, kind, _, i, body = heapq.heappop(events)
            if kind == 1:
                box[i][body[0]] = body
                continue
            loss, gradient = self.gradient(i, count[i])
            count[i] += 1
            entries = [(i, self.x[i], loss, len(near[i]), now)] + [box[i][j] for j in near[i] if j in box[i]]
            able = [e for e in entries if math.isfinite(e[2])]
            best, largest = min(able, key=lambda e: e[2]), max(able, key=lambda e: e[3])
            fade = [math.exp(-max(now - e[4] - 1, 0) / limit) for e in (best, largest)]
            c1, c2, p1, p2 = 0.3 * fade[0], 0.1 * fade[1], 0.2 * fade[0], 0.2 * fade[1]
            gossip = (1 - alpha * (len(entries) - 1)) * self.x[i] + alpha * sum(e[1] for e in entries[1:])
            u = (1 - c1 - c2) * gossip + c1 * best[1] + c2 * largest[1]
            u = u - p1 * (u - best[1]) - p2 * (u - largest[1])
            velocity[i] = 0.9 * velocity[i] + gradient
            rate = 0.1 if body < 2 * self.run.steps else 0.01
            self.x[i] = u - rate * velocity[i]
            begin(i, now, loss)
        return torch.stack(self.x), count
