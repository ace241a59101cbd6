"""A matplotlib figure that a notebook displays, although it was made without pyplot."""

import io

from matplotlib.figure import Figure


def as_png(figure: Figure) -> bytes:
    """Return a figure as a notebook shows it."""
    image = io.BytesIO()
    figure.savefig(image, dpi=110)
    return image.getvalue()


class InlineFigure(Figure):
    def _repr_png_(self) -> bytes:
        return as_png(self)
