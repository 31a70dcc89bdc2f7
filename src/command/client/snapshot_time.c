#include "command/client/snapshot_time.h"

#include <math.h>

#define RECENT_SNAPSHOTS 32 /* incremental snapshots write every block within so many */

double cairn_snapshot_seconds(const cairn_run_events *events)
{
    double longest = 0;
    uint64_t seen = 0;

    for (size_t i = events->count; i > 0 && seen < RECENT_SNAPSHOTS; i--) {
        const cairn_run_event *const event = &events->of[i - 1];

        if (event->kind == RUN_EVENT_SNAPSHOT && event->level == RUN_LEVEL_SHARED && event->count > 0) {
            longest = fmax(longest, event->duration / (double)event->count);
            seen += event->count;
        }
    }
    return longest;
}

double cairn_snapshot_estimate(const cairn_run_events *events, double cost)
{
    return fmax(cairn_snapshot_seconds(events), cost);
}
