/* Watches the waits of a transparent program, whose ranks describe them only on request. When the
 * heartbeats show stalled ranks, it asks as `cairn status --stacks` does (diagnosis/inquiry.h).
 *
 * With --watch a deadlock ends the job, and with --wait-timeout a long wait does. Without these the
 * ranks are asked only while all of them are stalled, and a deadlock is only reported. */
#ifndef CAIRN_SUPERVISOR_MONITOR_WAITS_H
#define CAIRN_SUPERVISOR_MONITOR_WAITS_H

#include "command/supervisor/monitor/deadlock_report.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/requests.h"

typedef struct cairn_waits_watch cairn_waits_watch;

/* Returns NULL if there is no memory. */
cairn_waits_watch *cairn_waits_watch_new(const cairn_evidence *evidence, cairn_requests *requests);
void cairn_waits_watch_free(cairn_waits_watch *watch); /* accepts NULL */

/* Call it on every tick, except during a failure or a stop. */
cairn_verdict cairn_waits_check(cairn_waits_watch *watch, double now);
/* The deadlock for which a check has ended the launch, or NULL. */
const cairn_deadlock *cairn_waits_deadlock(const cairn_waits_watch *watch);

#endif
