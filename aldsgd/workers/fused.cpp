// The forward and backward pass of one worker's ``resnet_small`` on 16 images of 3 x 32 x 32, in float32.
//
// A vector holds one activation of all 16 images, and activations lie as [row][column][channel]. A whole worker then
// stays in the core's cache, which the layers of a library, each called for all workers, do not.
#include <cmath>
#include <cstring>

#define UNROLL _Pragma("GCC unroll 16")
#define INLINE inline __attribute__((always_inline))
constexpr int B = 16, CLASSES = 10;
constexpr float EPS = 1e-5f, MOMENTUM = 0.1f;
typedef float V __attribute__((vector_size(64)));
typedef float Unaligned __attribute__((vector_size(64), aligned(4)));
typedef int Lanes __attribute__((vector_size(64)));

static INLINE float total(V v) {
    v += __builtin_shuffle(v, Lanes{8, 9, 10, 11, 12, 13, 14, 15, 0, 1, 2, 3, 4, 5, 6, 7});
    v += __builtin_shuffle(v, Lanes{4, 5, 6, 7, 0, 1, 2, 3, 4, 5, 6, 7, 0, 1, 2, 3});
    return (v[0] + v[1]) + (v[2] + v[3]);
}

// Of 16 x 16 numbers; the steps are those from one vector to the next.
static INLINE void transpose(const Unaligned* from, int from_step, Unaligned* to, int to_step) {
    V a[16], b[16];
    UNROLL for (int i = 0; i < 16; i++) a[i] = from[i * from_step];
    UNROLL for (int round = 0; round < 4; round++) {
        UNROLL for (int i = 0; i < 8; i++) {
            b[2 * i] = __builtin_shuffle(a[i], a[i + 8], Lanes{0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23});
            b[2 * i + 1] = __builtin_shuffle(
                a[i], a[i + 8], Lanes{8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31});
        }
        UNROLL for (int i = 0; i < 16; i++) a[i] = b[i];
    }
    UNROLL for (int i = 0; i < 16; i++) to[i * to_step] = a[i];
}

// A K x K convolution of stride S from CI channels of W x W to CO channels, and its BatchNorm.
template <int CI, int CO, int W, int K, int S>
struct Layer {
    static constexpr int O = W / S, PAD = K / 2, PIXELS = O * O, WEIGHTS = CO * CI * K * K;
    V z[PIXELS * CO];  // after the convolution; in the backward pass replaced by its gradient
    float mean[CO], inverse[CO], scale[CO], shift[CO];
    const float* w;  // then BatchNorm's weight and bias
    long at;

    // Four pixels of a row. LEFT, RIGHT: they begin or end it, so that products with the padding are left out.
    template <bool LEFT, bool RIGHT>
    INLINE void pixels(const V* x, int oy, int ox) {
        constexpr int SPAN = 3 * S + K;
        for (int co = 0; co < CO; co += 4) {
            V sum[4][4] = {};
            for (int ky = 0; ky < K; ky++) {
                int iy = oy * S + ky - PAD;
                if (iy < 0 || iy >= W) continue;
                const V* in = x + (iy * W + ox * S - PAD) * CI;
                const float* k = w + co * CI * K * K + ky * K;
                for (int ci = 0; ci < CI; ci++, in++, k += K * K) {
                    V v[SPAN];
                    UNROLL for (int j = 0; j < SPAN; j++) if (inside<LEFT, RIGHT>(j)) v[j] = in[j * CI];
                    UNROLL for (int c = 0; c < 4; c++) UNROLL for (int kx = 0; kx < K; kx++)
                        UNROLL for (int p = 0; p < 4; p++) if (inside<LEFT, RIGHT>(p * S + kx))
                            sum[p][c] += v[p * S + kx] * k[c * CI * K * K + kx];
                }
            }
            UNROLL for (int p = 0; p < 4; p++) UNROLL for (int c = 0; c < 4; c++)
                z[(oy * O + ox + p) * CO + co + c] = sum[p][c];
        }
    }

    template <bool LEFT, bool RIGHT>
    static constexpr bool inside(int j) { return !(LEFT && j < PAD) && !(RIGHT && j - PAD >= 4 * S); }

