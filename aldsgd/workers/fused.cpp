// The forward and backward pass of one worker's ``resnet_small`` on 16 images of 3 x 32 x 32, in float32.
//
// A vector holds one activation of all 16 images, and activations lie as [row][column][channel]. A whole worker then
// stays in the core's cache, which the layers of a library, each called for all workers, do not.
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <sys/mman.h>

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

// Winograd's F(4, 3) along one axis (Lavin and Gray 2016): y = A'[(G w) * (B' x)], and the transposes for gradients.
struct Bt {
    static constexpr int FROM = 6, TO = 6;
    static INLINE void of(const V* d, V* r) {
        V a = d[4] - 4 * d[2], b = d[3] - 4 * d[1], c = d[4] - d[2], e = d[3] - d[1];
        r[0] = 4 * d[0] + (d[4] - 5 * d[2]), r[1] = a + b, r[2] = a - b;
        r[3] = c + 2 * e, r[4] = c - 2 * e, r[5] = 4 * d[1] + (d[5] - 5 * d[3]);
    }
};
struct BtBack {
    static constexpr int FROM = 6, TO = 6;
    static INLINE void of(const V* r, V* d) {
        V a = r[1] + r[2], b = r[1] - r[2], c = r[3] + r[4], e = r[3] - r[4];
        d[0] = 4 * r[0], d[1] = 4 * (r[5] - b) - 2 * e, d[2] = -(c + 4 * a) - 5 * r[0];
        d[3] = (b + 2 * e) - 5 * r[5], d[4] = r[0] + a + c, d[5] = r[5];
    }
};
struct At {
    static constexpr int FROM = 6, TO = 4;
    static INLINE void of(const V* m, V* y) {
        V a = m[1] + m[2], b = m[1] - m[2], c = m[3] + m[4], e = m[3] - m[4];
        y[0] = m[0] + a + c, y[1] = b + 2 * e, y[2] = a + 4 * c, y[3] = (b + 8 * e) + m[5];
    }
};
struct AtBack {
    static constexpr int FROM = 4, TO = 6;
    static INLINE void of(const V* y, V* m) {
        V a = y[0] + y[2], b = y[1] + y[3], c = y[0] + 4 * y[2], e = y[1] + 4 * y[3];
        m[0] = y[0], m[1] = a + b, m[2] = a - b, m[3] = c + 2 * e, m[4] = c - 2 * e, m[5] = y[3];
    }
};
struct G {
    static constexpr int FROM = 3, TO = 6;
    static INLINE void of(const V* w, V* u) {
        V a = (w[0] + w[2]) * (-1.f / 6), c = w[0] * (1.f / 24) + w[2] * (1.f / 6);
        u[0] = w[0] * .25f, u[1] = a - w[1] * (1.f / 6), u[2] = a + w[1] * (1.f / 6);
        u[3] = c + w[1] * (1.f / 12), u[4] = c - w[1] * (1.f / 12), u[5] = w[2];
    }
};
struct GBack {
    static constexpr int FROM = 6, TO = 3;
    static INLINE void of(const V* u, V* w) {
        V a = (u[1] + u[2]) * (-1.f / 6), c = u[3] + u[4];
        w[0] = (a + u[0] * .25f) + c * (1.f / 24), w[1] = (u[2] - u[1]) * (1.f / 6) + (u[3] - u[4]) * (1.f / 12);
        w[2] = (a + u[5]) + c * (1.f / 6);
    }
};

// The transform T along both axes of what ``get(row, column)`` gives.
template <class T, class Get, class Put>
static INLINE void both(Get get, Put put) {
    V half[T::TO][T::FROM], in[T::FROM], out[T::TO];
    UNROLL for (int j = 0; j < T::FROM; j++) {
        UNROLL for (int i = 0; i < T::FROM; i++) in[i] = get(i, j);
        T::of(in, out);
        UNROLL for (int i = 0; i < T::TO; i++) half[i][j] = out[i];
    }
    UNROLL for (int i = 0; i < T::TO; i++) {
        T::of(half[i], out);
        UNROLL for (int j = 0; j < T::TO; j++) put(i, j, out[j]);
    }
}
#define LAMBDA __attribute__((always_inline))

