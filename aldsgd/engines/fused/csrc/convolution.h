// A convolution as matrix products  (rows, depth) x (depth, out_channels).
//
// - A 1 x 1 convolution of stride 1 is one product, with a row for each pixel.
// - A 3 x 3 convolution of stride 1 and padding 1 is 36 products (winograd.h), with a row for each 4 x 4 tile.
// - Any other convolution is one product, with a row for the patch of each output pixel (im2col).
#pragma once

#include <algorithm>

#include "matmul.h"
#include "transpose.h"
#include "unit.h"
#include "winograd.h"

// The gradient products take this many rows at a time, so that the second product finds them in the L1 cache.
constexpr int ROW_BLOCK = 64;

// The pixels in a chunk of a 1 x 1 convolution of stride 1: whole blocks, with about 64 KB in the wider of x and z.
static inline long pointwise_chunk(const Unit& unit) {
    constexpr int CHUNK_FLOATS = 16384;
    return std::max(1, CHUNK_FLOATS / ROW_BLOCK / std::max(unit.in_channels, unit.out_channels)) * ROW_BLOCK;
}

class Convolution {
public:
    explicit Convolution(const Unit& unit)
        : unit(unit),
          is_pointwise(unit.kernel_size == 1 && unit.stride == 1),
          uses_winograd(unit.kernel_size == 3 && unit.stride == 1 && unit.padding == 1 &&
                        unit.in_height % 4 == 0 && unit.in_width % 4 == 0 && unit.in_channels % 16 == 0),
          planes(uses_winograd ? WINOGRAD_PLANES : 1),
          depth(uses_winograd ? unit.in_channels : unit.taps() * unit.in_channels),
          weight_plane(long(depth) * unit.out_channels + CACHE_LINE_FLOATS) {}

    // How many output pixels to process together: few enough for the cache, and enough rows for the products. Only a
    // pointwise convolution can work on a part of an image.
    long pixels_per_chunk() const {
        if (is_pointwise) return pointwise_chunk(unit);
        return std::max<long>(1, (uses_winograd ? 16 * tiles_per_group() : 64) / unit.out_pixels()) * unit.out_pixels();
    }

    long packed_floats() const { return planes * weight_plane; }

    // Converts torch's weights (out_channels, in_channels, taps) to (planes, depth, out_channels).
    void pack_weights(const float* weight, float* packed) const {
        const int outputs = unit.out_channels;
        if (!uses_winograd) return order_by_tap(weight, outputs, unit.in_channels, packed);
        float* by_tap = tap_scratch.reserve(unit.taps() * SLICE * outputs);
        for (long first = 0; first < unit.in_channels; first += SLICE) {
            order_by_tap(weight + first * unit.taps(), outputs, SLICE, by_tap);
            transform_weights(by_tap, SLICE * outputs, packed + first * outputs);
        }
    }

    // Converts torch's weights to (planes, out_channels, depth), for the gradient of x.
    void pack_transposed_weights(const float* weight, float* packed) const {
        if (unit.kernel_size == 1) {
            std::copy_n(weight, tap_floats(), packed);
            return;
        }
        const long inputs = unit.in_channels, floats = SLICE * filter_floats();
        float *by_tap = tap_scratch.reserve(2 * floats), *transposed = by_tap + floats;
        for (long first = 0; first < unit.out_channels; first += SLICE) {
            order_by_tap(weight + first * filter_floats(), SLICE, inputs, by_tap);
            if (!uses_winograd) {
                transpose_dense(depth, SLICE, by_tap, packed + first * depth);
                continue;
            }
            for (long tap = 0; tap < floats; tap += SLICE * inputs)
                transpose_dense(inputs, SLICE, by_tap + tap, transposed + tap);
            transform_weights(transposed, SLICE * inputs, packed + first * inputs);
        }
    }

