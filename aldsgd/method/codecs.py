"""Compressed rows: what a codec makes of a row, and how that travels, in as many bytes as it holds, exactly restored.

``codec(row, draw)`` is the row that is sent, Q(row), and ``compress_`` makes it in place; draw: (P,) int64, uniform
from 0 to 2^32 - 1, of those that are random (``uniform``). A row is compressed as a whole, where the released code of
CHOCO-SGD goes tensor by tensor.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from importlib import import_module
from itertools import chain
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import torch
    from torch import Tensor
else:

    class _Torch:
        """Imports torch on first use. Tables build codecs only to count their bytes, and must start quickly."""

        def __getattr__(self, name: str) -> object:
            return getattr(import_module("torch"), name)

    torch = _Torch()


WORD = 2**32
#: Numbers that stay in a processor's cache, and numbers of a row from which its quantiles are guessed.
BLOCK, SAMPLE = 2**16, 2**13
#: Longest side of a block in which SparseLoCo looks for the largest entries.
SIDE = 64


class Compressor:
    """What all codecs share. random: whether they draw."""

    random = False

    def __call__(self, row: Tensor, draw: Tensor | None = None) -> Tensor:
        """Q(row), (P,)."""
        return self.compress_(row.clone(), draw)

    def compress_(self, row: Tensor, draw: Tensor | None) -> Tensor:
        """The row becomes Q(row), and is returned."""
        raise NotImplementedError


@dataclass(frozen=True)
class Sparse(Compressor):
    """The entries of a row that are largest in magnitude, each with its place in ceil(log2 P) bits.

    count: how many, or below 1 their share of the row, at least one. ||Q(v) - v||^2 <= (1 - k/P) ||v||^2.
    """

    count: float

    def kept(self, length: int) -> int:
        """Entries of a row of so many numbers that are sent."""
        return max(1, min(int(self.count * length if self.count < 1 else self.count), length))

    def compress_(self, row, draw):
        return self.keep_(row, largest(row, self.kept(len(row))))

    def keep_(self, row: Tensor, places: Tensor) -> Tensor:
        """The row keeps these entries, as they are sent; the others become zero."""
        return only_(row, places)

    def size(self, length: int, itemsize: int) -> int:
        """Bytes of a packed row of ``length`` numbers of ``itemsize`` bytes."""
        count = self.kept(length)
        return count * itemsize + bytes_of(count, (length - 1).bit_length())

    def pack(self, row: Tensor) -> Tensor:
        """A row (P,) as bytes, uint8 (size,)."""
        places = row.abs().topk(self.kept(len(row)), sorted=False).indices
        return torch.cat([row[places].view(torch.uint8), packed(places, (len(row) - 1).bit_length())])

    def unpack(self, packed: Tensor, like: Tensor) -> Tensor:
        """The row (P,) again, with the length, type and device of ``like``."""
        values = self.kept(len(like)) * like.element_size()
        places = unpacked(packed[values:], self.kept(len(like)), (len(like) - 1).bit_length())
        return torch.zeros_like(like).index_copy_(0, places, packed[:values].clone().view(like.dtype))


@dataclass(frozen=True)
class SparseLevels(Sparse):
    """The largest entries, each as one of 2^bits values: the mean of those in its bin, as SparseLoCo has it.

    The bins are 6 / 2^bits standard deviations wide and lie about the mean; the outer ones hold what is beyond. bits:
    from 1 to 8. It loses no more than the largest entries alone do, and their spread within the bins.
    """

    bits: int = 2

    def keep_(self, row, places):
        values, levels = row[places], 2**self.bits
        gaps = values - values.mean()
        width = torch.linalg.vector_norm(gaps) * (6 / levels / math.sqrt(max(1, len(values) - 1)))
        bins = (gaps / width).nan_to_num_(0.0).add_(levels // 2).round_().clamp_(0, levels - 1)
        inside = bins[:, None] == torch.arange(levels, device=row.device)
        means = (values[:, None] * inside).sum(dim=0) / inside.sum(dim=0)
        return row.zero_().index_copy_(0, places, means[bins.long()])

    def size(self, length, itemsize):
        count = self.kept(length)
        return 2**self.bits * itemsize + bytes_of(count, (length - 1).bit_length()) + bytes_of(count, self.bits)

    def pack(self, row):
        places = row.abs().topk(self.kept(len(row)), sorted=False).indices
        table = row[places].unique()
        table = torch.nn.functional.pad(table, (0, 2**self.bits - len(table)))
        codes = (row[places][:, None] == table).long().argmax(dim=1)
        where = packed(places, (len(row) - 1).bit_length())
        return torch.cat([table.view(torch.uint8), where, packed(codes, self.bits)])

    def unpack(self, packed, like):
        count, place = self.kept(len(like)), (len(like) - 1).bit_length()
        table, where, codes = packed.split(
            [2**self.bits * like.element_size(), bytes_of(count, place), bytes_of(count, self.bits)]
        )
        values = table.clone().view(like.dtype)[unpacked(codes, count, self.bits)]
        return torch.zeros_like(like).index_copy_(0, unpacked(where, count, place), values)


@dataclass(frozen=True, repr=False)
class InBlocks(Compressor):
    """The largest entries of each block of each tensor, as SparseLoCo sends them: so none is left out for good.

    The blocks of a tensor are alike, with sides that divide its own, and at most 64 x 64 entries; those of a vector
    have at most 64. A tensor of more dimensions is a matrix with a row for each place of the first. codec: how many
    entries of a block are sent, at least one, and in which levels, a set for each tensor. shapes: of the tensors in a
    row, in order; one of which only the size is known is taken for matrices of 64 x 64, and a vector of what is left.
    """

    codec: Sparse
    shapes: tuple[tuple[int, ...] | int, ...]

    def __repr__(self) -> str:
        """That of the codec: the text of a step, by which checkpoints know a run, must not wait for the model."""
        return repr(self.codec)

    @cached_property
    def tensors(self) -> list[tuple[tuple[int, int, int, int], Sparse]]:
        """Of each tensor (blocks below each other, rows of each, blocks side by side, columns of each), and what sends
        as many entries in all."""
        found, share = [], self.codec.count
        for shape in chain.from_iterable(
            squares(shape) if isinstance(shape, int) else [shape] for shape in self.shapes
        ):
            rows, columns = (shape[0], math.prod(shape[1:])) if len(shape) > 1 else (1, math.prod(shape))
            h, w = (max(side for side in range(1, SIDE + 1) if length % side == 0) for length in (rows, columns))
            kept = max(1, round(share * h * w)) if share < 1 else min(int(share), h * w)
            tiles = rows // h, h, columns // w, w
            found.append((tiles, replace(self.codec, count=tiles[0] * tiles[2] * kept)))
        return found

    def each(self, row: Tensor) -> Iterator[tuple[Tensor, tuple[int, int, int, int], Sparse]]:
        """Of each tensor a view of its part of a row (P,), or of rows (w, P), and what ``tensors`` says."""
        parts = row.split([math.prod(tiles) for tiles, _ in self.tensors], dim=-1)
        return ((part, *known) for part, known in zip(parts, self.tensors, strict=True))

    def compress_(self, row, draw):
        for part, tiles, codec in self.each(row):
            places = torch.arange(len(part), device=row.device).view(tiles).transpose(1, 2).flatten(2).flatten(0, 1)
            kept = part[places].abs().topk(int(codec.count) // len(places), sorted=False).indices
            codec.keep_(part, places.gather(1, kept).flatten())
        return row

    def size(self, length, itemsize):
        return sum(codec.size(math.prod(tiles), itemsize) for tiles, codec in self.tensors)

    def pack(self, row):
        return torch.cat([codec.pack(part) for part, _, codec in self.each(row)])

    def unpack(self, packed, like):
        messages = packed.split([codec.size(len(part), like.element_size()) for part, _, codec in self.each(like)])
        found = zip(messages, self.each(like), strict=True)
        return torch.cat([codec.unpack(message, part) for message, (part, _, codec) in found])


@dataclass(frozen=True)
class Cosines:
    """The largest numbers of the cosine transform of each block, as DeMo sends them; blocks as of ``InBlocks``.

    A row (2 P,) holds them, and then a one for each that is sent. These marks follow from the places that travel.
    """

    codec: Sparse
    shapes: tuple[tuple[int, ...] | int, ...] = field(default=(), repr=False)

    @cached_property
    def blocks(self) -> InBlocks:
        return InBlocks(self.codec, self.shapes)

    def dct(self, rows: Tensor) -> Tensor:
        """The orthonormal DCT-II of rows (w, P), block after block."""
        from aldsgd.support.tf32 import full_float32  # which imports torch

        found = []
        for part, (below, h, beside, w), _ in self.blocks.each(rows):
            down, across = (cosines(side, rows.dtype, rows.device) for side in (h, w))
            with full_float32(rows.device):
                found.append((down @ (part.unflatten(1, (below, h, beside, w)) @ across.T).transpose(2, 3)).flatten(1))
        return torch.cat(found, dim=1)

    def idct(self, rows: Tensor) -> Tensor:
        """The way back of ``dct``."""
        from aldsgd.support.tf32 import full_float32  # which imports torch

        found = []
        for part, (below, h, beside, w), _ in self.blocks.each(rows):
            down, across = (cosines(side, rows.dtype, rows.device) for side in (h, w))
            with full_float32(rows.device):
                found.append((down.T @ (part.unflatten(1, (below, beside, h, w)) @ across)).transpose(2, 3).flatten(1))
        return torch.cat(found, dim=1)

    def top_k(self, rows: Tensor) -> Tensor:
        """Of what ``dct`` gives the largest numbers of each block; zeros elsewhere."""
        found = []
        for part, (below, _, beside, _), codec in self.blocks.each(rows):
            blocks = part.unflatten(1, (below * beside, -1))
            places = blocks.abs().topk(int(codec.count) // (below * beside), sorted=False).indices
            found.append(torch.zeros_like(blocks).scatter_(2, places, blocks.gather(2, places)).flatten(1))
        return torch.cat(found, dim=1)

    def size(self, length: int, itemsize: int) -> int:
        return (self.blocks if self.shapes else InBlocks(self.codec, (length // 2,))).size(length // 2, itemsize)

    def pack(self, row: Tensor) -> Tensor:
        return self.blocks.pack(row.chunk(2)[0])

    def unpack(self, packed: Tensor, like: Tensor) -> Tensor:
        values = self.blocks.unpack(packed, like.chunk(2)[0])
        return torch.cat([values, values != 0])


@cache
def cosines(side: int, dtype: torch.dtype, device: torch.device) -> Tensor:
    """The matrix (side, side) of the orthonormal DCT-II."""
    places = torch.arange(side, dtype=torch.float64)
    matrix = torch.cos(math.pi / side * places[:, None] * (places + 0.5))
    return (matrix / matrix.norm(dim=1, keepdim=True)).to(device, dtype)


def squares(size: int) -> list[tuple[int, ...]]:
    """Shapes of square blocks, and of what is left, for so many numbers."""
    whole, rest = divmod(size, SIDE**2)
    return [(SIDE, SIDE)] * whole + [(rest,)] * (rest > 0)


@dataclass(frozen=True)
class RandomSparse(Sparse):
    """Entries at random places, as they are: unscaled, as CHOCO-SGD needs them."""

    random = True

    def compress_(self, row, draw):
        # The place breaks ties, so that the choice does not depend on how a device sorts.
        score = draw * 2**30 + torch.arange(len(row), device=row.device)
        return only_(row, score.topk(self.kept(len(row)), sorted=False).indices)


@dataclass(frozen=True)
class Sign(Compressor):
    """||v||_1 / P and the sign bit of each entry, so that 0 counts as positive."""

    def compress_(self, row, draw):
        return torch.copysign(torch.linalg.vector_norm(row, 1) / len(row), row, out=row)

    def size(self, length, itemsize):
        return itemsize + bytes_of(length, 1)

    def pack(self, row):
        return torch.cat([row[:1].abs().view(torch.uint8), packed((row >= 0).long(), 1)])

    def unpack(self, packed, like):
        size = like.element_size()
        scale = packed[:size].clone().view(like.dtype)
        return torch.where(unpacked(packed[size:], len(like), 1) > 0, scale, -scale)


@dataclass(frozen=True)
class QSGD(Compressor):
    """QSGD (Alistarh et al. 2017, arXiv 1610.02132): sign(v) and one of 2^bits levels of ||v||_2, rounded at random.

    biased: divided by 1 + min(P / s^2, sqrt(P) / s), s = 2^bits - 1, which makes it the contraction that CHOCO-SGD
    needs; else E Q(v) = v. The unit of the levels is rounded up to so few digits that its multiples are exact. A zero
    row stays zero. bits: from 1 to 8.
    """

    bits: int = 4
    biased: bool = True
    random = True

    def compress_(self, row, draw):
        levels, length = 2**self.bits - 1, len(row)
        unit = self.short(torch.linalg.vector_norm(row) / levels)
        shrink = 1 + min(length / levels**2, math.sqrt(length) / levels) if self.biased else 1.0
        below = (row.abs() / unit + draw.to(row.dtype) / WORD).floor_().clamp_(max=levels)
        return torch.copysign((below * self.short(unit / shrink)).nan_to_num_(0.0), row, out=row)

    def short(self, number: Tensor) -> Tensor:
        """The next number whose products with all levels are exact."""
        digits = (24 if number.dtype == torch.float32 else 53) - self.bits
        mantissa, exponent = torch.frexp(number)
        return torch.ldexp((mantissa * 2**digits).ceil_() / 2**digits, exponent)

    def size(self, length, itemsize):
        return itemsize + bytes_of(length, self.bits + 1)

    def pack(self, row):
        # Any unit of which all entries are up to s multiples will do; the largest entry is one of them.
        found = row.abs().unique()
        units = found[-1:] / torch.arange(1, 2**self.bits, device=row.device)
        fits = ((found / units[:, None]).round().nan_to_num(0.0) * units[:, None] == found).all(dim=1)
        unit = units[fits.long().argmax()]
        codes = (row.abs() / unit).round().nan_to_num(0.0).long() + ((row < 0).long() << self.bits)
        return torch.cat([unit.reshape(1).view(torch.uint8), packed(codes, self.bits + 1)])

    def unpack(self, packed, like):
        size = like.element_size()
        codes = unpacked(packed[size:], len(like), self.bits + 1)
        values = (codes & (2**self.bits - 1)).to(like.dtype) * packed[:size].clone().view(like.dtype)
        return torch.where(codes >> self.bits > 0, -values, values)


def only_(row: Tensor, places: Tensor) -> Tensor:
    """The row keeps these entries; the others become zero."""
    kept = row[places]
    return row.zero_().index_copy_(0, places, kept)


def largest(row: Tensor, count: int) -> Tensor:
    """Places (count,) of the entries that are largest in magnitude.

    On a CPU those of long rows are sought among the entries above a guessed quantile, block by block, sooner than by a
    whole ``topk``, which is left where the guess was too high, for short rows, and on a GPU.
    """
    if len(row) >= 2 * BLOCK and not row.is_cuda:
        expected = count * SAMPLE / len(row)
        above = int(1.2 * expected + 4 * math.sqrt(expected) + 1)
        sample = row[:: len(row) // SAMPLE].abs()
        if 2 * above < len(sample):
            least, numbers = sample.kthvalue(len(sample) - above).values.item(), row.detach().numpy()
            # What is not below, so that no NaN is lost; NumPy, block by block in the cache, is sooner done than torch.
            starts = range(0, len(numbers), BLOCK)
            places = [np.flatnonzero(~(np.abs(numbers[i : i + BLOCK]) < least)) + i for i in starts]
            found = torch.from_numpy(np.concatenate(places))
            if len(found) >= count:
                return found[row[found].abs().topk(count, sorted=False).indices]
    return row.abs().topk(count, sorted=False).indices


def bytes_of(count: int, bits: int) -> int:
    """Bytes of so many numbers of so many bits."""
    return (count * bits + 7) // 8


def packed(codes: Tensor, bits: int) -> Tensor:
    """Numbers (m,) of so many bits each, as bytes."""
    places = torch.arange(bits, device=codes.device)
    flat = (codes[:, None] >> places & 1).to(torch.uint8).flatten()
    flat = torch.nn.functional.pad(flat, (0, -len(flat) % 8)).view(-1, 8)
    return (flat << torch.arange(8, dtype=torch.uint8, device=codes.device)).sum(dim=1, dtype=torch.uint8)


def unpacked(data: Tensor, count: int, bits: int) -> Tensor:
    """The way back of ``packed``: (count,) int64."""
    flat = (data[:, None] >> torch.arange(8, dtype=torch.uint8, device=data.device) & 1).flatten()[: count * bits]
    return (flat.view(count, bits).long() << torch.arange(bits, device=data.device)).sum(dim=1)


def uniform(seed: int, worker: Tensor, step: Tensor, length: int) -> Tensor:
    """(length,) int64, uniform from 0 to 2^32 - 1: a hash of the seed, the worker, the step and the place.

    worker, step: of one element, int64, so that a GPU draws without the host. One worker's numbers do not depend on
    where it lives.
    """
    key = mixed(mixed(worker + seed % WORD * 0x9E3779B1 % WORD) + step)
    return mixed(mixed(torch.arange(length, device=worker.device) + key) ^ key)


def mixed(number: Tensor) -> Tensor:
    """32 bits mixed well (the finalizer of MurmurHash3), of int64."""
    number = number & WORD - 1
    number = (number ^ number >> 16) * 0x85EBCA6B & WORD - 1
    number = (number ^ number >> 13) * 0xC2B2AE35 & WORD - 1
    return number ^ number >> 16
