/* Cases with known results: where the releases of MPICH disagree or depart from the standard, and
 * wrong arguments. */
#include "compare.h"

#include "mpi/local/datatype/number.h"
#include "mpi/local/operation/operation.h"

#include <limits.h>
#include <math.h>
#include <pthread.h>
#include <string.h>
#include <wchar.h>

/* Also frees the datatype. */
static bool has_bounds(MPI_Datatype type, MPI_Aint lb, MPI_Aint extent)
{
    const bool is_right = datatype_of(type)->lb == lb && datatype_of(type)->extent == extent;

    return MPI_Type_free(&type) == MPI_SUCCESS && is_right;
}

static MPI_Datatype pair_of(MPI_Datatype first, MPI_Datatype second, MPI_Aint offset)
{
    MPI_Datatype made;

    EXPECT(MPI_Type_create_struct(2, (int[]){1, 1}, (MPI_Aint[]){0, offset}, (MPI_Datatype[]){first, second}, &made) ==
           0);
    EXPECT(MPI_Type_commit(&made) == 0);
    return made;
}

static void check_bounds(void)
{
    MPI_Datatype marked = pair_of(MPI_INT, MPI_UB, 6);
    MPI_Datatype resized;
    MPI_Datatype empty;
    MPI_Datatype made;

    EXPECT(MPI_Type_create_resized(MPI_INT, 0, 6, &resized) == 0);
    EXPECT(has_bounds(pair_of(MPI_INT, MPI_INT, 5), 0, 12));
    EXPECT(has_bounds(pair_of(marked, MPI_INT, 16), 0, 6));
    EXPECT(has_bounds(pair_of(MPI_LB, MPI_INT, 8), 0, 12));
    EXPECT(has_bounds(pair_of(resized, MPI_INT, 16), 0, 20));
    EXPECT(has_bounds(pair_of(resized, resized, 12), 0, 18));
    EXPECT(MPI_Type_vector(3, 0, 2, MPI_INT, &made) == 0 && has_bounds(made, 0, 0));
    EXPECT(MPI_Type_contiguous(0, MPI_INT, &empty) == 0 && MPI_Type_create_hvector(3, 1, 8, empty, &made) == 0);
    EXPECT(has_bounds(made, 0, 0) && has_bounds(pair_of(empty, MPI_INT, 8), 0, 12) && has_bounds(empty, 0, 0));
    EXPECT(has_bounds(marked, 0, 6) && has_bounds(resized, 0, 6));

    /* No memory could list the pieces of this one. */
    EXPECT(MPI_Type_vector_c(1LL << 30, 1, 2, MPI_SHORT_INT, &resized) == 0);
    EXPECT(MPI_Type_create_hvector_c(1LL << 25, 1, 1LL << 35, resized, &made) == 0);
    EXPECT(datatype_offset_at(datatype_of(made), (6LL << 55) - 1) == (1LL << 60) - (1LL << 34) - 9);
    EXPECT(MPI_Type_get_envelope(made, &(int){0}, &(int){0}, &(int){0}, &(int){0}) == MPI_ERR_TYPE);
    EXPECT(MPI_Type_contiguous(16, made, &marked) == MPI_ERR_COUNT);
    EXPECT(MPI_Type_free(&made) == 0 && MPI_Type_free(&resized) == 0);
}

static bool converts(MPI_Datatype type, const void *value, size_t compared, const char *external, MPI_Aint size)
{
    char packed[32];
    char again[32];
    MPI_Aint at[3] = {0};

    memset(again, 0x55, sizeof again);
    return MPI_Pack_external_size("external32", 1, type, &at[2]) == 0 && at[2] == size &&
           MPI_Pack_external("external32", value, 1, type, packed, size, &at[0]) == 0 &&
           memcmp(packed, external, (size_t)size) == 0 &&
           MPI_Unpack_external("external32", packed, size, &at[1], again, 1, type) == 0 &&
           memcmp(again, value, compared) == 0;
}

static void check_external(void)
{
    MPI_Datatype longs;

    EXPECT(converts(MPI_LONG, &(long){-2}, 8, "\xff\xff\xff\xfe", 4));
    EXPECT(converts(MPI_UNSIGNED_LONG, &(unsigned long){0xfffffffe}, 8, "\xff\xff\xff\xfe", 4));
    EXPECT(converts(MPI_WCHAR, &(wchar_t){0xfe20}, 4, "\xfe\x20", 2));
    EXPECT(converts(MPI_C_FLOAT_COMPLEX, (float[]){1, -2}, 8, "\x3f\x80\0\0\xc0\0\0\0", 8));
    EXPECT(converts(MPI_LONG_DOUBLE, &(long double){-1.5L}, 10, "\xbf\xff\x80\0\0\0\0\0\0\0\0\0\0\0\0\0", 16));
    EXPECT(MPI_Type_vector(3, 1, 2, MPI_LONG, &longs) == 0);
    datatype *in_file = datatype_in_external32(datatype_of(longs));

    EXPECT(in_file->size == 12 && in_file->extent == 20 && datatype_offset_at(in_file, 4) == 8);
    datatype_release(in_file);
    EXPECT(has_bounds(longs, 0, 40));
}

