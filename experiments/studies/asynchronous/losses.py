"""When messages are lost, is it better to continue without them than to resend them?

    python -m experiments.studies.asynchronous.losses --data DIR

D-PSGD, in its combine-while-adapting form, resends a lost message and waits for it. ADSGD, AD-PSGD,
SWIFT and asynchronous AL-DSGD (with and without a limit on the staleness of leaders) do not. The
share of lost messages is 0, 10, 30 or 50 %. Computation times are lognormal. Every run gets the
simulated time that undisturbed workers need for the given number of epochs.

Preset cpu trains an MLP on 3,000 Fashion-MNIST images for 4 epochs, with five seeds. Preset paper
adds synchronous AL-DSGD.

Pre-registered rule: each method is compared with itself without lost messages, on the final
accuracy of the mean and the worst worker, paired by seed. Lost messages harm it if the 95 %
interval of the difference lies below zero.

Pre-registered expectation: every method loses less than two points. A message takes a twentieth of
the time of a gradient, and a model that is one gradient step older is not much worse.

Cost: one CPU core; 120 runs of about 1 s.
"""

from experiments.report.columns import MEAN, WORST, Column, by_label, itself
from experiments.running.script import script
from experiments.shared.scales import WAITING, Entry
from experiments.studies.common.asynchronous import BASES, timed

METHODS = (WAITING, "ADSGD", "AD-PSGD", "asynchronous AL-DSGD, any age")
FURTHER = {
    "smoke": (), "cpu": ("SWIFT", "asynchronous AL-DSGD"),
    "paper": ("SWIFT", "AL-DSGD on D-PSGD", "asynchronous AL-DSGD"),
}  # fmt: skip
SHARES = {"smoke": (0.0, 0.5), "cpu": (0.0, 0.1, 0.3, 0.5), "paper": (0.0, 0.1, 0.3, 0.5)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at every share, labelled "ADSGD, 30 % lost"."""
    base = BASES[preset].but(seed=seed, times="lognormal")
    return [
        (f"{label}, {share:.0%} lost".replace("%", " %"), timed(base.but(message_loss=share), label), f"{share:.0%}")
        for share in SHARES[preset]
        for label in (*METHODS, *FURTHER[preset])
    ]


table = by_label(
    [
        Column.number("messages lost", lambda run: run.final.get("messages_lost", 0), "{:.0f}"),
        MEAN,
        WORST,
        Column.less("mean, less itself without losses", itself(message_loss=None), "mean", name="mean change"),
        Column.less("worst, less itself without losses", itself(message_loss=None), "worst"),
    ],
    "All runs have the same virtual time. A synchronous method resends a lost message and waits for it.",
    plotted=("mean", "worst"),
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