    // Converts the gradient of the packed weights to torch's layout.
    void unpack_weight_gradient(const float* packed, float* gradient) const {
        if (!uses_winograd) return order_by_filter(packed, unit.in_channels, gradient);
        const long tap_size = SLICE * unit.out_channels, plane = weight_plane;
        float* by_tap = tap_scratch.reserve(unit.taps() * tap_size);
        for (long first = 0; first < unit.in_channels; first += SLICE, packed += tap_size) {
            for (long e = 0; e < tap_size; e += LANES)
                transform_tile<WeightGradientTransform>(
                    [&](int i, int j) INLINE_LAMBDA { return vec(packed + (i * 6 + j) * plane + e); },
                    [&](int i, int j, Vec v) INLINE_LAMBDA { vec(by_tap + (i * 3 + j) * tap_size + e) = v; });
            order_by_filter(by_tap, SLICE, gradient + first * unit.taps());
        }
    }

    // z = conv(x) for a chunk of output pixels.
    void forward(const float* packed, const float* x, float* z, long pixels) const {
        for_each_group(pixels, [&](Rows rows) { forward_rows(packed, x, z, rows); });
    }

    bool is_one_product() const { return !uses_winograd; }

    // As forward, with `finish` applied to each tile of z (matmul.h). The convolution must be one product.
    template <class Finish>
    void forward_and_finish(const float* packed, const float* x, float* z, long pixels, Finish finish) const {
        matmul_and_finish(pixels, unit.out_channels, depth, gather_patches(x, {0, pixels}), packed, z, finish);
    }

    // For a chunk of output pixels, adds to the gradient of the packed weights and computes dx, unless it is null.
    // The first chunk overwrites that gradient, which saves filling it with zeros and reading them.
    void backward(const float* transposed_weights, const float* x, const float* dz, float* packed_gradient, float* dx,
                  long pixels, bool is_first) const {
        if (dx && !is_pointwise && !unit.accumulates_dx) std::fill_n(dx, unit.in_offset(pixels), 0.f);
        for_each_group(pixels, [&](Rows rows) {
            backward_rows(transposed_weights, x, dz, packed_gradient, dx, rows, is_first && rows.begin == 0);
        });
    }

private:
    // The rows of a chunk that are multiplied together. Without Winograd's algorithm, these are all of them.
    struct Rows {
        long begin, end;
        long count() const { return end - begin; }
    };

    // Weights are converted for this many channels at a time, so that the intermediate results stay in the cache.
    static constexpr int SLICE = 16;

    const Unit& unit;
    const bool is_pointwise, uses_winograd;
    const int planes, depth;
    const long weight_plane;
    static inline thread_local Scratch tap_scratch, patch_scratch, product_scratch;

    long tap_floats() const { return long(unit.in_channels) * unit.out_channels; }
    long filter_floats() const { return long(unit.taps()) * unit.in_channels; }

    // Winograd's planes are 2.25 times as large as their pixels, so only a few tiles are transformed at a time. Each
    // group reads all the weights, so larger weights need larger groups.
    int tiles_per_group() const { return tap_floats() < 64 * 64 ? 16 : tap_floats() < 128 * 128 ? 24 : 64; }

    template <class Visit>
    void for_each_group(long pixels, Visit visit) const {
        if (!uses_winograd) return visit(Rows{0, pixels});
        for (long tiles = pixels / 16, tile = 0; tile < tiles; tile += tiles_per_group())
            visit(Rows{tile, std::min(tile + tiles_per_group(), tiles)});
    }

    // Planes are padded by a cache line, so that they do not all compete for the same cache sets.
    long plane_floats(Rows rows, int columns) const { return rows.count() * columns + CACHE_LINE_FLOATS; }

    void forward_rows(const float* packed, const float* x, float* z, Rows rows) const {
        const float* patches = gather_patches(x, rows);
        const long in_plane = plane_floats(rows, depth), out_plane = plane_floats(rows, unit.out_channels);
        const int height = unit.in_height, width = unit.in_width, channels = unit.out_channels;
        float* products = uses_winograd ? product_scratch.reserve(planes * out_plane) : z;
        for (int p = 0; p < planes; p++)
            matmul(rows.count(), channels, depth, patches + p * in_plane, packed + p * weight_plane,
                   products + p * out_plane);
        if (!uses_winograd) return;
        for_each_tile(rows.begin, rows.end, height, width, [&](long tile, long pixel, auto) INLINE_LAMBDA {
            for (int c = 0; c < channels; c += LANES) {
                const float* source = products + tile * channels + c;
                float* target = z + pixel * channels + c;
                transform_tile<OutputTransform>(
                    [&](int i, int j) INLINE_LAMBDA { return vec(source + (i * 6 + j) * out_plane); },
                    [&](int i, int j, Vec v) INLINE_LAMBDA { vec(target + (i * width + j) * channels) = v; });
            }
        });
    }

