/* Checks the arguments of a constructor, and turns them into blocks. The functions that take `code`
 * keep the first error there, and return NULL once it is set. */
#include "mpi/local/datatype/node.h"

#include <stdlib.h>
#include <string.h>

/* The indices that an array type selects of one dimension: `block` of every `period`. */
typedef struct dimension {
    int64_t size, start, block, period;
} dimension;

static bool require(bool condition, int error, int *code)
{
    if (!condition && *code == MPI_SUCCESS) {
        *code = error;
    }
    return *code == MPI_SUCCESS;
}

static int64_t times(int64_t left, int64_t right, int *code)
{
    int64_t product;

    return require(!__builtin_mul_overflow(left, right, &product), MPI_ERR_COUNT, code) ? product : 0;
}

static type_node *assemble_copy(const type_block *blocks, size_t count, int *code)
{
    type_block *copy = malloc(count * sizeof *copy);

    return node_assemble(copy == NULL ? NULL : memcpy(copy, blocks, count * sizeof *copy), count, code);
}

static type_node *repeat(type_node *part, int64_t count, int64_t stride, int *code)
{
    return assemble_copy(&(type_block){0, count, stride, part}, 1, code);
}

static type_node *with_bounds(type_node *node, int64_t lb, int64_t extent)
{
    if (node != NULL) {
        node->head.lb = lb;
        node->head.extent = extent;
        node->has_marked_lb = node->has_marked_ub = false;
        node->is_resized = true;
    }
    return node;
}

/* ---------------------------------------------------------------- vectors and lists */

static type_node *build_vector(const type_arguments *a, int *code)
{
    type_node *part = a->types[0];
    const int64_t count = a->values[0];
    const int64_t length = a->values[1];
    const int64_t unit = a->combiner == MPI_COMBINER_VECTOR ? part->head.extent : 1;
    const int64_t stride = count > 1 ? times(a->values[2], unit, code) : 0;

    (void)require(count >= 0, MPI_ERR_COUNT, code);
    (void)require(length >= 0, MPI_ERR_ARG, code);
    type_node *block = length == 1 ? node_hold(part) : repeat(part, length, part->head.extent, code);
    type_node *node = repeat(block, length == 0 ? 0 : count, stride, code);

    (void)node_release(block);
    return node;
}

/* The indexed constructors and MPI_Type_create_struct. */
static type_node *build_list(const type_arguments *a, int *code)
{
    const bool has_one_length = a->combiner == MPI_COMBINER_INDEXED_BLOCK || a->combiner == MPI_COMBINER_HINDEXED_BLOCK;
    const bool is_in_elements = a->combiner == MPI_COMBINER_INDEXED_BLOCK || a->combiner == MPI_COMBINER_INDEXED;
    const size_t count = (size_t)a->values[0];
    const int64_t *lengths = a->values + 1;
    const int64_t *offsets = lengths + (has_one_length ? 1 : count);
    type_block *blocks = malloc((count + 1) * sizeof *blocks);

    for (size_t i = 0; i < count && blocks != NULL; i++) {
        type_node *part = a->types[a->combiner == MPI_COMBINER_STRUCT ? i : 0];
        const int64_t length = lengths[has_one_length ? 0 : i];

        (void)require(length >= 0, MPI_ERR_ARG, code);
        // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a struct has a type for each block
        const int64_t extent = part->head.extent;

        blocks[i] = (type_block){is_in_elements ? times(offsets[i], extent, code) : offsets[i], length, extent, part};
    }
    return node_assemble(blocks, count, code);
}

/* The standard pads no struct that has a resized part. MPICH follows it only if all parts are one
 * datatype. */
static bool needs_padding(const type_node *node)
{
    bool keeps_bounds = node->is_resized;

    for (size_t i = 1; i < node->block_count; i++) {
        keeps_bounds = keeps_bounds && node->blocks[i].part == node->blocks[0].part;
    }
    return !keeps_bounds && !node->has_marked_ub && node->head.extent % node->alignment != 0;
}

static type_node *padded(type_node *node, int *code)
{
    if (node != NULL && needs_padding(node)) {
        const int64_t padding = node->alignment - node->head.extent % node->alignment;

        (void)require(!__builtin_add_overflow(node->head.extent, padding, &node->head.extent), MPI_ERR_COUNT, code);
    }
    return node;
}

