// The vector type that all kernels use, and the memory that they work in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#if defined(__linux__)
#include <sys/mman.h>
#endif

// The number of floats in a vector. The tests set FUSED_LANES to build every width on any processor.
#if defined(FUSED_LANES)
constexpr int LANES = FUSED_LANES;
#elif defined(__AVX512F__)
constexpr int LANES = 16;
#elif defined(__AVX__)
constexpr int LANES = 8;
#else
constexpr int LANES = 4;
#endif

typedef float Vec __attribute__((vector_size(4 * LANES)));

// The kernels keep small arrays of vectors in registers, which needs their loops unrolled and their callbacks inlined.
#define UNROLL _Pragma("GCC unroll 16")
#if defined(__clang__) && defined(__AVX512F__)
// Without this, Clang splits every vector in two on Intel processors, and the kernels run out of registers.
#define INLINE inline __attribute__((always_inline, min_vector_width(512)))
#else
#define INLINE inline __attribute__((always_inline))
#endif
#define INLINE_LAMBDA __attribute__((always_inline))

// vec(address) is the LANES floats that start at any address. Clang 14 to 16 assume that a reference to a vector is
// fully aligned, so an UnalignedVec must never be bound to a reference. That is why this is a macro.
typedef float UnalignedVec __attribute__((vector_size(4 * LANES), aligned(4)));
static INLINE UnalignedVec* vector_at(float* address) { return reinterpret_cast<UnalignedVec*>(address); }
static INLINE const UnalignedVec* vector_at(const float* address) {
    return reinterpret_cast<const UnalignedVec*>(address);
}
#define vec(address) (*vector_at(address))

constexpr int CACHE_LINE_FLOATS = 16;

// Temporary memory that is reused, and loses its contents when it grows. It starts at a cache line, and one
// more vector may be written after its end.
class Scratch {
public:
    float* reserve(size_t floats) {
        if (capacity < floats + 2 * CACHE_LINE_FLOATS) {
            memory.reset();  // first, so that the old and the new memory are never held together
            capacity = 0;
            memory.reset(new float[floats + 2 * CACHE_LINE_FLOATS]);
            capacity = floats + 2 * CACHE_LINE_FLOATS;
#if defined(MADV_HUGEPAGE)
            // The products read many planes at once, and with small pages wait for address translations.
            if (const size_t bytes = floats * sizeof(float); bytes > 2 * HUGE_PAGE)
                madvise(aligned_to(HUGE_PAGE), bytes - HUGE_PAGE, MADV_HUGEPAGE);
#endif
        }
        return aligned_to(CACHE_LINE_FLOATS * sizeof(float));
    }

private:
    static constexpr size_t HUGE_PAGE = 1 << 21;
    std::unique_ptr<float[]> memory;
    size_t capacity = 0;

    float* aligned_to(uintptr_t bytes) const {
        return reinterpret_cast<float*>((reinterpret_cast<uintptr_t>(memory.get()) + bytes - 1) / bytes * bytes);
    }
};

// While this object lives, denormal numbers count as zero. Weight decay drives unused channels toward zero, and
// arithmetic on denormal numbers is slow on many x86 processors.
class FlushDenormals {
#if defined(__SSE__)
public:
    FlushDenormals() { __builtin_ia32_ldmxcsr(saved_control | FLUSH_TO_ZERO | DENORMALS_ARE_ZERO); }
    ~FlushDenormals() { __builtin_ia32_ldmxcsr(saved_control); }

private:
    static constexpr unsigned FLUSH_TO_ZERO = 0x8000, DENORMALS_ARE_ZERO = 0x0040;
    const unsigned saved_control = __builtin_ia32_stmxcsr();
#endif
};
