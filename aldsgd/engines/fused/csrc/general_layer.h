// Training of any unit: z = conv(x) is stored, and BatchNorm works on z.
#pragma once

#include "batch_norm.h"
#include "convolution.h"
#include "layer.h"

class GeneralLayer final : public Layer {
public:
    GeneralLayer(const Unit& unit, const Parameters& parameters, int batch, Workspace& workspace)
        : unit(unit),
          parameters(parameters),
          workspace(workspace),
          convolution(unit),
          norm(unit, parameters, batch),
          count(batch * unit.out_pixels()),
          sums(unit.out_channels),
          weights(workspace.weights.reserve(convolution.packed_floats())) {}

    long pixels_per_chunk() const override { return convolution.pixels_per_chunk(); }

    void start_forward() override { convolution.pack_weights(parameters.weight, weights); }

    void collect_statistics(long begin, long end) override {
        convolution.forward(weights, unit.x + unit.in_offset(begin), unit.z + begin * unit.out_channels, end - begin);
        if (!parameters.gamma) return;
        const float* z = unit.z;
        sums.add(begin, end, [&](long offset, int, Vec& sum_z, Vec& sum_squares) INLINE_LAMBDA {
            sum_z += vec(z + offset);
            sum_squares += vec(z + offset) * vec(z + offset);
        });
    }

    void finish_statistics() override {
        for (int c = 0; c < unit.out_channels; c++) {
            const double mean = sums.first[c] / count;
            norm.set_statistics(c, mean, sums.second[c] / count - mean * mean);
        }
    }

    void compute_output(long begin, long end) override { activate(unit, unit.z, norm.scale, norm.shift, begin, end); }

    void start_backward() override {}

    void collect_gradient_sums(long begin, long end) override {
        const float *mean = norm.mean, *z = unit.z, *y = unit.y;
        float* dy = unit.dy;
        const bool has_relu = unit.has_relu;
        sums.add(begin, end, [&](long offset, int c, Vec& sum_g, Vec& sum_g_centred_z) INLINE_LAMBDA {
            const Vec g = relu_backward(has_relu, y + offset, dy + offset);
            sum_g += g;
            sum_g_centred_z += g * (vec(z + offset) - vec(mean + c));
        });
    }

    void finish_gradient_sums() override {
        const int channels = unit.out_channels;
        slope = workspace.other.reserve(2 * channels + pixels_per_chunk() * channels);
        constant = slope + channels;
        dz = constant + channels;
        for (int c = 0; c < channels; c++) norm.backward(c, sums.first[c], sums.second[c], slope[c], constant[c]);
        if (unit.dx) convolution.pack_transposed_weights(parameters.weight, weights);
        weight_gradient = workspace.weight_gradient.reserve(convolution.packed_floats());
    }

    void compute_input_gradient(long begin, long end) override {
        const long first = begin * unit.out_channels, floats = (end - begin) * unit.out_channels;
        if (!parameters.gamma) std::copy_n(unit.dy + first, floats, dz);  // dx may be the same memory as dy
        else compute_dz(unit.out_channels, floats, unit.dy + first, unit.z + first, norm.scale, slope, constant, dz);
        const long offset = unit.in_offset(begin);
        convolution.backward(weights, unit.x + offset, dz, weight_gradient, unit.dx ? unit.dx + offset : nullptr,
                             end - begin, begin == 0);
    }

    void finish_backward() override { convolution.unpack_weight_gradient(weight_gradient, parameters.weight_gradient); }

private:
    const Unit& unit;
    const Parameters& parameters;
    Workspace& workspace;
    const Convolution convolution;
    const BatchNorm norm;
    const long count;
    ChannelSums sums;
    float* const weights;
    float *weight_gradient = nullptr, *slope = nullptr, *constant = nullptr, *dz = nullptr;

    static void compute_dz(int channels, long floats, const float* g, const float* z, const float* scale,
                           const float* slope, const float* constant, float* dz) {
        for (long offset = 0; offset < floats; offset += channels)
            for (int c = 0; c < channels; c += LANES)
                vec(dz + offset + c) =
                    vec(scale + c) * vec(g + offset + c) + (vec(slope + c) * vec(z + offset + c) + vec(constant + c));
    }
};
