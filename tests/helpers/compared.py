"""Runs that must not depend on the number of processes: their configurations, and what is compared of each."""

import numpy as np
import torch

from aldsgd.al_dsgd import Averaging, Force, paper_leaders
from aldsgd.data.datasets import load
from aldsgd.method.leader_variants import Following
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.training.trainer import Trainer
from experiments.running.configuration import RunConfig

# 8 workers, batch 16, 5 steps an epoch.
BASE = RunConfig(model="logistic", lr=0.05, batch=16, epochs=2, eval_every=2, precision="float64", train_images=640,
                 test_images=100, graph="paper:53.8", method="aldsgd")  # fmt: skip
METHODS = {
    "dpsgd": BASE.but(method="dpsgd"),
    "dpsgd_cwa": BASE.but(method="dpsgd_cwa"),
    "dpsgd_cwa_rotating": BASE.but(method="dpsgd_cwa", graphs=3),
    "matcha": BASE.but(method="matcha"),
    "allreduce": BASE.but(method="allreduce"),
    "released_dpsgd": BASE,
    "released_matcha": BASE.but(core="matcha"),
    "printed_dpsgd": BASE.but(order="printed"),
    "printed_matcha": BASE.but(core="matcha", order="printed", force_scale="lr"),
    "rotating": BASE.but(graphs=3, period=2),
    "nesterov": BASE.but(momentum=0.9, nesterov=True, schedule="cosine", warmup=0.5),
    "printed_adam": BASE.but(optimizer="adam", lr=0.01, order="printed", force_scale="lr"),
    "rates": BASE.but(lr=tuple(0.01 * k for k in range(1, 9)), momentum=0.5),
}
# What their exchanges and states need: broadcasts in groups from the best by scores, workers that wait, a centre, a
# weighted reduction, one number for each tensor.
LEADERS = {
    "lsgd_released": BASE.but(method="lsgd_released", groups=2, tau=4, tau_local=2, slow_workers=3, momentum=0.9),
    "eamsgd": BASE.but(method="eamsgd", tau=2),
    "wasgd_plus": BASE.but(method="wasgd_plus", tau=2, sharpness=5.0),
    "lgrawa": BASE.but(method="lgrawa", tau=3, norms="batch"),
}
# Two rows before the move; an all-reduce first; a number that is kept; a row that is replaced; packed rows, drawn and
# not; numbers beside rows; outer steps; pairs that change; messages that are handed on; two rounds in a row; a second
# gradient; a part of a row; packed rows to all; leaders over weighted edges; arcs; two rows after local steps; two
# packed rows; some who receive more than others; few that move, and hand on what they have.
GOSSIP = {
    "gt": BASE.but(method="gt", graphs=2),
    "mt": BASE.but(method="mt"),
    "dsgd_ac": BASE.but(method="dsgd_ac", schedule="cosine", warmup=0.5, start_epoch=1),
    "decentlam": BASE.but(method="decentlam"),
    "choco_qsgd": BASE.but(method="choco", compressor="qsgd"),
    "choco_topk": BASE.but(method="choco", core="qg"),
    "choco_sign": BASE.but(method="choco", compressor="sign"),
    "sgp": BASE.but(method="sgp"),
    "slowmo": BASE.but(method="slowmo", inner="qg", tau=7),
    "noloco": BASE.but(method="noloco", tau=4),
    "gasloc": BASE.but(method="gasloc", tau=4, graph="matching"),
    "demo": BASE.but(method="demo", lr=0.005),
    "relaysgd": BASE.but(method="relaysgd"),
    "demuon": BASE.but(method="demuon"),
    "dfedsam": BASE.but(method="dfedsam", tau=3, gossips=2),
    "streaming_diloco": BASE.but(method="streaming_diloco", tau=8, fragments=2),
    "sparseloco": BASE.but(method="sparseloco", tau=4),
    "led_momentum": BASE.but(core="qg", graph="base:4"),
    "one_peer": BASE.but(method="dpsgd", graph="one_peer"),
    "kgt": BASE.but(method="kgt", graphs=2, tau=4),
    "motef": BASE.but(method="motef", compressor="randomk"),
    "epidemic": BASE.but(method="epidemic", form="local"),
    "teleportation": BASE.but(method="teleportation", momentum=0.9),
}
# Rows that are no numbers, over links and to all; false rows, lies and a cap; defences; a false leader.
FAULTS = {
    "nan": BASE.but(fault="nan", faulty=(1, 6), fault_from=5),
    "nan_to_all": BASE.but(method="allreduce", fault="nan", faulty=(3,), fault_from=5),
    "noise_clip_cap": BASE.but(fault="noise", faulty=(1,), lies=True, defence="clip", lead_cap=3),
    "old_trimmed": BASE.but(method="gt", fault="old", faulty=(1, 4), defence="trimmed", graph="complete"),
    "random_leader": BASE.but(method="lsgd", tau=2, fault="random", faulty=(5,), lies=True, defence="median"),
}
# Models that are read before they are mixed, over several rounds; a number that the move leaves, and steps by the rate.
PARTS = {
    "receiver": BASE.but(judge="receiver", selection="soft", sharpness=3.0, graphs=2),
    "gradient": BASE.but(judge="gradient", selection="rank", shift=0.2, schedule="cosine", timing="rate"),
}
CONFIGURATIONS = {
    **METHODS,
    **PARTS,
    **LEADERS,
    **GOSSIP,
    **FAULTS,
    **{f"{name}_float32": c.but(precision="float32", epochs=1, eval_every=1) for name, c in METHODS.items()},
    # BatchNorm: running statistics differ between workers, and are needed for the averaged model. So do labels, and
    # what each worker is tested on.
    "statistics": BASE.but(
        model="resnet_small",
        train_images=256,
        epochs=2,
        eval_every=1,
        bn_images=64,
        split="dirichlet",
        dirichlet_alpha=1.0,
        personalised=True,
    ),
}


