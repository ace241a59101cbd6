// Products of small matrices. The number of columns of the result is a multiple of 16.
#pragma once

#include "simd.h"

// A ROWS x (VECTORS * LANES) tile of C, summed in registers.
template <int ROWS, int VECTORS, bool TRANSPOSE_A>
static INLINE void multiply_tile(const float* a, long a_stride, const float* b, float* c, int n, int k, bool add) {
    const long next_row = TRANSPOSE_A ? 1 : a_stride, next_column = TRANSPOSE_A ? a_stride : 1;
    Vec sum[ROWS][VECTORS];
    UNROLL for (int i = 0; i < ROWS; i++)
        UNROLL for (int j = 0; j < VECTORS; j++) sum[i][j] = add ? vec(c + i * n + j * LANES) : Vec{};
    _Pragma("GCC unroll 2") for (; k > 0; k--, a += next_column, b += n)
        UNROLL for (int i = 0; i < ROWS; i++)
            UNROLL for (int j = 0; j < VECTORS; j++) sum[i][j] += a[i * next_row] * vec(b + j * LANES);
    UNROLL for (int i = 0; i < ROWS; i++)
        UNROLL for (int j = 0; j < VECTORS; j++) vec(c + i * n + j * LANES) = sum[i][j];
}

// All of C in tiles of ROWS rows, and the remaining rows in lower tiles.
template <int ROWS, int VECTORS, bool TRANSPOSE_A>
static void multiply_tiles(int m, int n, int k, const float* a, long a_stride, const float* b, float* c, bool add) {
    for (; m >= ROWS; m -= ROWS, a += ROWS * (TRANSPOSE_A ? 1 : a_stride), c += ROWS * n)
        for (int j = 0; j < n; j += VECTORS * LANES)
            multiply_tile<ROWS, VECTORS, TRANSPOSE_A>(a, a_stride, b + j, c + j, n, k, add);
    if constexpr (ROWS > 1) {
        constexpr int FEWER_ROWS = ROWS > 8 ? 8 : ROWS > 4 ? 4 : ROWS / 2;
        if (m > 0) multiply_tiles<FEWER_ROWS, VECTORS, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add);
    }
}

// Picks the largest tile that fits the registers: 32 with AVX-512, otherwise 16.
template <bool TRANSPOSE_A>
static void multiply(int m, int n, int k, const float* a, long a_stride, const float* b, float* c, bool add) {
    if constexpr (LANES < 16) multiply_tiles<6, 2, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add);
    else if (n % 64 == 0) multiply_tiles<6, 4, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add);
    else if (n % 32 == 0) multiply_tiles<8, 2, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add);
    else multiply_tiles<(TRANSPOSE_A ? 16 : 8), 1, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add);
}

// C = A B, or C += A B if `add`. A is (m, k), B is (k, n) and C is (m, n); all are dense and row-major.
static inline void matmul(int m, int n, int k, const float* a, const float* b, float* c, bool add = false) {
    multiply<false>(m, n, k, a, k, b, c, add);
}

// C += A^T B. A is (k, m), B is (k, n) and C is (m, n).
static inline void add_transposed_matmul(int m, int n, int k, const float* a, const float* b, float* c) {
    multiply<true>(m, n, k, a, m, b, c, true);
}