    void backward_rows(const float* transposed_weights, const float* x, const float* dz, float* packed_gradient,
                       float* dx, Rows rows, bool is_first) const {
        const float* patches = gather_patches(x, rows);
        const long in_plane = plane_floats(rows, depth), out_plane = plane_floats(rows, unit.out_channels);
        const int channels = unit.out_channels;
        const float* dproducts = uses_winograd ? transform_output_gradient(dz, rows) : dz;
        // The gradient of a block of patches replaces that block, which is not needed again.
        float* dpatches = is_pointwise ? dx : patch_scratch.reserve(planes * in_plane);
        for (int p = 0; p < planes; p++)
            for (long row = 0; row < rows.count(); row += ROW_BLOCK) {
                const int block = std::min<long>(ROW_BLOCK, rows.count() - row);
                const long offset = p * in_plane + row * depth;
                const float* gradient = dproducts + p * out_plane + row * channels;
                add_transposed_matmul(depth, channels, block, patches + offset, gradient,
                                      packed_gradient + p * weight_plane, !is_first || row > 0);
                if (dx)
                    matmul(block, depth, channels, gradient, transposed_weights + p * weight_plane, dpatches + offset,
                           is_pointwise && unit.accumulates_dx);
            }
        if (dx && !is_pointwise) scatter_patches(dpatches, dx, rows);
    }

    // For each (input channel, tap) of a filter, where its row starts in the layout (taps, inputs, outputs).
    std::vector<long> tap_row_offsets(long outputs, long inputs) const {
        std::vector<long> offsets;
        offsets.reserve(inputs * unit.taps());
        for (long channel = 0; channel < inputs; channel++)
            for (int tap = 0; tap < unit.taps(); tap++) offsets.push_back((tap * inputs + channel) * outputs);
        return offsets;
    }

    // Converts a part (outputs, inputs, taps) of torch's weights to (taps, inputs, outputs).
    void order_by_tap(const float* weight, int outputs, int inputs, float* by_tap) const {
        const std::vector<long> offsets = tap_row_offsets(outputs, inputs);
        const long filter_size = filter_floats();
        transpose(
            outputs, offsets.size(), [&](int channel) { return weight + channel * filter_size; },
            [&](int i) { return by_tap + offsets[i]; });
    }

    // The way back, for all output channels.
    void order_by_filter(const float* by_tap, int inputs, float* weight) const {
        const std::vector<long> offsets = tap_row_offsets(unit.out_channels, inputs);
        const long filter_size = filter_floats();
        transpose(
            offsets.size(), unit.out_channels, [&](int i) { return by_tap + offsets[i]; },
            [&](int channel) { return weight + channel * filter_size; });
    }

    void transform_weights(const float* by_tap, long tap_size, float* packed) const {
        const long plane = weight_plane;
        for (long e = 0; e < tap_size; e += LANES)
            transform_tile<WeightTransform>(
                [&](int i, int j) INLINE_LAMBDA { return vec(by_tap + (i * 3 + j) * tap_size + e); },
                [&](int i, int j, Vec v) INLINE_LAMBDA { vec(packed + (i * 6 + j) * plane + e) = v; });
    }

    const float* transform_output_gradient(const float* dz, Rows rows) const {
        const int height = unit.in_height, width = unit.in_width, channels = unit.out_channels;
        const long plane = plane_floats(rows, channels);
        float* dproducts = product_scratch.reserve(planes * plane);
        for_each_tile(rows.begin, rows.end, height, width, [&](long tile, long pixel, auto) INLINE_LAMBDA {
            for (int c = 0; c < channels; c += LANES) {
                const float* source = dz + pixel * channels + c;
                float* target = dproducts + tile * channels + c;
                transform_tile<OutputGradientTransform>(
                    [&](int i, int j) INLINE_LAMBDA { return vec(source + (i * width + j) * channels); },
                    [&](int i, int j, Vec v) INLINE_LAMBDA { vec(target + (i * 6 + j) * plane) = v; });
            }
        });
        return dproducts;
    }

