/* Memory for the front. MPI programs do not check for MPI_ERR_NO_MEM, so a failure ends the job. */
#ifndef CAIRN_MPI_MEMORY_H
#define CAIRN_MPI_MEMORY_H

#include "foundation/base/array.h"
#include "mpi/back.h"

static inline void memory_require(bool is_allocated)
{
    if (!is_allocated) {
        back_out_of_memory();
    }
}

/* Never NULL, even for 0 bytes. */
static inline void *memory_alloc(size_t bytes)
{
    void *block = malloc(bytes + 1);

    memory_require(block != NULL);
    return block;
}

static inline void *memory_zeroed(size_t bytes)
{
    void *block = calloc(1, bytes + 1); /* leaves the pages of a long array untouched */

    memory_require(block != NULL);
    return block;
}

#endif
