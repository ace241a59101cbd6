"""Test the four advantages that LSGD claims over elastic averaging (EASGD) in its abstract (arXiv 1905.10395).

    L1  stationary points stay where they are
    L2  training is not slowed down by a pull toward the average
    L3  symmetric starts do not trap the workers
    L4  less communication

L1 to L3 use full gradients on functions with known minima (aldsgd.theory.landscapes). LGD, which is LSGD with full
gradients, is compared with EASGD and with workers that never communicate. The starts are random, or mirrored so that
their mean and EASGD's centre lie on a saddle point, with and without a small perturbation. The pull ranges from weak to
about the largest curvature. L4 counts the models sent and the modelled time of one exchange in the library's own steps.

Expected result: LGD's leader stops at a stationary point, but EASGD's centre does not. If the pull is weak, LGD's other
workers also stop at non-stationary points. Mirrored workers hold EASGD's centre at the saddle point. Whether LGD's mean
leaves it depends on the pull.

Command:  python -m experiments.theory.lsgd
Hardware: one CPU core. Time: about half a minute.
"""

import numpy as np
from aldsgd.baselines.allreduce import AllReduce

from aldsgd import EASGD, LSGD, LSGDPlus
from aldsgd.graphs.links import LINKS
from aldsgd.method.step import Meter
from aldsgd.theory.landscapes import METHODS, Landscape, descend, egg_box, factorisation, wells
from experiments.report.statements import Statement, at_most, each, intervals, named
from experiments.shared.theory_common import Frame, Frames, script

RUNS = {"smoke": 6, "cpu": 24}
STRENGTHS = {"smoke": (0.3, 3.0), "cpu": (0.1, 0.3, 1.0, 3.0)}
MOST = {"smoke": 400, "cpu": 4000}
WORKERS, ETA = 4, 0.05
#: Of EASGD. Its authors begin at the first worker, which is no saddle.
CENTRED = " with the centre at their mean"
NEAR, STILL = 1e-3, 1e-5  # of f or of a distance; of a gradient or a speed at rest
TRAPPED = 0.5  # of the saddle's excess over the minimum
SIZES = {"smoke": (4, 8), "cpu": (2, 4, 8, 16, 64)}
PARAMETERS = 1_000_000


def largest(values: np.ndarray) -> float:
    """The maximum, NaN of nothing."""
    return float(values.max()) if values.size else np.nan


def mean(values: np.ndarray) -> float:
    """The mean, NaN of nothing."""
    return float(values.mean()) if values.size else np.nan


def norms(landscape: Landscape, x: np.ndarray) -> np.ndarray:
    return np.linalg.norm(landscape.gradient(x), axis=-1)


def of_runs(landscape: Landscape, seed: int, preset: str) -> tuple[list[dict], list[dict]]:
    """Where every method rests from random starts, and how long its best worker takes."""
    start = landscape.starts(np.random.default_rng([seed, 1]), RUNS[preset], WORKERS)
    free = descend(landscape, "no exchange", 0.0, start, ETA, MOST[preset])
    target = landscape.value(free.x).min(axis=1) + NEAR
    apart = np.linalg.norm(free.x - free.x.mean(axis=1, keepdims=True), axis=-1).max(axis=1) > 0.1
    own = descend(landscape, "no exchange", 0.0, start, ETA, MOST[preset], target).reached
    rest, speed = [], []
    for method in METHODS:
        for strength in STRENGTHS[preset] if method != "no exchange" else (0.0,):
            path = descend(landscape, method, strength, start, ETA, MOST[preset], target)
            x, centre = path.x[path.rested], path.centre[path.rested]
            values, slopes = landscape.value(x), norms(landscape, x)
            best = np.take_along_axis(slopes, values.argmin(axis=1)[:, None], axis=1)
            gaps = np.linalg.norm(x - x.mean(axis=1, keepdims=True), axis=-1)
            common = np.repeat(free.x[free.rested][:, :1], WORKERS, axis=1)
            kept = descend(landscape, method, strength, common, ETA, 1)
            place = {"seed": seed, "landscape": landscape.name, "method": method, "strength": strength}
            rest.append(
                place
                | {
                    "workers": WORKERS, "runs": len(start), "rested": path.rested.mean(),
                    "best_gradient": largest(best), "off": mean(slopes > STILL),
                    "centre_gradient": largest(norms(landscape, centre)),
                    "mean_gradient": largest(norms(landscape, x.mean(axis=1))),
                    "agreed": mean(gaps.max(axis=1) < NEAR),
                    "best_excess": mean(values.min(axis=1) - landscape.minimum),
                    "kept": largest(np.abs(kept.x - common)) / ETA,
                }
            )  # fmt: skip
            taken, alone = path.reached[apart], own[apart]
            speed.append(
                place
                | {
                    "runs": int(apart.sum()), "reached": mean(np.isfinite(taken)),
                    "slower": mean(taken > alone + 1), "faster": mean(taken < alone - 1),
                    "ratio": float(np.median((taken + 1) / (alone + 1))) if len(taken) else np.nan,
                }
            )  # fmt: skip
    return rest, speed


