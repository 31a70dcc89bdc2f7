/* Writes the record of a run's events (events.h). Only the holder of DIR's lock does.
 *
 * Recording never fails a run. Events that do not fit on the disk stay in memory, and are written
 * as soon as they do. Older snapshots are merged into events with a higher `count`, so the record
 * grows with the failures only, and its totals stay the same. */
#ifndef CAIRN_RUNDIR_EVENT_LOG_H
#define CAIRN_RUNDIR_EVENT_LOG_H

#include "foundation/base/limits.h"
#include "foundation/os/lock.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/requests/news.h"

/* Starts as all zeros. Events may be added before it is open; they are dropped if it never is. */
typedef struct cairn_event_log {
    cairn_run_events events; /* all of the run, once it is open */
    bool is_of_step;         /* RUNDIR_ALIVE is then renewed seldom while nothing changes */

    /* The rest is private. */
    const char *dir; /* NULL: it is not open */
    char run_id[CAIRN_RUN_BYTES];
    cairn_lock *lease;
    bool needs_rewrite;
    size_t unmerged; /* snapshot events since the last merging */
    double pulsed_at;
    uint64_t pulse_digest;
    cairn_look idle;
} cairn_event_log;

/* Continues the record of this run, or replaces that of another one. A supervisor that was killed
 * is entered as a failure. `dir` and `lease` (may be NULL) are borrowed; nothing is written once
 * the lease is lost. After an error the file is left alone, and events are kept in memory only. */
cairn_status cairn_event_log_open(cairn_event_log *log, const char *dir, const char *run_id, cairn_lock *lease,
                                  cairn_error *error);
/* Copies the event. A time of 0 means now. */
void cairn_event_log_add(cairn_event_log *log, const cairn_run_event *event);
/* Call it several times a second, with a RUN_EVENT_PROGRESS for RUNDIR_ALIVE. */
void cairn_event_log_pulse(cairn_event_log *log, const cairn_run_event *progress);
void cairn_event_log_close(cairn_event_log *log);

#endif
