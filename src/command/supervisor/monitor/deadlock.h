/* The watchdog of --watch deadlock. It samples what every rank is waiting for (rundir/blocked.h),
 * and gives each two consecutive samples to the detector (detector/deadlock.h). Before a deadlocked
 * job is ended, its state is saved: in a snapshot if all ranks wait at safe points, and otherwise
 * in one file for each rank, which the ranks write themselves (rank/snapshot/deadlocked.c). */
#ifndef CAIRN_SUPERVISOR_MONITOR_DEADLOCK_H
#define CAIRN_SUPERVISOR_MONITOR_DEADLOCK_H

#include "command/supervisor/monitor/deadlock_report.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/requests.h"

typedef struct cairn_deadlock_watch cairn_deadlock_watch;

/* Returns NULL if there is no memory. */
cairn_deadlock_watch *cairn_deadlock_watch_new(const cairn_evidence *evidence, cairn_requests *requests);
void cairn_deadlock_watch_free(cairn_deadlock_watch *watch); /* accepts NULL */

/* Call it on every tick. */
cairn_verdict cairn_deadlock_check(cairn_deadlock_watch *watch, double now);
/* Whether a deadlock has been found and its state is being saved. */
bool cairn_deadlock_is_saving(const cairn_deadlock_watch *watch);
/* The deadlock for which a check has ended the launch, or NULL. `watch` may be NULL. */
const cairn_deadlock *cairn_deadlock_found(const cairn_deadlock_watch *watch);

/* Whether a rank may still write its state, `seconds` after the request. */
bool cairn_deadlock_state_is_pending(const cairn_blocked *rank, bool is_stuck, double seconds);

#endif