/* ---------------------------------------------------------------- arrays */

static dimension subarray_dimension(const int64_t *values, int64_t index, int *code)
{
    const int64_t count = values[0];
    const int64_t *row = values + 1 + index;
    const dimension d = {.size = row[0], .block = row[count], .start = row[2 * count], .period = row[0]};

    (void)require(d.size >= 0 && d.block >= 0 && d.start >= 0 && d.start <= d.size - d.block, MPI_ERR_ARG, code);
    return d;
}

static void check_grid(const int64_t *values, int *code)
{
    const int64_t count = values[2];
    const int64_t *grid = values + 3 + 3 * count;
    int64_t ranks = 1;

    (void)require(values[0] > 0, MPI_ERR_ARG, code);
    (void)require(values[1] >= 0 && values[1] < values[0], MPI_ERR_RANK, code);
    for (int64_t i = 0; i < count && require(grid[i] > 0 && ranks <= values[0], MPI_ERR_ARG, code); i++) {
        ranks *= grid[i];
    }
    (void)require(ranks == values[0], MPI_ERR_ARG, code);
}

static dimension darray_dimension(const int64_t *values, int64_t index, int *code)
{
    const int64_t count = values[2];
    const int64_t size = values[3 + index];
    const int64_t distribution = values[3 + count + index];
    const int64_t *grid = values + 3 + 3 * count;
    const int64_t even_share = size / grid[index] + (size % grid[index] != 0);
    int64_t block = values[3 + 2 * count + index];
    int64_t coordinate = values[1];

    for (int64_t i = count - 1; i > index; i--) { /* the grid is in C order, whatever the array's is */
        coordinate /= grid[i];
    }
    coordinate %= grid[index];
    if (distribution == MPI_DISTRIBUTE_NONE || block == MPI_DISTRIBUTE_DFLT_DARG) {
        block = distribution == MPI_DISTRIBUTE_CYCLIC || size == 0 ? 1 : even_share;
    }
    (void)require(size >= 0 && block > 0 &&
                      (distribution == MPI_DISTRIBUTE_CYCLIC ||
                       (distribution == MPI_DISTRIBUTE_BLOCK && block >= even_share) ||
                       (distribution == MPI_DISTRIBUTE_NONE && grid[index] == 1)),
                  MPI_ERR_ARG, code);
    block = block < size ? block : size;
    return (dimension){size, times(coordinate, block, code), block, times(grid[index], block, code)};
}

/* Selects whole blocks and then the rest of one, from elements of `inner` that are `stride`
 * apart. */
static type_node *select_indices(type_node *inner, dimension d, int64_t stride, int *code)
{
    const bool is_empty = *code != MPI_SUCCESS || d.block == 0 || d.start >= d.size;
    const int64_t periods = is_empty ? 0 : (d.size - d.start) / d.period;
    const int64_t left = is_empty ? 0 : (d.size - d.start) % d.period;
    const int64_t whole = periods + (left > 0 && left >= d.block);
    const int64_t rest = left < d.block ? left : 0;
    type_node *block = repeat(inner, d.block, stride, code);
    const type_block blocks[] = {
        {is_empty ? 0 : d.start * stride, whole, whole > 1 ? d.period * stride : 0, block},
        {rest == 0 ? 0 : (d.size - rest) * stride, rest, stride, inner},
    };
    type_node *node = assemble_copy(blocks, rest == 0 ? 1 : 2, code);

    (void)node_release(block);
    return node;
}

/* Subarrays and distributed arrays, from the dimension that varies fastest outwards. */
static type_node *build_array(const type_arguments *a, int *code)
{
    const bool is_subarray = a->combiner == MPI_COMBINER_SUBARRAY;
    const int64_t count = a->values[is_subarray ? 0 : 2];
    const int64_t order = a->values[a->count - 1];
    int64_t stride = a->types[0]->head.extent;

    if (!is_subarray) {
        check_grid(a->values, code);
    }
    if (!require(count > 0 && (order == MPI_ORDER_C || order == MPI_ORDER_FORTRAN), MPI_ERR_ARG, code)) {
        return NULL;
    }
    type_node *node = node_hold(a->types[0]);

    for (int64_t i = 0; i < count && node != NULL; i++) {
        const int64_t index = order == MPI_ORDER_C ? count - 1 - i : i;
        const dimension d = (is_subarray ? subarray_dimension : darray_dimension)(a->values, index, code);
        const int64_t extent = times(stride, d.size, code);
        type_node *inner = node;

        node = with_bounds(select_indices(inner, d, stride, code), 0, extent);
        (void)node_release(inner);
        stride = extent;
    }
    return node;
}

