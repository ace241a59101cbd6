"""With slow workers, do asynchronous methods beat synchronous ones in the same simulated time?

    python -m experiments.studies.asynchronous.stragglers --data DIR

One of eight workers is 1.5 to 10 times slower than the others, or all computation times are
exponentially distributed. Each synchronous method is compared with its asynchronous forms:
- D-PSGD (in its combine-while-adapting form, which mixes before the gradient step) with ADSGD,
  SWIFT, AD-PSGD and A2CiD2;
- all-reduce with an asynchronous parameter server and DOWNPOUR;
- AL-DSGD with asynchronous AL-DSGD, with and without a limit on the staleness of leaders;
- LSGD, EASGD and EAMSGD each with its own asynchronous form.

Every run gets the simulated time that undisturbed workers need for the given number of epochs. All
methods use D-PSGD's learning rate, or a tenth of it if momentum makes their updates ten times as
large. They use Metropolis weights: with equal weights the mixing matrix has an eigenvalue near -1,
and combining while adapting diverges at this learning rate.

Preset cpu trains an MLP on 3,000 Fashion-MNIST images for 4 epochs, with five seeds. Preset paper
adds two cases: one worker that is five times slower, and two slow workers.

Pre-registered rule, on the final mean worker accuracy, paired by seed:
- An asynchronous method has overtaken its synchronous form at slowdown k if the 95 % interval of
  their difference lies above zero with one worker k times slower, and at every larger k that was
  run.
- The break-even slowdown is where the difference, interpolated linearly in log k, last crosses
  zero. It is computed per seed, and its confidence interval is computed on a log scale.
- Take asynchronous AL-DSGD with no staleness limit, and subtract ADSGD. Stale leaders help if the
  interval of this difference lies above zero, and hurt if it lies below.

Pre-registered expectation: break-even at a slowdown between 1.5 and 3, and no gain from leaders.

Cost: one CPU core; 510 runs of about 1 s.
"""

from experiments.report.tables.stragglers import table
from experiments.running.script import script
from experiments.shared.scales import Entry
from experiments.shared.setups.asynchronous import BASES, FURTHER, METHODS, timed

#: How many times slower one worker is.
FACTORS = (1.5, 2.0, 3.0, 10.0)


def one_slow(factor: float) -> str:
    """The name of a condition."""
    return f"1 slow, {factor:g} x"


def conditions(preset: str) -> dict[str, dict]:
    """Name -> fields of a run."""
    if preset == "smoke":
        return {one_slow(factor): dict(stragglers=1, slowdown=factor) for factor in FACTORS[2:]}
    found = {"equal times": {}} | {one_slow(factor): dict(stragglers=1, slowdown=factor) for factor in FACTORS}
    if preset == "paper":
        found |= {one_slow(5.0): dict(stragglers=1, slowdown=5.0)}
        found |= {f"2 slow, {factor:g} x": dict(stragglers=2, slowdown=factor) for factor in (3.0, 10.0)}
    return found | {"exponential times": dict(times="exponential")}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "ADSGD, 1 slow, 3 x"."""
    return [
        (f"{label}, {name}", timed(BASES[preset].but(seed=seed, **changes), label), name)
        for name, changes in conditions(preset).items()
        for label in METHODS
        if preset != "smoke" or label not in FURTHER
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