def mirrored(landscape: Landscape, seed: int, preset: str) -> list[dict]:
    """What pairs of workers on both sides of the saddle at zero come to; values in units of the saddle's excess."""
    start = landscape.mirrored(np.random.default_rng([seed, 2]), RUNS[preset], WORKERS)
    disturbed = start + 1e-3 * np.random.default_rng([seed, 3]).standard_normal(start.shape)
    height, rows = float(landscape.value(np.zeros(landscape.dimensions))) - landscape.minimum, []
    for noise, points in ((0.0, start), (1e-3, disturbed)):
        for method in METHODS:
            for strength in STRENGTHS[preset] if method != "no exchange" else (0.0,):
                path = descend(landscape, method, strength, points, ETA, MOST[preset])
                found = {
                    "best": landscape.value(path.x).min(axis=1), "worst": landscape.value(path.x).max(axis=1),
                    "mean": landscape.value(path.x.mean(axis=1)), "centre": landscape.value(path.centre),
                }  # fmt: skip
                excess = {name: (value - landscape.minimum) / height for name, value in found.items()}
                trapped = {name: np.where(np.isnan(each), np.nan, each > TRAPPED) for name, each in excess.items()}
                rows.append(
                    {"seed": seed, "landscape": landscape.name, "method": method, "strength": strength,
                     "disturbed": noise, "runs": len(points), "rested": path.rested.mean()}
                    | {name: each.mean() for name, each in excess.items()}
                    | {f"{name}_trapped": each.mean() for name, each in trapped.items()}
                )  # fmt: skip
    return rows


def traffic(preset: str) -> list[dict]:
    """Of one exchange, or of the share of it that a period of four with groups has."""
    rows, link = [], LINKS["10gbe"]
    for n in SIZES[preset]:
        methods = {
            "LSGD": (LSGD(n, tau=4), 4), "LSGD, two groups": (LSGD(n, 2, tau=4, tau_local=1), 4),
            "LSGD+": (LSGDPlus(n, 4), 4), "EASGD, server": (EASGD(n, tau=4), 4), "all-reduce": (AllReduce(n), 1),
        }  # fmt: skip
        for name, (algorithm, steps) in methods.items():
            if name == "LSGD, two groups" and n < 4:
                continue
            widths = {"x": PARAMETERS} | {key: PARAMETERS for key, shape in algorithm.state.items() if shape == "row"}
            meter = Meter({key: (width, 4) for key, width in widths.items()}, n, link)
            for t in range(steps):
                meter.count(algorithm.step(t))
            rows.append({"method": name, "workers": n, "models": meter.bytes / (4 * PARAMETERS),
                         "seconds": meter.modelled, "one_model": link.seconds(4 * PARAMETERS)})  # fmt: skip
    return rows


def tables(options) -> dict[str, list[dict]]:
    rest: list[dict] = []
    speed: list[dict] = []
    symmetry: list[dict] = []
    for seed in options.seeds:
        for landscape in (wells(0.2), egg_box(), factorisation()):
            rests, speeds = of_runs(landscape, seed, options.preset)
            rest, speed = rest + rests, speed + speeds
        for landscape in (wells(0.0), factorisation()):
            symmetry += mirrored(landscape, seed, options.preset)
        print(f"  seed {seed}: done", flush=True)
    return {
        "lsgd_rest": rest,
        "lsgd_speed": speed,
        "lsgd_symmetry": symmetry,
        "lsgd_traffic": traffic(options.preset),
    }


