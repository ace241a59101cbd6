"""The kernels of the backward pass. ``aldsgd.engines.gpu.kernels`` describes their tensors."""

import triton
import triton.language as tl

from aldsgd.engines.gpu.kernels import (
    ABSENT,
    G_SUM,
    G_TIMES_Y,
    NORMED,
    PER_IMAGE,
    PLAIN,
    RECTIFIED,
    ROWS,
    SUM,
    add_product,
    add_split_product,
    gradient_coefficients,
    halves,
    norm_coefficients,
    relu,
)


@triton.jit(do_not_specialize=["pixels"])
def norm_gradient(
    G: tl.tensor,
    Y: tl.tensor,
    Out: tl.tensor,
    YTable: tl.tensor,
    pixels: tl.tensor,
    share: tl.tensor,
    CHANNELS: tl.constexpr,
    NET: tl.constexpr,
    BM: tl.constexpr,
    BN: tl.constexpr,
) -> None:
    """Set Out to the gradient of Y."""
    worker = tl.program_id(1).to(tl.int64)
    m = tl.program_id(0) // (CHANNELS // BN) * BM + tl.arange(0, BM)
    n = tl.program_id(0) % (CHANNELS // BN) * BN + tl.arange(0, BN)
    first, place, inside = worker * pixels * CHANNELS, m[:, None] * CHANNELS + n[None, :], (m < pixels)[:, None]
    a, b, c = gradient_coefficients(YTable + worker * (ROWS * NET.channels) + n, share, NET)
    g, y = tl.load(G + first + place, mask=inside), tl.load(Y + first + place, mask=inside)
    tl.store(Out + first + place, a * g.to(tl.float32) + b * y.to(tl.float32) + c, mask=inside)


@triton.jit
def add_gradient_sums(
    Columns: tl.tensor, g: tl.tensor, g_sum: tl.tensor, y: tl.tensor, share: tl.tensor, NET: tl.constexpr
) -> None:
    """Add a tile's part to the two sums of BatchNorm's backward pass."""
    mean = tl.load(Columns + SUM * NET.channels) * share
    tl.atomic_add(Columns + G_SUM * NET.channels, g_sum, sem="relaxed")
    tl.atomic_add(Columns + G_TIMES_Y * NET.channels, tl.sum(g * (y - mean[None, :]), 0), sem="relaxed")


@triton.jit(do_not_specialize=["images"])
def input_gradient(
    G: tl.tensor,
    Y: tl.tensor,
    Weights: tl.tensor,
    Earlier: tl.tensor,
    X: tl.tensor,
    XRaw: tl.tensor,
    XSkip: tl.tensor,
    Out: tl.tensor,
    YTable: tl.tensor,
    XTable: tl.tensor,
    XSkipTable: tl.tensor,
    images: tl.tensor,
    y_share: tl.tensor,
    x_share: tl.tensor,
    S: tl.constexpr,
    NET: tl.constexpr,
    READ_G: tl.constexpr,
    READ_EARLIER: tl.constexpr,
    READ_X: tl.constexpr,
    READ_X_SKIP: tl.constexpr,
    BM: tl.constexpr,
    BN: tl.constexpr,
    BK: tl.constexpr,
) -> None:
    """Set Out = Earlier + the gradient of a convolution's input. The weights are (taps, inputs, outputs).

    Unless READ_X is ABSENT, that completes the gradient. It then also goes back through the input's ReLU, and the sums
    for the BatchNorm of XRaw, and for that of XSkip, go into their tables.
    """
    worker = tl.program_id(1).to(tl.int64)
    pixels = images * S.x_pixels
    G += worker * images * (S.y_pixels * S.outputs)
    Y += worker * images * (S.y_pixels * S.outputs)
    Weights += worker * NET.packed_weights
    YTable += worker * (ROWS * NET.channels)

    m = tl.program_id(0) // (S.inputs // BN) * BM + tl.arange(0, BM)
    n = tl.program_id(0) % (S.inputs // BN) * BN + tl.arange(0, BN)
    total = tl.zeros((BM, BN), tl.float32)
    if READ_G != ABSENT:
        if READ_G == NORMED and BK == S.outputs:
            a, b, c = gradient_coefficients(YTable + tl.arange(0, BK), y_share, NET)
        for step in range(S.taps * (S.outputs // BK)):
            tap, k = step // (S.outputs // BK), step % (S.outputs // BK) * BK + tl.arange(0, BK)
            reads, pixel = m < pixels, m
            if not S.pointwise:
                row = m // S.x_width % S.x_height + S.pad - tap // S.size
                column = m % S.x_width + S.pad - tap % S.size
                reads = reads & (row >= 0) & (row < S.y_height * S.stride)
                reads = reads & (column >= 0) & (column < S.y_width * S.stride)
                if S.stride > 1:
                    reads = reads & (row % S.stride == 0) & (column % S.stride == 0)
                pixel = (m // S.x_pixels * S.y_height + row // S.stride) * S.y_width + column // S.stride
            source = pixel[:, None] * S.outputs + k[None, :]
            dy = tl.load(G + source, mask=reads[:, None], other=0.0)
            if READ_G == NORMED:
                if BK != S.outputs:
                    a, b, c = gradient_coefficients(YTable + k, y_share, NET)
                y = tl.load(Y + source, mask=reads[:, None], other=0.0)
                dy = tl.where(reads[:, None], a * dy.to(tl.float32) + b * y.to(tl.float32) + c, 0.0).to(y.dtype)
            total = add_product(total, dy, Weights + (tap * S.inputs + n[None, :]) * S.outputs + k[:, None], NET)

    first, place, inside = worker * pixels * S.inputs, m[:, None] * S.inputs + n[None, :], (m < pixels)[:, None]
    if READ_EARLIER == PLAIN:
        total += tl.load(Earlier + first + place, mask=inside, other=0.0).to(tl.float32)
    if READ_EARLIER == PER_IMAGE:
        Earlier += worker * images * S.inputs
        total += (
            tl.load(Earlier + (m // S.x_pixels)[:, None] * S.inputs + n[None, :], mask=inside, other=0.0) / S.x_pixels
        )
    if READ_X != ABSENT:
        columns = worker * (ROWS * NET.channels) + n
        raw = tl.load(XRaw + first + place, mask=inside, other=0.0).to(tl.float32)
        if READ_X == PLAIN:
            active = tl.load(X + first + place, mask=inside, other=0.0) > 0
        else:
            scale, shift = norm_coefficients(XTable + columns, x_share, NET)
            active = scale * raw + shift > 0
        total = tl.where(active, total, 0.0)
        g_sum = tl.sum(total, 0)
        add_gradient_sums(XTable + columns, total, g_sum, raw, x_share, NET)
        if READ_X_SKIP == NORMED:
            raw = tl.load(XSkip + first + place, mask=inside, other=0.0).to(tl.float32)
            add_gradient_sums(XSkipTable + columns, total, g_sum, raw, x_share, NET)
    tl.store(Out + first + place, total, mask=inside)


@triton.jit(do_not_specialize=["images", "steps"])
def weight_gradient(
    G: tl.tensor,
    Y: tl.tensor,
    X: tl.tensor,
    Out: tl.tensor,
    YTable: tl.tensor,
    XTable: tl.tensor,
    images: tl.tensor,
    out_stride: tl.tensor,
    y_share: tl.tensor,
    x_share: tl.tensor,
    S: tl.constexpr,
    NET: tl.constexpr,
    READ_G: tl.constexpr,
    READ_X: tl.constexpr,
    BM: tl.constexpr,
    BN: tl.constexpr,
    BK: tl.constexpr,
    steps: tl.tensor,
) -> None:
    """Add the gradient of the weights to Out, (taps x inputs, outputs). A program sums over steps x BK pixels."""
    worker = tl.program_id(1).to(tl.int64)
    pixels = images * S.y_pixels
    G += worker * pixels * S.outputs
    Y += worker * pixels * S.outputs
    X += worker * images * (S.x_pixels * S.inputs)

    row_tiles: tl.constexpr = (S.taps * S.inputs + BM - 1) // BM
    j = tl.program_id(0) % row_tiles * BM + tl.arange(0, BM)
    n = tl.program_id(0) // row_tiles % (S.outputs // BN) * BN + tl.arange(0, BN)
    start = tl.program_id(0) // (row_tiles * (S.outputs // BN)) * (steps * BK)
    tap, channel = j // S.inputs, j % S.inputs
    if READ_G == NORMED:
        a, b, c = gradient_coefficients(YTable + worker * (ROWS * NET.channels) + n, y_share, NET)
    if READ_X == RECTIFIED:
        scale, shift = norm_coefficients(XTable + worker * (ROWS * NET.channels) + channel, x_share, NET)
    total = tl.zeros((BM, BN), tl.float32)
    for step in range(steps):
        m = start + step * BK + tl.arange(0, BK)
        inside = (m < pixels)[:, None]
        dy = tl.load(G + m[:, None] * S.outputs + n[None, :], mask=inside, other=0.0)
        if READ_G == NORMED:
            y = tl.load(Y + m[:, None] * S.outputs + n[None, :], mask=inside, other=0.0)
            dy = (a * dy.to(tl.float32) + b * y.to(tl.float32) + c).to(y.dtype)
        if S.pointwise:
            reads, pixel = inside, m[:, None]
        else:
            row = (m // S.y_width % S.y_height * S.stride - S.pad)[:, None] + (tap // S.size)[None, :]
            column = (m % S.y_width * S.stride - S.pad)[:, None] + (tap % S.size)[None, :]
            reads = inside & (tap < S.taps)[None, :]
            reads = reads & (row >= 0) & (row < S.x_height) & (column >= 0) & (column < S.x_width)
            pixel = ((m // S.y_pixels * S.x_height)[:, None] + row) * S.x_width + column
        x = tl.load(X + pixel * S.inputs + channel[None, :], mask=reads, other=0.0)
        if READ_X == RECTIFIED:
            x = tl.where(reads, relu(scale * x.to(tl.float32) + shift), 0.0).to(X.dtype.element_ty)
        if NET.split:
            x_high, x_low = halves(x)
            dy_high, dy_low = halves(dy)
            total = add_split_product(total, tl.trans(x_high), tl.trans(x_low), dy_high, dy_low)
        else:
            total = tl.dot(tl.trans(x), dy, total, input_precision="tf32")

    Out += worker * out_stride + j[:, None] * S.outputs + n[None, :]
    tl.atomic_add(Out, total, mask=(j < S.taps * S.inputs)[:, None], sem="relaxed")
