/* The counts of a status, which holds a number of bytes. */
#include "mpi/local/datatype/node.h"

#include <limits.h>

static int64_t bytes_of(const MPI_Status *status)
{
    return (int64_t)((uint64_t)((unsigned)status->count_hi_and_cancelled >> 1) << 32 | (unsigned)status->count_lo);
}

static int64_t count_whole(const type_node *node, int64_t bytes)
{
    if (bytes == 0) {
        return 0;
    }
    return node->head.size == 0 || bytes % node->head.size != 0 ? MPI_UNDEFINED : bytes / node->head.size;
}

/* The number of basic elements in the first `bytes` of the stream. */
static int64_t count_basic(const type_node *node, int64_t bytes)
{
    int64_t count = 0;

    while (bytes > 0 && node->head.size > 0) {
        count += bytes / node->head.size * node->basic_count;
        bytes %= node->head.size;
        if (node->block_count == 0) {
            break;
        }
        const type_block *block = node->blocks;

        for (; bytes > 0 && bytes >= block->count * block->part->head.size; block++) {
            count += block->count * block->part->basic_count;
            bytes -= block->count * block->part->head.size;
        }
        node = block->part;
    }
    return bytes == 0 ? count : MPI_UNDEFINED;
}

#define GET(name, type, max, counter)                                                                                  \
    LOCAL(name, const MPI_Status *status, MPI_Datatype handle, __typeof__(type) *out)                                  \
    {                                                                                                                  \
        const type_node *node = node_of(handle);                                                                       \
                                                                                                                       \
        if (node == NULL || status == NULL || status == MPI_STATUS_IGNORE || out == NULL) {                            \
            return local_error(node == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, LOCAL_CALL);                                 \
        }                                                                                                              \
        const int64_t count = counter(node, bytes_of(status));                                                         \
                                                                                                                       \
        *out = (type)(count > (max) ? MPI_UNDEFINED : count);                                                          \
        return MPI_SUCCESS;                                                                                            \
    }

GET(Get_count, int, INT_MAX, count_whole)
GET(Get_count_c, MPI_Count, INT64_MAX, count_whole)
GET(Get_elements, int, INT_MAX, count_basic)
GET(Get_elements_x, MPI_Count, INT64_MAX, count_basic)
GET(Get_elements_c, MPI_Count, INT64_MAX, count_basic)

/* As in MPICH, the count is one of whole elements. The standard means basic ones. */
static int set_elements(MPI_Status *status, MPI_Datatype handle, MPI_Count count, const char *call)
{
    const datatype *type = datatype_of(handle);
    int64_t bytes;

    if (type == NULL || status == NULL || status == MPI_STATUS_IGNORE) {
        return local_error(type == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, call);
    }
    if (count < 0 || __builtin_mul_overflow(count, type->size, &bytes)) {
        return local_error(MPI_ERR_COUNT, call);
    }
    status->count_lo = (int)(uint32_t)bytes;
    status->count_hi_and_cancelled = (int)((uint32_t)(bytes >> 32) << 1 | (status->count_hi_and_cancelled & 1));
    return MPI_SUCCESS;
}

LOCAL(Status_set_elements, MPI_Status *status, MPI_Datatype handle, int count)
{
    return set_elements(status, handle, count, LOCAL_CALL);
}

LOCAL(Status_set_elements_x, MPI_Status *status, MPI_Datatype handle, MPI_Count count)
{
    return set_elements(status, handle, count, LOCAL_CALL);
}

LOCAL(Status_set_elements_c, MPI_Status *status, MPI_Datatype handle, MPI_Count count)
{
    return set_elements(status, handle, count, LOCAL_CALL);
}
