/* Where the bytes of a datatype lie, in a form that another rank can use: datatypes are MPI's own,
 * and no rank knows those of another. A layout is computed once for each datatype, from the
 * arguments of its constructors, so the cost does not depend on the datatype's extent. */
#ifndef CAIRN_MPI_LAYOUT_H
#define CAIRN_MPI_LAYOUT_H

#include "foundation/base/copier.h"

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* `count` blocks of `length` bytes, `stride` bytes apart. The first begins at offset `at`. */
typedef struct layout_run {
    int64_t at, length, count, stride;
} layout_run;

/* One element of a datatype. */
typedef struct layout {
    layout_run *runs; /* in the order in which their bytes are packed */
    size_t count, capacity;
    int64_t first, end; /* all bytes lie between these offsets */
    MPI_Datatype unit;  /* the named type of all its parts; MPI_DATATYPE_NULL if there are several */
} layout;

/* Valid until the datatype is freed. */
const layout *layout_of(MPI_Datatype type);
/* The same if it takes little time and memory; else NULL. */
const layout *layout_if_short(MPI_Datatype type);
/* The same, which may take more if it is for a long message. */
const layout *layout_for_message(MPI_Datatype type, size_t bytes);

/* Elements in memory, as many as a copy needs. */
typedef struct layout_elements {
    uintptr_t first;
    int64_t extent;
    const layout_run *runs;
    size_t run_count;
} layout_elements;

/* Copies their first `bytes` to their packed form, or back. These may end within a block. */
void layout_copy(const layout_elements *all, void *packed, size_t bytes, bool is_packing);
/* The same in pieces. The copier is from malloc, and outlasts the layout. It ignores what lies beyond
 * `bytes`, which are at least 1. */
cairn_copier *layout_copier(const layout_elements *all, size_t bytes, bool is_packing);

#endif
