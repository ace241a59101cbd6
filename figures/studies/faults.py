"""What one faulty worker costs the honest ones, by method and by defence. python -m figures.studies.faults"""

from aldsgd.support.statistics import over_seeds
from experiments.report.runs import LED, REFERENCE, Experiment
from experiments.report.tables.faults import cells, losses
from figures import style
from figures.common import Figure, categories, figure, finish, script

PLACE = "one high"
#: The others are in the table.
SHOWN = (REFERENCE, LED, "AL-DSGD, three graphs", "LSGD")
#: What a faulty worker sends, in words; its kinds: ``aldsgd.network.faults``.
SENDS = {
    "honest": "its true model", "random": "a random model", "scaled": "its model, scaled up",
    "flipped": "a model trained on flipped labels", "nan": "NaN", "growing": "a model that grows",
    "noise": "its model plus noise", "sign": "gradient ascent steps", "stopped": "its initial model",
    "old": "a stale model",
}  # fmt: skip
DEFENCES = {
    "none": "none", "clip": "clipping", "trimmed": "trimmed mean", "median": "median", "cap": "cap on leading",
    "average": "running average of losses", "receiver": "receiver evaluates models",
}  # fmt: skip


@figure("faults")
def draw(runs: Experiment) -> Figure:
    found = cells(runs)
    faults = list(dict.fromkeys(fault for _, fault, place, defence in found if place == PLACE and defence == "none"))
    methods = [method for method in SHOWN if any(known == method for known, *_ in found)]
    defences = list(dict.fromkeys(defence for _, _, place, defence in found if place))
    defended = list(dict.fromkeys(fault for _, fault, place, defence in found if place and defence != "none"))
    value, note = (
        "accuracy lost (points)",
        "accuracy that the mean honest worker loses to one faulty worker of the highest degree",
    )
    fig, (panels,) = style.grid(1, 2, 3.6, 2.4)
    shown = {m: [over_seeds(losses(found, m, fault, PLACE, "none")) for fault in faults] for m in methods}
    categories(panels[0], [SENDS.get(fault, fault) for fault in faults], shown, value, flat=True)
    panels[0].set_title("the faulty worker sends")
    for fault in defended[:1]:
        pair = {m: [over_seeds(losses(found, m, fault, PLACE, d)) for d in defences] for m in (REFERENCE, LED)}
        categories(panels[1], [DEFENCES.get(defence, defence) for defence in defences], pair, value, flat=True)
        panels[1].set_title("by defence")
        note += f"; the defences are tested against {SENDS.get(fault, fault)}"
    for axes in panels:
        axes.axvline(0, color="0.4", linewidth=0.6)
    return finish(fig, runs, methods, note=note)


if __name__ == "__main__":
    raise SystemExit(script("faults", draw))
