/* MPI's constructors of datatypes. Each one only lists its parameters. */
#include "foundation/base/array.h"
#include "mpi/local/datatype/node.h"

_Static_assert(sizeof(MPI_Aint) == sizeof(int64_t) && sizeof(MPI_Count) == sizeof(int64_t), "wide values");

static int check_parameters(const type_request *request, size_t *value_count)
{
    const bool is_array = request->combiner == MPI_COMBINER_SUBARRAY || request->combiner == MPI_COMBINER_DARRAY;

    for (size_t i = 0; i < CAIRN_COUNT_OF(request->parameters); i++) {
        const type_parameter *parameter = &request->parameters[i];

        if (parameter->count < 0 || parameter->count > INT64_MAX / 64) {
            return is_array ? MPI_ERR_DIMS : MPI_ERR_COUNT;
        }
        if (parameter->count > 0 && parameter->values == NULL) {
            return MPI_ERR_ARG;
        }
        *value_count += (size_t)parameter->count;
    }
    return request->type_count > 0 && request->types == NULL ? MPI_ERR_ARG : MPI_SUCCESS;
}

static void append_values(type_arguments *arguments, const type_parameter *parameter)
{
    const size_t count = (size_t)parameter->count;
    int64_t *to = arguments->values + arguments->count;

    if (parameter->value_size == sizeof(int)) {
        for (size_t i = 0; i < count; i++) {
            to[i] = ((const int *)parameter->values)[i];
        }
    } else if (count > 0) { /* a constructor's wide parameters follow each other */
        arguments->first_wide = arguments->wide_count == 0 ? arguments->count : arguments->first_wide;
        arguments->wide_count += count;
        memcpy(to, parameter->values, count * sizeof *to);
    }
    arguments->count += count;
}

/* The caller frees the two arrays, also after an error. */
static int collect(const type_request *request, type_arguments *arguments)
{
    size_t value_count = 0;
    const int code = check_parameters(request, &value_count);

    if (code != MPI_SUCCESS) {
        return code;
    }
    arguments->type_count = (size_t)request->type_count;
    if (!CAIRN_RESIZE(arguments->values, value_count) || !CAIRN_RESIZE(arguments->types, arguments->type_count)) {
        return MPI_ERR_NO_MEM;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(request->parameters); i++) {
        append_values(arguments, &request->parameters[i]);
    }
    for (size_t i = 0; i < arguments->type_count; i++) {
        arguments->types[i] = node_of(request->types[i]);
        if (arguments->types[i] == NULL) {
            return MPI_ERR_TYPE;
        }
    }
    return MPI_SUCCESS;
}

int node_construct(const type_request *request, MPI_Datatype *out)
{
    type_arguments arguments = {.combiner = request->combiner, .is_large = request->is_large};
    int code = collect(request, &arguments);
    type_node *node = code == MPI_SUCCESS ? node_build(&arguments, &code) : NULL;

    if (node == NULL) {
        free(arguments.values);
        free((void *)arguments.types);
        return code;
    }
    node->arguments = arguments;
    node->program_references = 1;
    for (size_t i = 0; i < arguments.type_count; i++) {
        (void)node_hold(arguments.types[i]);
    }
    code = out == NULL ? MPI_ERR_ARG : node_publish(node) ? MPI_SUCCESS : MPI_ERR_NO_MEM;
    if (code == MPI_SUCCESS && request->combiner == MPI_COMBINER_DUP && arguments.types[0]->head.attributes != NULL) {
        code = datatype_copy_attributes(&arguments.types[0]->head, &node->head);
    }
    if (code != MPI_SUCCESS) {
        (void)node_release(node);
        return code;
    }
    *out = node->head.handle;
    return MPI_SUCCESS;
}

static int construct(const type_request *request, MPI_Datatype *out, const char *call)
{
    const int code = node_construct(request, out);

    return code == MPI_SUCCESS ? code : local_error(code, call);
}

