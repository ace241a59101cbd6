"""Measure the assumptions of the theory during real AL-DSGD training.

Eight workers train on the paper's 53.8 % graph, with IID and with Dirichlet shards. The script measures the smoothness
(by power iteration on Hessian-vector products and by gradient differences), the variance of a mini-batch gradient, and
the dissimilarity zeta^2 of the workers' gradients. It also measures how well the loss on 16 samples ranks the workers,
how often each leader really is the best neighbour, and the largest distance between a worker and its leader.

It trains logistic regression and an MLP on the digits data set. If --data or $ALDSGD_DATA contains Fashion-MNIST (or
else CIFAR-10), it also trains the small ResNet. The CSV files name the data that was used.

Expected result: after the first exchange, a mini-batch loss ranks the workers little better than chance. With Dirichlet
shards it does worse than chance, because a low loss mainly indicates an easy shard. The highest-degree candidate is the
best one more often than the lowest-loss candidate, and the pull stays bounded.

Command:  python -m experiments.theory.assumptions [--data DIR]
          An interrupted run resumes when you repeat the command.
Hardware: two CPU cores. Time: about fifteen minutes with images, one without.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from aldsgd import DPSGD
from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import paper_graph
from aldsgd.support.errors import ConfigError
from aldsgd.theory import records
from experiments.report.statements import Case, Statement, allowed_step, at_most, gaps, intervals, named
from experiments.shared.theory_common import Frame, Frames, kept, script

if TYPE_CHECKING:
    from aldsgd.data.datasets import Data


USES_IMAGES = True
SPLITS: dict[str, dict[str, Any]] = {
    "iid": {"split": "iid"},
    "dirichlet 0.1": {"split": "dirichlet", "dirichlet_alpha": 0.1, "min_shard": 16},
}
LEVEL = "53.8"
BATCH = 16
DECAY = 5e-4
# (data set, model, learning rate, training and test images, epochs, epochs with a measurement, steps between probes)
SETTINGS: dict[str, list[tuple]] = {
    "smoke": [("digits", "logistic", 0.1, None, None, 2, (0, 2), 6)],
    "cpu": [("digits", "logistic", 0.1, None, None, 30, (0, 3, 10, 30), 6),
            ("digits", "mlp", 0.1, None, None, 30, (0, 3, 10, 30), 6)],
}  # fmt: skip
IMAGES = ("resnet_small", 0.1, 2000, 1000, 6, (0, 2, 6), 12)
CURVATURE_SAMPLES = 512


def image_setting(options) -> list[tuple]:
    """Settings on the first image data set that can be read, if there is one."""
    from aldsgd.data.datasets import load

    if options.preset == "smoke":
        return []
    for name in ("fashionmnist", "cifar10"):
        try:
            load(name, options.data)
        except ConfigError:
            continue
        return [(name, *IMAGES)]
    if options.data is not None:
        raise ConfigError(f"no fashionmnist or cifar10 in --data {options.data}: leave it out to use the digits alone")
    return []


def one_run(setting: tuple, split: str, seed: int, data: Data) -> list[list[dict]]:
    """[measurements at some epochs, probes of the leaders, the way to the leaders by epoch] of one run."""
    import torch

    from aldsgd.data.shards import normalise
    from aldsgd.network.one_process import mean_row
    from aldsgd.theory.trajectories import (
        LeaderProbe,
        Objective,
        curvature,
        difference_quotient,
        dissimilarity,
        gradient_variance,
    )
    from aldsgd.training.settings import Settings
    from aldsgd.training.trainer import Trainer
    from aldsgd.workers import models

    dataset, model, lr, _, _, epochs, measured, every = setting
    algorithm = ALDSGD(DPSGD(paper_graph(LEVEL)))
    build = partial(models.build, model, data.outputs, data.shape)
    settings = Settings(epochs=epochs, lr=lr, batch=BATCH, weight_decay=DECAY, seed=seed, **SPLITS[split])
    trainer = Trainer(algorithm, build, data, settings)
    inputs = normalise(data.train_inputs, data.mean, data.std, torch.float32)
    shards = [torch.from_numpy(shard) for shard in trainer.batches.shards]
    module = build()  # the architecture; its parameters are not read
    local = [Objective(module, inputs[shard], data.train_targets[shard], DECAY) for shard in shards]
    pick = torch.from_numpy(np.random.default_rng(seed).permutation(data.recorded_order())[:CURVATURE_SAMPLES])
    whole = Objective(module, inputs[pick], data.train_targets[pick], DECAY)
    probe = LeaderProbe(trainer, build(), every)
    shared = {"dataset": dataset, "model": model, "split": split, "seed": seed, "train_images": len(inputs)}
    rows, quotients = [], []

    def along(step, losses):
        nonlocal before
        if step % every == 0:
            now = mean_row(trainer.workers.parameters).float()
            if not torch.equal(now, before):
                quotients.append(difference_quotient(whole, before, now))
            before = now

    before = mean_row(trainer.workers.parameters).float()
    for epoch in range(epochs + 1):
        if epoch in measured:
            mean, distance = trainer.network.mean_and_distance(trainer.workers.parameters)
            size, residual = curvature(whole, mean)
            rng = np.random.default_rng([seed, epoch])
            noise = [
                gradient_variance(f, row, BATCH, 8, rng)
                for f, row in zip(local, trainer.workers.parameters, strict=True)
            ]
            zeta2, norm2 = dissimilarity(local, mean)
            rows.append(
                {
                    **shared, "epoch": epoch, "lr": lr, "curvature": size, "residual": residual,
                    "quotient": max(quotients, default=np.nan), "variance": float(np.mean(noise)),
                    "largest_variance": float(np.max(noise)), "zeta2": zeta2, "gradient2": norm2,
                    "consensus": distance,
                }
            )  # fmt: skip
            quotients.clear()
        if epoch < epochs:
            trainer.train_epoch(epoch, along)
    probes = [{**shared, "epoch": row["step"] / trainer.steps, **row} for row in probe.rows]
    pulls = [
        {**shared, "epoch": epoch, "lr": lr, **{f"largest_{name}": max(row[name] for row in own) for name in
                                                ("distance", "gradient")}}
        for epoch in range(epochs)
        if (own := probe.pulls[epoch * trainer.steps : (epoch + 1) * trainer.steps])
    ]  # fmt: skip
    return [rows, probes, pulls]


def tables(options) -> dict[str, list[dict]]:
    from aldsgd.data.datasets import content_hash, load

    settings = [*SETTINGS[options.preset], *image_setting(options)]
    recorded = records.described(options.results, "theory_assumptions")
    if recorded and recorded["preset"] == "cpu":
        before = set(records.read(options.results, "theory_assumptions")[1]["assumptions"]["dataset"])
        now = {setting[0] for setting in settings}
        if before != now:
            raise ConfigError(
                f"{options.results} holds this script's tables on {', '.join(sorted(before))}, and now it finds "
                f"{', '.join(sorted(now))}: give --data, or choose another --results"
            )
    names = ("assumptions", "assumptions_leaders", "assumptions_force")
    rows: dict[str, list[dict]] = {name: [] for name in names}
    for setting in settings:
        data = load(setting[0], options.data).subset(setting[3], setting[4])
        for split in SPLITS:
            for seed in options.seeds:
                what = {"setting": setting, "split": split, "seed": seed, "data": content_hash(data)}
                found = kept(options, what, partial(one_run, setting, split, seed, data))
                for name, more in zip(names, found, strict=True):
                    rows[name] += more
            print(f"  {setting[0]}, {setting[1]}, {split}: {len(options.seeds)} runs done", flush=True)
    return rows


ALONG = "Logistic regression and an MLP on the digits data set, and a small ResNet on images"
KIND = "{dataset} {model}, {split}"


def statements(frames: Frames) -> list[Statement]:
    rows = named(frames["assumptions"], KIND)
    sampled, steep = rows.groupby(["name", "seed"])["curvature"].transform("max"), rows["lr"] * rows["curvature"]
    start = rows[rows["epoch"] == 0].groupby("name")["variance"].mean()
    later = rows[rows["epoch"] > 0].groupby(["name", "seed"], sort=False)["variance"].max()
    last = rows[rows["epoch"] == rows.groupby("name")["epoch"].transform("max")]
    found = [
        Statement(
            "F is smooth along the training path: no difference quotient of the gradient exceeds the measured "
            "curvature",
            "largest ratio of quotient to curvature",
            at_most(rows["quotient"] / sampled, 1),
            ALONG,
        ),
        Statement(
            "The learning rate satisfies ηL ≤ 1, where L is the measured curvature of F",
            "largest ηL",
            at_most(steep, 1),
            ALONG,
        ),
        Statement(
            "The learning rate satisfies the step-size condition of the bound for this graph",
            "largest ratio of ηL to its limit",
            at_most(steep / allowed_step(), 1),
            ALONG,
        ),
        Statement(
            "The gradient variance is largest at the start of training",
            "largest later variance relative to the initial one",
            intervals(later / start).below(1),
            ALONG,
        ),
        Statement(
            "At the end of training, ζ² is smaller than ‖∇F‖²",
            "ζ² minus ‖∇F‖²",
            gaps(last, "zeta2", "gradient2").below(0),
            ALONG,
        ),
        *leaders_in_training(named(frames["assumptions_leaders"], KIND)),
    ]
    if "assumptions_force" in frames:  # not in earlier tables
        found.append(
            Statement(
                "The largest distance from a worker to its leader decreases from the second to the last quarter of "
                "training",
                "change in distance",
                distances(named(frames["assumptions_force"], KIND)),
                ALONG,
            )
        )
    return found


def leaders_in_training(probes: Frame) -> list[Statement]:
    """Whether the loss of a mini-batch tells who is good, and who leads is."""
    # One value a seed; the first probe is before any exchange, when workers are strangers: it is left to the figure.
    seeds = probes[probes["step"] > 0].groupby(["name", "seed"], sort=False).mean(numeric_only=True)
    loss, accuracy = (intervals(seeds[column]).above(0) for column in ("with_loss", "with_accuracy"))
    best, degree = (gaps(seeds, column, "chance").above(0) for column in ("best_hits", "degree_hits"))
    ranks, share = "mean rank correlation", "hit rate minus chance level"
    return [
        Statement(
            "A worker with a lower loss on a mini-batch of 16 samples tends to have a lower loss on all training data",
            ranks,
            loss,
            ALONG,
        ),
        Statement(
            "A worker with a lower loss on a mini-batch of 16 samples tends to have a higher test accuracy",
            ranks,
            accuracy,
            ALONG,
        ),
        Statement("The lowest-loss leader is the best candidate more often than chance", share, best, ALONG),
        Statement("The highest-degree leader is the best candidate more often than chance", share, degree, ALONG),
    ]


def distances(force: Frame) -> list[Case]:
    """How the largest distance from a worker to its leader changes from the second quarter of a run to the last."""
    last = force.groupby("name")["epoch"].transform("max") + 1
    part = force.assign(quarter=(4 * force["epoch"] / last).astype(int))
    part = part[part["quarter"].isin((1, 3))]
    far = part.groupby(["name", "seed", "quarter"], sort=False)["largest_distance"].max().unstack()
    return gaps(far, 3, 1).below(0)


if __name__ == "__main__":
    script(globals())