def compared_on(processes: int) -> dict:
    """Return every configuration for two processes. More processes take longer, and so compare fewer."""
    return {2: CONFIGURATIONS, 4: METHODS | FAULTS, 8: METHODS | PARTS | LEADERS | GOSSIP}[processes]


def trained(config: RunConfig, world: World) -> dict:
    """Train one configuration; on rank 0, what must not depend on the number of processes."""
    data = load(config.dataset).subset(config.train_images, config.test_images)
    algorithm = config.algorithm(5)
    leaders, selected = [], {}
    for kind in (Averaging, Force, Following):
        selected[kind] = kind.rows

        def logged(self, hood, losses, lr, rows=kind.rows):
            if hosting.neighbourhood(hood.links) is hood:  # not of the few steps by which a run is known
                leaders.append(torch.stack(paper_leaders(hood, losses)))
            return rows(self, hood, losses, lr)

        kind.rows = logged
    n, centres = algorithm.n, algorithm.centres
    hosting = ProcessNetwork(n, world, centres) if world.size > 1 else LocalNetwork(n, centres=centres)
    build = config.build(data)
    trainer = Trainer(algorithm, build, data, config.settings(), network=hosting)
    try:
        result = trainer.run()
    finally:
        for kind, rows in selected.items():
            kind.rows = rows
    parameters = [hosting.bring(i, [trainer.stepper.tensors(i)["x"]])[0].clone() for i in range(n + centres)]
    found = {"parameters": torch.stack(parameters).numpy(), "wire_bytes": hosting.total_wire_bytes()}
    if leaders:
        log = torch.stack(leaders)
        first = hosting.workers.start
        log = [log[:, :, i - first if i in hosting.workers else 0] for i in range(config.workers)]
        found["leaders"] = torch.stack([hosting.bring(i, [log[i]])[0] for i in range(config.workers)]).numpy()
    for row in (row for row in result.rows if row["worker"] is None):
        found |= {k: np.append(found.get(k, []), v) for k, v in row.items() if v is not None and "seconds" not in k}
    return found
