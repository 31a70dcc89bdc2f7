/* A watchdog for a crash that recurs after a recovery in place. The ranks would replace the process
 * again and again; only a relaunch can start from an older snapshot
 * (../cores/restart_count.h). */
#ifndef CAIRN_SUPERVISOR_RESTART_CRASHES_H
#define CAIRN_SUPERVISOR_RESTART_CRASHES_H

#include "command/supervisor/monitor/evidence.h"

/* The last crash. Starts as all zeros. */
typedef struct cairn_crash_watch {
    uint64_t reported; /* crashes up to it */
    int signal;
    uint64_t snapshot; /* the newest one then */
    uint32_t view;
} cairn_crash_watch;

/* Call it on every tick. */
cairn_verdict cairn_crashes_check(cairn_crash_watch *watch, const cairn_evidence *evidence);

#endif
