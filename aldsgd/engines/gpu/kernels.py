"""What the forward and the backward kernels share. The second axis of every grid is the worker.

The kernels compute ``relu(norm(conv(x)) + skip)``. Activations are (workers, pixels, channels), where pixels run over
images, rows and columns. A convolution stores its output y without the bias, which BatchNorm cancels, and adds up the
sums that BatchNorm needs while y is in registers. The kernel that reads y normalises it on the way. The backward pass
does the same with g, the gradient before the ReLU.

Each worker has a table with one column for each channel of each BatchNorm, and the rows that are named below. In the
kernels, capitalised arguments are pointers, and arguments in upper case are constants of the compilation.
"""

import triton
import triton.language as tl

#: The rows of the table: the sums of y, y^2, g and g (y - mean), and then the parameters.
SUM, SQUARES, G_SUM, G_TIMES_Y, GAMMA, BETA, BIAS, ROWS = (tl.constexpr(row) for row in range(8))
#: How a kernel reads a tensor: not at all, as it is, through BatchNorm, through BatchNorm and ReLU, or per image.
ABSENT, PLAIN, NORMED, RECTIFIED, PER_IMAGE = (tl.constexpr(way) for way in range(5))


@triton.jit
def moments(Columns: tl.tensor, share: tl.tensor, NET: tl.constexpr) -> tuple:
    """Return the mean and the inverse standard deviation. ``share`` is one over the number of summed values."""
    mean = tl.load(Columns + SUM * NET.channels) * share
    variance = tl.load(Columns + SQUARES * NET.channels) * share - mean * mean
    return mean, tl.rsqrt(tl.maximum(variance, 0.0) + NET.eps)


@triton.jit
def norm_coefficients(Columns: tl.tensor, share: tl.tensor, NET: tl.constexpr) -> tuple:
    """Return a and b of norm(y) = a y + b."""
    mean, inverse_std = moments(Columns, share, NET)
    a = tl.load(Columns + GAMMA * NET.channels) * inverse_std
    b = tl.load(Columns + BETA * NET.channels) - mean * a
    return a[None, :], b[None, :]


@triton.jit
def gradient_coefficients(Columns: tl.tensor, share: tl.tensor, NET: tl.constexpr) -> tuple:
    """Return a, b and c of BatchNorm's backward pass, dy = a g + b y + c."""
    mean, inverse_std = moments(Columns, share, NET)
    a = tl.load(Columns + GAMMA * NET.channels) * inverse_std
    b = -a * inverse_std * inverse_std * tl.load(Columns + G_TIMES_Y * NET.channels) * share
    c = -a * tl.load(Columns + G_SUM * NET.channels) * share - b * mean
    return a[None, :], b[None, :], c[None, :]


@triton.jit
def relu(x: tl.tensor) -> tl.tensor:
    return tl.maximum(x, 0.0, propagate_nan=tl.PropagateNan.ALL)  # a diverged run must show it


@triton.jit
def halves(x: tl.tensor) -> tuple:
    """Return x rounded to TF32, and the remainder."""
    high = ((x.to(tl.uint32, bitcast=True) + 0x1000) & 0xFFFFE000).to(tl.float32, bitcast=True)
    return high, x - high


@triton.jit
def add_split_product(
    total: tl.tensor, a_high: tl.tensor, a_low: tl.tensor, b_high: tl.tensor, b_low: tl.tensor
) -> tl.tensor:
    """Return total + a b for the ``halves`` of two matrices. These three TF32 products are as accurate as float32."""
    part = tl.dot(a_low, b_high, input_precision="tf32")
    part = tl.dot(a_high, b_low, part, input_precision="tf32")
    # Tensor cores truncate their sums, so the long sum is kept outside them.
    return total + tl.dot(a_high, b_high, part, input_precision="tf32")


@triton.jit
def add_product(total: tl.tensor, x: tl.tensor, Weights: tl.tensor, NET: tl.constexpr) -> tl.tensor:
    """Return total + x w, for weights w that ``gather`` has packed."""
    if NET.split:
        high, low = halves(x)
        total = add_split_product(total, high, low, tl.load(Weights), tl.load(Weights + 2 * NET.weights))
    else:
        total = tl.dot(x, tl.load(Weights), total, input_precision="tf32")
    return total


@triton.jit
def gather(
    Source: tl.tensor,
    Index: tl.tensor,
    Target: tl.tensor,
    source_stride: tl.tensor,
    count: tl.tensor,
    SPLIT: tl.constexpr,
    BLOCK: tl.constexpr,
) -> None:
    """Set Target[worker, i] = Source[worker, Index[i]], or zero where the index is negative.

    With SPLIT, each row of Target holds first the high and then the low ``halves`` of these values.
    """
    worker, i = tl.program_id(1).to(tl.int64), tl.program_id(0) * BLOCK + tl.arange(0, BLOCK)
    index = tl.load(Index + i, mask=i < count, other=-1)
    values = tl.load(Source + worker * source_stride + index, mask=index >= 0, other=0.0)
    if SPLIT:
        high, low = halves(values)
        tl.store(Target + 2 * worker * count + i, high, mask=i < count)
        tl.store(Target + (2 * worker + 1) * count + i, low, mask=i < count)
    else:
        tl.store(Target + worker * count + i, values, mask=i < count)
