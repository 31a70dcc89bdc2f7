/* A spool is a file in DIR through which one of the program's standard streams passes. When the
 * free space comes near the reserve, the part that has been passed on becomes a hole. Offsets stay
 * as they are, so the caller must first see to it that no reader takes the zeros for data. */
#ifndef CAIRN_RUNDIR_SPOOL_H
#define CAIRN_RUNDIR_SPOOL_H

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_DROPPED_SUFFIX ".dropped"

/* Set the first two members, and leave the rest zero. */
typedef struct cairn_spool {
    uint64_t start; /* the bytes before it are dropped */
    uint32_t peers; /* other ranks that have such a file */
    uint64_t share; /* of the reserve; a smaller spool would free next to nothing, and stays */
    uint64_t spare; /* free bytes beyond the reserve, at the last look */
    double next_look;
} cairn_spool;

/* For a file of lines, which is emptied instead: whether that is due, now that `added` bytes have
 * been appended through `fd`. */
bool cairn_log_must_shrink(const char *path, int fd, uint64_t added);
/* For a log that is rotated: the size of each file, which is `most` unless space is short. */
uint64_t cairn_log_limit(const char *path, uint64_t most);
/* Whether a new spool of this size would not have to shrink at once. */
bool cairn_spool_fits(const char *path, uint64_t bytes);

/* When cairn_spool_must_shrink is worth a call, by cairn_monotonic. It may be INFINITY. */
double cairn_spool_due(const cairn_spool *spool, uint64_t end);
/* Whether the bytes before `end` must go. Never for a link, or without support for holes. */
bool cairn_spool_must_shrink(cairn_spool *spool, const char *path, uint64_t end);
/* Whether the last look has found space to pass on so many bytes of each rank, to the same disk. */
bool cairn_spool_can_pass(const cairn_spool *spool, uint64_t bytes);
void cairn_spool_drop(cairn_spool *spool, const char *path, uint64_t end);

/* A file's mark has its name and CAIRN_DROPPED_SUFFIX. Its size is the number of dropped bytes, so
 * it needs no space. Setting it is durable. The second function returns -1 if there is none. */
bool cairn_dropped_set(const char *path, uint64_t bytes);
int64_t cairn_dropped_get(const char *path);
void cairn_dropped_clear(const char *path);

#endif
