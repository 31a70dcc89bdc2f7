/* Where runs (run.h) are made, and when a table is to become one.
 *
 * The files of this room, each of which calls only those above it:
 *
 *   groups.c  a table of groups in memory
 *   runs.c    lists of files with groups
 *   run.c     such a file, written and read
 *   merge.c   several runs read as one
 *   spill.c   a table becomes a run; many runs become fewer */
#ifndef CAIRN_DATASET_AGGREGATE_SPILL_H
#define CAIRN_DATASET_AGGREGATE_SPILL_H

#include "extras/scan/aggregate/merge.h"

typedef struct cairn_spill {
    /* bytes that tables may take; 0: as much as there is, and nothing is spilled */
    uint64_t memory;
    /* Files are made in this folder, under names that begin with `stem`. It is made if it is not
     * there. NULL: there is none, and they are temporary files in $TMPDIR or /tmp. */
    const char *folder;
    char stem[64];
    bool made;
    uint64_t next;        /* number of the next file */
    uint64_t bytes, runs; /* written, in all */
} cairn_spill;

/* A run in a new file; what is there already under its name stays, and gets it another one. As
 * cairn_run_begin. */
CAIRN_MUST_CHECK cairn_status cairn_spill_begin(cairn_spill *spill, cairn_run_writer *writer, cairn_shape shape,
                                                cairn_error *error);

/* Write the groups as a run, ordered by key, and drop them; the counts stay. Nothing is done with
 * no groups. CAIRN_E_FULL, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_NOMEM: the groups are as they were,
 * and there is no new file. */
CAIRN_MUST_CHECK cairn_status cairn_spill_groups(cairn_spill *spill, cairn_groups *groups, cairn_runs *runs,
                                                 cairn_error *error);

/* Merge this range of runs into larger ones until at most CAIRN_MERGE_MAX are left, which have no
 * other groups then. Those that are merged are removed, but for the first *keep, which others may
 * know; of them so many are left. */
CAIRN_MUST_CHECK cairn_status cairn_spill_reduce(cairn_spill *spill, cairn_runs *runs, uint32_t *keep,
                                                 cairn_range range, cairn_shape shape, const cairn_merge_order *order,
                                                 cairn_error *error);

#endif
