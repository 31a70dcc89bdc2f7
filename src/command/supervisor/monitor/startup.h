/* A watchdog for the time before the ranks have joined the job and sent heartbeats. */
#ifndef CAIRN_SUPERVISOR_MONITOR_STARTUP_H
#define CAIRN_SUPERVISOR_MONITOR_STARTUP_H

#include "command/supervisor/monitor/evidence.h"

/* Starts as all zeros. */
typedef struct cairn_startup_watch {
    pid_t *pids;             /* of each launched rank; 0: not seen yet */
    uint8_t *misses;         /* consecutive checks that did not find the rank */
    double abnormal_end_at;  /* when the launcher was first seen to have reported one; 0: never */
    double surveyed_at;      /* for MPI without Cairn */
    unsigned mpi_alone_seen; /* consecutive surveys that found it */
} cairn_startup_watch;

/* Call it on every tick. */
cairn_verdict cairn_startup_check(cairn_startup_watch *watch, const cairn_evidence *evidence, double now);
void cairn_startup_free(cairn_startup_watch *watch);

/* The verdict on a launched rank that has ended before any rank joined. */
cairn_verdict cairn_startup_early_end(int32_t rank);

#endif
