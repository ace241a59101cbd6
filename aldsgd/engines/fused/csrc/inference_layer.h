// Evaluation of a unit. BatchNorm uses its running statistics, so an image does not depend on the rest of its batch.
#pragma once

#include "batch_norm.h"
#include "convolution.h"

class InferenceLayer {
public:
    // The weights are packed once, into `memory`, and then serve any number of images.
    InferenceLayer(const Unit& unit, const Parameters& parameters, float* memory)
        : unit(unit),
          convolution(unit),
          scale(memory),
          shift(scale + unit.out_channels),
          weights(shift + unit.out_channels) {
        convolution.pack_weights(parameters.weight, weights);
        for (int c = 0; c < unit.out_channels; c++) {
            const double bias = parameters.bias ? parameters.bias[c] : 0;
            if (!parameters.gamma) {
                scale[c] = 1, shift[c] = bias;
                continue;
            }
            const double factor = parameters.gamma[c] / std::sqrt(parameters.running_var[c] + parameters.eps);
            scale[c] = factor;
            shift[c] = parameters.beta[c] + (bias - parameters.running_mean[c]) * factor;
        }
    }

    static long floats_needed(const Unit& unit) { return 2 * unit.out_channels + Convolution(unit).packed_floats(); }

    void compute_output(int images) const {
        const long pixels = images * unit.out_pixels(), chunk = convolution.pixels_per_chunk();
        for (long begin = 0; begin < pixels; begin += chunk) {
            const long end = std::min(begin + chunk, pixels), next = std::min(end + chunk, pixels);
            lookahead.clear();
            lookahead.expect_input(unit, unit.x, end, next);
            lookahead.expect_output(unit, unit.y, end, next);
            lookahead.expect_output(unit, unit.skip, end, next);
            const float* x = unit.x + unit.in_offset(begin);
            float* y = unit.y + begin * unit.out_channels;
            if (convolution.is_one_product()) {
                convolution.forward_and_finish(weights, x, y, end - begin, ActivateTile{unit, scale, shift});
            } else {
                convolution.forward(weights, x, y, end - begin);
                activate(unit, unit.y, scale, shift, begin, end);
            }
        }
    }

private:
    const Unit& unit;
    const Convolution convolution;
    float *const scale, *const shift, *const weights;
};
