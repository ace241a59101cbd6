"""Do leaders find flatter minima, and do they bring workers from different basins into the same one?

    python -m experiments.studies.robustness.flat --data DIR

This uses the setting of the study ``leaders`` with identical workers, at preset cpu, with each
method at its own learning rate if one was tuned. "No exchange" is the control. Three quantities are
measured:
- the largest curvature of the training loss at the final averaged model, by power iteration;
- the rise of that loss in random directions whose length is 5 % of the parameter norm;
- the loss barrier between the two most distant workers, at the start (when every worker has a
  different model) and at the end. The barrier is the largest excess of the loss on the straight
  path between them over the linear interpolation of their losses.

Preset cpu trains an MLP on Fashion-MNIST for 8 epochs, with five seeds, and measures on 2,048
training images. Preset smoke runs only D-PSGD, on digits. For workers on opposite sides of a saddle
point, see statement L3 of ``theory_lsgd``.

Expectation: we made no prediction about flatness. The barrier should remain without communication,
and vanish with any method, whether or not it has leaders.

Cost: one CPU core; 40 runs of about 4 s.
"""

from functools import partial
from pathlib import Path

from aldsgd.support.statistics import Interval, mean_interval, paired_by_seed, verdict
from aldsgd.theory import records
from experiments.report.cells import Cell, Estimate, Table
from experiments.report.runs import REFERENCE
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.shared.rates import LEADERS
from experiments.shared.scales import LEADING, SMOKE, method
from experiments.shared.theory_common import add_data, kept, script

OPTIONS = add_data
COMPARED = (
    "no exchange", "D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD, receiver judges, fading", "LSGD", "EASGD",
    "DPPF",
)  # fmt: skip


def compared(preset: str, seed: int) -> dict[str, RunConfig]:
    """Method -> run."""
    if preset == "smoke":
        return {"D-PSGD": method(SMOKE.but(seed=seed), "D-PSGD")}
    rates = {"no exchange": LEADERS["identical"]["D-PSGD"]} | LEADERS["identical"]
    return {label: method(LEADING.but(lr=rates[label], seed=seed), label) for label in COMPARED if label in rates}


def one_run(label: str, config: RunConfig, data: str | None) -> list[list[dict]]:
    """[the one row of a run]."""
    import torch

    from aldsgd.data.shards import normalise
    from aldsgd.network.one_process import mean_row
    from aldsgd.theory.trajectories import SAMPLES, Objective, barrier, curvature, rise
    from experiments.running.one_run import prepare

    trainer = prepare(config, Execution(data=data))
    inputs = normalise(trainer.data.train_inputs[:SAMPLES], trainer.data.mean, trainer.data.std, torch.float32)
    objective = Objective(trainer.build(), inputs, trainer.data.train_targets[:SAMPLES])
    with torch.no_grad():
        before, _ = barrier(objective, trainer.workers.parameters)
    result = trainer.run()
    mean = mean_row(trainer.workers.parameters).float()
    largest, residual = curvature(objective, mean)
    with torch.no_grad():
        after, apart = barrier(objective, trainer.workers.parameters)
        loss = objective.loss(mean).item()
    row = {
        "method": label, "seed": config.seed, "lr": config.lr, "accuracy": result.final["averaged_accuracy"],
        "loss": loss, "curvature": largest, "residual": residual, "rise": rise(objective, mean, config.seed),
        "barrier_before": before, "barrier": after, "apart": apart,
    }  # fmt: skip
    return [[row]]


def tables(options) -> dict[str, list[dict]]:
    import torch

    from aldsgd.data.datasets import content_hash, load

    torch.set_num_threads(1)
    rows, (any_run, *_) = [], compared(options.preset, 0).values()
    data = content_hash(load(any_run.dataset, options.data))
    for seed in options.seeds:
        for label, config in compared(options.preset, seed).items():
            what = {"method": label, "config": config.record(), "data": data}
            rows += kept(options, what, partial(one_run, label, config, options.data))[0]
        print(f"  seed {seed}: {len(rows)} runs done", flush=True)
    return {"flat": rows}


#: Column -> title.
COLUMNS = {
    "curvature": "largest curvature",
    "rise": "rise of the loss in random directions",
    "barrier_before": "barrier at the start",
    "barrier": "barrier at the end",
    "apart": "distance of the furthest two",
    "loss": "training loss of the mean",
}


def flat(root: Path) -> Table:
    """One row a method. Raises ConfigError, naming the command, where the script has not been run."""
    record, frames = records.read(root, "flat")
    rows, found = frames["flat"], []
    values = {
        (name, column): dict(zip(own["seed"], own[column], strict=True))
        for name, own in rows.groupby("method", sort=False)
        for column in COLUMNS
    }
    for name in dict.fromkeys(rows["method"]):
        cells = {title: shown(mean_interval(list(values[name, c].values()))) for c, title in COLUMNS.items()}
        less = {
            f"{title}, less {REFERENCE}'s": difference(
                None if name == REFERENCE else paired_by_seed(values[name, c], values[REFERENCE, c])
            )
            for c, title in list(COLUMNS.items())[:2]
        }
        found.append({"flat": name, "seeds": Cell(int((rows["method"] == name).sum())), **cells, **less})
    headings = {f"{title}, less {REFERENCE}'s": f"{title}, minus {REFERENCE}" for title in COLUMNS.values()}
    caption = (
        f"flat: preset {record['preset']}, identical workers. Curvature, rise and loss are measured at the averaged "
        "model; lower curvature and rise are better. The barrier is the largest excess of the training loss on the "
        "straight path between the two most distant workers, over the linear interpolation of their losses. Their "
        "distance is relative to their norms. If a barrier remains, the averaged model lies between basins, and its "
        "flatness is no advantage. Mean ± half-width of the 95 % Student-t interval over seeds."
        + " Preset smoke: no conclusion may be drawn."
        * (record["preset"] == "smoke")
    )
    return Table.of(caption, found, shown=headings)


def shown(interval: Interval) -> Estimate:
    return Estimate(interval, lambda i: f"{i.mean:.3g} ± {i.half_width:.2g}")


def difference(interval: Interval | None) -> Estimate:
    return Estimate(interval, lambda i: f"{i.mean:+.3g} ± {i.half_width:.2g} {verdict(i, False)}".rstrip(), missing="")


#: Further tables by name.
TABLES = {"flat": flat}


if __name__ == "__main__":
    script(globals())
