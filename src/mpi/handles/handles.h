/* Handles of MPICH's family are ints, which are also their numbers in Fortran. Those of the
 * standard ABI are such ints in the place of a pointer. A table maps those of one kind to Cairn's
 * objects. Any thread may use it. A lookup takes no lock, since the thread that has a handle has
 * seen its slot being set. */
#ifndef CAIRN_MPI_HANDLES_H
#define CAIRN_MPI_HANDLES_H

#include <stddef.h>
#include <stdint.h>

/* No predefined handle of MPICH has both highest bits; MPI_FLOAT_INT has the first. Those of the
 * standard ABI are below 4096, and the others stay positive so that a program can tell by that. */
#ifdef CAIRN_STANDARD_ABI
#define HANDLE_HIGH_BITS 0x00
#else
#define HANDLE_HIGH_BITS 0x30
#endif

/* The highest six bits of a handle. The lower four of them are MPICH's number for the kind. */
typedef enum handle_kind {
    HANDLE_COMMUNICATOR = HANDLE_HIGH_BITS + 1,
    HANDLE_GROUP,
    HANDLE_DATATYPE,
    HANDLE_FILE,
    HANDLE_ERRHANDLER,
    HANDLE_OPERATION,
    HANDLE_INFO,
    HANDLE_WINDOW,
    HANDLE_KEYVAL,
    HANDLE_MESSAGE,
    HANDLE_REQUEST
} handle_kind;

#define HANDLE_INDEX_BITS 26
#define HANDLE_CHUNK_BITS 14
#define HANDLE_CHUNK      (1U << HANDLE_CHUNK_BITS)

typedef struct handle_slot {
    void *object;
    uint32_t next_free; /* an index plus 1, or 0 */
} handle_slot;

/* A static table that is all zeros is empty. */
typedef struct handle_table {
    handle_slot *chunks[1U << (HANDLE_INDEX_BITS - HANDLE_CHUNK_BITS)]; /* never moved or freed */
    uint32_t count;
    uint32_t first_free;
} handle_table;

/* The handle with index 0. */
static inline uint32_t handle_first(handle_kind kind)
{
    return (uint32_t)kind << HANDLE_INDEX_BITS;
}

/* Returns NULL for a handle that is predefined, of another kind, freed or garbage. */
static inline void *handle_object(const handle_table *table, handle_kind kind, intptr_t handle)
{
    const uint32_t index = (uint32_t)handle - handle_first(kind);

    if (index >> HANDLE_INDEX_BITS != 0) {
        return NULL;
    }
    const handle_slot *chunk = table->chunks[index >> HANDLE_CHUNK_BITS];

    return chunk != NULL ? chunk[index % HANDLE_CHUNK].object : NULL;
}

/* Returns 0 without memory, or if the table is full. */
int handle_new(handle_table *table, handle_kind kind, void *object);
/* A later object may get the same handle. */
void handle_drop(handle_table *table, handle_kind kind, intptr_t handle);

#endif
