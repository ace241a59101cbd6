// Training of a unit whose 1 x 1 convolution  z = x W  has many more outputs than inputs, without ever storing z.
//
// Such units are limited by the memory traffic of z. But z is linear in x, so every sum over z that BatchNorm needs
// follows from a sum over the narrow x. With sums over pixels, m the mean of x, and g the gradient before the ReLU:
//
//     P = sum (x - m)^T (x - m) W        mean(z) = m W        var(z) = column sums of (W * P) / count
//     G = sum (x - m)^T g                sum g (z - mean(z)) = column sums of (W * G)
//
// and with  dz = scale g + slope z + constant  from BatchNorm:
//
//     dW = G scale + P slope             dx = g (W scale)^T + x (W slope W^T) + constant W^T
#pragma once

#include <utility>

#include "batch_norm.h"
#include "convolution.h"
#include "layer.h"

class WideningLayer final : public Layer {
public:
    WideningLayer(const Unit& unit, const Parameters& parameters, int batch, Workspace& workspace)
        : unit(unit),
          parameters(parameters),
          norm(unit, parameters, batch),
          inputs(unit.in_channels),
          outputs(unit.out_channels),
          count(batch * unit.out_pixels()),
          mean_x(unit.saved + BatchNorm::SAVED_ROWS * outputs),
          P(mean_x + outputs),
          W(workspace.weights.reserve(2 * inputs * outputs)),
          scaled_Wt(W + inputs * outputs),
          G(workspace.weight_gradient.reserve(inputs * outputs)),
          square(workspace.other.reserve(inputs * inputs + inputs)),
          dx_constant(square + inputs * inputs),
          sum_x(inputs),
          sum_g(outputs) {
        transpose_dense(outputs, inputs, parameters.weight, W);
    }

    long pixels_per_chunk() const override { return pointwise_chunk(unit); }

    void start_forward() override {
        gram.assign(inputs * inputs, 0);
        std::fill_n(square, inputs * inputs, 0.f);
    }

    void collect_statistics(long begin, long end) override {
        const float* x = unit.x;
        for_each_block(begin, end, [&](long pixel, int pixels) {
            add_transposed_matmul(inputs, inputs, pixels, x + pixel * inputs, x + pixel * inputs, square);
            sum_x.add(pixel, pixel + pixels,
                      [&](long offset, int, Vec& sum, Vec&) INLINE_LAMBDA { sum += vec(x + offset); });
            // The sum is taken in float32 until the end of an image, and in float64 beyond.
            if ((pixel + pixels) % unit.out_pixels() < pixels)
                for (int i = 0; i < inputs * inputs; i++) gram[i] += std::exchange(square[i], 0.f);
        });
    }

    void finish_statistics() override {
        for (int i = 0; i < inputs; i++) {
            mean_x[i] = sum_x.first[i] / count;
            for (int j = 0; j < inputs; j++)
                square[i * inputs + j] = gram[i * inputs + j] - sum_x.first[i] / count * sum_x.first[j];
        }
        matmul(inputs, outputs, inputs, square, W, P);
        std::vector<float> mean_z(outputs);
        matmul(1, outputs, inputs, mean_x, W, mean_z.data());
        const std::vector<float> squared_deviations = column_sums_of_product(W, P);
        for (int c = 0; c < outputs; c++) norm.set_statistics(c, mean_z[c], squared_deviations[c] / count);
    }

    void compute_output(long begin, long end) override {
        matmul_and_finish(end - begin, outputs, inputs, unit.x + begin * inputs, W, unit.y + begin * outputs,
                          ActivateTile{unit, norm.scale, norm.shift});
    }

    void start_backward() override { std::fill_n(G, inputs * outputs, 0.f); }

