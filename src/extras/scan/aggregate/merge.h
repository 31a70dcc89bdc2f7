/* Runs that are read side by side, as one (Knuth, The Art of Computer Programming 3, 5.4.1). */
#ifndef CAIRN_DATASET_AGGREGATE_MERGE_H
#define CAIRN_DATASET_AGGREGATE_MERGE_H

#include "extras/scan/aggregate/run.h"

/* At most so many runs are merged at once: each takes a frame of memory, and a file. */
#define CAIRN_MERGE_MAX 64

typedef struct cairn_merge_order {
    /* A reader has a new group. *rank: never lower than that of a group that comes before it. So
     * most groups need no other comparison. */
    cairn_status (*loaded)(void *context, cairn_run_reader *reader, uint64_t *rank);
    /* Of two with the same rank. < 0: a's group comes first. */
    int (*compare)(void *context, const cairn_run_reader *a, const cairn_run_reader *b);
    bool joins; /* groups that compare as equal are one */
    void *context;
} cairn_merge_order;

extern const cairn_merge_order cairn_merge_by_key;

/* A reader that has a group. */
typedef struct cairn_merge_head {
    uint64_t rank;
    uint32_t index; /* of the reader */
} cairn_merge_head;

typedef struct cairn_merge {
    cairn_run_reader reader[CAIRN_MERGE_MAX];
    cairn_merge_head heap[CAIRN_MERGE_MAX]; /* [waiting] */
    uint32_t count, waiting;
    bool is_out; /* the group of heap[0] was handed out */
    const cairn_merge_order *order;
} cairn_merge;

/* Of runs [0, count), each in this order; count <= CAIRN_MERGE_MAX. To be closed also on
 * failure. */
CAIRN_MUST_CHECK cairn_status cairn_merge_open(cairn_merge *merge, const cairn_run *runs, uint32_t count,
                                               cairn_range range, cairn_shape shape, const cairn_merge_order *order,
                                               cairn_error *error);
/* *reader: has the next group until the next call; NULL: that was all. */
CAIRN_MUST_CHECK cairn_status cairn_merge_next(cairn_merge *merge, const cairn_run_reader **reader, cairn_error *error);
void cairn_merge_close(cairn_merge *merge);

#endif
