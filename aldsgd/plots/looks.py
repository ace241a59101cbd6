"""The colour, marker and line style of each method, which are the same in every figure.

No two methods have both the same marker and the same line style, so figures can be read in greyscale.
"""

import math
from collections.abc import Collection, Mapping
from typing import Any

from matplotlib.colors import to_rgb

import aldsgd.baselines.discovery as discovery
from aldsgd.baselines.discovery import MARKERS, SPARE, VARIANTS, variant_of
from aldsgd.method.catalogue import Look

#: Methods whose catalogue entry has no look. Their position here decides it, so add new ones at the end.
#: Methods that appear in one figure are neighbours in this list, which gives them different colours and markers.
UNSTYLED = (
    "local SGD", "DiLoCo", "SparseLoCo", "GASLoC", "NoLoCo", "SlowMo", "DSGD-AC, Metropolis", "Streaming DiLoCo",
    "AL-DSGD on DSGD-AC", "DSGD-AC", "D-PSGD, combine while adapting", "fading leaders", "LSGD", "LSGD+", "EASGD",
    "MGRAWA", "WASGD+", "DPPF", "QG-DSGDm", "DecentLaM", "gradient tracking", "exact diffusion",
    "exact diffusion with momentum", "D2", "momentum tracking", "CHOCO-SGD", "BEER", "MoTEF", "EAMSGD", "LGD", "LGRAWA",
    "LSGD (released code)", "WASGD", "K-GT", "DeMuon", "SGP", "RelaySGD", "DFedSAM", "Epidemic Learning",
    "Teleportation", "DOWNPOUR", "asynchronous EASGD", "asynchronous EAMSGD", "LSGD, unequal steps",
)  # fmt: skip
#: Colours that are closer than this, as RGB values from 0 to 1, may look related, as two greens do.
_PREFERRED_DISTANCE = 0.55
#: Matplotlib dash patterns that no catalogue entry uses. Each is combined with every marker.
DASHES: tuple[Any, ...] = ((0, (5, 1, 1, 1)), (0, (3, 1, 1, 1, 1, 1)), (0, (7, 2)), (0, (2, 1)))


def assigned_look(index: int) -> Look:
    """Return the look at a position of ``UNSTYLED``."""
    marker = MARKERS[index % len(MARKERS)]
    return Look(SPARE[index % len(SPARE)], marker, DASHES[index // len(MARKERS)], 7 if marker == "*" else 5)


ASSIGNED = {variant: assigned_look(index) for index, variant in enumerate(UNSTYLED)}


def look(variant: str) -> Look:
    """Return the look of a method, given by the name that ``variant_of`` derives from a run's configuration."""
    return ASSIGNED.get(variant) or discovery.look(variant)


def has_fixed_look(variant: str) -> bool:
    """Return whether a method's look was chosen, and not derived from a hash of its name."""
    return variant in ASSIGNED or (variant in VARIANTS and VARIANTS[variant].look is not None)


def _distinct_color(wanted: str, taken: Collection[str]) -> str:
    """Return the wanted colour if it is far from all taken ones, and otherwise the spare colour that is farthest."""

    def distance(color: str) -> float:
        return min((math.dist(to_rgb(color), to_rgb(other)) for other in taken), default=math.inf)

    return wanted if distance(wanted) >= _PREFERRED_DISTANCE else max((wanted, *SPARE), key=distance)


def looks(names: Collection[str], configs: Mapping[str, Mapping[str, Any]] | None = None) -> dict[str, Look]:
    """Return distinct looks for the curves of one panel.

    Args:
        names: The names of the curves.
        configs: A run's configuration for each name. Without it, the names are taken for those of methods.

    A method has its own look. Further curves of the same method, for example at another learning rate, and methods
    without a fixed look get a colour and a marker that no other curve has, as long as there are any left.
    """
    variants = {name: variant_of(configs[name]) if configs else name for name in names}
    chosen: dict[str, Look] = {}
    for name, variant in variants.items():
        if has_fixed_look(variant) and look(variant) not in chosen.values():
            chosen[name] = look(variant)
    for name, variant in variants.items():
        if name not in chosen:
            wanted = look(variant)
            markers = {other.marker for other in chosen.values()}
            chosen[name] = wanted._replace(
                color=_distinct_color(wanted.color, [other.color for other in chosen.values()]),
                marker=next((marker for marker in (wanted.marker, *MARKERS) if marker not in markers), wanted.marker),
            )
    return {name: chosen[name] for name in names}
