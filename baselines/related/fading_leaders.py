"""Fading leaders, this repository's variant of AL-DSGD: each worker evaluates its neighbours on its own batch, and the
coefficients decay with the learning rate.

    C_t = (1 - s p1 - s p2) [(1 - s c1 - s c2) W_t + s c1 S_N + s c2 S_tau] + s p1 S_N + s p2 S_tau,   s = eta_t / eta_0

with S_N the neighbour whose model, as it arrives, has the smallest loss on the next mini-batch of whoever hears it,
the worker itself among them. While the rate is as it was named the coefficients are those of AL-DSGD's released order;
as it falls the method becomes its core, whose mean no leader moves. Nothing is
sent but the models; a worker takes one forward pass for each that it judges. docs/findings.md has its results.
"""

from dataclasses import dataclass

from aldsgd.al_dsgd import ALDSGD
from aldsgd.method.catalogue import TIMINGS, Method, Timed, option


@dataclass(frozen=True)
class Fading(Timed):
    """Options of AL-DSGD, with leaders that follow the rate."""

    timing: str = option(
        "rate",
        "when leaders act: constant (at full strength throughout), rate (in proportion to the learning rate) or "
        "late (only in the second half of training)",
        TIMINGS,
    )


# Not within local steps, whose clock counts exchanges: the rate follows steps.
METHOD = Method.of("fading_leaders", "fading leaders", ALDSGD, Fading, {"judge": "receiver"}, place=65)
