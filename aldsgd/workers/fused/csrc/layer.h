// The steps into which training cuts a unit.
//
// BatchNorm needs sums over the whole batch in both passes. So each pass of a unit has a first half that collects
// sums and a second half that uses them. Both halves work on a chunk of images [begin, end).
#pragma once

#include "simd.h"

// Memory for one unit's pass. Two units are under way at a time, so there are two workspaces.
struct Workspace {
    Scratch weights, weight_gradient, other;
};

class Layer {
public:
    virtual ~Layer() = default;
    virtual int images_per_chunk() const = 0;

    virtual void start_forward() = 0;
    virtual void collect_statistics(int begin, int end) = 0;
    virtual void finish_statistics() = 0;
    virtual void compute_output(int begin, int end) = 0;

    virtual void start_backward() = 0;
    virtual void collect_gradient_sums(int begin, int end) = 0;
    virtual void finish_gradient_sums() = 0;
    virtual void compute_input_gradient(int begin, int end) = 0;
    virtual void finish_backward() = 0;
};