    // Calls visit(patch_offset, image_offset, floats) for runs of floats that are contiguous both in the matrix of
    // patches and in the images, in the order of the patches. image_offset is -1 for a run in the padding.
    template <class Visit>
    INLINE void for_each_run(Rows rows, Visit visit) const {
        const int kernel = unit.kernel_size, channels = unit.in_channels, stride = unit.stride;
        const int height = unit.in_height, width = unit.in_width;
        const int out_height = unit.out_height, out_width = unit.out_width;
        long offset = 0;
        for (long image = 0; image < rows.count() / unit.out_pixels(); image++)
            for (int out_y = 0; out_y < out_height; out_y++)
                for (int out_x = 0; out_x < out_width; out_x++) {
                    const int top = out_y * stride - unit.padding, left = out_x * stride - unit.padding;
                    const int before = std::max(0, -left), after = std::max(0, left + kernel - width);
                    for (int y = top; y < top + kernel; y++, offset += kernel * channels) {
                        if (y < 0 || y >= height) {
                            visit(offset, -1, kernel * channels);
                            continue;
                        }
                        if (before) visit(offset, -1, before * channels);
                        visit(offset + before * channels, ((image * height + y) * width + left + before) * channels,
                              (kernel - before - after) * channels);
                        if (after) visit(offset + (kernel - after) * channels, -1, after * channels);
                    }
                }
    }

    // The left factors of the products.
    const float* gather_patches(const float* x, Rows rows) const {
        if (is_pointwise) return x;
        const int height = unit.in_height, width = unit.in_width, channels = unit.in_channels;
        const long plane = plane_floats(rows, depth);
        float* patches = patch_scratch.reserve(planes * plane);
        if (!uses_winograd) {
            // A run of an image with 1 or 3 channels is copied in whole vectors too. What is written past its end is
            // overwritten by the next run, and every activation is followed by padding that may be read (memory.py).
            for_each_run(rows, [&](long target, long source, int floats) INLINE_LAMBDA {
                for (int i = 0; i < floats; i += LANES)
                    vec(patches + target + i) = source < 0 ? Vec{} : vec(x + source + i);
            });
            return patches;
        }
        for_each_tile(rows.begin, rows.end, height, width, [&](long tile, long pixel, auto inside) INLINE_LAMBDA {
            for (int c = 0; c < channels; c += LANES) {
                const float* source = x + pixel * channels + c;
                float* target = patches + tile * channels + c;
                transform_tile<InputTransform>(
                    [&](int i, int j) INLINE_LAMBDA {
                        return inside(i, j) ? vec(source + ((i - 1) * width + j - 1) * channels) : Vec{};
                    },
                    [&](int i, int j, Vec v) INLINE_LAMBDA { vec(target + (i * 6 + j) * plane) = v; });
            }
        });
        return patches;
    }

    // The transpose of gather_patches: sums the gradients of the overlapping patches into dx.
    void scatter_patches(const float* dpatches, float* dx, Rows rows) const {
        const int height = unit.in_height, width = unit.in_width, channels = unit.in_channels;
        const long plane = plane_floats(rows, depth);
        if (!uses_winograd) {
            for_each_run(rows, [&](long source, long target, int floats) INLINE_LAMBDA {
                if (target < 0) return;
                for (int i = 0; i < floats; i += LANES) vec(dx + target + i) += vec(dpatches + source + i);
            });
            return;
        }
        for_each_tile(rows.begin, rows.end, height, width, [&](long tile, long pixel, auto inside) INLINE_LAMBDA {
            for (int c = 0; c < channels; c += LANES) {
                const float* source = dpatches + tile * channels + c;
                float* target = dx + pixel * channels + c;
                transform_tile<InputGradientTransform>(
                    [&](int i, int j) INLINE_LAMBDA { return vec(source + (i * 6 + j) * plane); },
                    [&](int i, int j, Vec v) INLINE_LAMBDA {
                        if (inside(i, j)) vec(target + ((i - 1) * width + j - 1) * channels) += v;
                    });
            }
        });
    }
};
