"""Do published gains remain when the method and its baseline are tuned equally?

    python -m experiments.studies.other_methods.referee --data DIR
    python -m experiments.studies.other_methods.referee --search 2 --data DIR
    python -m experiments.studies.other_methods.referee --preset mid --data DIR
    python -m experiments.studies.other_methods.referee --method mine:Mine --data DIR

The first command tests the claims in ``claimed.toml``, each against the baseline and under the
condition for which it was made. --search 2 (or 3) repeats everything on other seeds, --preset mid
repeats the test on CIFAR-10, and --method tests your own method in the same way. No outcome was
predicted, except that AL-DSGD would be no better than its baseline, as in CLAIMS.md.

To enter the published table, pack your runs, copy ``referee.cpu.*`` into
``results/entries/NAME/experiments/`` and your method into ``results/entries/NAME/``, and run
``make tables``. A paper's claim goes into ``experiments/shared/claimed.toml``.
``experiments.tools.pack --add their_results`` adds a colleague's runs.

Setting: 8 workers train a narrow MLP from one initial model, on the paper's 53.8 % graph with
Metropolis weights. They use Fashion-MNIST (4,096 training images drawn per seed, 2,000 test
images), 8 epochs and a cosine schedule to zero. Methods with local steps communicate every 16
steps. Nesterov momentum is used where the label says so. The conditions are:
- equal workers: IID data.
- label skew: a Dirichlet split with alpha = 0.1.
- slow links: 0.1 Gb/s, 1 ms per message, 10 ms per gradient, and one worker at half speed. All
  methods get the same simulated time, so one that sends more or waits takes fewer steps. Claims
  that fewer bytes suffice are also tested here.
- slow links alone: the same without the slow worker, on a graph with 12 edges instead of 7.

Tuning: every method and every baseline gets 18 configurations per condition. These are six learning
rates, a factor of 2 apart, times three values of the method's main parameter. A method without such
a parameter gets 18 learning rates, a factor of 2^(1/3) apart. The best is selected with seeds 100
to 102, on 1,000 images held out of the training set. No grid is extended, and a choice at the end
of a grid is marked.

Pre-registered rule: the gain is the difference in final test accuracy, paired over seeds 30 to 39,
which are not used for tuning. It is measured on the averaged model, or on the mean worker under
label skew, where the methods correct the workers' own models. A run that diverges to NaN has
accuracy 0. The p-value is that of a two-sided paired t-test, with Holm's correction over all claims
under test, whether measured yet or not. No verdict is given until all ten seeds are recorded.
- "confirmed": p < 0.05, and the method is better by at least 0.5 points.
- "worse here": p < 0.05, and the method is worse by at least 0.5 points.
- "no difference found": any other result.
- "not testable at this scale": the claim cannot be tested with a small network.
- "made for another condition": the claim concerns a condition that is not listed above. We test the
  conditions that most claims name.
The table also shows what each paper itself trained.

Amendments: nine comparisons did not match what had been published, and got new runs. Their rules
were fixed before the new runs but after the first verdicts were known. The first search lists the
original comparisons too.
- Late merging had no communication before its last steps, and lost 16 points. In its paper, the
  workers gossip occasionally until the merge.
- The claims that fewer bytes suffice were first tested at equal time (no difference), and then
  against a baseline that stops at the same bytes (the methods gained, but that baseline computes
  far fewer gradients). The verdict now uses a separately tuned baseline that spreads its bytes over
  the whole time, with batches that are 8 times as large and take 8 times as long. This baseline
  sends about as much as CHOCO-SGD, and as much as local SGD with a period of 8 steps. That period
  is no longer tuned.
- In ADSGD and SWIFT, models waited in a queue when a link was busy, so their delay kept growing.
  Now a worker sends nothing while its link is busy.
- The pull in asynchronous EASGD was half as strong as in its authors' setting.
- MATCHA and SGP ran on a tree, which has no redundant edge, and with a slow worker, which delays
  every synchronous method. They now use "slow links alone", and SGP sends to one other worker per
  step, as its authors do.
- AD-PSGD and SWIFT send while they compute, but their D-PSGD baseline did not. Now it does, as in
  the original D-PSGD paper.

Repetitions: the whole study is run three times. The searches use seeds 100 to 102, 110 to 112 and
120 to 122, and their verdicts use seeds 30 to 39, 40 to 49 and 50 to 59. A verdict stands if all
complete searches agree on it. Otherwise the table says how many do. With all three, the interval is
that of the mean over the searches, so it includes the variance of tuning.

Preset mid retests the claims, the confirmed ones first, with a small CNN, 12 epochs and 16,000
CIFAR-10 images drawn per seed. The main parameter keeps its selected value. Eight learning rates, a
factor of 2 apart, are tried with seed 100 on 4,000 images held out of the training set. Seeds 30 to
34 give the verdict by the same rule. Holm's correction is applied separately to the confirmed
claims (retested yet or not) and to the others. This was fixed before any result was known, with
three exceptions:
- The two highest learning rates were added because several methods were best at the highest of the
  first six.
- Retesting the unconfirmed claims was decided later, but before their runs.
- Until all results of this preset were known, the claims were grouped into confirmed and
  unconfirmed by the first search alone. With that grouping, this preset confirmed three of the
  previously unconfirmed claims. With the current grouping, it confirms one.

Cost: one CPU core; 3,520 runs of about 2 s, all but 550 of them for tuning. No run is shared with
another experiment, because the workers start from one model here.
"""

