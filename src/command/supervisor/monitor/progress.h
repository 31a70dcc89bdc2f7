/* Shows the job's progress: as a bar on a terminal, as lines in a log, and in a Slurm job as the
 * comment that squeue prints. Lines and comments come after 10 s and then at doubling intervals, so
 * that a long job floods neither its log nor Slurm's controller. `cairn status` gets the progress
 * through the record of events. A long snapshot or restore takes over the bar, and only that. */
#ifndef CAIRN_SUPERVISOR_MONITOR_PROGRESS_H
#define CAIRN_SUPERVISOR_MONITOR_PROGRESS_H

#include "command/supervisor/console.h"
#include "command/supervisor/display/snapshots.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/forecast.h"
#include "foundation/rundir/requests/news.h"

typedef struct cairn_backoff {
    double last, interval; /* 0: not due yet for the first time */
} cairn_backoff;

/* Lasts for a run. Set the first four fields, and leave the others zero. */
typedef struct cairn_progress_display {
    cairn_console *console;
    bool is_quiet;
    pid_t (*publish)(const char *text); /* to the batch system; may be NULL */
    double started;

    bool is_unmodified;     /* the program may never report; the monitor sets it */
    cairn_run_event latest; /* a RUN_EVENT_PROGRESS: all that is shown comes from it */
    char warning[540];      /* why work is not saved; "": it is */
    char obstacle[540];     /* of a transparent program, when it was last read */
    cairn_look for_obstacle;
    double shortage_at; /* when a full disk was last recorded as an event; 0: never */
    cairn_snapshot_display snapshots;
    cairn_forecast forecast;
    cairn_backoff printed, published;
    char last_line[160];
    /* The time left is estimated from the speed since `base_time`; 0: there is no base yet. */
    bool has_fraction;
    uint32_t launch;
    double fraction, base_time, base_fraction;
} cairn_progress_display;

/* Finds out whether snapshots fail, or none are taken, and announces the first one. Call it before
 * each of the next two. */
void cairn_progress_assess(cairn_progress_display *display, const cairn_evidence *evidence, bool has_ended);
void cairn_progress_display_update(cairn_progress_display *display, const cairn_ranks *ranks, double now);
/* Records how far a launch has come, when it has ended. */
void cairn_progress_record(cairn_progress_display *display, const cairn_ranks *ranks, double now);

#endif
