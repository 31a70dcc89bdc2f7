/* A job's first snapshot may be hours away, and only then would the user learn that DIR is too small
 * for it. So until a run has a snapshot, the supervisor compares the job's size with the free space,
 * and tells a user at a terminal how long the work stays unsaved.
 *
 * The size is an estimate. How well memory compresses is known only when the ranks have tried, which
 * takes as long as a snapshot (rank/snapshot/storage/space.c). */
#ifndef CAIRN_SUPERVISOR_MONITOR_FORECAST_H
#define CAIRN_SUPERVISOR_MONITOR_FORECAST_H

#include "command/supervisor/console.h"
#include "command/supervisor/monitor/evidence.h"

/* Lasts for a run, and starts as all zeros. */
typedef struct cairn_forecast {
    uint64_t next_mib; /* the job's memory at which the free space is read again */
    bool has_warned_of_space, has_warned_of_delay;
} cairn_forecast;

/* Call it on every tick. It prints each warning at most once. */
void cairn_forecast_review(cairn_forecast *forecast, const cairn_evidence *evidence, cairn_console *console);

#endif
