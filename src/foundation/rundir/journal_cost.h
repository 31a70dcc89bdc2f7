/* What the journals of a run's files have cost, for the run's last message. The ranks of each host
 * append lines to one file "cost-HOST" in the run's journal, and so do those of a script's steps:
 *
 *     TIME_MS STEP RANK MICROSECONDS BYTES
 *
 * Nothing else depends on them, so failures are ignored. */
#ifndef CAIRN_RUNDIR_JOURNAL_COST_H
#define CAIRN_RUNDIR_JOURNAL_COST_H

#include <stdint.h>

typedef struct cairn_journal_cost {
    double seconds; /* for which calls of the program have waited */
    uint64_t bytes;
} cairn_journal_cost;

void cairn_journal_cost_add(const char *journal, uint32_t step, uint32_t rank, cairn_journal_cost cost);
/* The sum since a time in seconds since 1970. Of each step, the rank that has waited longest counts. */
cairn_journal_cost cairn_journal_cost_read(const char *journal, double since);

#endif
