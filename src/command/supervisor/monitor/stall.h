/* Watchdogs for a job that makes no progress: a hang, in which no rank does anything, and a
 * livelock, in which the ranks are busy but the job's reported progress stands still. */
#ifndef CAIRN_SUPERVISOR_MONITOR_STALL_H
#define CAIRN_SUPERVISOR_MONITOR_STALL_H

#include "command/supervisor/monitor/evidence.h"

/* Starts as all zeros. */
typedef struct cairn_stall_watch {
    bool lacks_cairn; /* the program will never send a heartbeat, so its silence is not a hang */

    uint64_t done, activity; /* the sums over all ranks when the progress last changed */
    double changed_at;
    double longest_gap; /* between two such changes */
    bool suspects_livelock;
} cairn_stall_watch;

/* Call them on every tick. A livelock is only reported, once. */
cairn_verdict cairn_stall_check_hang(cairn_stall_watch *watch, const cairn_evidence *evidence, cairn_console *console,
                                     double now);
void cairn_stall_check_livelock(cairn_stall_watch *watch, const cairn_ranks *ranks, cairn_console *console, double now);

#endif
