/* One loop for each operation and kind of number, written so that the compiler can vectorise it.
 * Beyond the standard, and like MPICH, they take characters and Fortran's integers wherever C's
 * integers are allowed, and real numbers in MPI_LAND and MPI_LOR. */
#include "mpi/local/operation/loops.h"

#include "mpi/handles/interface.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define INDEX(op)  ((unsigned)(op) - (unsigned)ABI_FIRST_OP)
#define OPERATIONS (INDEX(MPI_MAXLOC) + 1)

/* ---------------------------------------------------------------- numbers of 16 bits */

/* These are computed as floats. A float has more than twice their digits, so rounding twice gives
 * the correctly rounded sum or product. */

static inline uint32_t bits_of(float value)
{
    uint32_t bits;

    memcpy(&bits, &value, sizeof bits);
    return bits;
}

static inline float float_of(uint32_t bits)
{
    float value;

    memcpy(&value, &bits, sizeof value);
    return value;
}

/* Drops the low bits, rounding to the nearest value and to an even one in a tie. */
static inline uint32_t round_off(uint32_t bits, unsigned dropped)
{
    return (bits + (1U << (dropped - 1)) - 1 + (bits >> dropped & 1)) >> dropped;
}

static inline float from_bfloat(uint16_t value)
{
    return float_of((uint32_t)value << 16);
}

static inline uint16_t to_bfloat(float value)
{
    return (uint16_t)(value != value ? bits_of(value) >> 16 | 0x40 : round_off(bits_of(value), 16));
}

#define HALF_INFINITY 0x7c00U
#define HALF_REBIAS   (112U << 23) /* the difference of the exponents' biases, in a float's bits */

static inline float from_half(uint16_t value)
{
    const uint32_t magnitude = value & 0x7fffU;
    const uint32_t bits = magnitude >= HALF_INFINITY ? magnitude << 13 | 0x7f800000U
                          : magnitude >= 0x400       ? (magnitude << 13) + HALF_REBIAS
                                                     : bits_of((float)magnitude * 0x1p-24F);

    return float_of(bits | (value & 0x8000U) << 16);
}

static inline uint16_t to_half(float value)
{
    const uint32_t magnitude = bits_of(value) & 0x7fffffffU;
    const float size = float_of(magnitude);
    /* Adding 0.5 leaves a subnormal number's multiple of 2^-24 in the low bits, rounded. */
    const uint32_t bits = size != size      ? HALF_INFINITY | 0x200
                          : size >= 0x1p16F ? HALF_INFINITY
                          : size < 0x1p-14F ? bits_of(size + 0.5F) - bits_of(0.5F)
                                            : round_off(magnitude - HALF_REBIAS, 13);

    return (uint16_t)(bits | (bits_of(value) >> 16 & 0x8000U));
}

/* ---------------------------------------------------------------- the loops */

/* clang-format off */
// NOLINTBEGIN(bugprone-macro-parentheses): the parameters are types and statements
#define SAME(value) (value)

/* Defines a loop whose body has `in` and `inout` as arrays of T, and the index `i`. */
#define LOOP(name, T, step, ...) \
    static void name(const void *in_, void *inout_, size_t count) \
    { \
        typedef T __attribute__((aligned(1))) element; \
        const element *in = in_; \
        element *inout = inout_; \
        for (size_t i = 0; i < count * (step); i += (step)) { __VA_ARGS__ } \
    }

/* The result is an expression in `a` from inout and `b` from in. A value is stored as T, and
 * computed as C. */
#define CONVERTED(name, T, C, load, store, result) \
    LOOP(name, T, 1, const C a = load(inout[i]); const C b = load(in[i]); inout[i] = (element)store(result);)
#define PLAIN(name, T, result) CONVERTED(name, T, T, SAME, SAME, result)