    // z, and the scale and shift that normalise it. ``statistics``: running mean and variance of each layer in turn.
    void forward(const V* x, const float* parameters, long& offset, float**& statistics, bool training) {
        w = parameters + (at = offset);
        offset += WEIGHTS + 2 * CO;
        for (int oy = 0; oy < O; oy++)
            for (int ox = 0; ox < O; ox += 4) {
                if constexpr (O == 4) pixels<true, true>(x, oy, ox);
                else if (ox == 0) pixels<true, false>(x, oy, ox);
                else if (ox == O - 4) pixels<false, true>(x, oy, ox);
                else pixels<false, false>(x, oy, ox);
            }
        float *running_mean = *statistics++, *running_var = *statistics++, var[CO];
        constexpr float N = PIXELS * B;
        if (training)
            for (int co = 0; co < CO; co += 16) {
                V sum[16] = {}, squares[16] = {};
                for (int p = 0; p < PIXELS; p++) UNROLL for (int c = 0; c < 16; c++) sum[c] += z[p * CO + co + c];
                UNROLL for (int c = 0; c < 16; c++) mean[co + c] = total(sum[c]) / N;
                for (int p = 0; p < PIXELS; p++) UNROLL for (int c = 0; c < 16; c++) {
                    V centred = z[p * CO + co + c] - mean[co + c];
                    squares[c] += centred * centred;
                }
                UNROLL for (int c = 0; c < 16; c++) var[co + c] = total(squares[c]) / N;
            }
        for (int c = 0; c < CO; c++) {
            if (training) {
                running_mean[c] = (1 - MOMENTUM) * running_mean[c] + MOMENTUM * mean[c];
                running_var[c] = (1 - MOMENTUM) * running_var[c] + MOMENTUM * var[c] * (N / (N - 1));
            } else mean[c] = running_mean[c], var[c] = running_var[c];
            inverse[c] = 1 / std::sqrt(var[c] + EPS);
            scale[c] = inverse[c] * w[WEIGHTS + c], shift[c] = w[WEIGHTS + CO + c];
        }
    }

    INLINE V normalised(int p, int c) const { return (z[p * CO + c] - mean[c]) * scale[c] + shift[c]; }

    // From the gradient g after BatchNorm: that of z, and of all this layer's parameters.
    void backward(const V* x, const V* g, float* gradients) {
        float *dw = gradients + at, level[CO], slope[CO];
        constexpr float N = PIXELS * B;
        for (int co = 0; co < CO; co += 8) {
            V sum[8] = {}, product[8] = {};
            for (int p = 0; p < PIXELS; p++) UNROLL for (int c = 0; c < 8; c++) {
                sum[c] += g[p * CO + co + c];
                product[c] += g[p * CO + co + c] * (z[p * CO + co + c] - mean[co + c]);
            }
            UNROLL for (int c = 0; c < 8; c++) {
                dw[WEIGHTS + co + c] = total(product[c]) * inverse[co + c];
                dw[WEIGHTS + CO + co + c] = total(sum[c]);
            }
        }
        for (int c = 0; c < CO; c++) level[c] = dw[WEIGHTS + CO + c] / N, slope[c] = dw[WEIGHTS + c] * inverse[c] / N;

        // The weights' gradient sums over the images, so here a vector holds 16 channels of one image.
        constexpr int GROUPS = CO / 16, OUT = GROUPS > 1 ? 2 : 1, IN = CI < 16 ? CI : 16 / OUT;
        static V sums[K * K][CI][GROUPS], row[O][GROUPS][B];
        std::memset(sums, 0, sizeof sums);
        for (int oy = 0; oy < O; oy++) {
            for (int ox = 0; ox < O; ox++) {
                int p = oy * O + ox;
                for (int c = 0; c < CO; c++)
                    z[p * CO + c] = (g[p * CO + c] - level[c] - (z[p * CO + c] - mean[c]) * slope[c]) * scale[c];
                for (int o = 0; o < GROUPS; o++) transpose(z + p * CO + 16 * o, 1, row[ox][o], 1);
            }
            for (int o = 0; o < GROUPS; o += OUT)
                for (int ky = 0; ky < K; ky++) {
                    int iy = oy * S + ky - PAD;
                    if (iy < 0 || iy >= W) continue;
                    for (int ci = 0; ci < CI; ci += IN)
                        for (int kx = 0; kx < K; kx++) {
                            V sum[IN][OUT] = {};
                            for (int ox = kx < PAD; ox < O && ox * S + kx - PAD < W; ox++) {
                                const float* in = (const float*)(x + (iy * W + ox * S + kx - PAD) * CI + ci);
                                _Pragma("GCC unroll 2") for (int b = 0; b < B; b++)
                                    UNROLL for (int i = 0; i < IN; i++) UNROLL for (int j = 0; j < OUT; j++)
                                        sum[i][j] += row[ox][o + j][b] * in[i * B + b];
                            }
                            UNROLL for (int i = 0; i < IN; i++) UNROLL for (int j = 0; j < OUT; j++)
                                sums[ky * K + kx][ci + i][o + j] += sum[i][j];
                        }
                }
        }
        for (int ci = 0; ci < CI; ci++)
            for (int co = 0; co < CO; co++)
                UNROLL for (int k = 0; k < K * K; k++) dw[(co * CI + ci) * K * K + k] = ((float*)sums[k][ci])[co];
    }