import sys
from argparse import Namespace
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from aldsgd.records.listings import lists, shown
from aldsgd.support.errors import ConfigError
from baselines import discovery as registry
from experiments.cli import training
from experiments.cli.run_lists import RunList
from experiments.report.layouts import print_table
from experiments.report.runs import Experiment, experiment
from experiments.running.command import Session, command
from experiments.running.configuration import RunConfig
from experiments.running.options import OWN, RECORDED, Execution, add_wide, execution, launched, parser
from experiments.shared.scales import MID_CNN, Entry, conditions_of, entries_of, method
from experiments.studies.common.claimed import (
    AGAIN,
    BESIDE,
    BUDGET,
    CLAIMS,
    CONDITIONS,
    FORMS,
    RATES,
    SEARCH,
    SEARCHES,
    SEEDS,
    Claim,
    folder_of,
    search_of,
)
from experiments.studies.common.gains import beside, in_short, redefined, table
from experiments.studies.common.modern_gossip import BASES, COSINE, NESTEROV, heavy
from experiments.studies.common.verdicts import CONFIRMED, best, decisions, difference, main_parameter
from experiments.study.listed import listed_results

NAME = "referee"
HELP = (__doc__ or "").partition("\nSetting:")[0] + (
    "\nThe docstring of experiments/studies/other_methods/referee.py has the setting and the pre-registered rule."
)
CHOOSING = {"smoke": (100,), "cpu": (100, 101, 102), "mid": (100,)}
JUDGING = {"smoke": (30, 31), "cpu": tuple(range(30, 30 + SEEDS)), "mid": tuple(range(30, 30 + AGAIN))}
#: Training images that a search tests on instead.
HELD_OUT = {"smoke": 64, "cpu": 1000, "mid": 4000}
STAGES = BASES | {"mid": MID_CNN.but(**COSINE, also=(), train_images=16000, resample=True)}
#: What every run has. The link tells how long messages take under "slow links", and what is modelled elsewhere.
SHARED = {"start": "same", "weights": "metropolis", "tau": 16, "latency": 1e-3, "bandwidth": 0.1e9 / 8}
MOMENTUM = ", momentum"
#: Preset smoke tries every seventh configuration, and so each of three values of a main parameter.
SAMPLE = 7
TABLES = {"found_referee": in_short, "found_beside": beside, "found_redefined": redefined}
#: The lowest learning rate, and that where momentum multiplies steps by ten.
LOWEST, LOWEST_HEAVY = 0.025, 0.01
#: Label and condition of what is trained.
Place = tuple[str, str]
#: What is trained, with its main parameter where that has been chosen ({} for a method without one), or else None.
Wanted = Mapping[Place, Mapping[str, Any] | None]


def places(claims: Iterable[Claim], preset: str) -> Wanted:
    """What the claims need, each once; in preset smoke one claim under each condition. Of published claims, preset cpu
    has what stands beside them, too."""
    trained = [claim for claim in claims if claim.trained]
    if preset == "smoke":
        trained = list({claim.condition: claim for claim in reversed(trained)}.values())
    found = dict.fromkeys((label, one.condition) for one in trained for label in (one.method, one.baseline))
    if preset == "cpu" and any(claim.paper for claim in trained):
        found |= dict.fromkeys((label, condition) for condition, labels in BESIDE.items() for label in labels)
    return found


def made(preset: str, seed: int, label: str, condition: str) -> RunConfig:
    """A method under a condition, at no rate of its own yet."""
    plain = label.removesuffix(MOMENTUM)
    base = STAGES[preset].but(seed=seed, **SHARED, **CONDITIONS[condition].changes)
    base = base if plain == label else base.but(**NESTEROV)
    found = base.but(**FORMS[plain]) if plain in FORMS else method(base, plain)
    return found.but(weights=SHARED["weights"])  # also where a label names others


