"""Choose the tile sizes of a kernel from its shapes, never from timings.

A program computes a tile of BM rows and BN channels, and its sum advances by BK terms at a time.
"""

import json
from functools import cache
from pathlib import Path
from typing import Any

from triton import cdiv

from aldsgd.engines.gpu.layout import Shape

#: The tiles that measured fastest on an H200 for the layers of the paper's network.
MEASURED = Path(__file__).with_name("tiles.json")

Tile = dict[str, Any]


def key_of(kernel: str, shape: Shape, precision: str) -> str:
    s = shape
    return f"{precision} {kernel} {s.inputs}-{s.outputs} {s.size}x{s.size}/{s.stride} {s.y_height}x{s.y_width}"


@cache
def _measured() -> dict[str, Tile]:
    return json.loads(MEASURED.read_text())


def tile_of(kernel: str, shape: Shape, precision: str, *, hopper: bool) -> Tile:
    """Return the tile of a kernel. Only Hopper GPUs take the measured ones, since others have less shared memory."""
    return (hopper and _measured().get(key_of(kernel, shape, precision))) or _default(kernel, shape)


def _divisor(channels: int, most: int) -> int:
    """Return the largest power of two that divides the channels, up to ``most``."""
    return min(channels & -channels, most)


def _default(kernel: str, s: Shape) -> Tile:
    if kernel == "convolve":
        return {"BM": 64, "BN": _divisor(s.outputs, 64), "BK": _divisor(s.inputs, 32), "num_stages": 2}
    if kernel == "input_gradient":
        return {"BM": 64, "BN": _divisor(s.inputs, 32), "BK": _divisor(s.outputs, 32), "num_stages": 2}
    if kernel == "weight_gradient":
        rows = 64 if s.size > 1 else _divisor(s.inputs, 64)
        return {"BM": rows, "BN": _divisor(s.outputs, 64), "BK": 32, "steps": 8, "num_stages": 1}
    return {"BM": 2048 // _divisor(s.outputs, 64), "BN": _divisor(s.outputs, 64)}


def count_programs(kernel: str, s: Shape, tile: Tile, images: int) -> int:
    """Return the number of programs for one worker."""
    if kernel == "weight_gradient":
        tiles = cdiv(s.taps * s.inputs, tile["BM"]) * (s.outputs // tile["BN"])
        return tiles * cdiv(images * s.y_pixels, tile["steps"] * tile["BK"])
    pixels, channels = (s.x_pixels, s.inputs) if kernel == "input_gradient" else (s.y_pixels, s.outputs)
    return cdiv(images * pixels, tile["BM"]) * (channels // tile["BN"])