static void check_bottom_and_status(void)
{
    const short values[] = {1, 2, 3};
    short packed[2];
    MPI_Datatype type;
    MPI_Status status[2] = {0};
    int at = 0;

    EXPECT(MPI_Type_create_hindexed_block(2, 1, (MPI_Aint[]){(MPI_Aint)&values[2], (MPI_Aint)values}, MPI_SHORT,
                                          &type) == 0);
    EXPECT(MPI_Pack(MPI_BOTTOM, 1, type, packed, 4, &at, MPI_COMM_SELF) == MPI_ERR_TYPE && MPI_Type_commit(&type) == 0);
    EXPECT(MPI_Pack(MPI_BOTTOM, 1, type, packed, 4, &at, MPI_COMM_SELF) == 0 && packed[0] == 3 && packed[1] == 1);
    EXPECT(MPI_Type_free(&type) == 0);

    /* Releases differ in what this count means, and the local half follows the one that is
     * loaded. */
    twin pair = {.own = pair_of(MPI_DOUBLE, MPI_CHAR, 8)};

    EXPECT(REAL(Type_create_struct)(2, (int[]){1, 1}, (MPI_Aint[]){0, 8}, (MPI_Datatype[]){MPI_DOUBLE, MPI_CHAR},
                                    &pair.real) == 0);
    EXPECT(REAL(Type_commit)(&pair.real) == 0 && REAL(Status_set_elements)(&status[1], pair.real, INT_MAX) == 0);
    EXPECT(MPI_Status_set_elements(&status[0], pair.own, INT_MAX) == 0);
    EXPECT(status_bytes(&status[0]) == status_bytes(&status[1]) && status_bytes(&status[0]) > UINT_MAX);
    free_twin(pair);
}

static void check_negative_extent(void)
{
    const char letters[] = "abcdefgh";
    char packed[4];
    MPI_Datatype backwards;
    MPI_Datatype type;

    EXPECT(MPI_Type_create_resized(MPI_CHAR, 0, -1, &backwards) == 0 &&
           MPI_Type_vector(2, 2, 3, backwards, &type) == 0);
    datatype_pack(datatype_of(type), &letters[7], 0, 4, packed);
    EXPECT(memcmp(packed, "hged", 4) == 0 && has_bounds(type, -4, 3) && has_bounds(backwards, 0, -1));
}

static void check_kinds(void)
{
    MPI_Datatype types[2];
    int values[2];
    double sum = 1;

    EXPECT(MPI_Type_create_f90_real(7, MPI_UNDEFINED, &types[0]) == 0 && datatype_of(types[0])->size == 8);
    EXPECT(MPI_Type_create_f90_real(7, MPI_UNDEFINED, &types[1]) == 0 && types[0] == types[1]);
    EXPECT(MPI_Type_get_contents(types[0], 2, 0, 0, values, NULL, NULL) == 0 && values[0] == 7 &&
           values[1] == MPI_UNDEFINED);
    EXPECT(MPI_Reduce_local(&(double){2}, &sum, 1, types[0], MPI_SUM) == 0 && sum == 3);
    EXPECT(MPI_Type_create_f90_integer(10, &types[0]) == 0 && datatype_of(types[0])->size == 8);
    EXPECT(MPI_Type_create_f90_complex(30, 0, &types[0]) == 0 && datatype_of(types[0])->size == 32);
    EXPECT(MPI_Type_create_f90_real(18, 0, &types[0]) == MPI_ERR_ARG);
    EXPECT(MPI_Type_match_size(MPI_TYPECLASS_REAL, 16, &types[0]) == 0 && types[0] == TYPE_REAL16);
    EXPECT(MPI_Type_get_value_index(MPI_SHORT, MPI_INT, &types[0]) == 0 && types[0] == MPI_SHORT_INT);
    EXPECT(MPI_Type_get_value_index(MPI_INT, MPI_SHORT, &types[0]) == 0 && types[0] == MPI_DATATYPE_NULL);
}

/* ---------------------------------------------------------------- operations */

/* The magnitude of a number of 16 bits, with infinity as the next power of two. */
static double decode(unsigned bits, int digits)
{
    const int exponent = (int)(bits & 0x7fff) >> digits;
    const int bias = (1 << (14 - digits)) - 1;

    return ldexp((bits & ((1U << digits) - 1)) + (exponent > 0 ? 1 << digits : 0),
                 (exponent > 0 ? exponent : 1) - bias - digits);
}

