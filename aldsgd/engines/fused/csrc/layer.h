// The steps into which training cuts a unit.
//
// BatchNorm needs sums over the whole batch in both passes. So each pass of a unit has a first half that collects
// sums and a second half that uses them. Both halves work on a chunk [begin, end) of the batch's output pixels.
// collect_statistics and compute_input_gradient need chunks of pixels_per_chunk(); the others take any.
#pragma once

#include "simd.h"

// Memory for one unit's pass. Two units are under way at a time, so there are two workspaces.
struct Workspace {
    Scratch weights, weight_gradient, other;
};

class Layer {
public:
    virtual ~Layer() = default;
    virtual long pixels_per_chunk() const = 0;

    virtual void start_forward() = 0;
    virtual void collect_statistics(long begin, long end) = 0;
    virtual void finish_statistics() = 0;
    virtual void compute_output(long begin, long end) = 0;

    virtual void start_backward() = 0;
    virtual void collect_gradient_sums(long begin, long end) = 0;
    virtual void finish_gradient_sums() = 0;
    virtual void compute_input_gradient(long begin, long end) = 0;
    virtual void finish_backward() = 0;
};