FLOW = "Gradient flow on a double well, an egg-box function and matrix factorisation"
CASE = "{landscape}, {strength:g}"


def stationary(rest: Frame) -> list[Statement]:
    """L1: the objective does not move stationary points; of the cases in which anything rested."""
    norm, share = "gradient norm", "fraction of workers that do not"
    return [
        Statement(
            f"L1, {method}: {who} stops at a stationary point of f",
            measured,
            at_most(rest[rest["method"] == method][column].dropna(), limit),
            FLOW,
        )
        for method, who, column, measured, limit in (
            ("LGD", "the leader", "best_gradient", norm, STILL),
            ("LGD", "the mean model, which LSGD's code evaluates,", "mean_gradient", norm, STILL),
            ("LGD", "every worker", "off", share, 1e-12),
            ("EASGD", "the best worker", "best_gradient", norm, STILL),
            ("EASGD", "the centre, which EASGD evaluates,", "centre_gradient", norm, STILL),
            ("EASGD", "every worker", "off", share, 1e-12),
        )
    ] + [
        Statement(
            "L1, both methods: if all workers start at a stationary point of f, they stay there",
            "speed of the workers at that point",
            at_most(rest["kept"].dropna(), STILL),
            FLOW,
        )
    ]


def decelerated(speed: Frame) -> list[Statement]:
    """L2: no deceleration, of runs whose workers alone end apart."""
    found = []
    for method in ("LGD", "EASGD"):
        rows = speed[speed["method"] == method]
        reached = rows.groupby("name", sort=False)["reached"]
        found += [
            Statement(
                f"L2, {method}: some worker reaches the loss that the best worker would reach alone",
                "fraction of runs",
                each(reached.mean(), reached.min() > 1 - 1e-9),
                FLOW,
            ),
            Statement(
                f"L2, {method}: reaching that loss takes longer than without communication",
                "median ratio of the times",
                intervals(rows["ratio"]).above(1),
                FLOW,
            ),
        ]
    return found


def symmetric(rows: Frame) -> list[Statement]:
    """L3: the curse of symmetry, from mirrored starts."""
    rows = named(rows, lambda row: CASE.format_map(row) + ", disturbed" * bool(row["disturbed"]))
    shares = {method: own.groupby("name", sort=False).mean(numeric_only=True) for method, own in rows.groupby("method")}
    return [
        Statement(
            f"L3, {method}, mirrored starts{CENTRED * (method == 'EASGD')}: "
            f"{who} ends below half of the saddle's height",
            "fraction of runs that do not",
            at_most(shares[method][f"{column}_trapped"], 0),
            FLOW,
        )
        for method, column, who in (
            ("LGD", "best", "the leader"),
            ("LGD", "mean", "the mean model"),
            ("LGD", "worst", "every worker"),
            ("EASGD", "best", "the best worker"),
            ("EASGD", "centre", "the centre"),
            ("no exchange", "best", "the best worker"),
            ("no exchange", "mean", "the mean model"),
        )
    ]


def communicated(traffic: Frame) -> list[Statement]:
    """L4: less communication, of one exchange; LSGD as a tree of whole models."""
    found = []
    for column, text in (("models", "sends fewer models"), ("seconds", "takes less modelled time")):
        table = named(traffic, "{workers} workers").pivot_table(column, "name", "method", sort=False)
        found += [
            Statement(
                f"L4: one exchange of LSGD {text} than one exchange of {other.replace(', server', ' with a server')}",
                "ratio",
                at_most(table["LSGD"] / table[other], 1 - 1e-3),
                "Communication, with a cost proportional to message size",
            )
            for other in ("all-reduce", "EASGD, server")
        ]
    return found


def statements(frames: Frames) -> list[Statement]:
    """All of them, in the order of the abstract."""
    rest, speed, symmetry, traffic = (frames[f"lsgd_{name}"] for name in ("rest", "speed", "symmetry", "traffic"))
    return stationary(named(rest, CASE)) + decelerated(named(speed, CASE)) + symmetric(symmetry) + communicated(traffic)


if __name__ == "__main__":
    script(globals())
