/* Predefined datatypes that a program asks for by their precision, their size or their parts. */
#include "foundation/base/array.h"
#include "mpi/local/datatype/node.h"

#include <pthread.h>

/* A Fortran kind, with its decimal precision and range. */
typedef struct kind {
    int type_class;
    int precision, range;
    MPI_Datatype type;
} kind;

/* The kinds that SELECTED_INT_KIND and SELECTED_REAL_KIND choose alike in all compilers. They
 * disagree above double precision, where gfortran has the x87 format: only what needs more than
 * that is certain to be REAL*16. A precision of -1 marks a type that is never selected. */
static const kind KINDS[] = {
    {MPI_TYPECLASS_INTEGER, 0, 2, ABI_TYPE(INTEGER1, 0x4c00012d)},
    {MPI_TYPECLASS_INTEGER, 0, 4, ABI_TYPE(INTEGER2, 0x4c00022f)},
    {MPI_TYPECLASS_INTEGER, 0, 9, ABI_TYPE(INTEGER4, 0x4c000430)},
    {MPI_TYPECLASS_INTEGER, 0, 18, ABI_TYPE(INTEGER8, 0x4c000831)},
    {MPI_TYPECLASS_INTEGER, 0, 38, ABI_TYPE(INTEGER16, 0x4c001032)},
    {MPI_TYPECLASS_REAL, -1, 0, ABI_TYPE(REAL2, 0x4c000226)},
    {MPI_TYPECLASS_REAL, 6, 37, ABI_TYPE(REAL4, 0x4c000427)},
    {MPI_TYPECLASS_REAL, 15, 307, ABI_TYPE(REAL8, 0x4c000829)},
    {MPI_TYPECLASS_REAL, 33, 4931, ABI_TYPE(REAL16, 0x4c00102b)},
    {MPI_TYPECLASS_COMPLEX, -1, 0, ABI_TYPE(COMPLEX4, 0x4c00042e)},
    {MPI_TYPECLASS_COMPLEX, 6, 37, ABI_TYPE(COMPLEX8, 0x4c000828)},
    {MPI_TYPECLASS_COMPLEX, 15, 307, ABI_TYPE(COMPLEX16, 0x4c00102a)},
    {MPI_TYPECLASS_COMPLEX, 33, 4931, ABI_TYPE(COMPLEX32, 0x4c00202c)},
};

#define DOUBLE_PRECISION 15
#define X87_PRECISION    18

/* The datatypes made so far, since equal arguments must give the same handle. */
static MPI_Datatype *made;
static size_t made_count, made_capacity;
static pthread_mutex_t made_lock = PTHREAD_MUTEX_INITIALIZER;

static const kind *select_kind(int type_class, int precision, int range)
{
    if (precision == MPI_UNDEFINED && range == MPI_UNDEFINED) {
        return NULL;
    }
    for (const kind *k = KINDS; k < KINDS + CAIRN_COUNT_OF(KINDS); k++) {
        if (k->type_class == type_class && k->precision >= 0 && k->precision >= precision && k->range >= range) {
            return k->precision > DOUBLE_PRECISION && precision <= X87_PRECISION ? NULL : k;
        }
    }
    return NULL;
}

/* `values` are the precision and the range, or only the range. */
static int find_or_make(int combiner, const int *values, int count, MPI_Datatype base, MPI_Datatype *out)
{
    for (size_t i = 0; i < made_count; i++) {
        const type_arguments *a = &node_of(made[i])->arguments;

        if (a->combiner == combiner && a->values[0] == values[0] && a->values[count - 1] == values[count - 1]) {
            *out = made[i];
            return MPI_SUCCESS;
        }
    }
    if (!CAIRN_RESERVE(made, made_capacity, made_count + 1)) {
        return MPI_ERR_NO_MEM;
    }
    const int code = node_construct(&(type_request){combiner, false, &base, 1, {{values, count, sizeof(int)}}}, out);

    if (code == MPI_SUCCESS) {
        node_of(*out)->is_permanent = true;
        made[made_count++] = *out;
    }
    return code;
}

static int create(int combiner, const int *values, int count, const kind *base, MPI_Datatype *out, const char *call)
{
    if (base == NULL || out == NULL) {
        return local_error(MPI_ERR_ARG, call);
    }
    (void)pthread_mutex_lock(&made_lock);
    const int code = find_or_make(combiner, values, count, base->type, out);

    (void)pthread_mutex_unlock(&made_lock);
    return code == MPI_SUCCESS ? code : local_error(code, call);
}

LOCAL(Type_create_f90_integer, int range, MPI_Datatype *out)
{
    return create(MPI_COMBINER_F90_INTEGER, &range, 1, select_kind(MPI_TYPECLASS_INTEGER, 0, range), out, LOCAL_CALL);
}

LOCAL(Type_create_f90_real, int precision, int range, MPI_Datatype *out)
{
    return create(MPI_COMBINER_F90_REAL, (int[]){precision, range}, 2,
                  select_kind(MPI_TYPECLASS_REAL, precision, range), out, LOCAL_CALL);
}

LOCAL(Type_create_f90_complex, int precision, int range, MPI_Datatype *out)
{
    return create(MPI_COMBINER_F90_COMPLEX, (int[]){precision, range}, 2,
                  select_kind(MPI_TYPECLASS_COMPLEX, precision, range), out, LOCAL_CALL);
}

LOCAL(Type_match_size, int type_class, int size, MPI_Datatype *out)
{
    for (const kind *k = KINDS; k < KINDS + CAIRN_COUNT_OF(KINDS) && out != NULL; k++) {
        if (k->type_class == type_class && node_named(k->type)->head.size == size) {
            *out = k->type;
            return MPI_SUCCESS;
        }
    }
    return local_error(MPI_ERR_ARG, LOCAL_CALL);
}

LOCAL(Type_get_value_index, MPI_Datatype value, MPI_Datatype index, MPI_Datatype *out)
{
    static const MPI_Datatype PAIRS[] = {MPI_2INT,
                                         MPI_SHORT_INT,
                                         MPI_LONG_INT,
                                         MPI_FLOAT_INT,
                                         MPI_DOUBLE_INT,
                                         MPI_LONG_DOUBLE_INT,
                                         ABI_TYPE(2INTEGER, 0x4c000820),
                                         ABI_TYPE(2REAL, 0x4c000821),
                                         ABI_TYPE(2DOUBLE_PRECISION, 0x4c001023)};

    if (node_of(value) == NULL || node_of(index) == NULL || out == NULL) {
        return local_error(out == NULL ? MPI_ERR_ARG : MPI_ERR_TYPE, LOCAL_CALL);
    }
    *out = MPI_DATATYPE_NULL;
    for (size_t i = 0; i < CAIRN_COUNT_OF(PAIRS); i++) {
        const type_block *parts = node_named(PAIRS[i])->blocks;

        if (parts[0].part->head.handle == value && parts[1].part->head.handle == index) {
            *out = PAIRS[i];
        }
    }
    return MPI_SUCCESS;
}
