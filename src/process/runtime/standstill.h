/* For `cairn run --watch deadlock`: a wait that lasts is written down (rundir/blocked.h), and taken
 * back before the job does anything else. */
#ifndef CAIRN_PROCESS_STANDSTILL_H
#define CAIRN_PROCESS_STANDSTILL_H

#include "process/runtime/runtime.h"

/* In cairn_init, when DIR is known. Nobody may have asked for it. */
CAIRN_MUST_CHECK cairn_status cairn_standstill_open(cairn_process *p);
void cairn_standstill_close(cairn_process *p);
/* The wait that was written down is over; for who goes on without leaving the call. */
void cairn_standstill_end(cairn_process *p);
/* What was written down; NULL: this process does not stand still. */
const cairn_blocked *cairn_standstill_wait(const cairn_process *p);
/* Say there what has become of its state, if it is still in the wait of this serial. */
void cairn_standstill_state(cairn_process *p, uint64_t serial, cairn_blocked_state state, cairn_status why);
/* The service has answered this process; the revision of its store was this. */
void cairn_standstill_answered(cairn_process *p, uint64_t revision);
/* It has left a barrier of the service for all processes. */
void cairn_standstill_met(cairn_process *p);
/* This process has the lock or a permit, or is about to give it back. */
void cairn_standstill_holds(cairn_process *p, const char *key, bool holds);

#endif
