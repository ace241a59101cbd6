// Loading the next chunk from memory while the matrix products of this one keep the processor busy.
//
// The activations of a batch do not fit the cache. Without prefetching, a core alternates between waiting for memory
// and computing. So a pass announces what its next chunk will touch, and each step of a product prefetches one
// cache line of that.
#pragma once

#include "simd.h"
#include "unit.h"

class Lookahead {
public:
    void clear() { first = count = 0; }

    // Announces the part of x or dx from which the output pixels [begin, end) are computed. The tensor may be null.
    void expect_input(const Unit& unit, const float* tensor, long begin, long end) {
        if (tensor) expect(tensor + unit.in_offset(begin), tensor + unit.in_offset(end));
    }

    // The same for a tensor with the shape of y.
    void expect_output(const Unit& unit, const float* tensor, long begin, long end) {
        if (tensor) expect(tensor + begin * unit.out_channels, tensor + end * unit.out_channels);
    }

    // Returns the first of the next cache lines, which the caller will prefetch, or null if none are left. The last
    // lines may lie beyond the tensor, which does no harm to a prefetch.
    INLINE const float* take(long lines) {
        if (first == count) return nullptr;
        Range& range = ranges[first];
        const float* taken = range.begin;
        if (range.end - range.begin > lines * CACHE_LINE_FLOATS) range.begin += lines * CACHE_LINE_FLOATS;
        else first++;
        return taken;
    }

private:
    struct Range {
        const float *begin, *end;
    };
    static constexpr int CAPACITY = 8;
    Range ranges[CAPACITY] = {};
    int first = 0, count = 0;

    void expect(const float* begin, const float* end) {
        for (int i = 0; i < count; i++)
            if (ranges[i].end == end) return;  // one unit's y is usually the next one's x
        if (begin < end && count < CAPACITY) ranges[count++] = {begin, end};
    }
};

static thread_local Lookahead lookahead;

static INLINE void prefetch_to_l2(const float* address) { __builtin_prefetch(address, 0, 2); }
