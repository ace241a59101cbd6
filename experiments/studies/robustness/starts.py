"""Does the comparison depend on the workers' initial models, or on the BatchNorm statistics used for evaluation?

    python -m experiments.studies.robustness.starts --data DIR

D-PSGD and AL-DSGD train 8 workers on the paper's 53.8 % graph, with five seeds. The workers start
from:
- the same model;
- the mean of random models, as in MATCHA's code;
- different models, as in the authors' code;
- different models with each tensor scaled by a factor from U(0, 2), as in the authors' three-graph
  script.

Models are evaluated with each worker's own BatchNorm statistics, with statistics averaged over the
workers, and with statistics re-estimated for the averaged model. Preset cpu trains on 6,000
CIFAR-10 images for 8 epochs, as ``convergence`` does. Preset paper trains on all images for 200
epochs.

Expectation: if the workers start from different models, their averaged model needs re-estimated
statistics. The workers' own models do not.

Cost: one CPU core; 80 runs of about 13 s, 17 minutes in total. Other experiments share 20 of them.
"""

from typing import Any

from experiments.report.study_table import beside_dpsgd
from experiments.running.script import script
from experiments.settings import CIFAR10
from experiments.shared.scales import Entry, method

STARTS: dict[str, dict[str, Any]] = {
    "same": {"start": "same"},
    "mean": {"start": "mean"},
    "different": {"start": "different"},
    "different, scaled": {"start": "different", "start_scaled": True},
}
STATISTICS = (
    *((name, "reestimated") for name in STARTS),
    *((name, policy) for name in ("same", "different") for policy in ("own", "averaged")),
)


def configurations(preset: str, seed: int) -> list[Entry]:
    """Two methods, labelled "D-PSGD, same start, own statistics"."""
    base = CIFAR10[preset].but(seed=seed)
    return [
        (f"{label}, {name} start, {policy} statistics", method(base, label).but(batchnorm=policy, **STARTS[name]))
        for label in ("D-PSGD", "AL-DSGD on D-PSGD")
        for name, policy in STATISTICS
    ]


table = beside_dpsgd()


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