/* Each product must be the nearest number, and the even one in a tie. */
static void check_rounding(MPI_Datatype type, int digits)
{
    const unsigned infinity = 0x7fffU >> digits << digits;

    for (unsigned bits = 0; bits < infinity; bits++) {
        const uint16_t factor = (uint16_t)(pick(0, (int)infinity - 1) | 0x8000);
        const double exact = decode(bits, digits) * decode(factor, digits);
        uint16_t product = (uint16_t)bits;

        EXPECT(MPI_Reduce_local(&factor, &product, 1, type, MPI_PROD) == 0 && product >= 0x8000);
        const unsigned got = product & 0x7fffU;
        const double below = got == 0 ? -1 : (decode(got - 1, digits) + decode(got, digits)) / 2;
        const double above = got == infinity ? INFINITY : (decode(got + 1, digits) + decode(got, digits)) / 2;

        EXPECT(got <= infinity && (got % 2 == 0 ? below <= exact && exact <= above : below < exact && exact < above));
    }
}

static void check_rare_numbers(void)
{
    const number_quad tiny = (number_quad)0x1p-100;
    number_quad complex_value[] = {1 + tiny, 2};
    __int128 integer = (__int128)1 << 100;
    int logicals[] = {-1, -1, 0, 0}; /* Intel's compiler has -1 for true */
    double reals[] = {2, 0};

    for (const MPI_Datatype *type = (MPI_Datatype[]){MPI_UINT8_T, MPI_UINT16_T, MPI_UINT32_T, MPI_UINT64_T, 0};
         *type != 0; type++) {
        uint64_t largest = 1;

        EXPECT(MPI_Reduce_local(&(uint64_t){UINT64_MAX}, &largest, 1, *type, MPI_MAX) == 0 && largest >= UINT8_MAX);
    }
    check_rounding(TYPE_FLOAT16, 10);
    check_rounding(TYPE_BFLOAT16, 7);
    EXPECT(MPI_Reduce_local((number_quad[]){0, 1}, complex_value, 1, TYPE_COMPLEX32, MPI_PROD) == 0);
    EXPECT(complex_value[0] == -2 && complex_value[1] - 1 == tiny);
    EXPECT(MPI_Reduce_local(&(__int128){-1}, &integer, 1, TYPE_INTEGER16, MPI_SUM) == 0 && integer >> 99 == 1);
    EXPECT(MPI_Reduce_local((int[]){-1, 0, -1, 0}, logicals, 4, TYPE_LOGICAL, MPI_LXOR) == 0);
    EXPECT(memcmp(logicals, (int[]){0, -1, -1, 0}, sizeof logicals) == 0);
    EXPECT(MPI_Reduce_local((double[]){3, 3}, reals, 2, MPI_DOUBLE, MPI_LAND) == 0 && reals[0] == 1 && reals[1] == 0);
}

static MPI_Count reduced;

// NOLINTBEGIN(readability-non-const-parameter): MPI's signatures
static void count_small(void *in, void *inout, int *count, MPI_Datatype *type)
{
    EXPECT((uintptr_t)in == (uintptr_t)(1 + reduced * 4) && (uintptr_t)inout == (uintptr_t)in + 1 && *type == MPI_INT);
    reduced += *count;
}

static void count_large(void *in, void *inout, MPI_Count *count, MPI_Datatype *type)
{
    EXPECT(in != inout && *type == MPI_INT);
    reduced = *count;
}
// NOLINTEND(readability-non-const-parameter)

static void count_with_state(void *in, void *inout, MPI_Count count, MPI_Datatype type, void *state)
{
    count_large(in, inout, &count, &type);
    *(MPI_Count *)state = count;
}

static void clear_state(void *state)
{
    *(MPI_Count *)state = -1;
}

/* The functions touch no element, so the arrays need not exist. */
static void check_own_operations(void)
{
    const MPI_Count count = 5LL << 30;
    MPI_Count state = 0;
    MPI_Op ops[3];

    EXPECT(MPI_Op_create(count_small, 0, &ops[0]) == 0 && MPI_Op_create_c(count_large, 1, &ops[1]) == 0);
    EXPECT(PMPIX_Op_create_x(count_with_state, clear_state, 0, &state, &ops[2]) == 0);
    for (int i = 0, commutes; i < 3; i++) {
        const MPI_Op copy = ops[i];

        reduced = 0;
        EXPECT(MPI_Reduce_local_c((void *)1, (void *)2, count, MPI_INT, ops[i]) == 0 && reduced == count);
        EXPECT(MPI_Op_commutative(ops[i], &commutes) == 0 && commutes == i % 2 && state == (i == 2 ? count : 0));
        EXPECT(MPI_Op_free(&ops[i]) == 0 && ops[i] == MPI_OP_NULL && MPI_Op_commutative(copy, &commutes) == MPI_ERR_OP);
    }
    EXPECT(state == -1);
}

