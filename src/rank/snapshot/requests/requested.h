/* Snapshots that `cairn run` has requested, and the coordinator's reply
 * (rundir/requests/snapshot_request.h). A request is served by the first snapshot in DIR whose
 * attempt begins after it has arrived. */
#ifndef CAIRN_PROCESS_SNAPSHOT_REQUESTED_H
#define CAIRN_PROCESS_SNAPSHOT_REQUESTED_H

#include "rank/snapshot/checkpoint_parts.h"

/* All of these are for the coordinator. */
void cairn_requested_start(cairn_process *p);
/* Whether to begin a snapshot in DIR now. `requests` is the count in the request file. */
bool cairn_requested_is_due(cairn_process *p, uint32_t requests, double now);
/* An attempt has ended, and is not repeated by itself. */
void cairn_requested_ended(cairn_process *p, uint64_t attempt, bool is_shared, bool committed, bool failed);
/* The same for one that a rank has refused. */
void cairn_requested_refused(cairn_process *p, uint64_t attempt, uint32_t rank);

#endif