#define ORDERED(name, T) \
    PLAIN(max_##name, T, a > b ? a : b) \
    PLAIN(min_##name, T, a < b ? a : b)

/* Signed integers share the loops of unsigned ones, whose overflow is defined. A result of LOGICAL
 * type is false or one of the operands, since compilers differ in their value for true. */
#define INTEGERS(bits, S, U) \
    ORDERED(i##bits, S) \
    PLAIN(sum_##bits, U, a + b) \
    PLAIN(prod_##bits, U, 1U * a * b) \
    PLAIN(land_##bits, U, (a != 0) & (b != 0)) \
    PLAIN(lor_##bits, U, (a != 0) | (b != 0)) \
    PLAIN(lxor_##bits, U, (a != 0) ^ (b != 0)) \
    PLAIN(band_##bits, U, a & b) \
    PLAIN(bor_##bits, U, a | b) \
    PLAIN(bxor_##bits, U, a ^ b) \
    PLAIN(both_##bits, U, a != 0 ? b : 0) \
    PLAIN(either_##bits, U, a != 0 ? a : b) \
    PLAIN(one_##bits, U, a == 0 ? b : b == 0 ? a : 0)

#define REALS(name, T, C, load, store) \
    CONVERTED(max_##name, T, C, load, store, a > b ? a : b) \
    CONVERTED(min_##name, T, C, load, store, a < b ? a : b) \
    CONVERTED(sum_##name, T, C, load, store, a + b) \
    CONVERTED(prod_##name, T, C, load, store, a * b) \
    CONVERTED(land_##name, T, C, load, store, (C)(a != 0 && b != 0)) \
    CONVERTED(lor_##name, T, C, load, store, (C)(a != 0 || b != 0))

#define COMPLEXES(name, T, C, load, store) \
    static void sum_complex_##name(const void *in, void *inout, size_t count) { sum_##name(in, inout, 2 * count); } \
    LOOP(prod_complex_##name, T, 2, \
         const C a = load(inout[i]); const C b = load(inout[i + 1]); \
         const C c = load(in[i]); const C d = load(in[i + 1]); \
         inout[i] = store(a * c - b * d); \
         inout[i + 1] = store(b * c + a * d);)

/* Of equal values, the one with the lower index wins. The padding of a pair is not touched. */
#define LOCATION(name, T, beats) \
    LOOP(name, T, 1, \
         if (in[i].value beats inout[i].value) { \
             inout[i].value = in[i].value; \
             inout[i].index = in[i].index; \
         } else if (in[i].value == inout[i].value && in[i].index < inout[i].index) { \
             inout[i].index = in[i].index; \
         })
#define PAIRS(name, V, I) \
    typedef struct name { V value; I index; } name; \
    LOCATION(maxloc_##name, name, >) \
    LOCATION(minloc_##name, name, <)
// NOLINTEND(bugprone-macro-parentheses)

INTEGERS(8, int8_t, uint8_t)
INTEGERS(16, int16_t, uint16_t)
INTEGERS(32, int32_t, uint32_t)
INTEGERS(64, int64_t, uint64_t)
INTEGERS(128, __int128, unsigned __int128)
ORDERED(u8, uint8_t)
ORDERED(u16, uint16_t)
ORDERED(u32, uint32_t)
ORDERED(u64, uint64_t)
REALS(half, uint16_t, float, from_half, to_half)
REALS(bfloat, uint16_t, float, from_bfloat, to_bfloat)
REALS(float, float, float, SAME, SAME)
REALS(double, double, double, SAME, SAME)
REALS(long_double, long double, long double, SAME, SAME)
REALS(quad, number_quad, number_quad, SAME, SAME)
COMPLEXES(half, uint16_t, float, from_half, to_half)
COMPLEXES(float, float, float, SAME, SAME)
COMPLEXES(double, double, double, SAME, SAME)
COMPLEXES(long_double, long double, long double, SAME, SAME)
COMPLEXES(quad, number_quad, number_quad, SAME, SAME)
PAIRS(short_int, short, int)
PAIRS(int_int, int, int)
PAIRS(long_int, long, int)
PAIRS(float_int, float, int)
PAIRS(double_int, double, int)
PAIRS(long_double_int, long double, int)
PAIRS(float_float, float, float)
PAIRS(double_double, double, double)

#define FOR(op)            [INDEX(MPI_##op)]
#define BIT_ROW(bits)      FOR(BAND) = band_##bits, FOR(BOR) = bor_##bits, FOR(BXOR) = bxor_##bits
#define LOGICAL_ROW(bits)  FOR(LAND) = both_##bits, FOR(LOR) = either_##bits, FOR(LXOR) = one_##bits
#define COMPLEX_ROW(name)  FOR(SUM) = sum_complex_##name, FOR(PROD) = prod_complex_##name
#define PAIR_ROW(name)     FOR(MAXLOC) = maxloc_##name, FOR(MINLOC) = minloc_##name
#define NUMBER_ROW(order, name) \
    FOR(MAX) = max_##order, FOR(MIN) = min_##order, FOR(SUM) = sum_##name, FOR(PROD) = prod_##name, \
    FOR(LAND) = land_##name, FOR(LOR) = lor_##name
#define REAL_ROW(name)          NUMBER_ROW(name, name)
#define INTEGER_ROW(sign, bits) NUMBER_ROW(sign##bits, bits), FOR(LXOR) = lxor_##bits, BIT_ROW(bits)

static operation_loop *const LOOPS[NUMBER_KINDS][OPERATIONS] = {
    /* clang-format on */
    [NUMBER_BYTE] = {BIT_ROW(8)},
    [NUMBER_I8] = {INTEGER_ROW(i, 8)},
    [NUMBER_I16] = {INTEGER_ROW(i, 16)},
    [NUMBER_I32] = {INTEGER_ROW(i, 32)},
    [NUMBER_I64] = {INTEGER_ROW(i, 64)},
    [NUMBER_I128] = {INTEGER_ROW(i, 128)},
    [NUMBER_U8] = {INTEGER_ROW(u, 8)},
    [NUMBER_U16] = {INTEGER_ROW(u, 16)},
    [NUMBER_U32] = {INTEGER_ROW(u, 32)},
    [NUMBER_U64] = {INTEGER_ROW(u, 64)},
    [NUMBER_LOGICAL8] = {LOGICAL_ROW(8)},
    [NUMBER_LOGICAL16] = {LOGICAL_ROW(16)},
    [NUMBER_LOGICAL32] = {LOGICAL_ROW(32)},
    [NUMBER_LOGICAL64] = {LOGICAL_ROW(64)},
    [NUMBER_LOGICAL128] = {LOGICAL_ROW(128)},
    [NUMBER_HALF] = {REAL_ROW(half)},
    [NUMBER_BFLOAT] = {REAL_ROW(bfloat)},
    [NUMBER_FLOAT] = {REAL_ROW(float)},
    [NUMBER_DOUBLE] = {REAL_ROW(double)},
    [NUMBER_LONG_DOUBLE] = {REAL_ROW(long_double)},
    [NUMBER_QUAD] = {REAL_ROW(quad)},
    [NUMBER_COMPLEX_HALF] = {COMPLEX_ROW(half)},
    [NUMBER_COMPLEX_FLOAT] = {COMPLEX_ROW(float)},
    [NUMBER_COMPLEX_DOUBLE] = {COMPLEX_ROW(double)},
    [NUMBER_COMPLEX_LONG_DOUBLE] = {COMPLEX_ROW(long_double)},
    [NUMBER_COMPLEX_QUAD] = {COMPLEX_ROW(quad)},
    [NUMBER_SHORT_INT] = {PAIR_ROW(short_int)},
    [NUMBER_INT_INT] = {PAIR_ROW(int_int)},
    [NUMBER_LONG_INT] = {PAIR_ROW(long_int)},
    [NUMBER_FLOAT_INT] = {PAIR_ROW(float_int)},
    [NUMBER_DOUBLE_INT] = {PAIR_ROW(double_int)},
    [NUMBER_LONG_DOUBLE_INT] = {PAIR_ROW(long_double_int)},
    [NUMBER_FLOAT_FLOAT] = {PAIR_ROW(float_float)},
    [NUMBER_DOUBLE_DOUBLE] = {PAIR_ROW(double_double)},
};

operation_loop *operation_loop_for(MPI_Op op, number_kind kind)
{
    return INDEX(op) < OPERATIONS ? LOOPS[kind][INDEX(op)] : NULL;
}