/* ---------------------------------------------------------------- errors and threads */

static void check_errors(void)
{
    MPI_Datatype type = pair_of(MPI_INT, MPI_INT, 4);
    MPI_Datatype copy = type;
    MPI_Datatype made;
    int values[4] = {0};
    int at = 1;

    EXPECT(MPI_Pack(values, 1, type, values + 2, 8, &at, MPI_COMM_SELF) == MPI_ERR_TRUNCATE && at == 1);
    EXPECT(MPI_Unpack(values, 8, &at, values + 2, 1, type, MPI_COMM_SELF) == MPI_ERR_TRUNCATE && at == 1);
    EXPECT(MPI_Pack_size(INT_MAX, type, MPI_COMM_SELF, &at) == 0 && at == MPI_UNDEFINED);
    EXPECT(MPI_Pack_size(1, type, MPI_COMM_NULL, &at) == MPI_ERR_COMM);
    EXPECT(MPI_Pack_external_size("native", 1, type, &(MPI_Aint){0}) == MPI_ERR_UNSUPPORTED_DATAREP);
    EXPECT(MPI_Reduce_local(values, values + 2, 1, type, MPI_SUM) == MPI_ERR_OP);
    EXPECT(MPI_Reduce_local(values, values, 1, MPI_INT, MPI_SUM) == MPI_ERR_BUFFER);
    EXPECT(MPI_Type_get_contents(type, 2, 2, 2, values, (MPI_Aint[2]){0}, (MPI_Datatype[2]){0}) == MPI_ERR_ARG);
    EXPECT(MPI_Type_contiguous(-1, type, &made) == MPI_ERR_COUNT && MPI_Type_contiguous(1, type, NULL) == MPI_ERR_ARG);
    EXPECT(MPI_Type_indexed(1, (int[]){-1}, values, type, &made) == MPI_ERR_ARG);
    EXPECT(MPI_Type_vector(1, -1, 1, type, &made) == MPI_ERR_ARG && MPI_Type_dup(0, &made) == MPI_ERR_TYPE);
    EXPECT(MPI_Type_create_subarray(1, (int[]){4}, (int[]){3}, (int[]){2}, MPI_ORDER_C, type, &made) == MPI_ERR_ARG);
    EXPECT(MPI_Type_create_darray(2, 0, 1, (int[]){5}, (int[]){MPI_DISTRIBUTE_BLOCK}, (int[]){2}, (int[]){2},
                                  MPI_ORDER_C, type, &made) == MPI_ERR_ARG);
    EXPECT(MPI_Type_free(&(MPI_Datatype){MPI_DOUBLE_INT}) == MPI_ERR_TYPE &&
           MPI_Op_free(&(MPI_Op){MPI_SUM}) == MPI_ERR_OP);

    /* A second free must not take the reference of the duplicate. */
    EXPECT(MPI_Type_dup(type, &made) == 0 && MPI_Type_free(&type) == 0 && MPI_Type_free(&copy) == MPI_ERR_TYPE);
    EXPECT(has_bounds(made, 0, 8) && MPI_Type_size(copy, &at) == MPI_ERR_TYPE);
}

static void *use_shared_type(void *argument)
{
    const MPI_Datatype shared = *(MPI_Datatype *)argument;

    for (int i = 0, length; i < 5000; i++) {
        char name[MPI_MAX_OBJECT_NAME];

        EXPECT(MPI_Type_set_name(shared, i % 2 ? "odd" : "even") == 0 && MPI_Type_get_name(shared, name, &length) == 0);
        EXPECT(strcmp(name, length == 3 ? "odd" : "even") == 0 &&
               has_bounds(pair_of(shared, shared, 8L * i), 0, 8L * i + 8));
    }
    return NULL;
}

static void check_threads(void)
{
    MPI_Datatype shared = pair_of(MPI_INT, MPI_FLOAT, 4);
    pthread_t threads[3];

    for (int i = 0; i < 3; i++) {
        EXPECT(pthread_create(&threads[i], NULL, use_shared_type, &shared) == 0);
    }
    for (int i = 0; i < 3; i++) {
        EXPECT(pthread_join(threads[i], NULL) == 0);
    }
    EXPECT(has_bounds(shared, 0, 8) && datatype_of(shared) == NULL);
}

void check_fixed_cases(void)
{
    check_bounds();
    check_external();
    check_bottom_and_status();
    check_negative_extent();
    check_kinds();
    check_rare_numbers();
    check_own_operations();
    check_errors();
    check_threads();
}