// What one layer needs for a moment, shared so that it stays in the cache.
template <class T>
static T* in_huge_pages(size_t count) {
    constexpr size_t PAGE = 2 << 20;
    size_t bytes = (count * sizeof(T) + PAGE - 1) / PAGE * PAGE;
    void* place = std::aligned_alloc(PAGE, bytes);
    madvise(place, bytes, MADV_HUGEPAGE);
    return (T*)std::memset(place, 0, bytes);
}
static V *const tile_in = in_huge_pages<V>(1 << 15), *const tile_out = tile_in + 36 * 65;
static V *const across = tile_out + 36 * 65, *const wide = across + 9 * 64 * 4, zeros[64], ignored[64];

// A K x K convolution of stride S from CI channels of W x W to CO channels, and its BatchNorm.
template <int CI, int CO, int W, int K, int S>
struct Layer {
    static constexpr int O = W / S, PAD = K / 2, PIXELS = O * O, WEIGHTS = CO * CI * K * K;
    V z[PIXELS * CO];  // after the convolution; in the backward pass replaced by its gradient
    float mean[CO], inverse[CO], scale[CO], shift[CO], level[CO], slope[CO];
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

    static constexpr int GROUPS = CO / 16, TAPS = CI * K * K;
    static constexpr bool TILED = K == 3 && S == 1 && CI < 64;
    V u[TILED ? 36 : 1][CI * GROUPS + 1];  // G w G', with 16 output channels in a vector

    // Where the 6 x 6 pixels around a tile lie; the padding is ``outside``.
    template <class P>
    static INLINE void around(P* x, int oy, int ox, P* outside, P* places[36]) {
        for (int i = 0; i < 6; i++)
            for (int j = 0; j < 6; j++) {
                int iy = oy + i - 1, ix = ox + j - 1;
                places[i * 6 + j] = iy < 0 || iy >= W || ix < 0 || ix >= W ? outside : x + (iy * W + ix) * CI;
            }
    }

    static void spread(const V* x, int oy, int ox) {
        const V* places[36];
        around<const V>(x, oy, ox, zeros, places);
        for (int c = 0; c < CI; c++)
            both<Bt>([&](int i, int j) LAMBDA { return places[i * 6 + j][c]; },
                     [&](int i, int j, V v) LAMBDA { tile_in[(i * 6 + j) * (CI + 1) + c] = v; });
    }

    // to[a] = sum over b of from[b] * k[a * A + b * STEP]
    template <int A, int STEP>
    static INLINE void product(const V* from, const float* k, V* to) {
        for (int a = 0; a < CO; a += 16) {
            V sum[16] = {};
            _Pragma("GCC unroll 2") for (int b = 0; b < CO; b++)
                UNROLL for (int i = 0; i < 16; i++) sum[i] += from[b] * k[(a + i) * A + b * STEP];
            UNROLL for (int i = 0; i < 16; i++) to[a + i] = sum[i];
        }
    }

    void forward_tiles(const V* x) {
        for (int o = 0; o < GROUPS; o++) {
            for (int t = 0; t < TAPS; t += 16)
                transpose((const Unaligned*)(w + o * 16 * TAPS + t), TAPS / 16, across + t, 1);
            for (int ci = 0; ci < CI; ci++)
                both<G>([&](int i, int j) LAMBDA { return across[ci * 9 + i * 3 + j]; },
                        [&](int i, int j, V v) LAMBDA { u[i * 6 + j][ci * GROUPS + o] = v; });
        }
        for (int oy = 0; oy < O; oy += 4)
            for (int ox = 0; ox < O; ox += 4) {
                spread(x, oy, ox);
                for (int e = 0; e < 36; e++)
                    product<1, CO>(tile_in + e * (CI + 1), (const float*)u[e], tile_out + e * (CO + 1));
                V* out = z + (oy * O + ox) * CO;
                for (int c = 0; c < CO; c++)
                    both<At>([&](int i, int j) LAMBDA { return tile_out[(i * 6 + j) * (CO + 1) + c]; },
                             [&](int i, int j, V v) LAMBDA { out[(i * O + j) * CO + c] = v; });
            }
    }