    // The gradient of the 4 S pixels of row iy that begin at column S ox, added to dx.
    template <bool LEFT, bool RIGHT>
    INLINE void back_pixels(V* dx, int iy, int ox) const {
        constexpr int P = 4 * S, C = K == 1 ? 4 : 4 / S;
        for (int ci = 0; ci < CI; ci += C) {
            V sum[P][C] = {};
            for (int ky = 0; ky < K; ky++) {
                int y = iy + PAD - ky;
                if (y < 0 || y % S || y / S >= O) continue;
                const V* out = z + (y / S * O + ox) * CO;
                const float* k = w + ci * K * K + ky * K;
                for (int co = 0; co < CO; co++, out++, k += CI * K * K)
                    UNROLL for (int c = 0; c < C; c++) UNROLL for (int kx = 0; kx < K; kx++)
                        UNROLL for (int j = LEFT ? 0 : -1; j < (RIGHT ? 4 : 5); j++) {
                            int p = j * S + kx - PAD;
                            if (p >= 0 && p < P) sum[p][c] += out[j * CO] * k[c * K * K + kx];
                        }
            }
            UNROLL for (int p = 0; p < P; p += K == 1 ? S : 1) UNROLL for (int c = 0; c < C; c++)
                dx[(iy * W + ox * S + p) * CI + ci + c] += sum[p][c];
        }
    }

    void add_input_gradient(V* dx) const {
        for (int iy = 0; iy < W; iy += K == 1 ? S : 1)
            for (int ox = 0; ox < O; ox += 4) {
                if constexpr (O == 4) back_pixels<true, true>(dx, iy, ox);
                else if (ox == 0) back_pixels<true, false>(dx, iy, ox);
                else if (ox == O - 4) back_pixels<false, true>(dx, iy, ox);
                else back_pixels<false, false>(dx, iy, ox);
            }
    }
};

static INLINE V relu(V v) { return v < 0 ? V{} : v; }  // keeps NaN, as torch's does
static void relu_backward(V* g, const V* y, int count) {
    for (int i = 0; i < count; i++) g[i] = y[i] <= 0 ? V{} : g[i];
}

template <int CI, int CO, int W, int S>
struct Block {
    static constexpr int O = W / S, SIZE = O * O * CO;
    Layer<CI, CO, W, 3, S> first;
    Layer<CO, CO, O, 3, 1> second;
    Layer<CI, CO, W, 1, S> shortcut;  // used where S is 2
    V hidden[SIZE], y[SIZE];

    void forward(const V* x, const float* parameters, long& offset, float**& statistics, bool training) {
        first.forward(x, parameters, offset, statistics, training);
        for (int p = 0; p < O * O; p++)
            for (int c = 0; c < CO; c++) hidden[p * CO + c] = relu(first.normalised(p, c));
        second.forward(hidden, parameters, offset, statistics, training);
        if (S == 2) shortcut.forward(x, parameters, offset, statistics, training);
        for (int p = 0; p < O * O; p++)
            for (int c = 0; c < CO; c++)
                y[p * CO + c] = relu(second.normalised(p, c) + (S == 2 ? shortcut.normalised(p, c) : x[p * CO + c]));
    }

