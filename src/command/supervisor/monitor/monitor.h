/* Watches one launch until it has ended. One poll loop passes the job's output on, forwards
 * requests to the ranks, and on every tick reads the heartbeats and runs the watchdogs. A watchdog
 * that returns a verdict ends the launch; otherwise the judge gives the verdict afterwards. */
#ifndef CAIRN_SUPERVISOR_MONITOR_MONITOR_H
#define CAIRN_SUPERVISOR_MONITOR_MONITOR_H

#include "command/supervisor/launcher/launch.h"
#include "command/supervisor/monitor/deadlock_report.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/progress.h"

typedef struct cairn_monitor cairn_monitor;

/* Call it before the launch starts. Returns NULL if there is no memory. */
cairn_monitor *cairn_monitor_new(const cairn_launch_plan *plan, uint64_t newest_snapshot,
                                 cairn_monitor_control *control, cairn_progress_display *progress);
void cairn_monitor_free(cairn_monitor *monitor); /* accepts NULL */

/* Returns when the launcher has ended and its output has been read. */
cairn_verdict cairn_monitor_watch(cairn_monitor *monitor, cairn_launch *launch);

/* The results live as long as the monitor. */
const cairn_evidence *cairn_monitor_evidence(const cairn_monitor *monitor);
const cairn_deadlock *cairn_monitor_deadlock(const cairn_monitor *monitor); /* NULL: there was none */

#endif