def grid(label: str, config: RunConfig, kept: Mapping[str, Any] | None) -> list[dict[str, Any]]:
    """The configurations of a search: field -> value; kept: as in ``Wanted``."""
    lowest = LOWEST_HEAVY if heavy(config) else LOWEST
    if kept is not None:
        return [{"lr": lowest * 2**k, **kept} for k in range(RATES)]
    if label not in SEARCH:
        return [{"lr": float(f"{lowest * 2 ** (k / 3):.3g}")} for k in range(-1, BUDGET - 1)]
    ((name, values),) = SEARCH[label].items()
    return [{"lr": lowest * 2**k, name: value} for k in range(BUDGET // len(values)) for value in values]


def searches(wanted: Wanted, preset: str, seed: int) -> list[Entry]:
    """One run a configuration, tested once, on training images that it does not train on."""
    found: list[Entry] = []
    for (label, condition), kept in wanted.items():
        config, search = made(preset, seed, label, condition), search_of(label, condition)
        config = config.but(validation=HELD_OUT[preset], eval_every=config.epochs)
        points = grid(label, config, kept)
        for point in points[:: SAMPLE if preset == "smoke" else 1]:
            values = ", ".join(f"{name} {value}" for name, value in point.items())
            found.append((f"{search}, {values}", config.but(**point), search))
    return found


def judged(wanted: Wanted, chosen: Mapping[Place, str], preset: str, seed: int) -> list[Entry]:
    """Every method at what its search chose, tested on the test images after each epoch; in preset mid at the end."""
    tried = {label: config for label, config, *_ in searches(wanted, preset, seed)}
    tests = {} if preset == "mid" else {"eval_every": 1}
    return [
        (f"{label}, {condition}", tried[chosen[label, condition]].but(validation=None, **tests), condition)
        for label, condition in wanted
    ]


def tried_again(claims: Iterable[Claim], results: Path, further: int) -> Wanted:
    """What preset mid trains: the claims that were tried there, and so many more, first what is confirmed. Raises
    ConfigError where there is nothing."""
    small, larger = Experiment(results, f"{NAME}.cpu"), experiment(results, f"{NAME}.mid")
    judged = [one for one in decisions(small, claims) if one.p is not None]
    if not any(one.word == CONFIRMED for one in judged):
        raise ConfigError("preset cpu has confirmed nothing that could be tried again on CIFAR-10")
    there = {one.claim: difference(larger, one.claim) is not None for one in judged}
    order = sorted(judged, key=lambda one: (not there[one.claim], one.word != CONFIRMED))
    again = [one.claim for one in order[: sum(there.values()) + further]]
    return {place: main_parameter(small, *place) for place in places(again, "mid")}


def entrant(options: Namespace) -> list[Claim]:
    """What is asked of a method of one's own: to be better than a baseline under every condition. Raises ConfigError
    for a baseline that there is not."""
    entry, baseline = registry.method(options.method), options.baseline or "D-PSGD"
    known = {*registry.VARIANTS, *FORMS}  # of some methods the variants alone
    FORMS.update({one.label: {"method": name} for name, one in registry.METHODS.items() if one.label not in known})
    if baseline.removesuffix(MOMENTUM) not in {*registry.VARIANTS, *FORMS}:
        raise ConfigError(f"there is no baseline {baseline!r}; name one as docs/api.md does, such as QG-DSGDm")
    # What published methods share says nothing of an option that has the same name here.
    FORMS[entry.label] = {"method": options.method} | {
        name: entry.defaults[name] for name in SHARED if name != "weights" and name in entry.defaults
    }
    if options.vary:
        inside_first = reversed(RunConfig(method=options.method).parts)
        defaults = {name: value for one, _ in inside_first for name, value in one.defaults.items()}
        SEARCH[entry.label] = varied(defaults, *options.vary)
    if entry.graph and "weights" not in entry.defaults:
        print(
            f"warning: {entry.label} takes no weights, and so is not given the Metropolis weights of its baseline "
            "(docs/custom_methods.md)",
            file=sys.stderr,
        )
    # Who never waits has no steps to compare but in virtual time.
    fitting = [
        name for name, one in CONDITIONS.items() if one.common and ("virtual" in one.changes or not entry.asynchronous)
    ]
    return [Claim(entry.label, baseline, condition) for condition in fitting]


def varied(defaults: Mapping[str, Any], name: str, *values: str) -> dict[str, list]:
    """The option of a method and its values. Raises ConfigError where it is none of the ``defaults``, for a value that
    is unlike its default, and for one that comes twice."""
    from experiments.report.selections import parse_fields

    if name not in defaults:
        known = ", ".join(sorted(defaults)) or "none"
        raise ConfigError(f"--vary {name}: it is not an option of the method, which has: {known}")
    found = [parse_fields(f"{name}={value}")[name] for value in values]
    default = defaults[name]
    if len(set(found)) < len(found):
        raise ConfigError(
            f"--vary {name} {' '.join(values)} holds a value twice, so fewer configurations would be tried"
        )
    kind = int | float if isinstance(default, int | float) else type(default)
    for value in found:
        if default is not None and not isinstance(value, kind):
            raise ConfigError(f"--vary {name}: {value!r} does not have the type of its default, {default!r}")
    return {name: found}


def main(session: Session) -> None:
    p = parser(HELP, None, preset=RECORDED, jobs=True, presets=JUDGING)
    add_wide(p)
    p.add_argument("--method", metavar="MODULE:CLASS",
                   help="test your own method; its runs are stored in my_results")  # fmt: skip
    p.add_argument("--baseline", metavar="LABEL", help="baseline for your method (default: D-PSGD)")
    p.add_argument("--vary", nargs=4, metavar=("OPTION", "VALUE", "VALUE", "VALUE"),
                   help="your method's main option and its three values (default: more learning rates)")  # fmt: skip
    p.add_argument("--search", type=int, choices=range(1, SEARCHES + 1), default=1,
                   help="2 or 3 repeats the study on other seeds, in the subfolder searches/2 or searches/3 of the "
                        "results (default: 1)")  # fmt: skip
    p.add_argument("--debt", action="store_true",
                   help="show how the gains depend on how much the baseline was tuned")  # fmt: skip
    options = p.parse_args()
    if launched() > 1:
        raise ConfigError("the final runs depend on the search: start this command without a launcher, and use --jobs")
    if options.method is None and (options.vary or options.baseline):
        raise ConfigError("--vary and --baseline apply only to your own method; name it with --method")
    if options.search > 1 and options.preset not in (None, "cpu"):
        raise ConfigError(f"--search {options.search} repeats preset cpu: leave --preset {options.preset} out")
    # What is judged follows from what was searched, so that no list of runs can be compared.
    asked = options.method or options.preset or options.search > 1
    other = options.results, options.seeds, options.link, options.save_models, options.tensorboard
    if not asked and not any(other) and lists("results", NAME):
        print_table(table(listed_results("results", NAME)), options.wide)
        return print_debt("results", options)
    options.preset = options.preset or "cpu"
    how = execution(options, OWN if options.method and options.preset != "smoke" else None)
    how = replace(how, results=str(folder_of(str(how.results), options.search)))
    name = train(session, entrant(options) if options.method else CLAIMS, options, how)
    print_table(table(listed_results(how.results, shown(how.results, name, options.preset))), options.wide)
    if options.debt and name != NAME:
        raise ConfigError("--debt reads only the runs of the unedited code; leave it out, or undo the edits")
    print_debt(how.results, options)


def print_debt(results: str, options: Namespace) -> None:
    """What the gains would be with less tuned baselines, where it is asked for."""
    if options.debt:
        from experiments.studies.common import tuning_debt_table

        print()
        print_table(tuning_debt_table.table(Path(results)), options.wide)


def train(session: Session, claims: Sequence[Claim], options: Namespace, how: Execution) -> str:
    """Search, choose, and judge. Return the name of the list that has the runs of both."""
    from experiments.running.runner import as_present

    preset, later = options.preset, 10 * (options.search - 1)
    choosing, judging = ([seed + later for seed in seeds[preset]] for seeds in (CHOOSING, JUDGING))
    every = places(claims, preset)
    if options.search > 1:  # without what stands beside the claims that are judged
        every = places([claim for claim in claims if claim.judged], "")
    # On CIFAR-10 one claim after the other, so that each is recorded once it is there.
    for _ in range(sum(claim.judged for claim in claims) if preset == "mid" else 1):
        wanted = tried_again(claims, Path(how.results), 1) if preset == "mid" else every
        tried = partial(searches, wanted)
        entries = as_present(entries_of(tried, preset, choosing, options.link), how)
        names = conditions_of(tried, preset)
        search = RunList(NAME, preset, entries, names)
        training.train(session, NAME, entries, how, lists=[search])
        runs = Experiment(Path(how.results), shown(how.results, search.stored_name, preset))
        trial = partial(judged, wanted, {place: best(runs, *place) for place in wanted})
        entries += as_present(entries_of(trial, preset, options.seeds or judging, options.link), how)
        names |= conditions_of(trial, preset)
        training.train(session, NAME, entries, how, lists=[RunList(NAME, preset, entries, names)])
    return search.stored_name


if __name__ == "__main__":
    command(main)
