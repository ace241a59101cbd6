// Products of small matrices. The number of columns of the result is a multiple of 16.
#pragma once

#include <algorithm>
#include <type_traits>

#include "lookahead.h"
#include "simd.h"

// A size that is known at compile time. A kernel that gets it in the place of an int addresses all rows of a tile from
// one register.
template <int VALUE>
using Fixed = std::integral_constant<int, VALUE>;

// Calls visit(Fixed<size>) if the size is one of those listed, and otherwise visit(size).
template <int FIRST, int... OTHERS, class Visit>
static INLINE void with_fixed_size(int size, Visit visit) {
    if (size == FIRST) visit(Fixed<FIRST>{});
    else if constexpr (sizeof...(OTHERS) > 0) with_fixed_size<OTHERS...>(size, visit);
    else visit(size);
}

// What is done to a finished tile while it is in registers: nothing. `c` is where it will be stored.
struct KeepTile {
    template <int ROWS, int VECTORS>
    INLINE void operator()(Vec (&)[ROWS][VECTORS], const float* /* c */, int /* column */, int /* n */) const {}
};

// A ROWS x (VECTORS * LANES) tile of C, summed in registers. Prefetches k cache lines from `ahead`, unless it is null.
template <int ROWS, int VECTORS, bool TRANSPOSE_A, class Finish>
static INLINE void multiply_tile(const float* a, long a_stride, const float* b, float* c, int column, int n, int k,
                                 bool add, const float* ahead, const Finish& finish) {
    const long next_row = TRANSPOSE_A ? 1 : a_stride, next_column = TRANSPOSE_A ? a_stride : 1;
    Vec sum[ROWS][VECTORS];
    UNROLL for (int i = 0; i < ROWS; i++)
        UNROLL for (int j = 0; j < VECTORS; j++) sum[i][j] = add ? vec(c + i * n + j * LANES) : Vec{};
    const long next_line = ahead ? CACHE_LINE_FLOATS : 0;
    if (!ahead) ahead = b;  // in the cache anyway, and cheaper than a branch in the loop
    _Pragma("GCC unroll 2") for (; k > 0; k--, a += next_column, b += n, ahead += next_line) {
        prefetch_to_l2(ahead);
        UNROLL for (int i = 0; i < ROWS; i++)
            UNROLL for (int j = 0; j < VECTORS; j++) sum[i][j] += a[i * next_row] * vec(b + j * LANES);
    }
    finish(sum, c, column, n);
    UNROLL for (int i = 0; i < ROWS; i++)
        UNROLL for (int j = 0; j < VECTORS; j++) vec(c + i * n + j * LANES) = sum[i][j];
}

// All of C in tiles of ROWS rows, and the remaining rows in lower tiles.
template <int ROWS, int VECTORS, bool TRANSPOSE_A, class Columns, class Stride, class Finish>
static void multiply_tiles(int m, Columns n, int k, const float* a, Stride a_stride, const float* b, float* c, bool add,
                           Finish finish) {
    Lookahead& pending = lookahead;
    for (; m >= ROWS; m -= ROWS, a += ROWS * (TRANSPOSE_A ? 1 : a_stride), c += ROWS * n)
        for (int j = 0; j < n; j += VECTORS * LANES)
            multiply_tile<ROWS, VECTORS, TRANSPOSE_A>(a, a_stride, b + j, c + j, j, n, k, add, pending.take(k), finish);
    if constexpr (ROWS > 1) {
        constexpr int FEWER_ROWS = ROWS > 8 ? 8 : ROWS > 4 ? 4 : ROWS / 2;
        if (m > 0) multiply_tiles<FEWER_ROWS, VECTORS, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add, finish);
    }
}

// Picks the largest tile that fits the registers: 32 with AVX-512, otherwise 16. The sizes of the paper's network get
// kernels of their own. Each one adds to the time of compiling, so all other sizes share the general kernels.
template <bool TRANSPOSE_A, class Finish = KeepTile>
static void multiply(int m, int n, int k, const float* a, int a_stride, const float* b, float* c, bool add,
                     Finish finish = {}) {
    if constexpr (LANES < 16) multiply_tiles<6, 2, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add, finish);
    else if (n % 64 == 0)
        with_fixed_size<64, 128, 256>(n, [&](auto columns) {
            multiply_tiles<6, 4, TRANSPOSE_A>(m, columns, k, a, a_stride, b, c, add, finish);
        });
    else if (n == 32)
        with_fixed_size<32, 64, 128>(a_stride, [&](auto stride) {
            multiply_tiles<8, 2, TRANSPOSE_A>(m, Fixed<32>{}, k, a, stride, b, c, add, finish);
        });
    else if (n == 16)
        with_fixed_size<16, 27, 64>(a_stride, [&](auto stride) {
            multiply_tiles<16, 1, TRANSPOSE_A>(m, Fixed<16>{}, k, a, stride, b, c, add, finish);
        });
    else if (n % 32 == 0) multiply_tiles<8, 2, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add, finish);
    else multiply_tiles<(TRANSPOSE_A ? 16 : 8), 1, TRANSPOSE_A>(m, n, k, a, a_stride, b, c, add, finish);
}

// C = A B, or C += A B if `add`, with `finish` applied to each tile (see KeepTile). A is (m, k), B is (k, n) and C is
// (m, n); all are dense and row-major. Every row of tiles reads all of B, so a large B is cut to fit the L2 cache.
template <class Finish>
static void matmul_and_finish(int m, int n, int k, const float* a, const float* b, float* c, Finish finish,
                              bool add = false) {
    constexpr int BLOCK_FLOATS = 32768;
    const int block = std::max(64, BLOCK_FLOATS / n), a_stride = k;
    for (; k > block; k -= block, a += block, b += long(block) * n, add = true)
        multiply<false>(m, n, block, a, a_stride, b, c, add);
    multiply<false>(m, n, k, a, a_stride, b, c, add, finish);
}

static inline void matmul(int m, int n, int k, const float* a, const float* b, float* c, bool add = false) {
    matmul_and_finish(m, n, k, a, b, c, KeepTile{}, add);
}

// C += A^T B, or C = A^T B unless `add`. A is (k, m), B is (k, n) and C is (m, n).
static inline void add_transposed_matmul(int m, int n, int k, const float* a, const float* b, float* c,
                                         bool add = true) {
    multiply<true>(m, n, k, a, m, b, c, add);
}