/* ---------------------------------------------------------------- all constructors */

static type_node *build_shape(const type_arguments *a, int *code)
{
    switch (a->combiner) {
    case MPI_COMBINER_CONTIGUOUS:
        (void)require(a->values[0] >= 0, MPI_ERR_COUNT, code);
        return repeat(a->types[0], a->values[0], a->types[0]->head.extent, code);
    case MPI_COMBINER_VECTOR:
    case MPI_COMBINER_HVECTOR:
        return build_vector(a, code);
    case MPI_COMBINER_INDEXED:
    case MPI_COMBINER_HINDEXED:
    case MPI_COMBINER_INDEXED_BLOCK:
    case MPI_COMBINER_HINDEXED_BLOCK:
        return build_list(a, code);
    case MPI_COMBINER_STRUCT:
        return padded(build_list(a, code), code);
    case MPI_COMBINER_SUBARRAY:
    case MPI_COMBINER_DARRAY:
        return build_array(a, code);
    case MPI_COMBINER_RESIZED:
        (void)require(!__builtin_add_overflow(a->values[0], a->values[1], &(int64_t){0}), MPI_ERR_ARG, code);
        return with_bounds(repeat(a->types[0], 1, 0, code), a->values[0], a->values[1]);
    default: { /* a duplicate, or the type of a Fortran kind */
        type_node *node = repeat(a->types[0], 1, 0, code);

        if (node != NULL) {
            node->number = a->types[0]->number;
            node->head.is_committed = a->types[0]->head.is_committed;
        }
        return node;
    }
    }
}

type_node *node_build(const type_arguments *arguments, int *code)
{
    type_node *node = build_shape(arguments, code);

    if (node == NULL || *code != MPI_SUCCESS) {
        (void)node_release(node);
        return NULL;
    }
    /* An empty part has no bounds to repeat. All releases of MPICH count it in a struct, though. */
    if (node->head.size == 0 && !node->is_resized && !node->has_marked_lb && !node->has_marked_ub &&
        arguments->combiner != MPI_COMBINER_STRUCT && arguments->combiner != MPI_COMBINER_DUP) {
        node->head.lb = node->head.extent = 0;
    }
    node->head.is_dense = node->steps.count <= 1 && node->steps.loops == NULL && node->head.size == node->head.extent;
    return node;
}

datatype *datatype_in_external32(datatype *type)
{
    type_node *node = node_from(type);
    type_arguments arguments = node->arguments;
    int code = MPI_SUCCESS;

    if (type->size == 0 && arguments.type_count == 0) { /* MPI_LB, MPI_UB or an empty struct */
        return &node_hold(node)->head;
    }
    if (node->is_permanent || arguments.type_count == 0) {
        arguments = (type_arguments){.combiner = MPI_COMBINER_CONTIGUOUS, .values = &type->external_size};
        arguments.types = (type_node *[]){node_named(MPI_BYTE)};
        return (datatype *)node_build(&arguments, &code);
    }
    arguments.types = (type_node **)calloc(arguments.type_count, sizeof(type_node *));
    if (arguments.types == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < arguments.type_count && code == MPI_SUCCESS; i++) {
        arguments.types[i] = node_from(datatype_in_external32(&node->arguments.types[i]->head));
        code = arguments.types[i] == NULL ? MPI_ERR_NO_MEM : code;
    }
    node = code == MPI_SUCCESS ? node_build(&arguments, &code) : NULL;
    for (size_t i = 0; i < arguments.type_count; i++) {
        (void)node_release(arguments.types[i]);
    }
    free((void *)arguments.types);
    return (datatype *)node;
}
