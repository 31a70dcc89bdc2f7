/* This rank's reply to `cairn status --stacks` (rundir/requests/stacks_request.h). The caller holds
 * the gate. */
#ifndef CAIRN_PROCESS_MEMBERSHIP_STACKS_H
#define CAIRN_PROCESS_MEMBERSHIP_STACKS_H

#include "foundation/rundir/requests/stacks_request.h"
#include "rank/runtime/runtime.h"

/* Call it every few milliseconds, in whichever thread drives. */
void cairn_stacks_drive(cairn_process *p, double now);
/* No more is driven. */
void cairn_stacks_end(void);

/* For a companion, which replies for its program with these two functions. */
/* The number of the request that awaits a reply, or 0. */
uint32_t cairn_stacks_pending(const cairn_process *p);
void cairn_stacks_reply(const cairn_process *p, uint32_t request, cairn_activity activity, const char *site);

#endif
