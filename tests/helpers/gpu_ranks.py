"""Several ranks, each on a simulated GPU. Gloo carries the messages, whose log is replayed under NCCL's rules."""

import json
from collections import defaultdict
from functools import partial
from unittest.mock import patch

import numpy as np
import torch
import torch.distributed as dist

from aldsgd.data.datasets import load
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import join
from aldsgd.training.trainer import Trainer
from tests.helpers.compared import CONFIGURATIONS
from tests.helpers.pretended_gpu import Graph, pretended
from tests.helpers.simulated_machine import init_with_gloo


def train(name, world=None):
    """Train a configuration for one epoch of five steps; return the trainer and, on rank 0, all models."""
    config = CONFIGURATIONS[name].but(epochs=1, eval_every=1)
    data, algorithm = load("digits").subset(config.train_images, 20), config.algorithm(5)
    network = world and ProcessNetwork(algorithm.n, world, algorithm.centres)
    settings = config.settings(world.device if world else "cpu")
    trainer = Trainer(algorithm, config.build(data), data, settings, network=network)
    trainer.run()
    rows = range(algorithm.n + algorithm.centres)
    models = [trainer.network.bring(i, [trainer.stepper.tensors(i)["x"]])[0].cpu().clone() for i in rows]
    return trainer, torch.stack(models).numpy()


def describe(tensor):
    assert tensor.is_cuda and tensor.is_contiguous(), "NCCL takes only contiguous tensors on the GPU"
    return f"{tensor.numel()} {tensor.dtype}"


def simulated_gpus(session, timeout, folder, names):
    """The job of one rank. Afterwards the CUDA graphs of the last rank alone are broken for one more run."""
    log, init, batch = [], partial(init_with_gloo, dist.init_process_group), dist.batch_isend_irecv

    def logged_batch(operations):
        log.append([[op.op is dist.isend, op.peer, describe(op.tensor)] for op in operations])
        return batch(operations)

    def logged(name):
        collective = getattr(dist, name)

        def call(*tensors, async_op=False):
            assert async_op, "NCCL enforces no timeout on a synchronous collective"
            log.append(f"{name} of {[*map(describe, tensors)]}")
            return collective(*tensors, async_op=True)

        return call

    replaced = {name: logged(name) for name in ("all_reduce", "all_gather_single")}
    with (
        pretended(),
        patch.multiple(dist, init_process_group=init, batch_isend_irecv=logged_batch, **replaced),
        join("cuda", timeout) as session.world,
    ):
        world, results = session.world, {}
        for name in names.split(","):
            trainer, results[name] = train(name, world)
            assert trainer.stepper.captured, trainer.workers.engine_reason
        with patch.object(Graph, "replay", (lambda graph: None) if world.rank == world.size - 1 else Graph.replay):
            trainer, results["one rank broken"] = train("dpsgd", world)
        record = {"log": log, "engine": trainer.workers.engine, "reason": trainer.workers.engine_reason}
        (folder / f"{world.rank}.json").write_text(json.dumps(record))
        if world.rank == 0:
            np.savez(folder / "models.npz", **results)


def stuck_ranks(logs):
    """Replay each rank's operations as NCCL would, and return the ranks that never finish.

    A rank runs one collective or one batch of messages at a time. A collective needs all ranks at the same one. Nothing
    is buffered: a send ends only while its peer is at the matching receive. There are no tags, so the messages between
    two ranks pair up in order, and must agree in size and type.
    """
    queues = [[entry if isinstance(entry, str) else list(entry) for entry in log] for log in logs]
    while any(queues):
        current = [queue[0] if queue else None for queue in queues]
        if isinstance(current[0], str) and current.count(current[0]) == len(current):
            for queue in queues:
                queue.pop(0)
            continue
        waiting = defaultdict(list)
        for rank, entry in enumerate(current):
            for message in entry if isinstance(entry, list) else ():
                waiting[message[0], rank, message[1]].append(message)
        matched = set()
        for (sends, rank, peer), messages in list(waiting.items()):
            for sent, received in zip(messages, waiting[False, peer, rank], strict=False) if sends else ():
                if sent[2] != received[2]:
                    break
                current[rank].remove(sent)
                current[peer].remove(received)
                matched.update((rank, peer))
        if not matched:
            break
        for rank in matched:
            if not current[rank]:
                queues[rank].pop(0)
    return [rank for rank, queue in enumerate(queues) if queue]