    // g: the gradient of y, which is overwritten; dx, which is g where S is 1, becomes that of x.
    void backward(const V* x, V* g, V* dx, float* gradients) {
        relu_backward(g, y, SIZE);
        second.backward(hidden, g, gradients);
        V* inner = y;  // no longer needed
        std::memset(inner, 0, sizeof y);
        second.add_input_gradient(inner);
        relu_backward(inner, hidden, SIZE);
        first.backward(x, inner, gradients);
        if (S == 2) {
            shortcut.backward(x, g, gradients);
            std::memset(dx, 0, sizeof(V) * W * W * CI);
            shortcut.add_input_gradient(dx);
        }
        first.add_input_gradient(dx);
    }
};

struct Network {
    V images[32 * 32 * 3], start[16 * 16 * 16], pooled[64], scores[CLASSES], g[2][16 * 16 * 16];
    Layer<3, 16, 32, 3, 2> stem;
    Block<16, 16, 16, 1> one;
    Block<16, 32, 16, 2> two;
    Block<32, 64, 8, 2> three;
    long head;

    void forward(const float* parameters, float** statistics, const float* inputs, bool training) {
        for (int c = 0; c < 3; c++)
            for (int p = 0; p < 1024; p += 16)
                transpose((const Unaligned*)(inputs + c * 1024 + p), 3 * 1024 / 16, images + p * 3 + c, 3);
        head = 0;
        stem.forward(images, parameters, head, statistics, training);
        for (int p = 0; p < 256; p++)
            for (int c = 0; c < 16; c++) start[p * 16 + c] = relu(stem.normalised(p, c));
        one.forward(start, parameters, head, statistics, training);
        two.forward(one.y, parameters, head, statistics, training);
        three.forward(two.y, parameters, head, statistics, training);
        for (int c = 0; c < 64; c++) {
            V sum = {};
            for (int p = 0; p < 16; p++) sum += three.y[p * 64 + c];
            pooled[c] = sum / 16;
        }
        for (int k = 0; k < CLASSES; k++) {
            scores[k] = V{} + parameters[head + CLASSES * 64 + k];
            for (int c = 0; c < 64; c++) scores[k] += pooled[c] * parameters[head + k * 64 + c];
        }
    }

    // The mean cross entropy, and its gradient.
    float backward(const float* parameters, const long* targets, float* gradients) {
        V d[CLASSES], losses;
        for (int b = 0; b < B; b++) {
            float top = scores[0][b], sum = 0;
            for (int k = 1; k < CLASSES; k++) top = std::fmax(top, scores[k][b]);
            for (int k = 0; k < CLASSES; k++) sum += d[k][b] = std::exp(scores[k][b] - top);
            for (int k = 0; k < CLASSES; k++) d[k][b] = (d[k][b] / sum - (k == targets[b])) / B;
            losses[b] = std::log(sum) - (scores[targets[b]][b] - top);
        }
        for (int k = 0; k < CLASSES; k++) gradients[head + CLASSES * 64 + k] = total(d[k]);
        for (int c = 0; c < 64; c++) {
            V sum = {};
            for (int k = 0; k < CLASSES; k++) {
                gradients[head + k * 64 + c] = total(d[k] * pooled[c]);
                sum += d[k] * parameters[head + k * 64 + c];
            }
            for (int p = 0; p < 16; p++) g[0][p * 64 + c] = sum / 16;
        }
        three.backward(two.y, g[0], g[1], gradients);
        two.backward(one.y, g[1], g[0], gradients);
        one.backward(start, g[0], g[0], gradients);
        relu_backward(g[0], start, 16 * 16 * 16);
        stem.backward(images, g[0], gradients);
        return total(losses) / B;
    }
};

static Network network;

extern "C" float train(const float* parameters, float** statistics, const float* inputs, const long* targets,
                       float* gradients) {
    network.forward(parameters, statistics, inputs, true);
    return network.backward(parameters, targets, gradients);
}

// Scores (batches x 16, classes) with the running statistics.
extern "C" void test(const float* parameters, float** statistics, const float* inputs, long batches, float* scores) {
    for (long i = 0; i < batches; i++) {
        network.forward(parameters, statistics, inputs + i * B * 3 * 1024, false);
        for (int b = 0; b < B; b++)
            for (int k = 0; k < CLASSES; k++) scores[(i * B + b) * CLASSES + k] = network.scores[k][b];
    }
}
