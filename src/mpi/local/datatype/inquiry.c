/* What a program may ask about a datatype: its size, its bounds and its constructor's arguments. */
#include "mpi/local/datatype/node.h"

#include <limits.h>

/* Declares `node`, or returns the error for a wrong handle or a missing output. */
#define INQUIRE(has_outputs)                                                                                           \
    const type_node *node = node_of(handle);                                                                           \
    if (node == NULL || !(has_outputs)) {                                                                              \
        return local_error(node == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, LOCAL_CALL);                                     \
    }

#define ONE_VALUE(name, type, value)                                                                                   \
    LOCAL(name, MPI_Datatype handle, __typeof__(type) *out)                                                            \
    {                                                                                                                  \
        INQUIRE(out != NULL)                                                                                           \
        *out = (value);                                                                                                \
        return MPI_SUCCESS;                                                                                            \
    }

#define BOUNDS(name, type, lb_field, extent_field)                                                                     \
    LOCAL(name, MPI_Datatype handle, __typeof__(type) *lb, __typeof__(type) *extent)                                   \
    {                                                                                                                  \
        INQUIRE(lb != NULL && extent != NULL)                                                                          \
        *lb = node->head.lb_field;                                                                                     \
        *extent = node->head.extent_field;                                                                             \
        return MPI_SUCCESS;                                                                                            \
    }

ONE_VALUE(Type_size, int, node->head.size > INT_MAX ? MPI_UNDEFINED : (int)node->head.size)
ONE_VALUE(Type_size_x, MPI_Count, node->head.size)
ONE_VALUE(Type_size_c, MPI_Count, node->head.size)
ONE_VALUE(Type_extent, MPI_Aint, node->head.extent)
ONE_VALUE(Type_lb, MPI_Aint, node->head.lb)
ONE_VALUE(Type_ub, MPI_Aint, node->head.lb + node->head.extent)
BOUNDS(Type_get_extent, MPI_Aint, lb, extent)
BOUNDS(Type_get_extent_x, MPI_Count, lb, extent)
BOUNDS(Type_get_extent_c, MPI_Count, lb, extent)
BOUNDS(Type_get_true_extent, MPI_Aint, true_lb, true_extent)
BOUNDS(Type_get_true_extent_x, MPI_Count, true_lb, true_extent)
BOUNDS(Type_get_true_extent_c, MPI_Count, true_lb, true_extent)

/* ---------------------------------------------------------------- contents */

typedef struct envelope {
    MPI_Count integers, addresses, counts, types;
} envelope;

static envelope envelope_of(const type_node *node)
{
    const type_arguments *a = &node->arguments;
    const MPI_Count wide = (MPI_Count)a->wide_count;

    return (envelope){.integers = (MPI_Count)a->count - wide,
                      .addresses = a->is_large ? 0 : wide,
                      .counts = a->is_large ? wide : 0,
                      .types = node->is_permanent ? 0 : (MPI_Count)a->type_count};
}

LOCAL(Type_get_envelope_c, MPI_Datatype handle, MPI_Count *integers, MPI_Count *addresses, MPI_Count *counts,
      MPI_Count *types, int *combiner)
{
    INQUIRE(integers != NULL && addresses != NULL && counts != NULL && types != NULL && combiner != NULL)
    const envelope needed = envelope_of(node);

    *integers = needed.integers;
    *addresses = needed.addresses;
    *counts = needed.counts;
    *types = needed.types;
    *combiner = node->arguments.combiner;
    return MPI_SUCCESS;
}

/* A datatype that was made with large counts can be decoded only by the functions that have
 * them. */
LOCAL(Type_get_envelope, MPI_Datatype handle, int *integers, int *addresses, int *types, int *combiner)
{
    INQUIRE(integers != NULL && addresses != NULL && types != NULL && combiner != NULL)
    const envelope needed = envelope_of(node);

    if (needed.counts > 0 || needed.integers > INT_MAX) {
        return local_error(MPI_ERR_TYPE, LOCAL_CALL);
    }
    *integers = (int)needed.integers;
    *addresses = (int)needed.addresses;
    *types = (int)needed.types;
    *combiner = node->arguments.combiner;
    return MPI_SUCCESS;
}

static bool is_enough(MPI_Count needed, MPI_Count capacity, const void *array)
{
    return needed <= capacity && (needed == 0 || array != NULL);
}

static int get_contents(const type_node *node, envelope capacity, int *integers, MPI_Aint *addresses, MPI_Count *counts,
                        MPI_Datatype *types, const char *call)
{
    const type_arguments *a = &node->arguments;
    const envelope needed = envelope_of(node);

    if (a->combiner == MPI_COMBINER_NAMED) {
        return local_error(MPI_ERR_TYPE, call);
    }
    if (!is_enough(needed.integers, capacity.integers, integers) || !is_enough(needed.types, capacity.types, types) ||
        !is_enough(needed.addresses, capacity.addresses, addresses) ||
        !is_enough(needed.counts, capacity.counts, counts)) {
        return local_error(MPI_ERR_ARG, call);
    }
    for (size_t i = 0; i < (size_t)needed.integers; i++) {
        integers[i] = (int)a->values[i < a->first_wide ? i : i + a->wide_count];
    }
    for (size_t i = 0; i < (size_t)needed.addresses; i++) {
        addresses[i] = a->values[a->first_wide + i];
    }
    for (size_t i = 0; i < (size_t)needed.counts; i++) {
        counts[i] = a->values[a->first_wide + i];
    }
    for (size_t i = 0; i < (size_t)needed.types; i++) {
        types[i] = datatype_share(&a->types[i]->head);
    }
    return MPI_SUCCESS;
}

LOCAL(Type_get_contents_c, MPI_Datatype handle, MPI_Count max_integers, MPI_Count max_addresses, MPI_Count max_counts,
      MPI_Count max_types, int integers[], MPI_Aint addresses[], MPI_Count counts[], MPI_Datatype types[])
{
    INQUIRE(true)
    return get_contents(node, (envelope){max_integers, max_addresses, max_counts, max_types}, integers, addresses,
                        counts, types, LOCAL_CALL);
}

LOCAL(Type_get_contents, MPI_Datatype handle, int max_integers, int max_addresses, int max_types, int integers[],
      MPI_Aint addresses[], MPI_Datatype types[])
{
    INQUIRE(true)
    if (node->arguments.is_large) {
        return local_error(MPI_ERR_TYPE, LOCAL_CALL);
    }
    return get_contents(node, (envelope){max_integers, max_addresses, 0, max_types}, integers, addresses, NULL, types,
                        LOCAL_CALL);
}

/* ---------------------------------------------------------------- addresses */

static int get_address(const void *location, MPI_Aint *address, const char *call)
{
    if (address == NULL) {
        return local_error(MPI_ERR_ARG, call);
    }
    *address = (MPI_Aint)location;
    return MPI_SUCCESS;
}

LOCAL(Get_address, const void *location, MPI_Aint *address)
{
    return get_address(location, address, LOCAL_CALL);
}

LOCAL(Address, void *location, MPI_Aint *address)
{
    return get_address(location, address, LOCAL_CALL);
}

LOCAL_AS(MPI_Aint, Aint_add, MPI_Aint base, MPI_Aint offset)
{
    return (MPI_Aint)((uintptr_t)base + (uintptr_t)offset);
}

LOCAL_AS(MPI_Aint, Aint_diff, MPI_Aint left, MPI_Aint right)
{
    return (MPI_Aint)((uintptr_t)left - (uintptr_t)right);
}
