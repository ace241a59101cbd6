// BatchNorm, the skip connection and the ReLU:  y = relu(scale z + shift + skip),  with a scale and shift per channel.
#pragma once

#include <algorithm>
#include <cmath>

#include "simd.h"
#include "unit.h"

// Two sums over pixels for each channel. They are taken in float32 over a few pixels, and in float64 beyond.
struct ChannelSums {
    std::vector<double> first, second;

    explicit ChannelSums(int channels) : first(channels), second(channels) {}

    // Calls add_terms(offset, channel, first_sum, second_sum) for each vector of channels of the pixels [begin, end).
    template <class AddTerms>
    INLINE void add(long begin, long end, AddTerms add_terms) {
        constexpr int PIXELS_IN_FLOAT32 = 32;
        const int channels = first.size();
        for (long block = begin; block < end; block += PIXELS_IN_FLOAT32)
            // Two vectors at a time, so that one addition need not wait for the previous one.
            for (int c = 0; c < channels; c += 2 * LANES) {
                Vec first_sum[2] = {}, second_sum[2] = {};
                const int vectors = c + LANES < channels ? 2 : 1;
                for (long pixel = block; pixel < std::min(block + PIXELS_IN_FLOAT32, end); pixel++) {
                    add_terms(pixel * channels + c, c, first_sum[0], second_sum[0]);
                    if (vectors == 2) add_terms(pixel * channels + c + LANES, c + LANES, first_sum[1], second_sum[1]);
                }
                for (int v = 0; v < vectors; v++) {
                    add_in_float64(&first[c + v * LANES], first_sum[v]);
                    add_in_float64(&second[c + v * LANES], second_sum[v]);
                }
            }
    }

private:
    static INLINE void add_in_float64(double* sums, Vec terms) {
        typedef double Doubles __attribute__((vector_size(8 * LANES), aligned(8)));
        *reinterpret_cast<Doubles*>(sums) += __builtin_convertvector(terms, Doubles);
    }
};

// y = relu(scale z + shift + skip) for the pixels [begin, end). z may be the same memory as y.
static void activate(const Unit& unit, const float* z, const float* scale, const float* shift, long begin, long end) {
    const int channels = unit.out_channels;
    const bool has_relu = unit.has_relu;
    const float* skip = unit.skip;
    float* y = unit.y;
    for (long offset = begin * channels; offset < end * channels; offset += channels)
        for (int c = 0; c < channels; c += LANES) {
            Vec value = vec(z + offset + c) * vec(scale + c) + vec(shift + c);
            if (skip) value += vec(skip + offset + c);
            vec(y + offset + c) = has_relu ? (value < 0 ? Vec{} : value) : value;  // a NaN stays a NaN, as in torch
        }
}

// The same as activate, for a tile of z in registers that is about to be stored in y (matmul.h).
struct ActivateTile {
    const Unit& unit;
    const float *scale, *shift;

    template <int ROWS, int VECTORS>
    INLINE void operator()(Vec (&tile)[ROWS][VECTORS], const float* y, int channel, int channels) const {
        UNROLL for (int j = 0; j < VECTORS; j++) {
            const Vec factor = vec(scale + channel + j * LANES), addend = vec(shift + channel + j * LANES);
            UNROLL for (int i = 0; i < ROWS; i++) tile[i][j] = tile[i][j] * factor + addend;
        }
        if (unit.skip) {
            const float* skip = unit.skip + (y - unit.y);
            UNROLL for (int i = 0; i < ROWS; i++)
                UNROLL for (int j = 0; j < VECTORS; j++) tile[i][j] += vec(skip + i * channels + j * LANES);
        }
        if (!unit.has_relu) return;
        UNROLL for (int i = 0; i < ROWS; i++)
            UNROLL for (int j = 0; j < VECTORS; j++) tile[i][j] = tile[i][j] < 0 ? Vec{} : tile[i][j];
    }
};

// Replaces a vector of dy by the gradient before the ReLU, and returns it.
static INLINE Vec relu_backward(bool has_relu, const float* y, float* dy) {
    if (has_relu) vec(dy) = vec(y) <= 0 ? Vec{} : vec(dy);
    return vec(dy);
}

// The per-channel numbers of a training step. The first four live in unit.saved from the forward to the backward pass.
class BatchNorm {
public:
    static constexpr int SAVED_ROWS = 4;
    float *const mean, *const inverse_std, *const scale, *const shift;

    BatchNorm(const Unit& unit, const Parameters& parameters, int batch)
        : mean(unit.saved),
          inverse_std(mean + unit.out_channels),
          scale(inverse_std + unit.out_channels),
          shift(scale + unit.out_channels),
          parameters(parameters),
          count(batch * unit.out_pixels()) {}

    // Takes the batch statistics of z for one channel, and updates the running statistics.
    void set_statistics(int c, double batch_mean, double variance) const {
        const double bias = parameters.bias ? parameters.bias[c] : 0;
        if (!parameters.gamma) {
            mean[c] = 0, scale[c] = 1, shift[c] = bias;
            return;
        }
        if (variance < 0) variance = 0;  // from rounding
        // The convolution's bias cancels in z - mean, so it only enters the running mean, and its gradient is zero.
        parameters.running_mean[c] += parameters.momentum * (batch_mean + bias - parameters.running_mean[c]);
        parameters.running_var[c] += parameters.momentum * (variance * count / (count - 1) - parameters.running_var[c]);
        const double inverse = 1 / std::sqrt(variance + parameters.eps);
        mean[c] = batch_mean;
        inverse_std[c] = inverse;
        scale[c] = parameters.gamma[c] * inverse;
        shift[c] = parameters.beta[c] - batch_mean * parameters.gamma[c] * inverse;
    }

    // With g the gradient before the ReLU,  dz = scale g + slope z + constant.  Takes sum(g) and sum(g (z - mean)) for
    // one channel, writes the gradients of gamma and beta, and computes the slope and the constant.
    void backward(int c, double sum_g, double sum_g_centred_z, float& slope, float& constant) const {
        if (parameters.beta_gradient) parameters.beta_gradient[c] = sum_g;
        if (!parameters.gamma) return;
        parameters.gamma_gradient[c] = sum_g_centred_z * inverse_std[c];
        slope = -scale[c] * sum_g_centred_z * inverse_std[c] * inverse_std[c] / count;
        constant = -scale[c] * sum_g / count - slope * mean[c];
    }

private:
    const Parameters& parameters;
    const long count;
};
