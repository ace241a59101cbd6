// Matrix transposition, for converting between torch's layout of weights and the layout of the matrix products.
#pragma once

#include <utility>

#include "simd.h"

// Alternates the elements of a and b, starting at element FIRST of both.
template <int FIRST, int... LANE>
static INLINE Vec interleave(Vec a, Vec b, std::integer_sequence<int, LANE...>) {
#if defined(__clang__)
    return __builtin_shufflevector(a, b, (FIRST + LANE / 2 + LANE % 2 * LANES)...);
#else
    typedef int Indices __attribute__((vector_size(4 * LANES)));
    return __builtin_shuffle(a, b, Indices{(FIRST + LANE / 2 + LANE % 2 * LANES)...});
#endif
}

// Transposes LANES x LANES floats in registers, in log2(LANES) rounds of interleaving.
static INLINE void transpose_block(Vec* block) {
    constexpr std::make_integer_sequence<int, LANES> lanes;
    UNROLL for (int round = 1; round < LANES; round *= 2) {
        Vec next[LANES];
        UNROLL for (int i = 0; i < LANES / 2; i++) {
            next[2 * i] = interleave<0>(block[i], block[i + LANES / 2], lanes);
            next[2 * i + 1] = interleave<LANES / 2>(block[i], block[i + LANES / 2], lanes);
        }
        UNROLL for (int i = 0; i < LANES; i++) block[i] = next[i];
    }
}

// target_row(j)[i] = source_row(i)[j] for i < rows and j < columns.
template <class SourceRow, class TargetRow>
static void transpose(int rows, int columns, SourceRow source_row, TargetRow target_row) {
    if (rows % LANES != 0 || columns % LANES != 0) {
        for (int i = 0; i < rows; i++)
            for (int j = 0; j < columns; j++) target_row(j)[i] = source_row(i)[j];
        return;
    }
    for (int i = 0; i < rows; i += LANES)
        for (int j = 0; j < columns; j += LANES) {
            Vec block[LANES];
            UNROLL for (int r = 0; r < LANES; r++) block[r] = vec(source_row(i + r) + j);
            transpose_block(block);
            UNROLL for (int r = 0; r < LANES; r++) vec(target_row(j + r) + i) = block[r];
        }
}

// Transposes a dense (rows, columns) matrix.
static inline void transpose_dense(int rows, int columns, const float* source, float* target) {
    transpose(
        rows, columns, [=](long i) { return source + i * columns; }, [=](long j) { return target + j * rows; });
}
