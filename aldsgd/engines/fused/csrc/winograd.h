// Winograd's F(4 x 4, 3 x 3) convolution (Lavin and Gray 2016):
//
//     y = A^T [(G w G^T) * (B^T x B)] A
//
// gives a 4 x 4 tile of outputs from a 6 x 6 tile of inputs with 36 multiplications instead of 144. Each struct below
// multiplies a column of vectors by one of these matrices. The gradients use the transposed matrices.
#pragma once

#include "simd.h"

constexpr int WINOGRAD_PLANES = 36;

struct InputTransform {  // B^T
    static constexpr int INPUTS = 6, OUTPUTS = 6;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = in[4] - 4 * in[2], b = in[3] - 4 * in[1], c = in[4] - in[2], d = in[3] - in[1];
        out[0] = 4 * in[0] + (in[4] - 5 * in[2]);
        out[1] = a + b;
        out[2] = a - b;
        out[3] = c + 2 * d;
        out[4] = c - 2 * d;
        out[5] = 4 * in[1] + (in[5] - 5 * in[3]);
    }
};

struct InputGradientTransform {  // B
    static constexpr int INPUTS = 6, OUTPUTS = 6;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = in[1] + in[2], b = in[1] - in[2], c = in[3] + in[4], d = in[3] - in[4];
        out[0] = 4 * in[0];
        out[1] = 4 * (in[5] - b) - 2 * d;
        out[2] = -(c + 4 * a) - 5 * in[0];
        out[3] = (b + 2 * d) - 5 * in[5];
        out[4] = in[0] + a + c;
        out[5] = in[5];
    }
};

struct OutputTransform {  // A^T
    static constexpr int INPUTS = 6, OUTPUTS = 4;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = in[1] + in[2], b = in[1] - in[2], c = in[3] + in[4], d = in[3] - in[4];
        out[0] = in[0] + a + c;
        out[1] = b + 2 * d;
        out[2] = a + 4 * c;
        out[3] = (b + 8 * d) + in[5];
    }
};

struct OutputGradientTransform {  // A
    static constexpr int INPUTS = 4, OUTPUTS = 6;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = in[0] + in[2], b = in[1] + in[3], c = in[0] + 4 * in[2], d = in[1] + 4 * in[3];
        out[0] = in[0];
        out[1] = a + b;
        out[2] = a - b;
        out[3] = c + 2 * d;
        out[4] = c - 2 * d;
        out[5] = in[3];
    }
};

struct WeightTransform {  // G
    static constexpr int INPUTS = 3, OUTPUTS = 6;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = (in[0] + in[2]) * (-1.f / 6), b = in[0] * (1.f / 24) + in[2] * (1.f / 6);
        out[0] = in[0] * .25f;
        out[1] = a - in[1] * (1.f / 6);
        out[2] = a + in[1] * (1.f / 6);
        out[3] = b + in[1] * (1.f / 12);
        out[4] = b - in[1] * (1.f / 12);
        out[5] = in[2];
    }
};

struct WeightGradientTransform {  // G^T
    static constexpr int INPUTS = 6, OUTPUTS = 3;
    static INLINE void apply(const Vec* in, Vec* out) {
        const Vec a = (in[1] + in[2]) * (-1.f / 6), b = in[3] + in[4];
        out[0] = (a + in[0] * .25f) + b * (1.f / 24);
        out[1] = (in[2] - in[1]) * (1.f / 6) + (in[3] - in[4]) * (1.f / 12);
        out[2] = (a + in[5]) + b * (1.f / 6);
    }
};

// Applies a transform along both axes of a tile, which is read by load(row, column) and written by
// store(row, column, value).
template <class Transform, class Load, class Store>
static INLINE void transform_tile(Load load, Store store) {
    Vec half_done[Transform::OUTPUTS][Transform::INPUTS], in[Transform::INPUTS], out[Transform::OUTPUTS];
    UNROLL for (int j = 0; j < Transform::INPUTS; j++) {
        UNROLL for (int i = 0; i < Transform::INPUTS; i++) in[i] = load(i, j);
        Transform::apply(in, out);
        UNROLL for (int i = 0; i < Transform::OUTPUTS; i++) half_done[i][j] = out[i];
    }
    UNROLL for (int i = 0; i < Transform::OUTPUTS; i++) {
        Transform::apply(half_done[i], out);
        UNROLL for (int j = 0; j < Transform::OUTPUTS; j++) store(i, j, out[j]);
    }
}

// Calls visit(tile, pixel, inside) for the 4 x 4 tiles [begin, end) of some images. `tile` counts from zero, `pixel` is
// the tile's first pixel, and inside(i, j) tells whether a position of the surrounding 6 x 6 tile lies in the image and
// not in its padding.
template <class Visit>
static INLINE void for_each_tile(int begin, int end, int height, int width, Visit visit) {
    const int row = begin / (width / 4) * 4;  // counted through all images
    int x = begin % (width / 4) * 4, y = row % height;
    long row_start = long(row) * width;
    for (long tile = 0; tile < end - begin; tile++) {
        visit(tile, row_start + x, [=](int i, int j) INLINE_LAMBDA {
            return (i > 0 || y > 0) && (i < 5 || y + 4 < height) && (j > 0 || x > 0) && (j < 5 || x + 4 < width);
        });
        x += 4;
        if (x < width) continue;
        x = 0;
        y = y + 4 < height ? y + 4 : 0;
        row_start += 4 * width;
    }
}
