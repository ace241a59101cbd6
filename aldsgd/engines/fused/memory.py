"""Memory for the activations of the fused engine: one block of the size that is needed, in huge pages if possible."""

import contextlib
import mmap
import sys
from dataclasses import dataclass
from math import prod

import torch
from torch import Tensor

CACHE_LINE_FLOATS = 16
#: Floats left free after each buffer. The kernels may read one vector past the end of the images, and buffers whose
#: sizes are powers of two would otherwise compete for the same cache sets.
PADDING_FLOATS = 13 * CACHE_LINE_FLOATS


def _new_block(floats: int) -> Tensor:
    """Return zeros. Huge pages save many address translations, since a step touches all of them."""
    if sys.platform != "linux":
        return torch.zeros(floats, dtype=torch.float32)
    pages = mmap.mmap(-1, 4 * floats, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    with contextlib.suppress(OSError):  # a kernel without huge pages
        pages.madvise(mmap.MADV_HUGEPAGE)
    return torch.frombuffer(pages, dtype=torch.float32)


@dataclass(frozen=True)
class Buffer:
    """A place in an arena; ``offset`` is counted in floats."""

    offset: int
    shape: tuple[int, ...]


class Arena:
    """Collects buffers with ``reserve`` and ``release``; ``allocate`` then provides the memory for all of them."""

    def __init__(self) -> None:
        self.floats = 0
        self._released: list[Buffer] = []
        self._memory = torch.empty(0)

    def reserve(self, *shape: int) -> Buffer:
        """Return a buffer, preferring the one released last, which is the most likely to be in the cache."""
        for buffer in reversed(self._released):
            if buffer.shape == shape:
                self._released.remove(buffer)
                return buffer
        buffer = Buffer(self.floats, shape)
        self.floats += -(-prod(shape) // CACHE_LINE_FLOATS) * CACHE_LINE_FLOATS + PADDING_FLOATS
        return buffer

    def release(self, buffer: Buffer) -> None:
        """Let later calls of ``reserve`` return this buffer again."""
        self._released.append(buffer)

    def allocate(self, shared: list[Tensor] | None = None) -> None:
        """Provide the memory.

        Args:
            shared: The blocks of arenas that keep nothing between passes. The last is used if it is large enough, and
                otherwise a new one is appended.
        """
        blocks = [] if shared is None else shared
        if not blocks or len(blocks[-1]) < self.floats:
            blocks.append(_new_block(self.floats))
        self._memory = blocks[-1]

    def tensor(self, buffer: Buffer) -> Tensor:
        """Return a buffer as a tensor."""
        return self._memory[buffer.offset : buffer.offset + prod(buffer.shape)].view(buffer.shape)

    def address(self, buffer: Buffer | None) -> int | None:
        """Return the address of a buffer; None becomes a null pointer."""
        return None if buffer is None else self.tensor(buffer).data_ptr()