    // z, and the scale and shift that normalise it. ``statistics``: running mean and variance of each layer in turn.
    void forward(const V* x, const float* parameters, long& offset, float**& statistics, bool training) {
        w = parameters + (at = offset);
        offset += WEIGHTS + 2 * CO;
        if constexpr (TILED) forward_tiles(x);
        else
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

    INLINE V dz(const V* g, int p, int c) const {
        return (g[p * CO + c] - level[c] - (z[p * CO + c] - mean[c]) * slope[c]) * scale[c];
    }

    // From the gradient g of y = relu(normalised + ...): that of this layer's parameters, and of x, which is added to
    // dx or replaces it. g becomes the gradient before the ReLU; without y it is that already.
    template <bool ADD>
    void backward(const V* x, const V* y, V* g, V* dx, float* gradients) {
        float* dw = gradients + at;
        constexpr float N = PIXELS * B;
        V sum[CO] = {}, product[CO] = {};
        for (int row = 0; row < PIXELS; row += O)
            for (int c = 0; c < CO; c += 8) {
                V s[8] = {}, t[8] = {};
                for (int p = row; p < row + O; p++) UNROLL for (int i = 0; i < 8; i++) {
                    V v = g[p * CO + c + i];
                    if (y) g[p * CO + c + i] = v = y[p * CO + c + i] <= 0 ? V{} : v;
                    s[i] += v, t[i] += v * (z[p * CO + c + i] - mean[c + i]);
                }
                UNROLL for (int i = 0; i < 8; i++) sum[c + i] += s[i], product[c + i] += t[i];
            }
        for (int c = 0; c < CO; c++) {
            dw[WEIGHTS + c] = total(product[c]) * inverse[c], dw[WEIGHTS + CO + c] = total(sum[c]);
            level[c] = dw[WEIGHTS + CO + c] / N, slope[c] = dw[WEIGHTS + c] * inverse[c] / N;
        }
        if constexpr (TILED) backward_tiles<ADD>(x, g, dx);
        else {
            backward_weights(x, g);
            if constexpr (CI >= 16) backward_inputs<ADD>(dx);
        }
        // ``across`` holds the weights' gradient, with 16 output channels in a vector.
        for (int o = 0; o < GROUPS; o++)
            if constexpr (TAPS % 16 == 0)
                for (int t = 0; t < TAPS; t += 16)
                    transpose(across + t * GROUPS + o, GROUPS, (Unaligned*)(dw + o * 16 * TAPS + t), TAPS / 16);
            else
                for (int c = 0; c < 16; c++)
                    for (int t = 0; t < TAPS; t++) dw[(o * 16 + c) * TAPS + t] = across[t * GROUPS + o][c];
    }

    template <bool ADD>
    void backward_tiles(const V* x, const V* g, V* dx) {
        constexpr int OUT = GROUPS > 1 ? 2 : 1, IN = 16 / OUT, STEP = CI * GROUPS + 1;
        for (int oy = 0; oy < O; oy += 4) {
            if (!ADD)
                for (int i = (oy ? oy + 1 : 0) * W * CI; i < (oy + 4 < W ? oy + 5 : W) * W * CI; i++) dx[i] = V{};
            for (int ox = 0; ox < O; ox += 4) {
                spread(x, oy, ox);
                for (int c = 0; c < CO; c++)
                    both<AtBack>([&](int i, int j) LAMBDA { return dz(g, (oy + i) * O + ox + j, c); },
                                 [&](int i, int j, V v) LAMBDA { tile_out[(i * 6 + j) * (CO + 1) + c] = v; });
                for (int e = 0; e < 36; e++) {
                    V row[GROUPS][B], *in = tile_in + e * (CI + 1), *out = tile_out + e * (CO + 1);
                    for (int o = 0; o < GROUPS; o++) transpose(out + 16 * o, 1, row[o], 1);
                    for (int ci = 0; ci < CI; ci += IN)
                        for (int o = 0; o < GROUPS; o += OUT) {
                            V sum[IN][OUT] = {}, *du = wide + e * STEP + ci * GROUPS + o;
                            if (oy || ox)
                                UNROLL for (int i = 0; i < IN; i++) UNROLL for (int j = 0; j < OUT; j++)
                                    sum[i][j] = du[i * GROUPS + j];
                            _Pragma("GCC unroll 2") for (int b = 0; b < B; b++)
                                UNROLL for (int i = 0; i < IN; i++) UNROLL for (int j = 0; j < OUT; j++)
                                    sum[i][j] += row[o + j][b] * ((const float*)in)[(ci + i) * B + b];
                            UNROLL for (int i = 0; i < IN; i++) UNROLL for (int j = 0; j < OUT; j++)
                                du[i * GROUPS + j] = sum[i][j];
                        }
                    product<CO, 1>(out, (const float*)u[e], in);
                }
                V* places[36];
                around<V>(dx, oy, ox, ignored, places);
                for (int c = 0; c < CI; c++)
                    both<BtBack>([&](int i, int j) LAMBDA { return tile_in[(i * 6 + j) * (CI + 1) + c]; },
                                 [&](int i, int j, V v) LAMBDA { places[i * 6 + j][c] += v; });
            }
        }
        for (int ci = 0; ci < CI; ci++)
            for (int o = 0; o < GROUPS; o++)
                both<GBack>([&](int i, int j) LAMBDA { return wide[(i * 6 + j) * STEP + ci * GROUPS + o]; },
                            [&](int i, int j, V v) LAMBDA { across[(ci * 9 + i * 3 + j) * GROUPS + o] = v; });
    }

    // The weights' gradient sums over the images, so here a vector holds 16 channels of one image.
    void backward_weights(const V* x, const V* g) {
        constexpr int OUT = GROUPS > 1 ? 2 : 1, IN = CI < 16 ? CI : 16 / OUT;
        constexpr int SIDE = CI < 16 ? K : 1;  // three channels alone would leave the processor waiting for sums
        V row[O][GROUPS][B];
        std::memset(across, 0, sizeof(V) * TAPS * GROUPS);
        for (int oy = 0; oy < O; oy++) {
            for (int ox = 0; ox < O; ox++) {
                int p = oy * O + ox;
                V own[CO];
                for (int c = 0; c < CO; c++) own[c] = dz(g, p, c);
                if (CI >= 16) for (int c = 0; c < CO; c++) z[p * CO + c] = own[c];
                for (int o = 0; o < GROUPS; o++) transpose(own + 16 * o, 1, row[ox][o], 1);
            }
            for (int o = 0; o < GROUPS; o += OUT)
                for (int ky = 0; ky < K; ky++) {
                    int iy = oy * S + ky - PAD;
                    if (iy < 0 || iy >= W) continue;
                    for (int ci = 0; ci < CI; ci += IN)
                        for (int kx = 0; kx < K; kx += SIDE) {
                            V sum[SIDE][IN][OUT] = {};
                            auto add = [&](int ox, int first) LAMBDA {
                                const float* in = (const float*)(x + (iy * W + ox * S + kx - PAD) * CI + ci);
                                _Pragma("GCC unroll 2") for (int b = 0; b < B; b++)
                                    UNROLL for (int s = first; s < SIDE; s++) UNROLL for (int i = 0; i < IN; i++)
                                        UNROLL for (int j = 0; j < OUT; j++)
                                            sum[s][i][j] += row[ox][o + j][b] * in[(s * CI + i) * B + b];
                            };
                            if (SIDE > 1) add(0, PAD);
                            for (int ox = kx < PAD; ox < O && ox * S + kx - PAD < W; ox++) add(ox, 0);
                            UNROLL for (int s = 0; s < SIDE; s++) UNROLL for (int i = 0; i < IN; i++)
                                UNROLL for (int j = 0; j < OUT; j++)
                                    across[(((ci + i) * K + ky) * K + kx + s) * GROUPS + o + j] += sum[s][i][j];
                        }
                }
        }
    }

    // The gradient of the 4 S pixels of row iy that begin at column S ox, added to dx or put there.
    template <bool ADD, bool LEFT, bool RIGHT>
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
            UNROLL for (int p = 0; p < P; p += K == 1 ? S : 1) UNROLL for (int c = 0; c < C; c++) {
                V& place = dx[(iy * W + ox * S + p) * CI + ci + c];
                place = ADD ? place + sum[p][c] : sum[p][c];
            }
        }
    }

    template <bool ADD>
    void backward_inputs(V* dx) const {
        for (int iy = 0; iy < W; iy += K == 1 ? S : 1)
            for (int ox = 0; ox < O; ox += 4) {
                if constexpr (O == 4) back_pixels<ADD, true, true>(dx, iy, ox);
                else if (ox == 0) back_pixels<ADD, true, false>(dx, iy, ox);
                else if (ox == O - 4) back_pixels<ADD, false, true>(dx, iy, ox);
                else back_pixels<ADD, false, false>(dx, iy, ox);
            }
    }
};

static INLINE V relu(V v) { return v < 0 ? V{} : v; }  // keeps NaN, as torch's does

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
        V* inner = y;  // no longer needed once it has masked g
        second.template backward<false>(hidden, y, g, inner, gradients);
        first.template backward<S == 1>(x, hidden, inner, dx, gradients);
        if constexpr (S == 2) shortcut.template backward<true>(x, nullptr, g, dx, gradients);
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
        for (int i = 0; i < 3 * 1024; i += 16)  // they lie with the channels last
            transpose((const Unaligned*)(inputs + i), 3 * 1024 / 16, images + i, 1);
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
        stem.backward<false>(images, start, g[0], nullptr, gradients);
        return total(losses) / B;
    }
};

static Network& network = *in_huge_pages<Network>(1);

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