    void collect_gradient_sums(long begin, long end) override {
        const float* y = unit.y;
        float* dy = unit.dy;
        const bool has_relu = unit.has_relu;
        for_each_block(begin, end, [&](long pixel, int pixels) {
            sum_g.add(pixel, pixel + pixels, [&](long offset, int, Vec& sum, Vec&) INLINE_LAMBDA {
                sum += relu_backward(has_relu, y + offset, dy + offset);
            });
            add_transposed_matmul(inputs, outputs, pixels, unit.x + pixel * inputs, dy + pixel * outputs, G);
        });
    }

    void finish_gradient_sums() override {
        const std::vector<float> total_g(sum_g.first.begin(), sum_g.first.end());
        for_each_weight([&](int i, int c, long e) { vec(G + e) -= mean_x[i] * vec(&total_g[c]); });
        const std::vector<float> sum_g_centred_z = column_sums_of_product(W, G);
        std::vector<float> slope(outputs), constant(outputs);
        for (int c = 0; c < outputs; c++) norm.backward(c, sum_g.first[c], sum_g_centred_z[c], slope[c], constant[c]);

        for_each_weight([&](int, int c, long e) {
            vec(G + e) = vec(G + e) * vec(norm.scale + c) + vec(P + e) * vec(&slope[c]);
        });
        transpose_dense(inputs, outputs, G, parameters.weight_gradient);

        const float* Wt = parameters.weight;  // torch stores (outputs, inputs)
        for_each_weight([&](int, int c, long e) { vec(W + e) *= vec(&slope[c]); });
        matmul(inputs, inputs, outputs, W, Wt, square);
        matmul(1, inputs, outputs, constant.data(), Wt, dx_constant);
        for (int c = 0; c < outputs; c++)
            for (int i = 0; i < inputs; i += LANES)
                vec(scaled_Wt + c * inputs + i) = norm.scale[c] * vec(Wt + c * inputs + i);
    }

    void compute_input_gradient(long begin, long end) override {
        if (!unit.dx) return;
        const bool accumulates = unit.accumulates_dx;
        for_each_block(begin, end, [&](long pixel, int pixels) {
            float* dx = unit.dx + pixel * inputs;
            for (int offset = 0; offset < pixels * inputs; offset += inputs)
                for (int i = 0; i < inputs; i += LANES)
                    vec(dx + offset + i) = vec(dx_constant + i) + (accumulates ? vec(dx + offset + i) : Vec{});
            matmul(pixels, inputs, inputs, unit.x + pixel * inputs, square, dx, true);
            matmul(pixels, inputs, outputs, unit.dy + pixel * outputs, scaled_Wt, dx, true);
        });
    }

    void finish_backward() override {}

private:
    const Unit& unit;
    const Parameters& parameters;
    const BatchNorm norm;
    const int inputs, outputs;
    const long count;
    float *const mean_x, *const P;  // kept for the backward pass
    float *const W, *const scaled_Wt, *const G;
    float* const square;  // (inputs, inputs): sums of x^T x in the forward pass, W slope W^T in the backward pass
    float* const dx_constant;
    ChannelSums sum_x, sum_g;
    std::vector<double> gram;  // sum x^T x

    // Calls visit(first_pixel, pixels) for blocks of the pixels [begin, end) that fit the L1 cache.
    template <class Visit>
    INLINE void for_each_block(long begin, long end, Visit visit) const {
        for (long pixel = begin; pixel < end; pixel += ROW_BLOCK) visit(pixel, std::min<long>(ROW_BLOCK, end - pixel));
    }

    // Calls visit(input, output, offset) for each vector of an (inputs, outputs) matrix.
    template <class Visit>
    INLINE void for_each_weight(Visit visit) const {
        for (int i = 0; i < inputs; i++)
            for (int c = 0; c < outputs; c += LANES) visit(i, c, long(i) * outputs + c);
    }

    std::vector<float> column_sums_of_product(const float* a, const float* b) const {
        std::vector<float> sums(outputs);
        for_each_weight([&](int, int c, long e) { vec(&sums[c]) += vec(a + e) * vec(b + e); });
        return sums;
    }
};
