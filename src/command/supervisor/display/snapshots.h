/* What the supervisor shows of the snapshots of a launch: the one that is under way, the next one,
 * and the first one of the run. Ranks of released versions publish neither of the first two. */
#ifndef CAIRN_SUPERVISOR_DISPLAY_SNAPSHOTS_H
#define CAIRN_SUPERVISOR_DISPLAY_SNAPSHOTS_H

#include "command/supervisor/console.h"
#include "command/supervisor/options.h"
#include "protocols/heartbeat/file.h"

/* Lasts for a run, and starts as all zeros. */
typedef struct cairn_snapshot_display {
    uint64_t age_ms; /* of the transfer, when that last changed */
    double changed_at;
    double published_at, clock_offset; /* the root's time, and what makes it the time of day */
    char why[200];
    size_t searched; /* events that are no snapshot */
    bool has_announced;
} cairn_snapshot_display;

/* Fills in the transfer and the next snapshot of a RUN_EVENT_PROGRESS, which borrows its text. */
void cairn_snapshot_display_measure(cairn_snapshot_display *display, const beat_transfer *transfer,
                                    const launch_history *history, double now, cairn_run_event *progress);
/* Says that the run is protected, once this supervisor has recorded the run's first snapshot. */
void cairn_snapshot_display_announce(cairn_snapshot_display *display, const cairn_run_options *options,
                                     cairn_console *console);

#endif
