/* A walk over the bytes of consecutive elements of a datatype: a file's view, or a buffer. */
#ifndef CAIRN_MPI_CURSOR_H
#define CAIRN_MPI_CURSOR_H

#include "mpi/front/layout.h"

#include <stdbool.h>

#define CURSOR_NO_LIMIT INT64_MAX

/* It may be copied, and is valid as long as its datatype. */
typedef struct cursor {
    const layout *layout; /* NULL: all elements together make one run */
    layout_run run;       /* the current one */
    size_t index;         /* of that run in the layout */
    int64_t extent;
    int64_t base;  /* the offset of the current element */
    int64_t block; /* of the run */
    int64_t done;  /* bytes of that block */
    int64_t left;  /* bytes of the walk */
} cursor;

/* For `bytes` packed bytes after the first `skipped`, of elements that begin at offset `base`. The
 * datatype is not empty. */
cursor cursor_of(MPI_Datatype type, int64_t base, int64_t skipped, int64_t bytes);
/* Takes the next blocks that lie below `limit`. false: there are none. With a limit, the offsets must rise. */
bool cursor_next(cursor *c, int64_t limit, layout_run *out);

/* Copy the next bytes from a buffer, or into it. */
void cursor_pack(cursor *c, const void *buffer, char *packed, int64_t bytes);
void cursor_unpack(cursor *c, void *buffer, const char *packed, int64_t bytes);

#endif
