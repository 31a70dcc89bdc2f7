/* Recovery in place: a process that dies is replaced by a spare, and all go back to a snapshot
 * (recovery/recovery.h). With CAIRN_SPARES only: without, these do nothing. The
 * caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_RECOVER_H
#define CAIRN_PROCESS_RECOVER_H

#include "rank/membership/membership.h"
#include "rank/snapshot/checkpoint.h"

/* --- recover.c --- */
/* At the end of cairn_init. before: the highest snapshot number that was in DIR when the launch
 * began. */
cairn_status cairn_recovery_start(cairn_process *p, uint64_t before);
void cairn_recovery_free(cairn_process *p);
void cairn_recovery_told(cairn_process *p, const cairn_frame *frame); /* CONTROL_RECOVERY came */

/* --- announce.c --- */
void cairn_recovery_announced(cairn_process *p, const cairn_frame *frame); /* CONTROL_RECOVERED came */

/* --- go_back.c --- */
void cairn_recovery_resumed(cairn_process *p, const cairn_frame *frame); /* CONTROL_RESUMED came */

/* --- leader.c --- */
/* As often as anything is driven. */
void cairn_recovery_drive(cairn_process *p, double now);

/* --- stand_in.c --- */
/* CONTROL_STANDS_IN or CONTROL_TAKEN came. */
void cairn_stand_in_told(cairn_process *p, const cairn_frame *frame);

/* --- spare.c --- */
/* A spare, in cairn_init: until it is to carry a process, which it then does. It does not come back
 * when the job ends without it. */
cairn_status cairn_spare_wait(cairn_process *p);

#endif
