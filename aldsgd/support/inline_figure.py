"""A matplotlib figure that a notebook displays, although it was made without pyplot."""

import io

from matplotlib.figure import Figure


class InlineFigure(Figure):
    def _repr_png_(self) -> bytes:
        self.savefig(image := io.BytesIO(), dpi=110)
        return image.getvalue()