/* clang-format off */
#define MANY(array, count) {(array), (count), sizeof *(array)}
#define ONE(value)         MANY(&(value), 1)
#define CONSTRUCT(combiner, is_large, types, type_count, ...) \
    construct(&(type_request){MPI_COMBINER_##combiner, is_large, types, type_count, {__VA_ARGS__}}, out, LOCAL_CALL)

/* Each of these defines a constructor whose counts have the type N and whose byte offsets have the
 * type A. The form with large counts has MPI_Count for both. */
#define CONTIGUOUS(name, is_large, N, A) \
    LOCAL(name, N count, MPI_Datatype old, MPI_Datatype *out) \
    { return CONSTRUCT(CONTIGUOUS, is_large, &old, 1, ONE(count)); }

#define STRIDED(combiner, name, is_large, N, S) \
    LOCAL(name, N count, N length, S stride, MPI_Datatype old, MPI_Datatype *out) \
    { return CONSTRUCT(combiner, is_large, &old, 1, ONE(count), ONE(length), ONE(stride)); }
#define VECTOR(name, is_large, N, A)  STRIDED(VECTOR, name, is_large, N, N)
#define HVECTOR(name, is_large, N, A) STRIDED(HVECTOR, name, is_large, N, A)

#define LISTED(combiner, name, is_large, N, O) \
    LOCAL(name, N count, const N lengths[], const O offsets[], MPI_Datatype old, MPI_Datatype *out) \
    { return CONSTRUCT(combiner, is_large, &old, 1, ONE(count), MANY(lengths, count), MANY(offsets, count)); }
#define INDEXED(name, is_large, N, A)  LISTED(INDEXED, name, is_large, N, N)
#define HINDEXED(name, is_large, N, A) LISTED(HINDEXED, name, is_large, N, A)

#define BLOCKS(combiner, name, is_large, N, O) \
    LOCAL(name, N count, N length, const O offsets[], MPI_Datatype old, MPI_Datatype *out) \
    { return CONSTRUCT(combiner, is_large, &old, 1, ONE(count), ONE(length), MANY(offsets, count)); }
#define INDEXED_BLOCK(name, is_large, N, A)  BLOCKS(INDEXED_BLOCK, name, is_large, N, N)
#define HINDEXED_BLOCK(name, is_large, N, A) BLOCKS(HINDEXED_BLOCK, name, is_large, N, A)

#define STRUCT(name, is_large, N, A) \
    LOCAL(name, N count, const N lengths[], const A offsets[], const MPI_Datatype types[], MPI_Datatype *out) \
    { return CONSTRUCT(STRUCT, is_large, types, count, ONE(count), MANY(lengths, count), MANY(offsets, count)); }

#define SUBARRAY(name, is_large, N, A) \
    LOCAL(name, int count, const N sizes[], const N lengths[], const N starts[], int order, MPI_Datatype old, \
          MPI_Datatype *out) \
    { return CONSTRUCT(SUBARRAY, is_large, &old, 1, ONE(count), MANY(sizes, count), MANY(lengths, count), \
                       MANY(starts, count), ONE(order)); }

#define DARRAY(name, is_large, N, A) \
    LOCAL(name, int ranks, int rank, int count, const N sizes[], const int distributions[], const int blocks[], \
          const int grid[], int order, MPI_Datatype old, MPI_Datatype *out) \
    { return CONSTRUCT(DARRAY, is_large, &old, 1, ONE(ranks), ONE(rank), ONE(count), MANY(sizes, count), \
                       MANY(distributions, count), MANY(blocks, count), MANY(grid, count), ONE(order)); }

#define RESIZED(name, is_large, N, A) \
    LOCAL(name, MPI_Datatype old, A lb, A extent, MPI_Datatype *out) \
    { return CONSTRUCT(RESIZED, is_large, &old, 1, ONE(lb), ONE(extent)); }

#define BOTH_FORMS(define, name) define(name, false, int, MPI_Aint) define(name##_c, true, MPI_Count, MPI_Count)

BOTH_FORMS(CONTIGUOUS, Type_contiguous)
BOTH_FORMS(VECTOR, Type_vector)
BOTH_FORMS(HVECTOR, Type_create_hvector)
BOTH_FORMS(INDEXED, Type_indexed)
BOTH_FORMS(HINDEXED, Type_create_hindexed)
BOTH_FORMS(INDEXED_BLOCK, Type_create_indexed_block)
BOTH_FORMS(HINDEXED_BLOCK, Type_create_hindexed_block)
BOTH_FORMS(STRUCT, Type_create_struct)
BOTH_FORMS(SUBARRAY, Type_create_subarray)
BOTH_FORMS(DARRAY, Type_create_darray)
BOTH_FORMS(RESIZED, Type_create_resized)

/* The names that MPI 3.0 removed. */
HVECTOR(Type_hvector, false, int, MPI_Aint)
/* clang-format on */

LOCAL(Type_hindexed, int count, int lengths[], MPI_Aint offsets[], MPI_Datatype old, MPI_Datatype *out)
{
    return CONSTRUCT(HINDEXED, false, &old, 1, ONE(count), MANY(lengths, count), MANY(offsets, count));
}

LOCAL(Type_struct, int count, int lengths[], MPI_Aint offsets[], MPI_Datatype types[], MPI_Datatype *out)
{
    return CONSTRUCT(STRUCT, false, types, count, ONE(count), MANY(lengths, count), MANY(offsets, count));
}

LOCAL(Type_dup, MPI_Datatype old, MPI_Datatype *out)
{
    return CONSTRUCT(DUP, false, &old, 1, {0});
}
