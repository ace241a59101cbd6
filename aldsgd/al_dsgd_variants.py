"""AL-DSGD on the command line, and the names and looks of its variants in comparisons."""

from aldsgd.al_dsgd import ALDSGD
from aldsgd.method.catalogue import Look, Method, Timed, Variant


def _variant(look: Look | None, **changes) -> Variant:
    return Variant({"method": "aldsgd", "core": "dpsgd", **changes}, look)


#: Neither weights nor force; and the tilted W alone.
STILL = dict(c1=0.0, c2=0.0, p1=0.0, p2=0.0)
SOFT = STILL | dict(weights="metropolis", c1=1.0, selection="soft", sharpness=3.0)

METHOD = Method.of(
    "aldsgd",
    "AL-DSGD",
    ALDSGD,
    Timed,
    inner=True,
    place=60,
    variants={
        "AL-DSGD on released schedule": _variant(Look("#8C564B", "<", "-"), core="dpsgd_released"),
        "AL-DSGD on D-PSGD": _variant(Look("#D55E00", "D", "-")),
        "AL-DSGD on MATCHA": _variant(Look("#CC79A7", "^", "-"), core="matcha"),
        "AL-DSGD, three graphs": _variant(Look("#E69F00", "*", "-", 7), graphs=3),
        "AL-DSGD on MATCHA, three graphs": _variant(Look("#7B3294", "h", "-", 5.5), core="matcha", graphs=3),
        "AL-DSGD on DSGD-AC": _variant(None, core="dsgd_ac"),
        "AL-DSGD, printed order": _variant(Look("#A6761D", "8", ":", 5.5), order="printed", force_scale="one"),
        "AL-DSGD, second draw": _variant(Look("#17BECF", ">", "-"), judge="second"),
        "AL-DSGD, running average": _variant(Look("#9467BD", "d", "-"), judge="average"),
        "AL-DSGD, random leader": _variant(Look("#7F7F7F", "H", "-"), judge="random"),
        "AL-DSGD, itself": _variant(Look("#BDBDBD", (4, 1, 45), "-", 6), judge="none"),
        "AL-DSGD, receiver judges": _variant(Look("#D62728", (5, 1, 180), "-", 6), judge="receiver"),
        "AL-DSGD, soft": _variant(Look("#2CA02C", (4, 0, 20), "-", 6), selection="soft", sharpness=3.0),
        "AL-DSGD, translation": _variant(Look("#8C6BB1", (3, 0, 30), "-", 6), **STILL, shift=0.3),
        "AL-DSGD, fading": _variant(Look("#BCBD22", (3, 0, 75), "-", 6), timing="rate"),
        "AL-DSGD, receiver judges, fading": _variant(
            Look("#8B0000", (6, 1, 0), "-", 6), judge="receiver", timing="rate"
        ),
        "AL-DSGD, late": _variant(Look("#393B79", (3, 0, 105), "-", 6), timing="late"),
        "AL-DSGD, gradient judges": _variant(Look("#00798C", (3, 1, 0), "-", 6), judge="gradient"),
        "AL-DSGD, shared samples judge": _variant(Look("#B5651D", (4, 1, 0), "-", 6), judge="shared"),
        "AL-DSGD, rank": _variant(Look("#556B2F", (5, 0, 0), "-", 6), selection="rank", sharpness=3.0),
        "soft gossip": _variant(Look("#31A354", (7, 0, 0), "-", 6), **SOFT),
        "soft gossip, receiver judges": _variant(Look("#E7298A", (8, 1, 0), "-", 6), **SOFT, judge="receiver"),
    },
)
