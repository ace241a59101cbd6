// Evaluation of a unit. BatchNorm uses its running statistics, so an image does not depend on the rest of its batch.
#pragma once

#include "batch_norm.h"
#include "convolution.h"

class InferenceLayer {
public:
    // The weights are packed once, into `memory`, and then serve any number of images.
    InferenceLayer(const Unit& unit, const Parameters& parameters, Scratch& memory)
        : unit(unit),
          convolution(unit),
          scale(memory.reserve(2 * unit.out_channels + convolution.packed_floats())),
          shift(scale + unit.out_channels),
          weights(shift + unit.out_channels) {
        convolution.pack_weights(parameters.weight, weights);
        for (int c = 0; c < unit.out_channels; c++) {
            const double bias = parameters.bias ? parameters.bias[c] : 0;
            const double factor = parameters.gamma[c] / std::sqrt(parameters.running_var[c] + parameters.eps);
            scale[c] = factor;
            shift[c] = parameters.beta[c] + (bias - parameters.running_mean[c]) * factor;
        }
    }

    void compute_output(int images) const {
        for (int begin = 0; begin < images; begin += convolution.images_per_chunk()) {
            const int end = std::min(begin + convolution.images_per_chunk(), images);
            convolution.forward(weights, unit.x + begin * unit.in_floats(), unit.y + begin * unit.out_floats(),
                                end - begin);
            activate(unit, unit.y, scale, shift, begin * unit.out_pixels(), end * unit.out_pixels());
        }
    }

private:
    const Unit& unit;
    const Convolution convolution;
    float *const scale, *const shift, *const weights;
};
