"""The kernels of the forward pass. ``aldsgd.engines.gpu.kernels`` describes their tensors."""

import triton
import triton.language as tl

from aldsgd.engines.gpu.kernels import (
    ABSENT,
    NORMED,
    RECTIFIED,
    ROWS,
    SQUARES,
    SUM,
    add_product,
    norm_coefficients,
    relu,
)


@triton.jit(do_not_specialize=["images", "training"])
def convolve(
    X: tl.tensor,
    XSkip: tl.tensor,
    XOut: tl.tensor,
    Weights: tl.tensor,
    Y: tl.tensor,
    XTable: tl.tensor,
    XSkipTable: tl.tensor,
    YTable: tl.tensor,
    images: tl.tensor,
    x_share: tl.tensor,
    training: tl.tensor,
    S: tl.constexpr,
    NET: tl.constexpr,
    READ_X: tl.constexpr,
    READ_X_SKIP: tl.constexpr,
    BM: tl.constexpr,
    BN: tl.constexpr,
    BK: tl.constexpr,
) -> None:
    """Set Y = conv(X) and, in training, add the sums of Y to YTable. The weights are (taps, outputs, inputs).

    With XSkip, which needs a 1 x 1 kernel and stride 1, this also does the work of ``activate``, into XOut.
    """
    worker = tl.program_id(1).to(tl.int64)
    pixels = images * S.y_pixels
    X += worker * images * (S.x_pixels * S.inputs)
    XSkip += worker * images * (S.x_pixels * S.inputs)
    XOut += worker * images * (S.x_pixels * S.inputs)
    Y += worker * pixels * S.outputs
    Weights += worker * NET.packed_weights
    XTable += worker * (ROWS * NET.channels)
    XSkipTable += worker * (ROWS * NET.channels)
    YTable += worker * (ROWS * NET.channels)

    m = tl.program_id(0) // (S.outputs // BN) * BM + tl.arange(0, BM)
    n = tl.program_id(0) % (S.outputs // BN) * BN + tl.arange(0, BN)
    top, left = m // S.y_width % S.y_height * S.stride - S.pad, m % S.y_width * S.stride - S.pad
    corner = (m // S.y_pixels * S.x_height + top) * S.x_width + left
    if READ_X == RECTIFIED and BK == S.inputs:
        a, b = norm_coefficients(XTable + tl.arange(0, BK), x_share, NET)
    total = tl.zeros((BM, BN), tl.float32)
    for step in range(S.taps * (S.inputs // BK)):
        tap, k = step // (S.inputs // BK), step % (S.inputs // BK) * BK + tl.arange(0, BK)
        inside = m < pixels
        if S.pad > 0:
            row, column = top + tap // S.size, left + tap % S.size
            inside = inside & (row >= 0) & (row < S.x_height) & (column >= 0) & (column < S.x_width)
        pixel = corner + tap // S.size * S.x_width + tap % S.size
        source = pixel[:, None] * S.inputs + k[None, :]
        x = tl.load(X + source, mask=inside[:, None], other=0.0)
        if READ_X == RECTIFIED:
            if BK != S.inputs:
                a, b = norm_coefficients(XTable + k, x_share, NET)
            x = a * x.to(tl.float32) + b
            if READ_X_SKIP != ABSENT:
                skip = tl.load(XSkip + source, mask=inside[:, None], other=0.0).to(tl.float32)
                if READ_X_SKIP == NORMED:
                    scale, shift = norm_coefficients(XSkipTable + k, x_share, NET)
                    skip = scale * skip + shift
                x += skip
            x = tl.where(inside[:, None], relu(x), 0.0).to(X.dtype.element_ty)
            if READ_X_SKIP != ABSENT:
                # Only the first tile of output channels stores it.
                stored = tl.where(tl.program_id(0) % (S.outputs // BN) == 0, pixels, 0)
                tl.store(XOut + source, x, mask=(m < stored)[:, None])
        total = add_product(total, x, Weights + (tap * S.outputs + n[None, :]) * S.inputs + k[:, None], NET)

    Y += m[:, None] * S.outputs + n[None, :]
    if X.dtype.element_ty == tl.float32:
        # This loads nothing. It makes Triton take the sums in the layout of the store, with far fewer shuffles.
        total = tl.load(Y, mask=(m < -pixels)[:, None], other=total)
    tl.store(Y, total, mask=(m < pixels)[:, None])
    if training:
        tl.atomic_add(YTable + SUM * NET.channels + n, tl.sum(total, 0), sem="relaxed")
        tl.atomic_add(YTable + SQUARES * NET.channels + n, tl.sum(total * total, 0), sem="relaxed")


@triton.jit(do_not_specialize=["pixels"])
def activate(
    Y: tl.tensor,
    Skip: tl.tensor,
    Out: tl.tensor,
    YTable: tl.tensor,
    SkipTable: tl.tensor,
    pixels: tl.tensor,
    share: tl.tensor,
    CHANNELS: tl.constexpr,
    NET: tl.constexpr,
    READ_SKIP: tl.constexpr,
    BM: tl.constexpr,
    BN: tl.constexpr,
) -> None:
    """Set Out = relu(norm(Y) + Skip)."""
    worker = tl.program_id(1).to(tl.int64)
    m = tl.program_id(0) // (CHANNELS // BN) * BM + tl.arange(0, BM)
    n = tl.program_id(0) % (CHANNELS // BN) * BN + tl.arange(0, BN)
    first, place, inside = worker * pixels * CHANNELS, m[:, None] * CHANNELS + n[None, :], (m < pixels)[:, None]
    a, b = norm_coefficients(YTable + worker * (ROWS * NET.channels) + n, share, NET)
    out = a * tl.load(Y + first + place, mask=inside).to(tl.float32) + b
    if READ_SKIP != ABSENT:
        skip = tl.load(Skip + first + place, mask=inside).to(tl.float32)
        if READ_SKIP == NORMED:
            a, b = norm_coefficients(SkipTable + worker * (ROWS * NET.channels) + n, share, NET)
            skip = a * skip + b
        out += skip
    tl.store(Out + first + place, relu(out), mask=inside)
