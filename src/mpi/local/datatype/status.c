/* The counts of a status, which holds a number of bytes. */
#include "foundation/base/parse.h"
#include "mpi/local/datatype/node.h"

#include <limits.h>
#include <pthread.h>
#include <string.h>

#pragma weak PMPI_Get_library_version /* of the program's MPI, which need not be initialised for it */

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
        const int64_t count = counter(node, (int64_t)status_bytes(status));                                            \
                                                                                                                       \
        *out = (type)(count > (max) ? MPI_UNDEFINED : count);                                                          \
        return MPI_SUCCESS;                                                                                            \
    }

GET(Get_count, int, INT_MAX, count_whole)
GET(Get_count_c, MPI_Count, INT64_MAX, count_whole)
GET(Get_elements, int, INT_MAX, count_basic)
GET(Get_elements_x, MPI_Count, INT64_MAX, count_basic)
GET(Get_elements_c, MPI_Count, INT64_MAX, count_basic)

/* The count of MPI_Status_set_elements is one of basic elements in the standard and in MPICH 5, but
 * one of whole elements in all earlier members of the family. A program gets what its MPI does. */
static bool sets_basic_elements;

static void read_version(void)
{
    static const char PREFIX[] = "MPICH Version:";
    static char version[MPI_MAX_LIBRARY_VERSION_STRING];
    int length;

    sets_basic_elements =
        PMPI_Get_library_version != NULL && PMPI_Get_library_version(version, &length) == MPI_SUCCESS &&
        strncmp(version, PREFIX, sizeof PREFIX - 1) == 0 && cairn_leading_u64(version + sizeof PREFIX - 1, 0) >= 5;
}

/* The bytes of the first `count` basic elements of the stream. */
static __int128 bytes_of_basic(const type_node *node, int64_t count)
{
    __int128 bytes = 0;

    while (count > 0 && node->basic_count > 0) {
        const type_block *block = node->blocks;

        bytes += (__int128)(count / node->basic_count) * node->head.size;
        count %= node->basic_count;
        for (; count > 0 && count >= block->count * block->part->basic_count; block++) {
            bytes += block->count * block->part->head.size;
            count -= block->count * block->part->basic_count;
        }
        node = count > 0 ? block->part : node;
    }
    return bytes;
}

static int set_elements(MPI_Status *status, MPI_Datatype handle, MPI_Count count, const char *call)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const type_node *node = node_of(handle);

    if (node == NULL || status == NULL || status == MPI_STATUS_IGNORE) {
        return local_error(node == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, call);
    }
    (void)pthread_once(&once, read_version);
    const __int128 bytes =
        ABI_IS_STANDARD || sets_basic_elements ? bytes_of_basic(node, count) : (__int128)count * node->head.size;

    if (count < 0 || bytes > INT64_MAX) {
        return local_error(MPI_ERR_COUNT, call);
    }
    status_set(status, (size_t)bytes, status_is_cancelled(status));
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
