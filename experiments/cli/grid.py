"""What ``paper_grid`` prints: its runs with their status, and the comparison of two precisions."""

from argparse import Namespace
from collections.abc import Sequence

from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.support.commands import call
from aldsgd.support.statistics import paired_interval
from experiments.cli.paper_plan import SCRIPT_STAGES, Line
from experiments.study.lookup import find_runs

COMPARED = ("worst_accuracy", "mean_accuracy", "averaged_accuracy")
MIN_PAIRS = 3


def minutes(run: Run | None) -> float | None:
    """Return how long a run took on a GPU by its own clocks, over all of its sessions; None for any other run."""
    if run is None or run.meta["environment"]["hardware"]["device"] is None:
        return None
    return sum(run.final[clock] for clock in CLOCK_COLUMNS) / 60


def stage_heading(stage: int, options: Namespace) -> str:
    words = [] if options.preset == "mid" else ["--gpus", "all"]
    words += ["--data", "DIR", "--stages", str(stage)]
    words += ["--preset", options.preset] if options.preset != "paper" else []
    title = f" ({SCRIPT_STAGES[stage]})" if stage in SCRIPT_STAGES else ""
    return f"stage {stage}{title}: {call('paper_grid', *words, results=options.results or 'results')}"


def listing(lines: Sequence[Line], folders: Sequence[str], options: Namespace) -> str:
    """Return the command of each stage, and the minutes on a GPU, the accuracies and the device of each run."""
    width = max(len(label) for _, label, _ in lines)
    runs = find_runs([config for _, _, config in lines], folders)
    own_runs = find_runs([config for _, _, config in lines], folders[:1])
    printed = [f"{'run':{width}} seed precision  GPU minutes   worst average  on"]
    previous_stage = None
    for (stage, label, config), run, own in zip(lines, runs, own_runs, strict=True):
        if stage != previous_stage:
            printed.append(stage_heading(stage, options))
            previous_stage = stage
        gpu_minutes = minutes(run)
        duration = "not measured" if gpu_minutes is None else f"{gpu_minutes:.1f}"
        outcome = "missing"
        if run is not None:
            device = run.meta["environment"]["hardware"]["device"] or "cpu"
            outcome = f"{run.final['worst_accuracy']:6.4f} {run.final['averaged_accuracy']:7.4f}  {device}"
            outcome += "" if own else " (project's run)"
        printed.append(f"{label:{width}} {config.seed:4d} {config.precision:9s} {duration:>12s}  {outcome}")
    missing = sum(run is None for run in runs)
    return "\n".join([*printed, f"{len(runs)} runs: {len(runs) - missing} recorded, {missing} missing"])


def comparison(lines: Sequence[Line], precision: str, store: RunStore) -> str:
    """Return the final accuracies in ``precision`` minus those in float32, paired by seed, for each configuration."""
    float32_runs, other_runs = (
        find_runs([config.but(precision=name) for _, _, config in lines], [store.root])
        for name in ("float32", precision)
    )
    pairs_by_label: dict[str, list[tuple[Run, Run]]] = {}
    for (_, label, _), reference, other in zip(lines, float32_runs, other_runs, strict=True):
        if reference is not None and other is not None:
            pairs_by_label.setdefault(label, []).append((reference, other))
    printed = []
    for label, pairs in pairs_by_label.items():
        if len(pairs) < MIN_PAIRS:
            printed.append(f"{label}: {len(pairs)} pairs of seeds, {MIN_PAIRS} are needed")
            continue
        for column in COMPARED:
            interval = paired_interval([other.final[column] for _, other in pairs], [r.final[column] for r, _ in pairs])
            inside = "contains 0" if abs(interval.mean) <= interval.half_width else "EXCLUDES 0"
            printed.append(
                f"{label}: {column} {interval.mean:+.4f} ± {interval.half_width:.4f} ({len(pairs)} seeds) {inside}"
            )
    return "\n".join(printed) or f"no run of the grid exists in float32 and in {precision} with the same seed"
