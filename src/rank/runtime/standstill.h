/* The record of a wait that lasts (rundir/blocked.h). A rank keeps it under `cairn run --watch`,
 * and on request. The caller of these functions holds the gate. */
#ifndef CAIRN_PROCESS_STANDSTILL_H
#define CAIRN_PROCESS_STANDSTILL_H

#include "foundation/rundir/blocked.h"
#include "rank/runtime/runtime.h"

/* In cairn_init, when DIR is known. */
CAIRN_MUST_CHECK cairn_status cairn_standstill_open(cairn_process *p);
void cairn_standstill_close(cairn_process *p);
/* Records waits until this cairn_monotonic() even without --watch, also those in progress. */
void cairn_standstill_record_until(cairn_process *p, double until);
bool cairn_standstill_is_on(const cairn_process *p);
/* Clears the record, if there is one. */
void cairn_standstill_end(cairn_process *p);
/* The record, or NULL if there is none. */
const cairn_blocked *cairn_standstill_wait(const cairn_process *p);
/* Records what has become of the rank's state, if it is still in the wait with this serial. */
void cairn_standstill_state(cairn_process *p, uint64_t serial, cairn_blocked_state state, cairn_status why);
/* The coordination service has responded, with this revision of its store. */
void cairn_standstill_answered(cairn_process *p, uint64_t revision);
/* The rank has left a barrier of the service for all ranks. */
void cairn_standstill_met(cairn_process *p);
/* The rank has acquired the lock or a permit, or is about to release it. */
void cairn_standstill_holds(cairn_process *p, const char *key, bool holds);

#endif
