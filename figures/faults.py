"""What one faulty worker costs the honest ones, by method and by defence. python -m figures.faults"""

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
    "honest": "its honest model", "random": "random numbers", "scaled": "its model, far too large",
    "flipped": "a wrongly trained model", "nan": "no numbers at all", "growing": "a model that grows",
    "noise": "its model plus noise", "sign": "steps uphill", "stopped": "what it had at first", "old": "an old model",
}  # fmt: skip
DEFENCES = {
    "none": "none", "clip": "clipping", "trimmed": "trimmed mean", "median": "median", "cap": "nobody leads for long",
    "average": "running averages judge", "receiver": "the receiver judges",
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
        "what the mean honest worker loses to one faulty worker of the highest degree",
    )
    fig, (panels,) = style.grid(1, 2, 3.6, 2.4)
    shown = {m: [over_seeds(losses(found, m, fault, PLACE, "none")) for fault in faults] for m in methods}
    categories(panels[0], [SENDS.get(fault, fault) for fault in faults], shown, value, flat=True)
    panels[0].set_title("the faulty worker sends")
    for fault in defended[:1]:
        pair = {m: [over_seeds(losses(found, m, fault, PLACE, d)) for d in defences] for m in (REFERENCE, LED)}
        categories(panels[1], [DEFENCES.get(defence, defence) for defence in defences], pair, value, flat=True)
        panels[1].set_title("by defence")
        note += f"; by defence: to {SENDS.get(fault, fault)}"
    for axes in panels:
        axes.axvline(0, color="0.4", linewidth=0.6)
    return finish(fig, runs, methods, note=note)


if __name__ == "__main__":
    raise SystemExit(script("faults", draw))
