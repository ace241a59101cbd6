"""Use eigenvalues to determine which graphs, schedules and budgets reach consensus, and how fast.

The script covers the paper's graphs, MATCHA's graphs and common families. It computes the Laplacian spectra, the
contraction rates of D-PSGD, of the authors' schedule and of rotating graphs, MATCHA's rho for budgets from 0.1 to 1,
and the effective number of neighbours. If a schedule never reaches consensus, it lists the disconnected workers.

To check a graph of your own, use experiments.check_assumptions.

Expected result: the authors' schedule never reaches consensus on any of the paper's graphs without rotation, and the
38.5 % graphs reach it only when they rotate.

Command:  python -m experiments.theory.spectrum
Hardware: one CPU core. Time: ten seconds, mostly to solve for MATCHA's probabilities.
"""

import numpy as np

from aldsgd.graphs import Topology, parse, parse_set
from aldsgd.graphs.weights import matcha_weights
from aldsgd.theory.leaders import dpsgd_schedule, matcha_schedule
from aldsgd.theory.mixing import GossipStep, base_schedule
from aldsgd.theory.spectra import effective_neighbours, groups_of_matrices, period_contraction, spectrum
from experiments.report.statements import ANY, BELOW_ONE, Case, Statement, at_most, each, graph_name, label, named
from experiments.shared.theory.schedules import LEVELS
from experiments.shared.theory_common import Frame, Frames, script

USES_CLOSED_FORM = True
SEEDS = ()
PAPER = tuple(f"paper:{level}" for level in LEVELS["cpu"])
OTHERS = {"matcha:1": 16, "matcha:2": 16, "matcha:3": 16, "matcha:4": 16, "ring": 8, "line": 8, "star": 8,
          "complete": 8, "exponential": 8, "torus:4x4": 16}  # fmt: skip
BUDGETS = {"smoke": (0.5, 1.0), "cpu": tuple(round(0.1 * k, 1) for k in range(1, 11))}
DECAY = 0.9  # of the noise, in the effective number of neighbours
MOST_EVENTS = 10  # matchings whose subsets are all listed


def cut_off(schedule: list[GossipStep]) -> str:
    """The groups of workers between which no step of a schedule has a link; "" where all are joined."""
    parts = groups_of_matrices([step.laplacian for step in schedule]).members
    return " | ".join(" ".join(map(str, part)) for part in parts) if len(parts) > 1 else ""


def gossip_square(step: GossipStep) -> np.ndarray:
    """E[W (x) W] (n^2, n^2)."""
    squares = (chance * np.kron(event.gossip, event.gossip) for chance, event in step.events())
    return sum(squares, np.zeros((step.n**2, step.n**2)))


def period_row(method: str, spec: str, graphs, schedule: list[GossipStep], order: str = "uniform") -> dict:
    """One line for a periodic schedule with certain edges."""
    n = schedule[0].n
    matrices = [step.gossip for step in schedule]
    found = period_contraction(matrices)
    static = len(schedule) == 1
    return {
        "graph": spec, "method": method, "graphs": len(graphs), "order": order, "workers": n, "period": len(schedule),
        "edges_per_step": np.mean([len(step.graph.edges) for step in schedule]),
        "alpha": schedule[0].alpha, "smallest_entry": min(w.min() for w in matrices),
        "row_error": max(abs(w.sum(axis=0) - 1).max() for w in matrices),
        "norm": found["norm"], "rate": found["rate"], "rho": found["radius"],
        "neighbours": effective_neighbours(np.kron(matrices[0], matrices[0]), DECAY) if static else np.nan,
        "cut_off": cut_off(schedule),
    }  # fmt: skip


def schedules(spec: str, workers: int) -> list[dict]:
    """Every schedule on one graph (and on its rotating set)."""
    base = parse(spec, workers)
    rows = [period_row("dpsgd", spec, [base], dpsgd_schedule([base]))]
    if not base.is_connected:
        rows.append(period_row("dpsgd, released alpha", spec, [base], dpsgd_schedule([base], rule="released")))
    if len(base.matchings) > 1:
        rows.append(period_row("dpsgd_released", spec, [base], base_schedule([base], "authors")))
    for count in (2, 3):
        graphs = parse_set(spec, count, workers)
        rows.append(period_row("dpsgd", spec, graphs, dpsgd_schedule(graphs)))
        if spec in PAPER:
            released = base_schedule(graphs, "dpsgd", rotation="released")
            rows.append(period_row("dpsgd", spec, graphs, released, "released"))
        if all(len(graph.matchings) > 1 for graph in graphs):
            rows.append(period_row("dpsgd_released", spec, graphs, base_schedule(graphs, "authors")))
    return rows


