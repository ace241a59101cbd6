"""Is it better to communicate rarely, or late in training, than at every step? Do leaders change the answer?

    python -m experiments.studies.other_methods.local_steps --data DIR

All methods train 8 workers on the paper's 53.8 % graph, with IID data and five seeds:
- communication every tau = 4 or 16 steps: local SGD (with all-reduce, gossip or AL-DSGD), SlowMo,
  DiLoCo and NoLoCo;
- post-local SGD, which switches to tau = 16 after half the epochs;
- late communication, with the same bytes as tau = 16: gossip at every step of the last sixteenth of
  training, then one final merge (an average of all models);
- the final merge alone;
- communication at every step: all-reduce, D-PSGD and AL-DSGD.

Workers start from different models, whose average is not a useful model. The methods that merge
late therefore also run from a common initial model. Those runs were added after the other results
were known.

Each row's learning rate is tuned, with three exceptions. The final merge alone uses the learning
rate of late communication. Local D-PSGD from a common model uses the one tuned with different
initial models. D-PSGD and AL-DSGD use their learning rates from ``schedules``.

Preset cpu trains a narrow MLP on Fashion-MNIST for 8 epochs of 32 steps, with 4,096 training images
drawn per seed and 2,000 test images. Preset paper trains the narrow ResNet-50 on CIFAR-10 for 200
epochs.

Pre-registered rule: take the mean worker accuracy of late communication after the merge, minus that
of gossip every 16 steps, paired by seed. Spending the bytes late beats spending them evenly if the
confidence interval of this difference lies above zero.

Cost: one CPU core; 105 runs of about 2 s.
"""

from collections.abc import Iterator

from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.shared.scales import Entry, method
from experiments.studies.common.modern_gossip import Row, at_rates
from experiments.studies.common.modern_gossip_table import table

TAUS = (4, 16)
EVERY_STEP = ("all-reduce", "D-PSGD", "AL-DSGD on D-PSGD")


def rows(base: RunConfig) -> Iterator[Row]:
    """Every method at every period."""
    local = base.but(method="local_sgd")
    found = [(label, method(base, label), label) for label in EVERY_STEP]
    for tau in TAUS:
        inside = {
            "local SGD": local.but(tau=tau),
            "local D-PSGD": local.but(inner="dpsgd", tau=tau),
            "local AL-DSGD": local.but(inner="aldsgd", core="dpsgd", tau=tau),
            **{label: method(base, label).but(tau=tau) for label in ("SlowMo", "DiLoCo", "NoLoCo")},
        }
        found += [(f"{label}, tau = {tau}", config, f"{label}, tau = {tau}") for label, config in inside.items()]
    late = local.but(inner="dpsgd", tau=1, late=1 / max(TAUS), merge=True)
    found += [
        ("post-local SGD", local.but(tau=max(TAUS), post_epoch=base.epochs // 2), "post-local SGD"),
        ("D-PSGD late, then a merge", late, "late"),
        ("a merge at the end alone", late.but(late=0.0), "late"),
    ]
    common = {
        "local D-PSGD, tau = 16": local.but(inner="dpsgd", tau=16),
        "D-PSGD late, then a merge": late,
        "a merge at the end alone": late.but(late=0.0),
    }
    found += [
        (
            f"{label}, common start",
            config.but(start="same"),
            "late, common start" if config.options.get("merge") else label,
        )
        for label, config in common.items()
    ]
    for label, config, search in found:
        known = "schedules, static" if label in EVERY_STEP[1:] else "local_steps"
        yield Row(label, config, "one graph", f"{known}, {search}")


def configurations(preset: str, seed: int) -> list[Entry]:
    """One entry a row, of which preset smoke has some."""
    return at_rates(rows, preset, seed, lambda row: "tau = 16" not in row.label and "merge" not in row.label)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