def budget_rows(spec: str, base: Topology, budgets) -> list[dict]:
    """MATCHA's curve from budget to rho; budgets too small for every worker to exchange are left out."""
    rows = []
    for budget in budgets:
        weights = matcha_weights(base, budget)
        events = len(base.matchings) <= MOST_EVENTS
        square = gossip_square(matcha_schedule([base], budget)[0]) if events else None
        rows.append(
            {
                "graph": spec, "workers": base.n, "matchings": len(base.matchings), "budget": budget,
                "active": sum(weights.probabilities), "alpha": weights.alpha, "rho": weights.rho,
                "neighbours": np.nan if square is None else effective_neighbours(square, DECAY),
            }
        )  # fmt: skip
    return rows


def tables(options) -> dict[str, list[dict]]:
    smoke = options.preset == "smoke"
    graphs = {"paper:53.8": 8, "ring": 8} if smoke else dict.fromkeys(PAPER, 8) | OTHERS
    values, rows, budgets = [], [], []
    for spec, workers in graphs.items():
        base = parse(spec, workers)
        for index, value in enumerate(spectrum(base)):
            values.append(
                {"graph": spec, "workers": base.n, "edges": len(base.edges), "index": index, "laplacian": value}
            )
        rows += schedules(spec, workers)
        budgets += budget_rows(spec, base, BUDGETS[options.preset])
    return {
        "spectrum_eigenvalues": values,
        "spectrum_schedules": rows,
        "spectrum_budgets": budgets,
    }


def statements(frames: Frames) -> list[Statement]:
    rows = named(frames["spectrum_schedules"], label)
    one, turns = (rows[(rows["graphs"] > 1) == several] for several in (False, True))
    static, errors = one[one["method"] == "dpsgd"], named(rows, "every schedule")["row_error"]
    budgets = named(frames["spectrum_budgets"], lambda row: graph_name(row["graph"]))
    rho = budgets.pivot_table("rho", "name", "budget", sort=False).sort_index(axis=1)
    agree = rho[(1e-12 < rho[1.0]) & (rho[1.0] < BELOW_ONE)]
    kept = np.log(agree[0.5]) / np.log(agree[1.0])

    def agreeing(method: str, part: Frame) -> list[Case]:
        return at_most(part[part["method"] == method]["rho"], BELOW_ONE)

    return [
        Statement(
            "W is symmetric and its rows and columns sum to 1, for D-PSGD and the authors' schedule",
            "largest error of a column sum",
            at_most(errors, 1e-8),
            ANY,
            True,
        ),
        Statement(
            "D-PSGD's W with the default α is doubly stochastic, which also requires that no entry is negative",
            "smallest entry",
            each(static["smallest_entry"], static["smallest_entry"] > -1e-9),
            ANY,
        ),
        Statement("D-PSGD reaches consensus on one graph", "r", agreeing("dpsgd", one), ANY),
        Statement("D-PSGD reaches consensus on two or three rotating graphs", "r", agreeing("dpsgd", turns), ANY),
        Statement("The authors' schedule reaches consensus on one graph", "r", agreeing("dpsgd_released", one), ANY),
        Statement(
            "The authors' schedule reaches consensus on two or three rotating graphs",
            "r",
            agreeing("dpsgd_released", turns),
            ANY,
        ),
        Statement(
            "MATCHA with budget 1 equals D-PSGD with the best α",
            "difference in ρ",
            at_most(abs(rho[1.0] - static["rho"]), 1e-6),
            ANY,
            True,
        ),
        Statement(
            "A larger budget never raises MATCHA's ρ",
            "largest increase in ρ from one budget to the next",
            at_most(rho.diff(axis=1).max(axis=1), 1e-6),
            ANY,
        ),
        Statement(
            "With budget 0.5, MATCHA keeps at least half of D-PSGD's speed of consensus, log(1/ρ)",
            "speed relative to D-PSGD",
            each(kept, kept >= 0.5),
            ANY,
        ),
    ]


if __name__ == "__main__":
    script(globals())
